# The program: wiring, reload and `main`.
# resolver/: Finds, stores and serves the JWTs of accounts.
# system/: The system account: its events and services, /varz and /accountz.
# ocsp/: OCSP: staples, and the certificates of peers.

server_deps = [command_dep, takeover_dep, backup_dep, client_dep, leafnode_dep, cluster_dep, http_dep, mqtt_dep, redis_port_dep, s3_dep, websocket_dep, options_dep]

# Parts of the server that stand alone.
foreach path : ['resolver/account_book', 'log_sink']
  name = fs.name(path)
  test(
    name + '_test',
    executable(name + '_test', path + '_test.c', path + '.c', dependencies: [options_dep, store_dep, cmocka]),
    suite: 'unit',
  )
endforeach

server_sources = files(
  'certificates.c',
  'hand_over.c',
  'log_sink.c',
  'main.c',
  'server.c',
  'server_accounts.c',
  'server_backup.c',
  'server_buckets.c',
  'server_check.c',
  'server_cluster.c',
  'server_console.c',
  'server_duplicate.c',
  'server_files.c',
  'server_findings.c',
  'server_leafnodes.c',
  'server_log.c',
  'server_memory.c',
  'server_monitoring.c',
  'server_mqtt.c',
  'server_protocols.c',
  'server_rearrange.c',
  'server_redis.c',
  'server_rejoin.c',
  'server_reload.c',
  'server_s3.c',
  'server_shutdown.c',
  'server_renewal.c',
  'server_storage_limit.c',
  'server_store.c',
  'server_takeover.c',
  'server_tls.c',
  'server_urls.c',
  'server_websocket.c',
  'wiring.c',
  'ocsp/ocsp_cache.c',
  'ocsp/ocsp_fetch.c',
  'ocsp/ocsp_peers.c',
  'ocsp/staples.c',
  'resolver/account_ask.c',
  'resolver/account_book.c',
  'resolver/account_directory.c',
  'resolver/account_folder.c',
  'resolver/account_load.c',
  'resolver/account_request.c',
  'resolver/account_search.c',
  'resolver/account_sync.c',
  'resolver/claims_service.c',
  'system/accountz.c',
  'system/accountz_exports.c',
  'system/redisz.c',
  'system/events.c',
  'system/heartbeat.c',
  'system/loginz.c',
  'system/server_stats.c',
  'system/service_request.c',
  'system/services.c',
  'system/system_backlog.c',
  'system/system_publish.c',
  'system/varz.c',
  'system/varz_metrics.c',
  'system/varz_settings.c',
)
# The server looks for these programs in its own directory, so building the server builds them too.
helpers = [man_page] # so that "meson install --no-rebuild" works after a build of the server
if libnats.found() and hiredis.found() and jansson.found()
  helpers += executable('holdwater-client', admin_sources, dependencies: admin_deps, install: true)
endif
holdwater_lua = executable(
  'holdwater-lua',
  holdwater_lua_sources,
  include_directories: inc,
  dependencies: [lua_deps, math],
  c_args: cc.get_supported_arguments('-fno-sanitize=all', '-Wno-unused-command-line-argument'),
  override_options: ['b_sanitize=none', 'b_pgo=off', 'b_lto=false'],
  install: true,
)
if not is_disabler(holdwater_lua)
  helpers += holdwater_lua
endif
holdwater = executable(
  'holdwater',
  server_sources,
  include_directories: inc,
  dependencies: server_deps + [openssl],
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
