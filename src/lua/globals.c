/* The globals that scripts see. Lua 5.1 has no read-only tables, so scripts get views: empty tables
 * whose metatable reads from the real one, and refuses writes. The functions that ignore metatables
 * are replaced by ones that know of views. */
#include <lualib.h>

#include "lua/lua_private.h"

#define READ_ONLY "Attempt to modify a readonly table"

/* Their addresses are keys in the registry. */
static char real_globals, hidden_metatable;
static lua_CFunction lua_insert_function, lua_rawset_function, lua_setmetatable_function;

static void push_registered(lua_State *lua, void *key) {
    lua_pushlightuserdata(lua, key);
    lua_rawget(lua, LUA_REGISTRYINDEX);
}

static void set_registered(lua_State *lua, void *key) {
    lua_pushlightuserdata(lua, key);
    lua_insert(lua, -2);
    lua_rawset(lua, LUA_REGISTRYINDEX);
}

/* ---- views ---- */

static int refuse_write(lua_State *lua) {
    return luaL_error(lua, READ_ONLY);
}

static int refuse_unknown_global(lua_State *lua) {
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                      lua_isstring(lua, 2) ? lua_tostring(lua, 2) : luaL_typename(lua, 2));
}

/* This replaces the table on top by a view of it. */
static void make_view(lua_State *lua) {
    lua_newtable(lua);
    lua_newtable(lua);
    lua_pushvalue(lua, -3);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, refuse_write);
    lua_setfield(lua, -2, "__newindex");
    push_registered(lua, &hidden_metatable);
    if (lua_isnil(lua, -1)) { /* The first view is its own hidden metatable. */
        lua_pop(lua, 1);
        lua_pushvalue(lua, -2);
    }
    lua_setfield(lua, -2, "__metatable");
    (void)lua_setmetatable(lua, -2);
    lua_remove(lua, -2);
}

/* If the first argument is a view, this replaces it by the real table. No script can get hold of
 * refuse_write, so none can forge a view. */
static bool look_through(lua_State *lua) {
    if (!lua_istable(lua, 1) || !lua_getmetatable(lua, 1))
        return false;
    const int metatable = lua_gettop(lua);
    (void)push_field(lua, metatable, "__newindex");
    const bool is_view = lua_tocfunction(lua, -1) == refuse_write;
    if (is_view) {
        (void)push_field(lua, metatable, "__index");
        lua_replace(lua, 1);
    }
    lua_settop(lua, metatable - 1);
    return is_view;
}

static int write_unless_view(lua_State *lua, lua_CFunction write) {
    if (!look_through(lua))
        return write(lua);
    lua_pushliteral(lua, READ_ONLY);
    return lua_error(lua);
}

static int run_rawset(lua_State *lua) {
    return write_unless_view(lua, lua_rawset_function);
}

static int run_setmetatable(lua_State *lua) {
    return write_unless_view(lua, lua_setmetatable_function);
}

/* The other functions of `table` leave an empty table as it is. */
static int run_insert(lua_State *lua) {
    return write_unless_view(lua, lua_insert_function);
}

static int run_rawget(lua_State *lua) {
    luaL_checktype(lua, 1, LUA_TTABLE);
    luaL_checkany(lua, 2);
    lua_settop(lua, 2);
    (void)look_through(lua);
    lua_rawget(lua, 1);
    return 1;
}

static int run_next(lua_State *lua) {
    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_settop(lua, 2);
    (void)look_through(lua);
    if (lua_next(lua, 1))
        return 2;
    lua_pushnil(lua);
    return 1;
}

static int run_pairs(lua_State *lua) {
    luaL_checktype(lua, 1, LUA_TTABLE);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_pushvalue(lua, 1);
    lua_pushnil(lua);
    return 3;
}

void globals_set(lua_State *lua, const char *name) {
    push_registered(lua, &real_globals);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, name);
    lua_pop(lua, 1);
}

void globals_set_library(lua_State *lua, const char *name) {
    make_view(lua);
    globals_set(lua, name);
}

/* ---- loading ---- */

int load_text(lua_State *lua, Slice text, const char *name) {
    if (slice_starts_with(text, LIT("\033"))) {
        lua_pushfstring(lua, "%s:1: unexpected symbol near 'char(27)'", name + (name[0] == '@'));
        return LUA_ERRSYNTAX;
    }
    /* The parser of Lua 5.1 does not keep its name from the collector (CVE-2025-49844). */
    lua_pushstring(lua, name);
    const int status = luaL_loadbuffer(lua, text.ptr, text.len, name);
    lua_remove(lua, -2);
    return status;
}

