/* Any bytes as the reply of a command, and as MessagePack. Whatever Lua's values they become, the
 * server takes those as one reply, and what is packed can be unpacked. */
#include <assert.h>

#include "lua/lua_private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_reply_of_top(lua_State *lua) {
    Buf reply = {0};

    for (int is_resp3 = 0; is_resp3 <= 1; is_resp3++) {
        buf_clear(&reply);
        lua_pushvalue(lua, -1);
        reply_write(lua, (RespOut){&reply, is_resp3}, true);
        ReplyCheck check = {buf_slice(&reply), is_resp3, 1};
        while (check.left) {
            const bool is_reply = reply_check_next(&check);
            assert(is_reply);
        }
        assert(check.rest.len == 0);
    }
    buf_done(&reply);
}

static int push_reply(lua_State *lua) {
    Slice bytes = slice_at(lua, 1);

    reply_push(lua, &bytes);
    return 1;
}

/* This replaces the value on top by the result or the error. The library is at 1. */
static bool call_msgpack(lua_State *lua, const char *name) {
    lua_getfield(lua, 1, name);
    lua_insert(lua, -2);
    return lua_pcall(lua, 1, 1, 0) == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    lua_State *lua = luaL_newstate();

    msgpack_library_push(lua);
    lua_pushcfunction(lua, push_reply);
    push_slice(lua, slice_from(data, size));
    if (lua_pcall(lua, 1, 1, 0) == 0)
        check_reply_of_top(lua);

    push_slice(lua, slice_from(data, size));
    if (call_msgpack(lua, "unpack")) {
        check_reply_of_top(lua);
        const bool is_packed = call_msgpack(lua, "pack");
        assert(is_packed);
        /* A key that is nested too deeply is packed as nil, which no table takes. */
        const bool is_unpacked = call_msgpack(lua, "unpack");
        assert(is_unpacked || slice_equal(slice_at(lua, -1), LIT("table index is nil")));
    }
    lua_close(lua);
    return 0;
}
