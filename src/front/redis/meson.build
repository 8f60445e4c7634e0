redis_port_sources = files(
  'redis_client_command.c',
  'redis_command_command.c',
  'redis_connection.c',
  'redis_dispatch.c',
  'redis_info.c',
  'redis_login.c',
  'redis_multi.c',
  'redis_pipeline.c',
  'redis_port.c',
  'redis_publish.c',
  'redis_pubsub.c',
  'redis_rights.c',
  'redis_script.c',
  'redis_select.c',
  'redis_sentinel.c',
  'redis_subscribe.c',
  'redis_survey.c',
  'redis_sync.c',
)
redis_port_lib = static_library('redis_port', redis_port_sources, include_directories: inc,
  dependencies: [client_dep])
redis_port_dep = declare_dependency(link_with: redis_port_lib, include_directories: inc,
  dependencies: [client_dep])
