# Takes over the streams and consumers of a store directory of nats-server, whose files it reads.
# May include all folders.
jetstream_sources += files(
  'cluster_takeover.c',
  'cluster_takeover_late.c',
  'cluster_takeover_peers.c',
  'cluster_takeover_restore.c',
  'inventory.c',
  'nats_block.c',
  'nats_key.c',
  'nats_live.c',
  'nats_meta.c',
  'nats_store.c',
  'nats_stream.c',
  'planned_archive.c',
  'standalone.c',
  'standalone_txn.c',
  'takeover.c',
  'takeover_dir.c',
  'takeover_driver.c',
  'takeover_plan.c',
  'takeover_world.c',
)
jetstream_tests += files(
  'takeover_test.c',
)
