# llhttp is Node's parser. Debian 12 has no library of it, only the C sources in node-llhttp.
llhttp_dep = dependency('libllhttp', method: 'pkg-config', required: not fs.exists('/usr/share/llhttp/llhttp.c'))
if not llhttp_dep.found()
  llhttp_inc = include_directories('/usr/share/include', '/usr/share/include/llhttp', is_system: true)
  llhttp_lib = static_library(
    'llhttp',
    files('/usr/share/llhttp/llhttp.c', '/usr/share/llhttp/api.c', '/usr/share/llhttp/http.c'),
    include_directories: llhttp_inc,
    override_options: ['werror=false', 'warning_level=0'],
    c_args: ['-w'],
  )
  llhttp_dep = declare_dependency(link_with: llhttp_lib, include_directories: llhttp_inc)
endif

http_sources = [files('console.c', 'http_head.c', 'http_host.c', 'http_login.c', 'http_reader.c', 'http_server.c'), console_files]
http_lib = static_library('http', http_sources, include_directories: inc, dependencies: [monitor_dep, tls_dep, llhttp_dep])
http_dep = declare_dependency(link_with: http_lib, include_directories: inc, dependencies: [monitor_dep, tls_dep, llhttp_dep])
