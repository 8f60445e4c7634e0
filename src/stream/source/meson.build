# Mirrors and sources: the consumers at the origins, what they bring, how far each has come. May
# include write/ and what is below it.
jetstream_sources += files(
  'mirror_direct.c',
  'mirror_touch.c',
  'source.c',
  'source_apply.c',
  'source_change.c',
  'source_collections.c',
  'source_history.c',
  'source_link.c',
  'source_message.c',
  'source_name.c',
  'source_origin.c',
  'source_positions.c',
  'source_request.c',
  'source_restore.c',
)
world_tests += files(
  'source_steps_test.c',
  'source_test.c',
  'stream_source_test.c',
)
