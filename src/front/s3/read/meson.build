# Operations that read objects.
s3_sources += files(
  'read_operations.c',
)
