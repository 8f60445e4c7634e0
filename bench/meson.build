# Load generators and floors, made when asked for: ninja bench/many_puts
executable('many_puts', ['many_puts.c', 'pauses.c'], dependencies: dependency('threads'), build_by_default: false, install: false)
executable('replica_floor', 'replica_floor.c', dependencies: dependency('threads'), build_by_default: false, install: false)
