# A stream's life: made, started, changed by each entry of its group, kept in checkpoints, deleted.
# Hands each entry to the folder that it concerns. May include archive/ and what is below it.
jetstream_sources += files(
  'read_replica_view.c',
  'restored_stream.c',
  'serve_obstacles.c',
  'stream_lifecycle.c',
  'stream_apply.c',
  'stream_assignment.c',
  'stream_cluster.c',
  'stream_discard.c',
  'stream_info.c',
  'stream_offline.c',
  'stream_replica.c',
  'stream_save.c',
)
world_tests += files(
  'consumer_crowd_test.c',
  'consumer_turns_test.c',
  'crowd_test.c',
  'failed_checkpoints_test.c',
  'large_stream_test.c',
  'list_costs_test.c',
  'long_lists_test.c',
  'search_turns_test.c',
  'stream_lead_test.c',
  'stream_replica_test.c',
  'stream_space_test.c',
  'subscription_steps_test.c',
  'turns_test.c',
)
test(
  'serve_obstacles_test',
  executable('serve_obstacles_test', 'serve_obstacles_test.c', 'serve_obstacles.c', dependencies: [base_dep, cmocka]),
  suite: 'unit',
)
