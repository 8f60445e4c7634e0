# Snapshots and restores of streams, in the archives of the nats tool. May include write/ and
# what is below it.
jetstream_sources += files(
  'archived_jumps.c',
  'restore.c',
  'restore_take.c',
  'snapshot.c',
  'snapshot_file.c',
  'snapshot_read.c',
)
world_tests += files('snapshot_test.c')
