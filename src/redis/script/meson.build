# Lua scripts: their texts, the child processes that run them, and the commands for both.
jetstream_sources += files(
  'script_call.c',
  'script_child.c',
  'script_commands.c',
  'script_news.c',
  'script_run.c',
  'script_texts.c',
  'side_process.c',
)
