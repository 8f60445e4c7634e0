# What is done with a whole store from the command line, also while a server uses it: backup,
# restore, check. May include every other folder of store/.
store_sources += files(
  'backup.c',
  'backup_mark.c',
  'backup_recall.c',
  'backup_restore.c',
  'kept_file.c',
  'left_out.c',
  'needed_positions.c',
  'shared_space.c',
  'store_access.c',
  'store_check.c',
  'store_check_files.c',
  'store_path.c',
  'store_scan.c',
  'store_snapshot.c',
)
store_tests += files(
  'backup_test.c',
)
