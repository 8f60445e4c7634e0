# Operations that write and delete objects.
s3_sources += files(
  's3_acl.c',
  's3_attributes.c',
  's3_tags.c',
  'tag_rules.c',
  'write_operations.c',
)
