# Object buckets for front ends: typed operations, and the internal calls that serve them.
jetstream_sources += files(
  'answer_ahead.c',
  'call_admission.c',
  'digests.c',
  'object.c',
  'object_access.c',
  'object_call.c',
  'object_dispatch.c',
  'object_fence.c',
  'object_info.c',
  'object_memory.c',
  'object_remote.c',
  'object_store.c',
  'object_wire.c',
)
jetstream_tests += files('digests_test.c', 'object_info_test.c')
world_tests += files('object_call_test.c')
subdir('read')
subdir('write')
subdir('upload')
subdir('bucket')
subdir('version')
