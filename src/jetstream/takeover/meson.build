# Takes over the streams and consumers of a store directory of nats-server, whose files it reads.
# May include all rooms.
jetstream_sources += files(
  'nats_block.c',
  'nats_key.c',
  'nats_live.c',
  'nats_store.c',
  'nats_stream.c',
  'takeover.c',
  'takeover_dir.c',
  'takeover_driver.c',
)
jetstream_tests += files(
  'takeover_test.c',
)
