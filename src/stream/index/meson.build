# Data structures of a stream's messages: sequence to slot, subject to sequences, due times,
# duplicate ids, filters. Knows no stream, no journal and no client. May include nothing else of
# stream/.
jetstream_sources += files(
  'base_order.c',
  'dup_window.c',
  'filter_index.c',
  'filter_lookup.c',
  'id_hash.c',
  'jumps.c',
  'msg_base.c',
  'msg_index.c',
  'prefix_filter.c',
  'seq_sort.c',
  'subject_base.c',
  'subject_chain.c',
  'subject_index.c',
  'subject_order.c',
  'subject_slab.c',
  'subject_table.c',
  'subject_walk.c',
  'ttl_queue.c',
)
jetstream_tests += files(
  'filter_index_test.c',
  'jumps_test.c',
  'prefix_filter_test.c',
  'stream_index_test.c',
  'subject_order_test.c',
)
