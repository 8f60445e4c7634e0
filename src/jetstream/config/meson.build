# What a stream, a consumer, a source or a schedule was asked to be, and which replicas a stream is
# assigned: plain data, read from JSON and checked. No state, no clock. May include index/.
jetstream_sources += files(
  'assignment.c',
  'audit.c',
  'assignment_check.c',
  'bucket_policy.c',
  'consumer_config.c',
  'consumer_config_check.c',
  'consumer_filters.c',
  'jetstream_options.c',
  'lifecycle_rules.c',
  'pattern_clash.c',
  'priority_groups.c',
  'read_replicas.c',
  's3_metadata.c',
  'schedule.c',
  'sequence_jump.c',
  'source_config.c',
  'source_config_check.c',
  'stream_config.c',
  'stream_config_check.c',
  'versioning.c',
  'zones.c',
)
jetstream_tests += files(
  'assignment_check_test.c',
  'bucket_policy_test.c',
  'consumer_config_test.c',
  'pattern_clash_test.c',
  'stream_config_test.c',
  'zones_test.c',
)
