# `holdwater move`: a client of two running systems, which brings streams from one to the other.
# `holdwater backup --cluster` is a client too.
move_sources = files(
  'cluster_backup.c',
  'copy_mirror.c',
  'copy_snapshot.c',
  'move_command.c',
  'move_consumers.c',
  'move_stream.c',
  'side.c',
  'side_open.c',
)
move_deps = [base_dep, proto_dep, io_dep, jansson, openssl, cc.find_library('nats')]
move_lib = static_library('move', move_sources, include_directories: inc, dependencies: move_deps)
move_dep = declare_dependency(link_with: move_lib, include_directories: inc, dependencies: move_deps)
