# Immutable index files of large streams: how they look, how they are written and merged.
# May include the log, whose positions they hold.
store_sources += files(
  'index_blocks.c',
  'index_columns.c',
  'index_file.c',
  'index_file_open.c',
  'index_file_salvage.c',
  'index_file_subjects.c',
  'index_file_write.c',
  'index_filter.c',
  'index_handle.c',
  'index_inspect.c',
  'index_layout.c',
  'index_link.c',
  'index_name_sort.c',
  'index_parity.c',
  'index_patch.c',
  'index_positions.c',
  'index_stack.c',
  'index_stack_write.c',
  'index_table.c',
  'index_try.c',
  'index_writer.c',
)
store_tests += files(
  'index_file_test.c',
)
