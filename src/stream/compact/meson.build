# Moves live records out of segments of the log that shall be given up, compresses old ones,
# and turns the repeated payloads of replicas into blobs.
# May include blob/ and what is below it.
jetstream_sources += files(
  'stream_move.c',
  'stream_move_apply.c',
  'stream_move_blob.c',
  'stream_move_find.c',
  'stream_move_read.c',
  'stream_move_share.c',
)
world_tests += files(
  'stream_blob_move_test.c',
  'stream_frame_test.c',
  'stream_move_test.c',
)
