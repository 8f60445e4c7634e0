# Reads the whole store again, slowly, and verifies every checksum. May include index_file/ and what
# is below it.
store_sources += files(
  'scrub.c',
  'scrub_index_file.c',
  'scrub_segment.c',
)
store_tests += files(
  'scrub_test.c',
)
