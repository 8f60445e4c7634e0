jetstream_sources += files(
  'write_verbs.c',
)
