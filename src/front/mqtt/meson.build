mqtt_sources = files(
  'broker.c',
  'durables.c',
  'inbound.c',
  'mqtt_client.c',
  'mqtt_listener.c',
  'outbound.c',
  'retained.c',
  'scan.c',
  'session.c',
  'session_record.c',
  'streams.c',
  'subscribe.c',
  'subscriptions.c',
  'sweeper.c',
)
mqtt_lib = static_library('mqtt', mqtt_sources, include_directories: inc, dependencies: [client_dep])
mqtt_dep = declare_dependency(link_with: mqtt_lib, include_directories: inc, dependencies: [client_dep])

test('session_turns_test', executable('session_turns_test', 'session_turns_test.c',
  '../client/listener_rig.c', include_directories: include_directories('../../../tests'),
  link_args: ['-Wl,--wrap=json_write_string,--wrap=sub_remove,--wrap=map_get,--wrap=json_read'],
  dependencies: [mqtt_dep, cmocka]), suite: 'unit')
