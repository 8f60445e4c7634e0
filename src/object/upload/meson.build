# Multipart uploads.
jetstream_sources += files(
  'complete_verb.c',
  'completion_check.c',
  'multipart.c',
  'part_copy.c',
  'part_verbs.c',
  'part_writer.c',
  'record_walk.c',
  'upload_call.c',
  'upload_line.c',
  'upload_record.c',
  'upload_removal.c',
  'upload_session.c',
  'upload_subjects.c',
  'upload_sweep.c',
  'upload_verbs.c',
)
