# The server's objects, linked without link-time optimisation: in a second instead of a minute or
# two. `./check --changed` tests this one.
executable(
  'holdwater',
  objects: holdwater.extract_all_objects(recursive: false),
  dependencies: server_deps + [move_dep, openssl, plain],
  build_by_default: false,
)
