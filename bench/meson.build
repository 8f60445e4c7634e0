# Load generators and floors, made when asked for: ninja bench/many_puts
executable('many_puts', ['many_puts.c', 'pauses.c'], dependencies: dependency('threads'), build_by_default: false, install: false)
executable('replica_floor', 'replica_floor.c', dependencies: dependency('threads'), build_by_default: false, install: false)
executable(
  'loadgen',
  files(
    'load/conn.c', 'load/consume.c', 'load/control.c', 'load/main.c', 'load/measure.c', 'load/objects.c',
    'load/options.c', 'load/pubsub.c', 'load/requests.c', 'load/scale.c', 'load/scan.c', 'load/store.c',
    'load/watch.c',
  ),
  dependencies: openssl,
  c_args: '-Wno-conversion', # its statistics mix counts and doubles throughout
  build_by_default: false,
  install: false,
)
shared_library('slow_disk', 'slow_disk.c', gnu_symbol_visibility: 'default', build_by_default: false, install: false)
