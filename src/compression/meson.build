# Compression between servers: its modes, how two sides agree on one, and the S2 codec of connections.
compression_lib = static_library('compression', files('compression.c'), include_directories: inc, dependencies: [proto_dep, io_dep])
compression_dep = declare_dependency(link_with: compression_lib, include_directories: inc, dependencies: [proto_dep, io_dep])

test('compression_test', executable('compression_test', 'compression_test.c', dependencies: [compression_dep, cmocka]), suite: 'unit')
