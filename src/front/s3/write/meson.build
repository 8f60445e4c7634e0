# Operations that write and delete objects.
s3_sources += files(
  'encoded_words.c',
  's3_acl.c',
  's3_attributes.c',
  's3_change.c',
  's3_copy.c',
  's3_delete_objects.c',
  's3_encryption.c',
  's3_put.c',
  's3_request_id.c',
  's3_tags.c',
  'tag_rules.c',
  'write_operations.c',
)
