auth_sources = files(
  'access_key.c',
  'auth.c',
  'callout.c',
  'callout_call.c',
  'claims.c',
  'claims_exports.c',
  'credentials.c',
  'export.c',
  'grant.c',
  'hash_checks.c',
  'hours.c',
  'networks.c',
  'nonce.c',
  'permissions.c',
  'responses.c',
  'secret.c',
  'send_only.c',
  'template.c',
  'jwt_user.c',
  'trust.c',
)
auth_lib = static_library('auth', auth_sources, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep, tls_dep, bus_dep, crypt, openssl])
auth_dep = declare_dependency(link_with: auth_lib, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep, tls_dep, bus_dep, crypt, openssl])

auth_tests = [
  'auth_test',
  'hash_checks_test',
  'hours_test',
  'networks_test',
  'permissions_test',
  'responses_test',
]
foreach name : auth_tests
  test(name, executable(name, name + '.c', dependencies: [auth_dep, cmocka]), suite: 'unit')
endforeach

# Tests that make tokens.
foreach name : ['callout_test', 'claims_test', 'template_test', 'jwt_user_test']
  test(name, executable(name, name + '.c', 'token_rig.c', dependencies: [auth_dep, cmocka]), suite: 'unit')
endforeach
