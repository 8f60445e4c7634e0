/* holdwater-lua: compiles and runs the scripts of one Redis database. The server starts it with a
 * socket and shared memory, and runs the commands that the scripts call. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lua/lua_private.h"

/* These have their places on Lua's stack between scripts. The table maps hashes to functions. */
enum { ERROR_HANDLER = 1, COMPILED };

static size_t memory_bytes_max = SCRIPT_MEMORY_BYTES_MAX;

/* This turns any error into the text of its reply, with the line on which it was raised. */
static int describe_error(lua_State *lua) {
    lua_Debug frame;
    bool has_frame = false;

    lua_settop(lua, 1);
    if (!lua_istable(lua, 1)) {
        lua_pushliteral(lua, "ERR ");
        if (lua_isstring(lua, 1))
            lua_pushvalue(lua, 1);
        else if (lua_isboolean(lua, 1))
            lua_pushstring(lua, lua_toboolean(lua, 1) ? "true" : "false");
        else
            lua_pushstring(lua, luaL_typename(lua, 1));
    } else if (push_field(lua, 1, "err") != LUA_TSTRING) {
        lua_pop(lua, 1);
        lua_pushliteral(lua, "ERR unknown error");
    }
    for (int level = 1; !has_frame && lua_getstack(lua, level, &frame); level++)
        has_frame = lua_getinfo(lua, "Sl", &frame) && frame.currentline > 0;
    if (has_frame)
        lua_pushfstring(lua, " script: on %s:%d.", frame.source, frame.currentline);
    lua_concat(lua, lua_gettop(lua) - 1);
    return 1;
}

/* The compiled scripts may keep a fifth of the memory. The server sends their texts again. */
static void make_room(lua_State *lua) {
    enum { KIB = 1024 };

    if ((size_t)lua_gc(lua, LUA_GCCOUNT, 0) * KIB <= memory_bytes_max / 4)
        return;
    (void)lua_gc(lua, LUA_GCCOLLECT, 0);
    if ((size_t)lua_gc(lua, LUA_GCCOUNT, 0) * KIB <= memory_bytes_max / 5)
        return;
    lua_newtable(lua);
    lua_replace(lua, COMPILED);
    (void)lua_gc(lua, LUA_GCCOLLECT, 0);
}

static ScriptFrameType compile(lua_State *lua, Slice body) {
    Slice text = slice_from_at(body, SCRIPT_SHA_LEN);
    uint32_t bytes_max;

    if (bytes_cut_u32(&text, &bytes_max))
        memory_bytes_max = bytes_max;
    make_room(lua);
    push_slice(lua, slice_first(body, SCRIPT_SHA_LEN));
    const RespOut out = {link_begin()};
    if (load_text(lua, text, "@user_script") != 0) {
        resp_write_errorf(out, "ERR Error compiling script (new function): %s",
                          lua_tostring(lua, -1));
        return SCRIPT_RESULT;
    }
    lua_rawset(lua, COMPILED);
    return SCRIPT_DONE;
}

static void set_arguments(lua_State *lua, const char *name, Slice *from, uint32_t count_max) {
    Slice arg;

    lua_createtable(lua, 4, 0);
    for (uint32_t i = 0; i < count_max && script_cut_arg(from, &arg); i++) {
        push_slice(lua, arg);
        lua_rawseti(lua, -2, (int)i + 1);
    }
    globals_set(lua, name);
}

static ScriptFrameType run(lua_State *lua, Slice body) {
    Slice args = slice_from_at(body, SCRIPT_SHA_LEN + 1);
    uint32_t key_count;

    push_slice(lua, slice_first(body, SCRIPT_SHA_LEN));
    lua_rawget(lua, COMPILED);
    if (lua_isnil(lua, -1) || !bytes_cut_u32(&args, &key_count)) {
        (void)link_begin();
        return SCRIPT_UNKNOWN;
    }
    const bool is_resp3 = body.ptr[SCRIPT_SHA_LEN] != 0;
    set_arguments(lua, "KEYS", &args, key_count);
    set_arguments(lua, "ARGV", &args, UINT32_MAX);
    running = (Running){lua};
    const int status = lua_pcall(lua, 0, 1, ERROR_HANDLER);
    (void)lua_sethook(lua, NULL, 0, 0);

    const RespOut out = {link_begin(), is_resp3};
    if (running.is_aborted)
        resp_write_null(out);
    else if (status == 0)
        reply_write(lua, out, running.is_resp3);
    else
        resp_write_errorf(out, "%s%s", status == LUA_ERRRUN ? "" : "ERR ", lua_tostring(lua, -1));
    lua_settop(lua, COMPILED);
    libraries_reset(lua);
    make_room(lua);
    return SCRIPT_RESULT;
}

int main(int argc, char **argv) {
    if (argc != 2 || argv[1][0] == '-') {
        (void)fputs("holdwater starts this program to run Redis scripts.\n", stderr);
        return 2;
    }
    if (strcmp(argv[1], SCRIPT_PROTOCOL) != 0) {
        buf_append_lit(link_begin(), "it belongs to another release, so restart the server");
        link_send(SCRIPT_FAILED);
        return EXIT_FAILURE;
    }
    lua_State *lua = globals_open();
    const char *failed = link_open() ? confine() : "shared memory";
    if (failed) {
        const char *why = strerrordesc_np(errno);
        buf_printf(link_begin(), "the system refuses %s: %s", failed, why);
        link_send(SCRIPT_FAILED);
        return EXIT_FAILURE;
    }
    lua_pushcfunction(lua, describe_error);
    lua_newtable(lua);
    for (;;) {
        const ScriptFrame frame = link_receive();
        link_send(frame.type == SCRIPT_COMPILE ? compile(lua, frame.body) : run(lua, frame.body));
        lua_settop(lua, COMPILED);
    }
}
