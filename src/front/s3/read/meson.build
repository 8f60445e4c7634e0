# Operations that read objects.
s3_sources += files(
  'read_operations.c',
  's3_conditions.c',
  's3_copy_source.c',
  's3_get.c',
  's3_get_attributes.c',
  's3_object_headers.c',
  's3_read.c',
  's3_versions.c',
)
