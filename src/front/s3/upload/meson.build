# Multipart uploads.
s3_sources += files(
  's3_complete_upload.c',
  's3_list_uploads.c',
  's3_upload.c',
  's3_upload_part.c',
  'upload_operations.c',
)
