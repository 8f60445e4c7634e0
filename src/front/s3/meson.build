# The S3 port: HTTP, XML and signatures. src/object stores and reads.
s3_sources = files(
  's3_admission.c',
  's3_connection.c',
  's3_dispatch.c',
  's3_early_head.c',
  's3_error.c',
  's3_minio.c',
  's3_options.c',
  's3_own_backup.c',
  's3_parser.c',
  's3_port.c',
  's3_request.c',
  's3_response.c',
  's3_route.c',
  's3_service.c',
  's3_stats.c',
  's3_target.c',
  's3_xml.c',
  's3_xml_body.c',
)
s3_tests = files(
  's3_parser_test.c',
  's3_route_test.c',
  's3_xml_test.c',
)
subdir('auth')
subdir('read')
subdir('write')
subdir('upload')
subdir('bucket')
s3_deps = [client_dep, http_dep, jetstream_dep, auth_dep, openssl, dependency('expat')]
s3_lib = static_library('s3', s3_sources, include_directories: inc, dependencies: s3_deps)
s3_dep = declare_dependency(link_with: s3_lib, include_directories: inc, dependencies: s3_deps)

foreach source : s3_tests
  name = fs.stem(source)
  test(name, executable(name, source, dependencies: [s3_dep, cmocka]), suite: 'unit')
endforeach
