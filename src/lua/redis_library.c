/* The table `redis`, which is also called `server`. */
#include "lua/lua_private.h"
#include "proto/redis/redis_double.h"
#include "proto/redis/redis_version.h"

enum { LOG_LEVEL_MAX = 3, REPL_ALL = 3, LOG_BYTES_MAX = 1024 };

Running running;

/* This replaces the text on top by a table that has it as its one field. */
static int wrap_as(lua_State *lua, const char *field) {
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, field);
    return 1;
}

static int return_error(lua_State *lua, const char *text) {
    lua_pushfstring(lua, "ERR %s", text);
    return wrap_as(lua, "err");
}

static int raise_error(lua_State *lua, const char *text) {
    (void)return_error(lua, text);
    return lua_error(lua);
}

/* ---- commands ---- */

/* It fails each instruction, so that pcall cannot keep an aborted script alive. */
static void unwind(lua_State *lua, lua_Debug *frame) {
    (void)lua_sethook(running.lua, unwind, LUA_MASKCOUNT, 1);
    (void)lua_sethook(lua, unwind, LUA_MASKCOUNT, 1);
    (void)raise_error(lua, "the script is aborted");
}

/* This sends the frame that is begun, and returns the body of its answer. */
static Slice ask(lua_State *lua, ScriptFrameType type) {
    ScriptFrame answer = {SCRIPT_ABORT};

    if (!running.is_aborted) {
        link_send(type);
        answer = link_receive();
    }
    running.is_aborted = answer.type != SCRIPT_REPLY;
    if (running.is_aborted)
        unwind(lua, NULL);
    return answer.body;
}

static bool write_argument(lua_State *lua, int index, Buf *out) {
    if (lua_type(lua, index) == LUA_TSTRING) {
        script_write_arg(out, slice_at(lua, index));
    } else if (lua_type(lua, index) == LUA_TNUMBER) { /* Lua's own text would lose digits. */
        const size_t at = out->len;
        bytes_append_u32(out, 0);
        redis_double_write(out, lua_tonumber(lua, index));
        bytes_put_u32(out->ptr + at, (uint32_t)(out->len - at - sizeof(uint32_t)));
    }
    return lua_isstring(lua, index);
}

static int call(lua_State *lua, int (*fail)(lua_State *lua, const char *text)) {
    const int count = lua_gettop(lua);
    Buf *out = link_begin();

    if (count == 0)
        return fail(lua, "Please specify at least one argument for this call");
    if (count > SCRIPT_CALL_ARGS_MAX)
        return fail(lua, "too many arguments");
    buf_append_char(out, running.is_resp3 ? 1 : 0);
    for (int i = 1; i <= count; i++)
        if (!write_argument(lua, i, out))
            return fail(lua, "Command arguments must be strings or integers");
    lua_settop(lua, 0);
    Slice reply = ask(lua, SCRIPT_CALL);
    const bool is_error = slice_starts_with(reply, LIT("-"));
    reply_push(lua, &reply);
    return is_error && fail == raise_error ? lua_error(lua) : 1;
}

static int run_call(lua_State *lua) {
    return call(lua, raise_error);
}

static int run_pcall(lua_State *lua) {
    return call(lua, return_error);
}

/* ---- the rest ---- */

static bool has_one_text(lua_State *lua) {
    return lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING;
}

static int run_status_reply(lua_State *lua) {
    return has_one_text(lua) ? wrap_as(lua, "ok")
                             : return_error(lua, "wrong number or type of arguments");
}

/* A text of one word gets the code ERR. */
static int run_error_reply(lua_State *lua) {
    if (!has_one_text(lua))
        return return_error(lua, "wrong number or type of arguments");
    Slice text = slice_of_text(lua_tostring(lua, 1));
    text = without_line_ends(slice_from_at(text, slice_starts_with(text, LIT("-"))));
    lua_pushstring(lua, slice_find(text, ' ') < text.len ? "" : "ERR ");
    push_slice(lua, text);
    lua_concat(lua, 2);
    return wrap_as(lua, "err");
}

/* The server hashes, which keeps OpenSSL out of this process. */
static int run_sha1hex(lua_State *lua) {
    if (lua_gettop(lua) != 1)
        return raise_error(lua, "wrong number of arguments");
    buf_append(link_begin(), slice_at(lua, 1));
    push_slice(lua, ask(lua, SCRIPT_SHA1));
    return 1;
}

static int run_log(lua_State *lua) {
    if (lua_gettop(lua) < 2)
        return raise_error(lua, "server.log() requires two arguments or more.");
    if (!lua_isnumber(lua, 1))
        return raise_error(lua, "First argument must be a number (log level).");
    const lua_Integer level = lua_tointeger(lua, 1);
    if (level < 0 || level > LOG_LEVEL_MAX)
        return raise_error(lua, "Invalid log level.");
    Buf *out = link_begin();
    buf_append_char(out, (char)level);
    for (int i = 2; i <= lua_gettop(lua) && out->len < LOG_BYTES_MAX; i++) {
        buf_append(out, i > 2 && lua_isstring(lua, i) ? LIT(" ") : LIT(""));
        buf_append(out, slice_first(slice_at(lua, i), LOG_BYTES_MAX));
    }
    (void)ask(lua, SCRIPT_LOG);
    return 0;
}

static int run_setresp(lua_State *lua) {
    if (lua_gettop(lua) != 1)
        return raise_error(lua, "server.setresp() requires one argument.");
    const lua_Integer version = lua_tointeger(lua, 1);
    if (version != 2 && version != 3)
        return raise_error(lua, "RESP version must be 2 or 3.");
    running.is_resp3 = version == 3;
    return 0;
}

/* Replicas get the values that a script writes, and always all of them. */
static int run_replicate_commands(lua_State *lua) {
    lua_pushboolean(lua, true);
    return 1;
}

static int run_set_repl(lua_State *lua) {
    if (lua_gettop(lua) != 1)
        return raise_error(lua, "server.set_repl() requires one argument.");
    if (lua_tointeger(lua, 1) & ~(lua_Integer)REPL_ALL)
        return raise_error(
            lua, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
    return 0;
}

void redis_library_push(lua_State *lua) {
    static const luaL_Reg FUNCTIONS[] = {
        {"call", run_call},
        {"pcall", run_pcall},
        {"error_reply", run_error_reply},
        {"status_reply", run_status_reply},
        {"sha1hex", run_sha1hex},
        {"log", run_log},
        {"setresp", run_setresp},
        {"replicate_commands", run_replicate_commands},
        {"set_repl", run_set_repl},
        {0},
    };
    static const struct {
        const char *name;
        int value;
    } NUMBERS[] = {
        {"LOG_DEBUG", 0},       {"LOG_VERBOSE", 1},
        {"LOG_NOTICE", 2},      {"LOG_WARNING", 3},
        {"REPL_NONE", 0},       {"REPL_AOF", 1},
        {"REPL_SLAVE", 2},      {"REPL_REPLICA", 2},
        {"REPL_ALL", REPL_ALL}, {"REDIS_VERSION_NUM", REDIS_VERSION_NUMBER},
    };

    lua_newtable(lua);
    luaL_register(lua, NULL, FUNCTIONS);
    for (size_t i = 0; i < sizeof NUMBERS / sizeof *NUMBERS; i++) {
        lua_pushinteger(lua, NUMBERS[i].value);
        lua_setfield(lua, -2, NUMBERS[i].name);
    }
    lua_pushliteral(lua, REDIS_VERSION);
    lua_setfield(lua, -2, "REDIS_VERSION");
}
