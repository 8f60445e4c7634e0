jetstream_sources += files(
  'bucket_verbs.c',
)
