# What lies on disk, byte for byte: records, blocks, checkpoints, the superblock, keys and
# ciphers, and the paths of a store's files. Knows no open log. May include nothing else of
# store/.
store_sources += files(
  'archive_dir.c',
  'block.c',
  'block_find.c',
  'checkpoint.c',
  'cipher.c',
  'history_file.c',
  'jump_file.c',
  'key_file.c',
  'outcome_note.c',
  'path.c',
  'record.c',
  'replica_record.c',
  'restore_mark.c',
  'restored_file.c',
  'server_file.c',
  'sha256.c',
  'stream_head.c',
  'super.c',
  'witness_file.c',
)
store_tests += files(
  'checkpoint_test.c',
  'cipher_test.c',
  'record_test.c',
  'replica_record_test.c',
  'sha256_test.c',
  'witness_file_test.c',
)
