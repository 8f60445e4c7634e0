bus_sources = files(
  'arrival.c', 'author.c', 'bus.c', 'congestion.c', 'crossing.c', 'delivery.c', 'denials.c', 'exchange.c',
  'extensions.c', 'forwards.c', 'group_members.c', 'group_parts.c', 'import.c', 'interest.c', 'latency.c', 'mapping.c',
  'match_cache.c', 'message.c', 'publish.c', 'query.c', 'ref_table.c', 'reroute.c', 'response.c',
  'service.c', 'shadow.c', 'subject_interest.c', 'trace.c', 'trace_report.c', 'unheard.c',
  'generation.c', 'request.c', 'stream_interest.c', 'watch.c',
)
bus_lib = static_library('bus', bus_sources, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep])
bus_dep = declare_dependency(link_with: bus_lib, include_directories: inc, dependencies: [base_dep, proto_dep, io_dep])

bus_tests = [
  'bus_far_test', 'author_test', 'bus_test', 'bus_threads_test', 'denials_test', 'exchange_test', 'interest_test',
  'mapping_test', 'ref_table_test', 'request_test',
]
foreach name : bus_tests
  test(name, executable(name, name + '.c', dependencies: [bus_dep, cmocka]), suite: ['unit', 'threads'])
endforeach
test(
  'shadow_test',
  executable('shadow_test', 'shadow_test.c', include_directories: test_inc, link_args: '-Wl,--wrap=subject_overlaps,--wrap=subject_tree_add,--wrap=ref_table_add', dependencies: [bus_dep, cmocka]),
  suite: 'unit',
)

# Prints a table: ninja src/bus/bus_bench
executable('bus_bench', 'bus_bench.c', dependencies: [bus_dep], build_by_default: false)
