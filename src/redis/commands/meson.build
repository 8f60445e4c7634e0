# The commands that run at a database's leader, as straight code on a Unit.
jetstream_sources += files(
  'arguments.c',
  'bits.c',
  'counters.c',
  'expiry.c',
  'key_walk.c',
  'keys.c',
  'pattern.c',
  'scan.c',
  'scan_cursors.c',
  'strings.c',
  'values.c',
)
