jetstream_sources += files(
  'upload_verbs.c',
)
