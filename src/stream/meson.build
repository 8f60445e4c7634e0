# One stream with its consumers. Each subfolder adds its files, lowest first, to the library that
# src/jetstream makes.
jetstream_sources = []
jetstream_tests = [] # of one module
world_tests = []     # with all of JetStream around them: tests/rig builds them
foreach subfolder : [
  'index',
  'config',
  'call',
  'client',
  'message',
  'consumer',
  'blob',
  'write',
  'compact',
  'source',
  'archive',
  'lifecycle',
]
  subdir(subfolder)
endforeach
