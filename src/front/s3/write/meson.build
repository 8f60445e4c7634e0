# Operations that write and delete objects.
s3_sources += files(
  'write_operations.c',
)
