subdir('config')

# http_client.c loads libcurl when it is needed, so only its header is used here.
curl_header = dependency('libcurl', version: '>=7.87').partial_dependency(compile_args: true)

server_deps = [client_dep, leafnode_dep, cluster_dep, http_dep, mqtt_dep, websocket_dep, options_dep]

# Parts of the server that stand alone.
foreach name : ['account_book', 'log_sink', 'signal_command', 'store_dir']
  test(
    name + '_test',
    executable(name + '_test', name + '_test.c', name + '.c', dependencies: [options_dep, store_dep, cmocka]),
    suite: 'unit',
  )
endforeach

server_sources = files(
  'account_ask.c',
  'account_book.c',
  'account_directory.c',
  'account_folder.c',
  'account_load.c',
  'account_request.c',
  'account_search.c',
  'account_sync.c',
  'accountz.c',
  'accountz_exports.c',
  'certificates.c',
  'check_command.c',
  'claims_service.c',
  'client_command.c',
  'events.c',
  'hand_over.c',
  'heartbeat.c',
  'http_client.c',
  'ocsp_cache.c',
  'ocsp_fetch.c',
  'ocsp_peers.c',
  'import_command.c',
  'log_sink.c',
  'main.c',
  'restore_plan.c',
  'server.c',
  'server_accounts.c',
  'server_backup.c',
  'server_check.c',
  'server_cluster.c',
  'server_console.c',
  'server_files.c',
  'server_leafnodes.c',
  'server_log.c',
  'server_monitoring.c',
  'server_mqtt.c',
  'server_protocols.c',
  'server_rearrange.c',
  'server_rejoin.c',
  'server_reload.c',
  'server_shutdown.c',
  'server_stats.c',
  'server_store.c',
  'server_takeover.c',
  'server_tls.c',
  'server_urls.c',
  'server_websocket.c',
  'service_request.c',
  'services.c',
  'signal_command.c',
  'staples.c',
  'store_command.c',
  'store_dir.c',
  'store_needs.c',
  'system_backlog.c',
  'system_publish.c',
  'varz.c',
  'varz_metrics.c',
  'varz_settings.c',
  'wiring.c',
)
# The server looks for this program in its own directory, so building the server builds it too.
helpers = []
if libnats.found()
  helpers += executable('holdwater-client', move_sources, dependencies: move_deps, install: true)
endif
holdwater = executable(
  'holdwater',
  server_sources,
  include_directories: inc,
  dependencies: server_deps + [curl_header, openssl],
  link_depends: custom_target(output: 'helpers.stamp', command: ['touch', '@OUTPUT@'], depends: helpers),
  install: true,
)
# The other name it answers to.
custom_target(
  'nats-server',
  output: 'nats-server',
  command: ['ln', '-sf', 'holdwater', '@OUTPUT@'],
  depends: holdwater,
  build_by_default: true,
)
