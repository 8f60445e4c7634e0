# Who sends a request, and whether its body is the one that was signed.
s3_sources += files(
  'aws_chunked.c',
  'form_data.c',
  'form_policy.c',
  'key_guard.c',
  's3_body.c',
  's3_form.c',
  's3_login.c',
  'signature.c',
  'signature_check.c',
  'signing.c',
)
s3_tests += files(
  'form_data_test.c',
  'signature_test.c',
)
