# The table of commands with its parser and help, which holdwater and holdwater-client share.
cli_lib = static_library('cli', 'arguments.c', 'commands.c', 'help.c', 'printable.c', 'question.c', dependencies: base_dep)
cli_dep = declare_dependency(link_with: cli_lib, dependencies: base_dep)

man_page_writer = executable(
  'man_page',
  'man_page.c',
  'commands.c',
  include_directories: inc,
  c_args: '-Wno-missing-field-initializers', # a cross build gives the project's arguments only to the host
  native: true,
)

test('arguments_test', executable('arguments_test', 'arguments_test.c', dependencies: [cli_dep, cmocka]), suite: 'unit')
