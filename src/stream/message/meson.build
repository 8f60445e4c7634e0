# One stream's messages: find, read, fetch from disk, wait for a sequence. Changes nothing. May
# include call/ and what is below it.
jetstream_sources += files(
  'blob_entry.c',
  'blob_read.c',
  'copy_entry.c',
  'copy_identity.c',
  'derived_markers.c',
  'frame_entry.c',
  'frame_read.c',
  'get_options.c',
  'large_gets.c',
  'match_scan.c',
  'moved_entry.c',
  'msg_query.c',
  'page_filter.c',
  'removed_msgs.c',
  'retained.c',
  'stored_size.c',
  'stream_ahead.c',
  'stream_wait.c',
  'stream_find.c',
  'stream_index.c',
  'stream_read.c',
  'stream_reread.c',
  'stream_search.c',
  'stream_subjects.c',
)
jetstream_tests += files(
  'frame_entry_test.c',
)
world_tests += files(
  'stream_ahead_test.c',
  'abandoned_try_test.c',
  'cold_index_test.c',
  'large_gets_test.c',
  'stream_read_test.c',
  'stream_search_test.c',
  'stream_wait_test.c',
)
