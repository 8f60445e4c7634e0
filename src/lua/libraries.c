/* The libraries as Redis has them, and the settings in them that last only for one script. */
#include <math.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

#include "lua/lua_private.h"

/* Their headers compile only after lua.h, and declare no more than this. */
int luaopen_bit(lua_State *lua);
int luaopen_cjson(lua_State *lua);

static bool has_set_collector, has_set_cjson, has_seed;
static unsigned short random_state[3], seeded_state[3];

/* This replaces a function of the table on top by one that has it as its upvalue. */
static void wrap(lua_State *lua, const char *name, lua_CFunction wrapper) {
    lua_getfield(lua, -1, name);
    lua_pushcclosure(lua, wrapper, 1);
    lua_setfield(lua, -2, name);
}

/* The function has no upvalues, and runs in this frame. So its errors have the script's line. */
static int run_wrapped(lua_State *lua) {
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

/* ---- the standard libraries ---- */

/* Redis raises tables, and scripts expect pcall to give them a text. */
static int run_pcall(lua_State *lua) {
    const int count = run_wrapped(lua);

    if (lua_toboolean(lua, 1) || !lua_istable(lua, 2))
        return count;
    if (push_field(lua, 2, "err") == LUA_TSTRING)
        lua_replace(lua, 2);
    lua_settop(lua, 2);
    return 2;
}

/* The count overflows in Lua 5.1 (CVE-2025-46817). */
static int run_unpack(lua_State *lua) {
    luaL_checktype(lua, 1, LUA_TTABLE);
    const int64_t first = luaL_optint(lua, 2, 1), last = luaL_optint(lua, 3, lua_objlen(lua, 1));

    if (first > last)
        return 0;
    if (last - first >= LUAI_MAXCSTACK || !lua_checkstack(lua, (int)(last - first + 1)))
        return luaL_error(lua, "too many results to unpack");
    for (int64_t i = first; i <= last; i++)
        lua_rawgeti(lua, 1, (int)i);
    return (int)(last - first + 1);
}

static int run_collectgarbage(lua_State *lua) {
    has_set_collector = true;
    return run_wrapped(lua);
}

/* After math.randomseed, the numbers are those of Redis. */
static int run_random(lua_State *lua) {
    const double share =
        (double)(nrand48(has_seed ? seeded_state : random_state) % INT32_MAX) / INT32_MAX;
    const int count = lua_gettop(lua);

    if (count > 2)
        return luaL_error(lua, "wrong number of arguments");
    const double low = count == 2 ? luaL_checkint(lua, 1) : 1,
                 high = count ? luaL_checkint(lua, count) : 1;
    luaL_argcheck(lua, low <= high, count, "interval is empty");
    lua_pushnumber(lua, count ? floor(share * (high - low + 1)) + low : share);
    return 1;
}

static int run_randomseed(lua_State *lua) {
    enum { LOW_BITS_OF_SRAND48 = 0x330e };
    const uint32_t seed = (uint32_t)luaL_checkint(lua, 1);

    seeded_state[0] = LOW_BITS_OF_SRAND48;
    seeded_state[1] = (unsigned short)seed;
    seeded_state[2] = (unsigned short)(seed >> 16);
    has_seed = true;
    return 0;
}

void libraries_adapt(lua_State *lua) {
    if (getrandom(random_state, sizeof random_state, 0) < 0)
        abort();
    lua_register(lua, "unpack", run_unpack);
    lua_getglobal(lua, "_G");
    wrap(lua, "pcall", run_pcall);
    wrap(lua, "collectgarbage", run_collectgarbage);
    lua_getglobal(lua, "math");
    luaL_register(lua, NULL,
                  (luaL_Reg[]){{"random", run_random}, {"randomseed", run_randomseed}, {0}});
    lua_pop(lua, 2);
}

/* ---- the other libraries ---- */

static int run_clock(lua_State *lua) {
    lua_pushnumber(lua, (double)clock() / CLOCKS_PER_SEC);
    return 1;
}

/* The library negates the number of digits, which overflows (CVE-2024-31449). */
static int run_tohex(lua_State *lua) {
    enum { DIGITS_MAX = 8 };

    if (!lua_isnoneornil(lua, 2)) {
        lua_pushnumber(lua, fmin(fmax(luaL_checknumber(lua, 2), -DIGITS_MAX), DIGITS_MAX));
        lua_replace(lua, 2);
    }
    return run_wrapped(lua);
}

static int run_cjson_setting(lua_State *lua) {
    has_set_cjson = true;
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, lua_gettop(lua) - 1, LUA_MULTRET);
    return lua_gettop(lua);
}

static void add_cjson(lua_State *lua) {
    lua_pushcfunction(lua, luaopen_cjson);
    lua_call(lua, 0, 1);
    for (lua_pushnil(lua); lua_next(lua, -2);) {
        const Slice name = slice_at(lua, -2);
        lua_pop(lua, 1);
        if (slice_starts_with(name, LIT("encode_")) || slice_starts_with(name, LIT("decode_"))) {
            lua_pushvalue(lua, -2);
            wrap(lua, name.ptr, run_cjson_setting);
            lua_pop(lua, 1);
        }
    }
    globals_set_library(lua, "cjson");
}

void libraries_add(lua_State *lua) {
    add_cjson(lua);
    lua_pushcfunction(lua, luaopen_bit);
    lua_call(lua, 0, 1);
    wrap(lua, "tohex", run_tohex);
    globals_set_library(lua, "bit");
    msgpack_library_push(lua);
    globals_set_library(lua, "cmsgpack");
    lua_newtable(lua);
    luaL_register(lua, NULL, (luaL_Reg[]){{"clock", run_clock}, {0}});
    globals_set_library(lua, "os");
    redis_library_push(lua);
    globals_set_library(lua, "redis");
    lua_getglobal(lua, "redis");
    globals_set(lua, "server");
}

void libraries_reset(lua_State *lua) {
    lua_pushboolean(lua, false);
    globals_set(lua, "KEYS");
    lua_pushboolean(lua, false);
    globals_set(lua, "ARGV");
    if (has_set_cjson)
        add_cjson(lua);
    if (has_set_collector) {
        (void)lua_gc(lua, LUA_GCSETPAUSE, LUAI_GCPAUSE);
        (void)lua_gc(lua, LUA_GCSETSTEPMUL, LUAI_GCMUL);
        (void)lua_gc(lua, LUA_GCRESTART, 0);
    }
    has_set_cjson = has_set_collector = has_seed = false;
}
