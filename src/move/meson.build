# `holdwater move`: a client of two running systems, which brings streams from one to the other.
# `holdwater backup --cluster` is a client too. src/server links both into holdwater-client.
move_sources = files(
  'cluster_backup.c',
  'copy_mirror.c',
  'copy_snapshot.c',
  'main.c',
  'move_command.c',
  'move_consumers.c',
  'move_stream.c',
  'side.c',
  'side_open.c',
)
move_deps = [base_dep, proto_dep, io_dep, jansson, openssl, libnats]