static int load_first(lua_State *lua, const char *usual_name) {
    if (load_text(lua, slice_at(lua, 1), luaL_optstring(lua, 2, usual_name)) == 0)
        return 1;
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
}

static int run_loadstring(lua_State *lua) {
    return load_first(lua, luaL_checkstring(lua, 1));
}

/* All pieces are read first, so no code of the script runs inside the parser. */
static int run_load(lua_State *lua) {
    luaL_Buffer text;

    luaL_checktype(lua, 1, LUA_TFUNCTION);
    lua_settop(lua, 2);
    luaL_buffinit(lua, &text);
    for (;;) {
        lua_pushvalue(lua, 1);
        lua_call(lua, 0, 1);
        if (!lua_isnil(lua, -1) && !lua_isstring(lua, -1))
            return luaL_error(lua, "reader function must return a string");
        if (slice_at(lua, -1).len == 0)
            break;
        luaL_addvalue(&text);
    }
    lua_pop(lua, 1);
    luaL_pushresult(&text);
    lua_replace(lua, 1);
    return load_first(lua, "=(load)");
}

/* ---- set-up ---- */

static lua_CFunction replace(lua_State *lua, const char *table, const char *name,
                             lua_CFunction function) {
    lua_getglobal(lua, table);
    lua_getfield(lua, -1, name);
    const lua_CFunction former = lua_tocfunction(lua, -1);
    lua_pushcfunction(lua, function);
    lua_setfield(lua, -3, name);
    lua_pop(lua, 2);
    return former;
}

static void open_standard_libraries(lua_State *lua) {
    static const lua_CFunction OPENERS[] = {luaopen_base, luaopen_table, luaopen_string,
                                            luaopen_math};
    static const char *const REMOVED[] = {"dofile",   "loadfile", "print",
                                          "newproxy", "getfenv",  "setfenv"};

    for (size_t i = 0; i < sizeof OPENERS / sizeof *OPENERS; i++) {
        lua_pushcfunction(lua, OPENERS[i]);
        lua_call(lua, 0, 0);
    }
    for (size_t i = 0; i < sizeof REMOVED / sizeof *REMOVED; i++) {
        lua_pushnil(lua);
        lua_setglobal(lua, REMOVED[i]);
    }
    lua_rawset_function = replace(lua, "_G", "rawset", run_rawset);
    lua_setmetatable_function = replace(lua, "_G", "setmetatable", run_setmetatable);
    lua_insert_function = replace(lua, "table", "insert", run_insert);
    lua_register(lua, "rawget", run_rawget);
    lua_register(lua, "next", run_next);
    lua_register(lua, "load", run_load);
    lua_register(lua, "loadstring", run_loadstring);
    lua_getglobal(lua, "next");
    lua_pushcclosure(lua, run_pairs, 1);
    lua_setglobal(lua, "pairs");
}

static void protect(lua_State *lua) {
    static const char *const LIBRARIES[] = {"coroutine", "math", "string", "table"};

    for (size_t i = 0; i < sizeof LIBRARIES / sizeof *LIBRARIES; i++) {
        lua_getglobal(lua, LIBRARIES[i]);
        globals_set_library(lua, LIBRARIES[i]);
    }
    lua_pushliteral(lua, "");
    (void)lua_getmetatable(lua, -1);
    push_registered(lua, &hidden_metatable);
    lua_setfield(lua, -2, "__metatable");

    push_registered(lua, &real_globals);
    lua_newtable(lua);
    lua_pushcfunction(lua, refuse_unknown_global);
    lua_setfield(lua, -2, "__index");
    (void)lua_setmetatable(lua, -2);
    make_view(lua);
    lua_pushvalue(lua, -1);
    globals_set(lua, "_G");
    lua_replace(lua, LUA_GLOBALSINDEX);
    lua_settop(lua, 0);
}

lua_State *globals_open(void) {
    lua_State *lua = luaL_newstate();

    lua_pushvalue(lua, LUA_GLOBALSINDEX);
    set_registered(lua, &real_globals);
    lua_newtable(lua);
    make_view(lua);
    set_registered(lua, &hidden_metatable);
    open_standard_libraries(lua);
    libraries_adapt(lua);
    libraries_add(lua);
    protect(lua);
    return lua;
}
