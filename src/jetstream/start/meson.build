# Opens the store, recovers what is in it and gives each worker its part; closes all of it. May
# include api/ and what is below it.
jetstream_sources += files(
  'jetstream.c',
)
world_tests += files(
  'power_cut_test.c',
)
