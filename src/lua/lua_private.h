/* holdwater-lua from the inside. It has one thread, and runs one script at a time. A Lua error
 * leaves a function by longjmp, so the functions keep their buffers in static variables. */
#pragma once

#include <lauxlib.h>
#include <lua.h>

#include "proto/redis/script_frame.h"

static inline Slice slice_at(lua_State *lua, int index) {
    size_t len = 0;
    const char *ptr = lua_tolstring(lua, index, &len);
    return slice_from(ptr, len);
}

static inline void push_slice(lua_State *lua, Slice bytes) {
    lua_pushlstring(lua, bytes.len ? bytes.ptr : "", bytes.len);
}

static inline Slice without_line_ends(Slice text) {
    while (slice_ends_with(text, LIT("\n")) || slice_ends_with(text, LIT("\r")))
        text.len--;
    return text;
}

/* This pushes a field of the table at an absolute index without its metamethods, and returns its
 * type. */
static inline int push_field(lua_State *lua, int table, const char *name) {
    lua_pushstring(lua, name);
    lua_rawget(lua, table);
    return lua_type(lua, -1);
}

/* This empties a static buffer, and frees it if it has grown large. */
static inline Buf *reuse(Buf *buf) {
    if (buf->cap > (size_t)2 * SCRIPT_SMALL_BODY_BYTES)
        buf_done(buf);
    buf_clear(buf);
    return buf;
}

/* ---- confine.c ---- */

/* From now on the process can only compute, and talk to the server. It returns NULL, or the name of
 * the step that has failed, with errno. */
const char *confine(void);

/* ---- link.c: the frames. The process ends when the socket fails. ---- */

/* This maps the handoffs, and closes their descriptor. False means that errno has the reason. */
bool link_open(void);
/* This lends the buffer for the body of the next frame, which is appended to it. */
Buf *link_begin(void);
void link_send(ScriptFrameType type);
/* The body is borrowed until the next call. */
ScriptFrame link_receive(void);

/* ---- globals.c ---- */

/* The state has all libraries, and nothing that scripts can reach in it can be changed. */
lua_State *globals_open(void);
/* This pops a value, and sets a global to it. */
void globals_set(lua_State *lua, const char *name);
/* This pops a table, and sets a global to a read-only view of it. */
void globals_set_library(lua_State *lua, const char *name);
/* This works as luaL_loadbuffer, but refuses bytecode. */
int load_text(lua_State *lua, Slice text, const char *name);

/* ---- libraries.c ---- */

/* This changes the standard libraries among the globals, which are not read-only yet. */
void libraries_adapt(lua_State *lua);
/* This adds the other libraries. */
void libraries_add(lua_State *lua);
/* This takes back the settings that a script has made. */
void libraries_reset(lua_State *lua);

/* ---- redis_library.c ---- */

typedef struct Running {
    lua_State *lua;
    bool is_resp3; /* The script has called redis.setresp(3). */
    bool is_aborted;
} Running;

extern Running running;

void redis_library_push(lua_State *lua);

/* ---- replies.c ---- */

/* This pushes the reply that *from begins with, and moves on. It raises an error if there is none.
 */
void reply_push(lua_State *lua, Slice *from);
/* This writes the value on top as a reply, and pops it. It runs no code of the script. */
void reply_write(lua_State *lua, RespOut out, bool has_booleans);

/* ---- msgpack.c ---- */

void msgpack_library_push(lua_State *lua);
