# Lists, hashes, sets, sorted sets and streams: as JSON while they are small, and else as trees of pages.
jetstream_sources += files(
  'tree.c',
  'tree_pages.c',
)
jetstream_tests += files('tree_test.c')
