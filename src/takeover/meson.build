# Takes over the streams and consumers of a store directory of nats-server, whose files it reads.
takeover_sources = files(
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
  'stream_contents.c',
  'takeover.c',
  'takeover_dir.c',
  'takeover_driver.c',
  'takeover_plan.c',
  'takeover_world.c',
)
takeover_lib = static_library('takeover', takeover_sources, include_directories: inc, dependencies: jetstream_dep)
takeover_dep = declare_dependency(link_with: takeover_lib, dependencies: jetstream_dep)

foreach source : files(
  'takeover_test.c',
)
  name = fs.stem(source)
  test(name, executable(name, source, dependencies: [takeover_dep, cmocka]), suite: 'unit')
endforeach
