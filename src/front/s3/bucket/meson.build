# Operations on buckets, and listings.
s3_sources += files(
  'bucket_operations.c',
)
