# key/: The login of a stored key, and the checks of its grants.
client_sources = files(
  'accstatz.c',
  'client.c',
  'client_callout.c',
  'client_connect.c',
  'client_cookies.c',
  'client_deliver.c',
  'client_dialect.c',
  'client_expiry.c',
  'client_held.c',
  'client_info.c',
  'client_input.c',
  'client_leader_wait.c',
  'client_leave.c',
  'client_log.c',
  'client_move.c',
  'client_options.c',
  'client_ping.c',
  'client_presence.c',
  'client_protocol.c',
  'client_proxy_header.c',
  'client_publish.c',
  'client_recheck.c',
  'client_stall.c',
  'client_sub.c',
  'client_tls.c',
  'client_tracing.c',
  'client_user_info.c',
  'clients.c',
  'clients_admin.c',
  'clients_monitor.c',
  'clients_quota.c',
  'close_reason.c',
  'closed_client.c',
  'connz.c',
  'key/key_deliver.c',
  'key/key_headers.c',
  'key/key_login.c',
  'key/key_publish.c',
  'key/key_refusal.c',
  'key/key_request.c',
  'key/key_rights.c',
  'kick.c',
  'request_client.c',
  'sub_table.c',
)
client_lib = static_library('client', client_sources, include_directories: inc, dependencies: [monitor_dep])
client_dep = declare_dependency(link_with: client_lib, include_directories: inc, dependencies: [monitor_dep])

client_tests = [
  'sub_table_test',
]
foreach name : client_tests
  test(name, executable(name, name + '.c', dependencies: [client_dep, cmocka]), suite: 'unit')
endforeach

# Tests with a whole listener and peers.
listener_tests = [
  'client_listener_test', 'client_listener_auth_test', 'client_listener_admin_test', 'fan_out_test',
]
foreach name : listener_tests
  test(name, executable(name, name + '.c', 'listener_rig.c', dependencies: [client_dep, cmocka]), suite: 'unit')
endforeach
test('listing_test', executable('listing_test', 'listing_test.c', 'listener_rig.c',
  include_directories: include_directories('../../../tests'),
  link_args: ['-Wl,--wrap=subject_matches', '-Wl,--wrap=json_write_string', '-Wl,--wrap=worker_post',
              '-Wl,--wrap=account_index', '-Wl,--wrap=slice_compare'],
  dependencies: [client_dep, cmocka]), suite: 'unit')
test('recheck_test', executable('recheck_test', 'recheck_test.c', 'listener_rig.c',
  include_directories: include_directories('../../../tests'),
  link_args: ['-Wl,--wrap=permissions_may_subscribe'],
  dependencies: [client_dep, cmocka]), suite: 'unit')
