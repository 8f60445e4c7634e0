/* Turns the replies of commands into Lua's values, and a script's value into its reply. */
#include <math.h>

#include "lua/lua_private.h"
#include "proto/redis/redis_double.h"

/* A deeper table, such as one that contains itself, has an error in its place. */
enum { DEPTH_MAX = 1000, SLOTS_PER_LEVEL = 6 };

/* ---- from a reply ---- */

static void push_value(lua_State *lua, Slice *from, unsigned depth);

static void require(lua_State *lua, bool is_well_formed) {
    if (!is_well_formed)
        (void)luaL_error(lua, "the reply of the command is malformed");
}

static void wrap_as(lua_State *lua, const char *field) {
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, field);
}

static void push_aggregate(lua_State *lua, char type, int count, Slice *from, unsigned depth) {
    lua_createtable(lua, type == '*' ? count : 0, 0);
    for (int i = 1; i <= count; i++) {
        push_value(lua, from, depth + 1);
        if (type == '*') {
            lua_rawseti(lua, -2, i);
            continue;
        }
        if (type == '%')
            push_value(lua, from, depth + 1);
        else
            lua_pushboolean(lua, true);
        lua_rawset(lua, -3);
    }
    if (type != '*')
        wrap_as(lua, type == '%' ? "map" : "set");
}

static void push_sized(lua_State *lua, char type, Slice line, Slice *from, unsigned depth) {
    enum { FORMAT_LEN = 3 };
    int64_t size = 0;

    require(lua, slice_parse_i64(line, &size) == OK && size <= (int64_t)from->len);
    if (size < 0) {
        lua_pushboolean(lua, false);
    } else if (type == '$' || type == '=') {
        const Slice bytes = slice_first(*from, (size_t)size);
        *from = slice_from_at(*from, bytes.len + 2);
        push_slice(lua, slice_from_at(bytes, type == '=' ? FORMAT_LEN + 1 : 0));
        if (type == '$')
            return;
        wrap_as(lua, "string");
        push_slice(lua, slice_first(bytes, FORMAT_LEN));
        lua_setfield(lua, -2, "format");
        wrap_as(lua, "verbatim_string");
    } else {
        push_aggregate(lua, type, (int)size, from, depth);
    }
}

static void push_value(lua_State *lua, Slice *from, unsigned depth) {
    const size_t end = slice_find(*from, '\r');
    int64_t integer = 0;
    double number = NAN;

    require(lua, end > 0 && end < from->len && depth < DEPTH_MAX);
    luaL_checkstack(lua, SLOTS_PER_LEVEL, "the reply is nested too deeply");
    const char type = from->ptr[0];
    const Slice line = slice_from_at(slice_first(*from, end), 1);
    *from = slice_from_at(*from, end + 2);
    switch (type) {
    case '+':
    case '-':
    case '(':
        push_slice(lua, line);
        wrap_as(lua, type == '+' ? "ok" : type == '-' ? "err" : "big_number");
        break;
    case ':':
        require(lua, slice_parse_i64(line, &integer) == OK);
        lua_pushnumber(lua, (double)integer);
        break;
    case ',':
        (void)redis_double_parse(line, &number);
        lua_pushnumber(lua, number);
        wrap_as(lua, "double");
        break;
    case '#':
        lua_pushboolean(lua, slice_equal(line, LIT("t")));
        break;
    case '_':
        lua_pushnil(lua);
        break;
    default:
        require(lua, type == '$' || type == '=' || type == '*' || type == '~' || type == '%');
        push_sized(lua, type, line, from, depth);
    }
}

void reply_push(lua_State *lua, Slice *from) {
    push_value(lua, from, 0);
}

/* ---- to a reply ---- */

typedef struct Writer {
    lua_State *lua;
    RespOut out;
    bool has_booleans;
    unsigned depth;
} Writer;

static Buf text;

static void write_value(Writer *writer);

/* Version 2 gets the text as a bulk string. */
static void write_number_text(RespOut out, char type) {
    if (!out.is_resp3) {
        resp_write_bulk(out, buf_slice(&text));
        return;
    }
    buf_append_char(out.buf, type);
    buf_append(out.buf, buf_slice(&text));
    buf_append_lit(out.buf, "\r\n");
}

static void write_big_number(RespOut out, Slice digits) {
    buf_append(reuse(&text), digits);
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] == '\r' || text.ptr[i] == '\n')
            text.ptr[i] = ' ';
    write_number_text(out, '(');
}

