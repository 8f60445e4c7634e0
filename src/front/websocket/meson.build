websocket_sources = files('origin.c', 'websocket_codec.c', 'websocket_listener.c')
websocket_lib = static_library(
  'websocket',
  websocket_sources,
  include_directories: inc,
  dependencies: [proto_dep, io_dep, tls_dep, llhttp_dep],
)
websocket_dep = declare_dependency(
  link_with: websocket_lib,
  include_directories: inc,
  dependencies: [proto_dep, io_dep, tls_dep, llhttp_dep],
)

test('origin_test', executable('origin_test', 'origin_test.c', dependencies: [websocket_dep, cmocka]), suite: 'unit')
