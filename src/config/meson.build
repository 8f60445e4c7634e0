# What the command line and the configuration file say, as checked Options. A library of its own, so
# that its tests need no server.
options_sources = files(
  'advertise.c',
  'command_line.c',
  'config_dir.c',
  'directive.c',
  'example.c',
  'feature_flags.c',
  'import_grants.c',
  'moved_listeners.c',
  'odd_texts.c',
  'options.c',
  'options_accounts.c',
  'options_backup.c',
  'options_buckets.c',
  'options_callout.c',
  'options_cluster.c',
  'options_compare.c',
  'options_compression.c',
  'options_console.c',
  'options_domains.c',
  'options_exports.c',
  'options_gateway.c',
  'options_keys.c',
  'options_leafnodes.c',
  'options_logins.c',
  'options_mqtt.c',
  'options_redis.c',
  'options_nkeys.c',
  'options_ocsp.c',
  'options_operator.c',
  'options_permissions.c',
  'options_s3.c',
  's3_address.c',
  'options_tables.c',
  'options_tls.c',
  'options_url.c',
  'options_websocket.c',
  'public_host.c',
  'store_dir.c',
)
build_id = vcs_tag(
  command: ['git', 'describe', '--always', '--dirty', '--exclude=*'],
  input: 'build_id.c.in',
  output: 'build_id.c',
  fallback: '',
)
options_lib = static_library('options', options_sources, build_id, include_directories: inc, dependencies: [store_dep, bus_dep, cli_dep, auth_dep, tls_dep, openssl])
options_dep = declare_dependency(link_with: options_lib, include_directories: inc, dependencies: [store_dep, bus_dep, cli_dep, auth_dep, tls_dep, openssl])

options_tests = [
  'command_line_test',
  'options_cluster_test',
  'options_test',
  'options_traps_test',
]
foreach name : options_tests
  test(name, executable(name, name + '.c', dependencies: [options_dep, cmocka]), suite: 'unit')
endforeach
test(
  'import_grants_test',
  executable('import_grants_test', 'import_grants_test.c', include_directories: test_inc, link_args: '-Wl,--wrap=subject_is_subset,--wrap=subject_overlaps', dependencies: [options_dep, cmocka]),
  suite: 'unit',
)
test(
  'store_dir_test',
  executable('store_dir_test', 'store_dir_test.c', dependencies: [options_dep, cmocka]),
  suite: 'unit',
)