/* False means that the table on top lacks a field. */
static bool write_verbatim(lua_State *lua, RespOut out) {
    const int table = lua_gettop(lua);

    if (push_field(lua, table, "format") != LUA_TSTRING ||
        push_field(lua, table, "string") != LUA_TSTRING)
        return false;
    const Slice bytes = slice_at(lua, -1);
    if (out.is_resp3) {
        buf_printf(out.buf, "=%zu\r\n%-3.3s:", bytes.len + 4, lua_tostring(lua, -2));
        buf_append(out.buf, bytes);
        buf_append_lit(out.buf, "\r\n");
    } else {
        resp_write_bulk(out, bytes);
    }
    return true;
}

/* The table is on top. */
static void write_members(Writer *writer, bool is_map) {
    lua_State *lua = writer->lua;
    const int table = lua_gettop(lua);
    size_t count = 0;

    for (lua_pushnil(lua); lua_next(lua, table); lua_pop(lua, 1))
        count++;
    (is_map ? resp_write_map : resp_write_set)(writer->out, count);
    for (lua_pushnil(lua); lua_next(lua, table);) {
        lua_pushvalue(lua, -2);
        write_value(writer);
        if (is_map)
            write_value(writer);
        else
            lua_pop(lua, 1);
    }
}

/* An array ends before its first nil. */
static void write_array(Writer *writer, int table) {
    lua_State *lua = writer->lua;
    int count = 0;

    for (lua_rawgeti(lua, table, 1); !lua_isnil(lua, -1); lua_rawgeti(lua, table, count + 1)) {
        lua_pop(lua, 1);
        count++;
    }
    resp_write_array(writer->out, (size_t)count);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(lua, table, i);
        write_value(writer);
    }
}

static bool has_field(lua_State *lua, int table, const char *name, int type) {
    lua_settop(lua, table);
    return push_field(lua, table, name) == type;
}

static void write_table(Writer *writer, int table) {
    lua_State *lua = writer->lua;
    const RespOut out = writer->out;

    if (has_field(lua, table, "err", LUA_TSTRING)) {
        resp_write_error(out, without_line_ends(slice_of_text(lua_tostring(lua, -1))));
    } else if (has_field(lua, table, "ok", LUA_TSTRING)) {
        resp_write_simple(out, slice_of_text(lua_tostring(lua, -1)));
    } else if (has_field(lua, table, "double", LUA_TNUMBER)) {
        redis_double_write(reuse(&text),
                           isnan(lua_tonumber(lua, -1)) ? NAN : lua_tonumber(lua, -1));
        write_number_text(out, ',');
    } else if (has_field(lua, table, "big_number", LUA_TSTRING)) {
        write_big_number(out, slice_at(lua, -1));
    } else if (has_field(lua, table, "verbatim_string", LUA_TTABLE) && write_verbatim(lua, out)) {
        return;
    } else if (has_field(lua, table, "map", LUA_TTABLE)) {
        write_members(writer, true);
    } else if (has_field(lua, table, "set", LUA_TTABLE)) {
        write_members(writer, false);
    } else {
        lua_settop(lua, table);
        write_array(writer, table);
    }
}

static void write_boolean(const Writer *writer, bool value) {
    if (writer->has_booleans && writer->out.is_resp3)
        buf_append(writer->out.buf, value ? LIT("#t\r\n") : LIT("#f\r\n"));
    else if (writer->has_booleans || value)
        resp_write_integer(writer->out, value);
    else
        resp_write_null(writer->out);
}

static void write_value(Writer *writer) {
    lua_State *lua = writer->lua;
    const int top = lua_gettop(lua), type = lua_type(lua, top);

    if (type == LUA_TSTRING) {
        resp_write_bulk(writer->out, slice_at(lua, top));
    } else if (type == LUA_TNUMBER) { /* One that does not fit is as Redis has it on amd64. */
        const double number = lua_tonumber(lua, top);
        resp_write_integer(writer->out, fabs(number) < 0x1p63 ? (int64_t)number : INT64_MIN);
    } else if (type == LUA_TBOOLEAN) {
        write_boolean(writer, lua_toboolean(lua, top));
    } else if (type != LUA_TTABLE) {
        resp_write_null(writer->out);
    } else if (writer->depth == DEPTH_MAX || !lua_checkstack(lua, SLOTS_PER_LEVEL)) {
        resp_write_error(writer->out, LIT("ERR reached lua stack limit"));
    } else {
        writer->depth++;
        write_table(writer, top);
        writer->depth--;
    }
    lua_settop(lua, top - 1);
}

void reply_write(lua_State *lua, RespOut out, bool has_booleans) {
    write_value(&(Writer){lua, out, has_booleans});
}
