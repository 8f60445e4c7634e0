# Writes, copies and deletes objects.
jetstream_sources += files(
  'chunk_resume.c',
  'chunk_write.c',
  'chunk_writer.c',
  'commit_plan.c',
  'commit_queue.c',
  'commit_receipt.c',
  'commit_versions.c',
  'object_change.c',
  'object_commit.c',
  'object_limits.c',
  'object_writer.c',
  'write_verbs.c',
)
