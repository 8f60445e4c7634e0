jetstream_sources += files(
  'read_verbs.c',
)
