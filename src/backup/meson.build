# Backups into a repository in S3 or a folder, their schedule and retention, and restores from
# there.
backup_deps = [s3_dep, options_dep, http_client_dep, check_dep, monitor_dep]
backup_lib = static_library(
  'backup',
  'aws_settings.c',
  'backup_job.c',
  'backup_key.c',
  'backup_room.c',
  'backup_status.c',
  'backup_thread.c',
  'download.c',
  'earlier_data.c',
  'fetch.c',
  'histories.c',
  'left_out_streams.c',
  'liveness.c',
  'manifest.c',
  'membership.c',
  'plain_backup.c',
  'repository.c',
  'repository_index.c',
  'restore_choice.c',
  'retention.c',
  's3_listing.c',
  'target.c',
  'target_folder.c',
  'target_s3.c',
  'transfers.c',
  'upload.c',
  'verify.c',
  include_directories: inc,
  dependencies: backup_deps,
)
backup_dep = declare_dependency(link_with: backup_lib, dependencies: backup_deps)

foreach name : ['aws_settings_test', 'liveness_test', 'restore_choice_test', 'retention_test']
  test(name, executable(name, name + '.c', dependencies: [backup_dep, cmocka]), suite: 'unit')
endforeach
test(
  'backup_room_test',
  executable('backup_room_test', 'backup_room_test.c', link_args: '-Wl,--wrap=disk_free_bytes', dependencies: [backup_dep, cmocka]),
  suite: 'unit',
)
