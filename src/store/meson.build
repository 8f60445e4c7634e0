# One library; each subfolder adds its files, lowest first.
store_sources = []
store_tests = []
foreach subfolder : ['format', 'repair', 'log', 'index_file', 'scrub', 'tool']
  subdir(subfolder)
endforeach
store_lib = static_library('store', store_sources, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep])
store_dep = declare_dependency(link_with: store_lib, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep])

foreach source : store_tests
  name = fs.stem(source)
  test(name, executable(name, source, dependencies: [store_dep, openssl, cmocka]), suite: 'unit')
endforeach
# tests/sim's copy of blob_table.c can be told to give equal hashes.
test(
  'blob_table_test',
  executable('blob_table_test', 'log/blob_table_test.c', mutant_blob_table, include_directories: test_inc, dependencies: [store_dep, cmocka]),
  suite: ['unit', 'threads'],
)
test(
  'backup_race_test',
  executable('backup_race_test', 'tool/backup_race_test.c', include_directories: test_inc, link_args: '-Wl,--wrap=disk_read,--wrap=disk_open', dependencies: [store_dep, cmocka]),
  suite: 'unit',
)
test(
  'log_wipe_test',
  executable('log_wipe_test', 'log/log_wipe_test.c', include_directories: test_inc, link_args: '-Wl,--wrap=disk_cut,--wrap=disk_sync', dependencies: [store_dep, cmocka]),
  suite: 'unit',
)
test(
  'log_recycle_test',
  executable('log_recycle_test', 'log/log_recycle_test.c', include_directories: test_inc, link_args: '-Wl,--wrap=super_write,--wrap=disk_rename,--wrap=disk_sync_dir,--wrap=disk_cut,--wrap=disk_free_bytes', dependencies: [store_dep, cmocka]),
  suite: 'unit',
)
test(
  'index_filter_test',
  executable('index_filter_test', 'index_file/index_filter_test.c', include_directories: test_inc, link_args: '-Wl,--wrap=memory_use', dependencies: [store_dep, cmocka]),
  suite: ['unit', 'threads'],
)
