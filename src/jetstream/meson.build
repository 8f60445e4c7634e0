# The JetStream API, its extensions and its start. Each subfolder adds its files, lowest first. The
# library also has those of stream/, catalog/ and object/, since two includes go upward
# (tools/upward.txt).
foreach subfolder : [
  'extension',
  'api',
  'start',
]
  subdir(subfolder)
endforeach
jetstream_lib = static_library('jetstream', jetstream_sources, include_directories: inc, dependencies: [journal_dep, bus_dep])
jetstream_dep = declare_dependency(link_with: jetstream_lib, include_directories: inc, dependencies: [journal_dep, bus_dep])

foreach source : jetstream_tests
  name = fs.stem(source)
  test(name, executable(name, source, dependencies: [jetstream_dep, cmocka]), suite: 'unit')
endforeach
