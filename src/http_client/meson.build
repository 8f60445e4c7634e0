# Requests to other HTTP servers, for backups, commands, the URL resolver and OCSP.

# http_client.c loads libcurl when it is needed, so only its header is used here.
curl_header = dependency('libcurl', version: '>=7.87').partial_dependency(compile_args: true)
http_client_deps = [tls_dep, curl_header]
http_client_lib = static_library(
  'http_client',
  'http_client.c',
  include_directories: inc,
  dependencies: http_client_deps,
)
http_client_dep = declare_dependency(link_with: http_client_lib, dependencies: http_client_deps)
