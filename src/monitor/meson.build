monitor_sources = files(
  'clusterz.c', 'diskz.c', 'empty_pages.c', 'gateway_servers.c', 'gatewayz.c', 'gather.c', 'healthz.c', 'jsz.c', 'leafz.c', 'metrics.c', 'metrics_assets.c', 'metrics_cluster.c',
  'metrics_read_replicas.c', 'metrics_disk.c', 'metrics_gateways.c', 'metrics_store.c', 'metrics_text.c', 'monitor.c', 'page.c', 'raftz.c', 'routez.c', 'scrubz.c', 'server_subs.c', 'stream_walk.c', 'streamz.c', 'subsz.c', 'verdict.c',
)
monitor_lib = static_library('monitor', monitor_sources, include_directories: inc, dependencies: [jetstream_dep, auth_dep, leafnode_dep, cluster_dep])
monitor_dep = declare_dependency(link_with: monitor_lib, include_directories: inc, dependencies: [jetstream_dep, auth_dep, leafnode_dep, cluster_dep])

monitor_tests = [
  'metrics_text_test', 'server_subs_test',
]
foreach name : monitor_tests
  test(name, executable(name, name + '.c', dependencies: [monitor_dep, cmocka]), suite: 'unit')
endforeach
world_tests += files('jsz_test.c')
