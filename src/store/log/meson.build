# The one append-only log: segments, group commit, recovery, reading, and where each blob lies.
# May include format/ and repair/.
store_sources += files(
  'blob_table.c',
  'log.c',
  'log_cipher.c',
  'log_commit.c',
  'log_continue.c',
  'log_heal.c',
  'log_helper.c',
  'log_hold.c',
  'log_lookup.c',
  'log_prefetch.c',
  'log_reader.c',
  'log_reader_fetch.c',
  'log_reader_files.c',
  'log_reader_ranges.c',
  'log_reader_ring.c',
  'log_recovery.c',
  'log_repair.c',
  'log_resume.c',
  'log_scan.c',
  'log_segment.c',
  'log_space.c',
  'log_stats.c',
  'log_traces.c',
  'log_wait.c',
  'log_wipe.c',
  'log_zeros.c',
)
store_tests += files(
  'log_cipher_test.c',
  'log_test.c',
)
