# Buckets: their settings and listings.
jetstream_sources += files(
  'bucket_info.c',
  'bucket_ops.c',
  'bucket_verbs.c',
  'declared_bucket.c',
  'description_order.c',
  'list_walk.c',
  'rules_call.c',
  'name_view.c',
  'object_list.c',
  'stream_request.c',
)
jetstream_tests += files(
  'description_order_test.c',
)
world_tests += files(
  'object_list_test.c',
)
