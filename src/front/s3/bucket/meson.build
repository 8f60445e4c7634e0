# Operations on buckets, listings, and CORS.
s3_sources += files(
  'bucket_operations.c',
  'cors_rules.c',
  'lifecycle_xml.c',
  's3_absent_features.c',
  's3_bucket_policy.c',
  's3_bucket_request.c',
  's3_bucket_settings.c',
  's3_buckets.c',
  's3_cors.c',
  's3_lifecycle.c',
  's3_list_objects.c',
  's3_list_text.c',
)
s3_tests += files(
  'cors_rules_test.c',
)
