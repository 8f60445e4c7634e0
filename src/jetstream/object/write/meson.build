jetstream_sources += files(
  '../digests.c',
  'write_verbs.c',
)
jetstream_tests += files(
  '../digests_test.c',
)
