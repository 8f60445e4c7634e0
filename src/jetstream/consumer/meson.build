# Positions in a stream: pull, push, acknowledgements, deadlines, priorities. Sees messages by
# message/ and asks its stream for nothing else. May include message/ and what is below it.
jetstream_sources += files(
  'consumer.c',
  'consumer_ack.c',
  'consumer_advisory.c',
  'consumer_apply.c',
  'consumer_archive.c',
  'consumer_create.c',
  'consumer_deadline.c',
  'consumer_deliver.c',
  'consumer_delta.c',
  'consumer_info.c',
  'consumer_limits.c',
  'consumer_options.c',
  'consumer_pump.c',
  'consumer_set.c',
  'consumer_sourcing.c',
  'consumer_state.c',
  'consumer_timer.c',
  'initial_list.c',
  'max_delivered.c',
  'pacing.c',
  'pending.c',
  'priority.c',
  'pull.c',
  'pull_request.c',
  'push.c',
  'start_search.c',
)
jetstream_tests += files(
  'consumer_delta_test.c',
  'max_delivered_test.c',
  'pending_test.c',
)
world_tests += files(
  'consumer_inactive_test.c',
  'consumer_model_test.c',
  'consumer_replay_test.c',
  'consumer_test.c',
  'pull_test.c',
  'push_test.c',
)
