# The versions of objects.
jetstream_sources += files(
  'client_writes.c',
  'expiry_pass.c',
  'object_report.c',
  'versions.c',
)
