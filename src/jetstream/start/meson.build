# Opens the store, recovers what is in it and gives each worker its part; closes all of it. May
# include every folder but takeover/.
jetstream_sources += files(
  'jetstream.c',
)
world_tests += files(
  'power_cut_test.c',
)
