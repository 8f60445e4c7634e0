leafnode_sources = files(
  'leaf.c',
  'leaf_callout.c',
  'leaf_compression.c',
  'leaf_demand.c',
  'leaf_dial.c',
  'leaf_gateway.c',
  'leaf_guest.c',
  'leaf_guests.c',
  'leaf_input.c',
  'leaf_interest.c',
  'leaf_limits.c',
  'leaf_login.c',
  'leaf_message.c',
  'leaf_migrate.c',
  'leaf_pings.c',
  'leaf_recompress.c',
  'leaf_remotes.c',
  'leaf_rules.c',
  'leaf_shared_name.c',
  'leaf_solicit.c',
  'leaf_subs.c',
  'leaf_texts.c',
  'leaf_tunnel.c',
  'leaf_websocket.c',
  'leafnodes.c',
)
leafnode_lib = static_library('leafnode', leafnode_sources, include_directories: inc, dependencies: [jetstream_dep, auth_dep, tls_dep, compression_dep])
leafnode_dep = declare_dependency(link_with: leafnode_lib, include_directories: inc, dependencies: [jetstream_dep, auth_dep, tls_dep, compression_dep])

test('leaf_interest_test', executable('leaf_interest_test', 'leaf_interest_test.c', dependencies: [leafnode_dep, cmocka]), suite: 'unit')
test('leaf_subs_test', executable('leaf_subs_test', 'leaf_subs_test.c', dependencies: [leafnode_dep, cmocka]), suite: 'unit')
