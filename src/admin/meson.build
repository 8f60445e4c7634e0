# holdwater-client: the commands that are clients of running servers. src/server links it.
# move/: `holdwater move`.
# redis/: `holdwater copy-redis`.
# repair/: `holdwater repair`.
# restore/: `holdwater restore --stream`.
# status/: `holdwater status`.
redis_codec_sources = files('redis/redis_key.c', 'redis/redis_slots.c', 'redis/redis_url.c', 'redis/redis_value.c')
redis_codec_lib = static_library('redis_codec', redis_codec_sources, dependencies: proto_dep)
redis_codec_dep = declare_dependency(link_with: redis_codec_lib, dependencies: proto_dep)
admin_sources = files(
  'admin_connect.c',
  'balance_command.c',
  'bucket_command.c',
  'cluster_backup.c',
  'failover_command.c',
  'key_command.c',
  'main.c',
  'move/copy_mirror.c',
  'move/copy_snapshot.c',
  'move/move_command.c',
  'move/move_consumers.c',
  'move/move_stream.c',
  'redis/copy_command.c',
  'redis/copy_keys.c',
  'redis/copy_listing.c',
  'redis/copy_run.c',
  'redis/key_set.c',
  'redis/kv_target.c',
  'redis/redis_link.c',
  'redis/redis_reading.c',
  'redis/redis_sentinel.c',
  'redis/redis_shards.c',
  'redis/redis_source.c',
  'redis/redis_status.c',
  'redis/redis_tracker.c',
  'repair/accept_loss.c',
  'repair/evacuate.c',
  'repair/give_up.c',
  'repair/repair.c',
  'repair/replicas.c',
  'repair/rescue.c',
  'repair/scrub.c',
  'replicate_command.c',
  'restore/backup_reader.c',
  'restore/key_changes.c',
  'restore/key_restore.c',
  'restore/key_writes.c',
  'restore/restore_command.c',
  'restore/stream_rename.c',
  'restore/stream_restore.c',
  'restore_upload.c',
  'server_program.c',
  'side.c',
  'side_open.c',
  'status/status_command.c',
  'status/status_earlier.c',
  'status/status_page.c',
  'status/status_report.c',
  'status/status_screen.c',
  'terminal.c',
  'transfer_command.c',
)
admin_deps = [cli_dep, redis_codec_dep, io_dep, jansson, openssl, libnats, hiredis]

test('redis_codec_test', executable('redis_codec_test', 'redis/redis_codec_test.c', dependencies: [redis_codec_dep, cmocka]), suite: 'unit')
