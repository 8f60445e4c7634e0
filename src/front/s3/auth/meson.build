# Who sends a request, and whether its body is the one that was signed.
s3_sources += files(
  's3_form.c',
)
