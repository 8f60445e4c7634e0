# What is done with damaged bytes: flipped bits are set right, readable records are found in
# damaged blocks, copies of what is wrong go to bad/. May include format/.
store_sources += files(
  'bad.c',
  'block_repair.c',
  'salvage.c',
)
store_tests += files(
  'bad_test.c',
  'salvage_test.c',
)
