# TLS: contexts made of certificate files, the codec that connections take, names in certificates.
tls_sources = files('tls_codec.c', 'tls_context.c', 'tls_files.c', 'tls_names.c', 'tls_ocsp.c', 'tls_ocsp_repair.c', 'tls_staple.c', 'tls_ticket.c', 'tls_verify.c')
tls_lib = static_library('tls', tls_sources, include_directories: inc, dependencies: [base_dep, io_dep, openssl])
tls_dep = declare_dependency(link_with: tls_lib, include_directories: inc, dependencies: [base_dep, io_dep, openssl])

test('tls_codec_test', executable('tls_codec_test', 'tls_codec_test.c', dependencies: [tls_dep, cmocka]), suite: 'unit')
