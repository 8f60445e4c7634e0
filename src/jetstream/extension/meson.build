# Extensions (docs/reference/extensions.md): transactions, leases, refreshed times to live, keys in
# pages, ranges of objects. May include src/object and what is below it.
jetstream_sources += files(
  'api_elements.c',
  'api_keys.c',
  'api_object.c',
  'api_redis.c',
  'api_refresh.c',
  'lease.c',
  'object_keys.c',
  'stream_refresh.c',
  'txn.c',
  'txn_cluster.c',
  'txn_part.c',
  'txn_request.c',
  'txn_step.c',
)
world_tests += files(
  'extension_test.c',
  'limits_test.c',
  'long_answers_test.c',
  'misspelt_test.c',
  'txn_test.c',
  'stream_extension_test.c',
)
