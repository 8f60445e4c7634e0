project(
  'holdwater',
  'c',
  version: '0.6.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0',
  default_options: ['buildtype=release', 'warning_level=2', 'b_ndebug=false'],
)

cc = meson.get_compiler('c')
if host_machine.system() != 'linux' or not cc.has_header('gnu/libc-version.h')
  error('Holdwater needs Linux with glibc. docs/guide/install.md shows how to run it in a container.')
endif
if cc.version().version_compare(cc.get_id() == 'clang' ? '<22' : '<16')
  error('Holdwater needs GCC 16 or clang 22: see docs/guide/install.md.')
endif
foreach is_native : [false, true] # Meson knows this c_std only from 1.4 on
  add_project_arguments('-std=gnu23', language: 'c', native: is_native)
endforeach
# A plain char is signed on amd64, where all tests run, and by default unsigned on arm64.
if host_machine.cpu_family() != 'x86_64'
  add_project_arguments('-fsigned-char', language: 'c')
endif
add_project_arguments(
  cc.get_supported_arguments(
    '-Wshadow',
    '-Wstrict-prototypes',
    '-Wmissing-prototypes',
    '-Wvla',
    '-Wconversion',
    '-Wno-sign-conversion',
    '-Wno-unused-parameter',
    '-Wno-missing-field-initializers',
    '-fno-strict-aliasing',
    '-fzero-init-padding-bits=all', # or else {0} clears only the first member of a union
    '-fno-omit-frame-pointer',
    '-g',
  ),
  '-D_GNU_SOURCE',
  language: 'c',
)
if cc.get_id() == 'clang' # named numbers are enums here
  add_project_arguments('-Wno-enum-float-conversion', language: 'c')
endif
if get_option('optimization') in ['2', '3']
  add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2', '-fstack-protector-strong', language: 'c')
endif

if get_option('fuzz') != 'off'
  add_project_arguments('-fno-sanitize-recover=all', language: 'c') # halves the time to compile
endif
if get_option('fuzz') == 'guided' # a fuzzer is guided only by code that counts its branches
  # A copy, since an absolute path would keep checkouts from sharing a compiler cache.
  configure_file(input: 'fuzz/uninstrumented.txt', output: 'uninstrumented.txt', copy: true)
  add_project_arguments(
    '-fsanitize=fuzzer-no-link',
    '-fsanitize-coverage-ignorelist=uninstrumented.txt',
    language: 'c',
  )
endif

# Profile-guided builds (tools/build-trained). Threads share the counters, and code that the training does not reach
# is compiled as without a profile, not for size.
profile_args = {
  'off': [],
  'generate': ['-fprofile-update=prefer-atomic'],
  'use': ['-fprofile-partial-training', '-Wno-missing-profile'],
}
add_project_arguments(profile_args[get_option('b_pgo')], language: 'c')
if get_option('b_pgo') == 'use' # what is not hot is compiled for size, and the training spreads over many paths
  add_project_link_arguments('--param=hot-bb-count-ws-permille=999', language: 'c')
endif

inc = include_directories('src')
test_inc = include_directories('tests') # tests/rig: the world that unit tests share
fs = import('fs')
threads = dependency('threads')
cmocka = dependency('cmocka', method: 'pkg-config', required: false, disabler: true) # without it, no tests
hiredis = dependency('hiredis', method: 'pkg-config', required: false) # holdwater-client needs these three
libnats = dependency('libnats', method: 'pkg-config', required: false)
jansson = dependency('jansson', method: 'pkg-config', required: false)
openssl = dependency('openssl')
crypt = dependency('libcrypt')
xxhash = dependency('libxxhash')
wslay = dependency('libwslay', method: 'pkg-config', required: false)
if not wslay.found() # Debian ships no .pc file
  wslay = cc.find_library('wslay', has_headers: 'wslay/wslay.h')
endif
zlib = dependency('zlib')
lz4 = dependency('liblz4')
sodium = dependency('libsodium')
math = cc.find_library('m')

# The one time limit of all tests, 20 minutes: it ends what hangs, and no slow machine reaches it.
add_test_setup('patient', timeout_multiplier: 40, is_default: true)

# Each folder's meson.build makes <folder>_lib and <folder>_dep, and tests beside its code.
# Layers: a folder may link only what stands above its line here (tools/tidy.py checks the includes).
mutant_blob_table = files('tests/sim/mutant_blob_table.c', 'tests/sim/mutants.c')
subdir('src/base')
subdir('src/proto')
subdir('src/io')
subdir('src/tls')
subdir('src/http_client')
subdir('src/compression')
subdir('src/store')
subdir('src/bus')
subdir('src/consensus')
subdir('src/journal')
subdir('src/auth')
subdir('src/stream')
subdir('src/catalog')
subdir('src/object')
subdir('src/redis')
subdir('src/jetstream')
subdir('src/takeover')
subdir('src/leafnode')
subdir('src/cluster')
subdir('src/monitor')
subdir('console')
subdir('src/front/client')
subdir('src/front/http')
subdir('src/front/mqtt')
subdir('src/front/redis')
subdir('src/front/s3')
subdir('src/front/websocket')
subdir('src/cli')
subdir('src/admin')
subdir('src/lua')
subdir('packaging')
subdir('src/config')
subdir('src/check')
subdir('src/backup')
subdir('src/command')
subdir('src/server')
subdir('tests/rig')
subdir('tests/sim')
subdir('tests/faults')
subdir('bench')
if get_option('fuzz') != 'off'
  subdir('fuzz')
endif
