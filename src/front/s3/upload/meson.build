# Multipart uploads.
s3_sources += files(
  'upload_operations.c',
)
