# The web console, as a C table of its files. build.sh decides by their contents whether it has work.
console_wanted = get_option('console').enabled() ? 'enabled' : 'auto'
if get_option('console').disabled()
  console_wanted = 'disabled'
endif
console_files = custom_target(
  'console',
  output: 'console_files.c',
  command: [files('build.sh'), console_wanted, '@OUTPUT@'],
  build_always_stale: true,
)
