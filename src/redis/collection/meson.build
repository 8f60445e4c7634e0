# Lists, hashes, sets, sorted sets and streams: as JSON while they are small, and else as trees of pages.
jetstream_sources += files(
  'collection.c',
  'collection_key.c',
  'kept.c',
  'pages.c',
  'sweep.c',
  'tree.c',
  'tree_pages.c',
)
jetstream_tests += files('tree_test.c')
