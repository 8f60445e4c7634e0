base_sources = files(
  'arena.c', 'assert.c', 'buf.c', 'decimal.c', 'handoff.c', 'hash.c', 'log.c', 'map.c', 'mem.c', 'name_order.c', 'near_name.c', 'nuid.c', 'rand.c', 'shared.c', 'shell_word.c',
 'slice.c', 'status.c', 'utf8.c', 'varint.c', 'wait.c',
)
# At -O1, which the tests use, gcc leaves a call of memcpy for each word that xxHash reads.
base_args = get_option('optimization') == '1' and cc.get_id() == 'gcc' ? ['-O2'] : []
hash_wide = static_library(
  # not part of link-time optimisation, which would take its processor for everyone's
  'hash_wide', 'hash_wide.c', c_args: base_args + cc.get_supported_arguments('-mavx2'), override_options: ['b_lto=false'], implicit_include_directories: false, include_directories: inc, dependencies: [xxhash],
)
base_lib = static_library('base', base_sources, c_args: base_args, link_whole: hash_wide, implicit_include_directories: false, include_directories: inc, dependencies: [xxhash])
base_dep = declare_dependency(link_with: base_lib, include_directories: inc, dependencies: [xxhash])

base_tests = [
  'containers_test',
  'decimal_test',
  'handoff_test',
  'name_order_test',
  'shared_test',
  'wait_test',
]
foreach name : base_tests
  test(name, executable(name, name + '.c', implicit_include_directories: false, dependencies: [base_dep, cmocka]), suite: 'unit')
endforeach
