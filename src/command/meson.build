# The commands that work on files, and those that ask or signal the server on this machine.
# init/: `holdwater init`, which writes the files of a new cluster.
# removal/: finds the last removal of a stream's data in the log of the backups.
command_deps = [backup_dep, takeover_dep]
# The bytes of the script, as numbers for an array.
deploy_script = custom_target(
  input: 'init/deploy.sh',
  output: 'deploy_script.inc',
  command: ['sh', '-c', 'od -An -v -tu1 "$0" | sed "s/[0-9][0-9]*/&,/g"', '@INPUT@'],
  capture: true,
)
command_lib = static_library(
  'command',
  'client_command.c',
  'clusterz_command.c',
  'complete_command.c',
  'export_command.c',
  'healthcheck_command.c',
  'import_command.c',
  'monitor_port.c',
  'object_check.c',
  'operator_config.c',
  'own_server.c',
  'repository_command.c',
  'repository_drill.c',
  'repository_list.c',
  'repository_remove.c',
  'restore_notes.c',
  'restore_plan.c',
  'signal_command.c',
  'store_command.c',
  'store_key.c',
  'stream_search.c',
  'work_dir.c',
  'init/arguments.c',
  'init/authority.c',
  'init/backup_login.c',
  'init/check.c',
  'init/common_conf.c',
  'init/conf_text.c',
  'init/deploy_script.c',
  'init/files.c',
  'init/folder.c',
  'init/init_command.c',
  'init/next_steps.c',
  'init/secrets.c',
  'init/settings.c',
  'init/templates.c',
  'removal/entry_effects.c',
  'removal/log_rewind.c',
  'removal/removal_list.c',
  'removal/removal_runs.c',
  'removal/removal_search.c',
  'removal/removed_keys.c',
  deploy_script,
  include_directories: inc,
  dependencies: command_deps,
)
command_dep = declare_dependency(link_with: command_lib, dependencies: command_deps)
test(
  'signal_command_test',
  executable('signal_command_test', 'signal_command_test.c', 'signal_command.c', dependencies: [options_dep, cmocka]),
  suite: 'unit',
)
test(
  'removal_runs_test',
  executable('removal_runs_test', 'removal/removal_runs_test.c', dependencies: [command_dep, cmocka]),
  suite: 'unit',
)
