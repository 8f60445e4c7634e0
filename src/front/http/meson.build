# llhttp is Node's parser; Debian ships its C sources in node-llhttp.
llhttp_lib = static_library(
  'llhttp',
  files('/usr/share/llhttp/llhttp.c', '/usr/share/llhttp/api.c', '/usr/share/llhttp/http.c'),
  include_directories: include_directories('/usr/share/include', '/usr/share/include/llhttp', is_system: true),
  override_options: ['werror=false', 'warning_level=0'],
  c_args: ['-w'],
)
llhttp_dep = declare_dependency(
  link_with: llhttp_lib,
  include_directories: include_directories('/usr/share/include', is_system: true),
)

http_sources = [files('console.c', 'http_head.c', 'http_reader.c', 'http_server.c'), console_files]
http_lib = static_library('http', http_sources, include_directories: inc, dependencies: [monitor_dep, tls_dep, llhttp_dep])
http_dep = declare_dependency(link_with: http_lib, include_directories: inc, dependencies: [monitor_dep, tls_dep, llhttp_dep])
