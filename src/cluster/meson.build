cluster_sources = files(
  'account_stats.c',
  'cluster.c',
  'connection_counts.c',
  'remote_calls.c',
  'duplicate_name.c',
  'gateways.c',
  'handshake.c',
  'handshake_accept.c',
  'handshake_dial.c',
  'hello.c',
  'jetstream_links.c',
  'link.c',
  'link_backlog.c',
  'link_compression.c',
  'link_distance.c',
  'link_pace.c',
  'lookup.c',
  'members.c',
  'missing_links.c',
  'peer_congestion.c',
  'peer_generation.c',
  'peer_interest.c',
  'peer_lost.c',
  'peer_message.c',
  'peer_port.c',
  'peer_heartbeats.c',
  'replica_link.c',
  'routes.c',
  'tunnel.c',
)
cluster_lib = static_library('cluster', cluster_sources, include_directories: inc, dependencies: [jetstream_dep, auth_dep, tls_dep, compression_dep, openssl])
cluster_dep = declare_dependency(link_with: cluster_lib, include_directories: inc, dependencies: [jetstream_dep, auth_dep, tls_dep, compression_dep, openssl])

test('link_test', executable('link_test', 'link_test.c', dependencies: [cluster_dep, cmocka]), suite: 'unit')
test('peer_port_test', executable('peer_port_test', 'peer_port_test.c', include_directories: test_inc,
  link_args: '-Wl,--wrap=account_each_sub,--wrap=account_each_sub_part', dependencies: [cluster_dep, cmocka]), suite: 'unit')
