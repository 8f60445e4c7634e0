# holdwater-lua: the confined process that runs the Lua scripts of one Redis database.
# Its filter allows none of the system calls of sanitizers and profilers, so it links no library of ours.
lua_deps = []
foreach name : ['lua5.1', 'lua5.1-cjson', 'lua5.1-bitop']
  lua_deps += dependency(name, method: 'pkg-config', required: false, disabler: true, include_type: 'system')
endforeach
lua_codecs = files('msgpack.c', 'replies.c')
holdwater_lua_sources = lua_codecs + files(
  'confine.c',
  'globals.c',
  'libraries.c',
  'link.c',
  'main.c',
  'redis_library.c',
  '../base/assert.c',
  '../base/buf.c',
  '../base/handoff.c',
  '../base/mem.c',
  '../base/slice.c',
  '../proto/redis/grisu.c',
  '../proto/redis/redis_double.c',
  '../proto/redis/resp_write.c',
)
