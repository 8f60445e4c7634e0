# Large payloads that the log holds once for each account, whichever messages have them. May
# include consumer/ and what is below it.
jetstream_sources += files(
  'stream_blob.c',
  'stream_blob_put.c',
  'stream_blob_save.c',
  'stream_fingerprints.c',
)
world_tests += files(
  'stream_blob_test.c',
)
