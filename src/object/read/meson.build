# Reads objects.
jetstream_sources += files(
  'object_reader.c',
  'read_verbs.c',
)
