# Checks a whole store or a copy of it: its checksums, what its checkpoint refers to, and a trial
# start. Writes the reports of the commands on stores.
check_deps = [jetstream_dep, options_dep]
check_lib = static_library(
  'check',
  'check_command.c',
  'offline_options.c',
  'store_needs.c',
  'store_report.c',
  'trial_start.c',
  include_directories: inc,
  dependencies: check_deps,
)
check_dep = declare_dependency(link_with: check_lib, dependencies: check_deps)
