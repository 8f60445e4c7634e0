/* The library cmsgpack: Lua's values in the format MessagePack. */
#include <float.h>
#include <math.h>

#include "lua/lua_private.h"

enum {
    /* A deeper table is packed as nil, which ends cycles. */
    PACKED_DEPTH_MAX = 16,
    UNPACKED_DEPTH_MAX = 1000,
    SLOTS_PER_LEVEL = 4,
};

/* Each of the first four has a size in its low bits. The wider forms follow each of the others. */
enum {
    TAG_SHORT_MAP = 0x80,
    TAG_SHORT_ARRAY = 0x90,
    TAG_SHORT_STRING = 0xa0,
    TAG_NEGATIVE = 0xe0,
    TAG_NIL = 0xc0,
    TAG_FALSE = 0xc2,
    TAG_TRUE = 0xc3,
    TAG_FLOAT = 0xca,
    TAG_DOUBLE = 0xcb,
    TAG_UNSIGNED_8 = 0xcc,
    TAG_SIGNED_8 = 0xd0,
    TAG_STRING_8 = 0xd9,
    TAG_ARRAY_16 = 0xdc,
    TAG_MAP_16 = 0xde,
};

/* ---- packing ---- */

static Buf packed;

static void put(unsigned tag, uint64_t number, unsigned bytes) {
    buf_append_char(&packed, (char)tag);
    while (bytes--)
        buf_append_char(&packed, (char)(number >> (8 * bytes)));
}

/* This takes the narrowest form that holds magnitude. tag is that of the form with so many bytes.
 */
static void put_narrowest(unsigned tag, unsigned bytes, uint64_t magnitude, uint64_t number) {
    for (; bytes < sizeof number && magnitude >> (8 * bytes); bytes *= 2)
        tag++;
    put(tag, number, bytes);
}

static void put_size(unsigned short_tag, unsigned tag, size_t size) {
    const bool is_string = short_tag == TAG_SHORT_STRING;

    if (size < (is_string ? 32 : 16))
        put(short_tag | (unsigned)size, 0, 0);
    else
        put_narrowest(tag, is_string ? 1 : 2, size, size);
}

static void pack_number(double number) {
    const bool is_integer = number >= -0x1p63 && number < 0x1p63 && number == floor(number);
    const int64_t integer = is_integer ? (int64_t)number : 0;

    if (is_integer && integer >= -32 && integer <= INT8_MAX) {
        put((uint8_t)integer, 0, 0);
    } else if (integer > 0) {
        put_narrowest(TAG_UNSIGNED_8, 1, (uint64_t)integer, (uint64_t)integer);
    } else if (integer < 0) {
        put_narrowest(TAG_SIGNED_8, 1, ~(uint64_t)integer << 1, (uint64_t)integer);
    } else if (isinf(number) || (fabs(number) <= FLT_MAX && (float)number == number)) {
        const float narrow = (float)number;
        uint32_t bits;
        memcpy(&bits, &narrow, sizeof bits);
        put(TAG_FLOAT, bits, sizeof bits);
    } else {
        uint64_t bits;
        memcpy(&bits, &number, sizeof bits);
        put(TAG_DOUBLE, bits, sizeof bits);
    }
}

static void pack_value(lua_State *lua, unsigned depth);

/* A table is an array if its keys are 1 to n. */
static void pack_table(lua_State *lua, unsigned depth) {
    const int table = lua_gettop(lua);
    double highest = 0;
    int count = 0;

    luaL_checkstack(lua, SLOTS_PER_LEVEL, "too many values to pack");
    for (lua_pushnil(lua); lua_next(lua, table); lua_pop(lua, 1), count++) {
        const double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        highest = fmax(highest, key >= 1 && key == floor(key) ? key : INFINITY);
    }
    if (highest == count) {
        put_size(TAG_SHORT_ARRAY, TAG_ARRAY_16, (size_t)count);
        for (int i = 1; i <= count; i++) {
            lua_rawgeti(lua, table, i);
            pack_value(lua, depth + 1);
        }
        return;
    }
    put_size(TAG_SHORT_MAP, TAG_MAP_16, (size_t)count);
    for (lua_pushnil(lua); lua_next(lua, table);) {
        lua_pushvalue(lua, -2);
        pack_value(lua, depth + 1);
        pack_value(lua, depth + 1);
    }
}

/* This pops the value. */
static void pack_value(lua_State *lua, unsigned depth) {
    const int type = lua_type(lua, -1);

    if (type == LUA_TSTRING) {
        put_size(TAG_SHORT_STRING, TAG_STRING_8, slice_at(lua, -1).len);
        buf_append(&packed, slice_at(lua, -1));
    } else if (type == LUA_TNUMBER) {
        pack_number(lua_tonumber(lua, -1));
    } else if (type == LUA_TBOOLEAN) {
        put(lua_toboolean(lua, -1) ? TAG_TRUE : TAG_FALSE, 0, 0);
    } else if (type == LUA_TTABLE && depth < PACKED_DEPTH_MAX) {
        pack_table(lua, depth);
    } else {
        put(TAG_NIL, 0, 0);
    }
    lua_pop(lua, 1);
}

static int run_pack(lua_State *lua) {
    const int count = lua_gettop(lua);

    luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
    (void)reuse(&packed);
    for (int i = 1; i <= count; i++) {
        lua_pushvalue(lua, i);
        pack_value(lua, 0);
    }
    push_slice(lua, buf_slice(&packed));
    (void)reuse(&packed);
    return 1;
}

/* ---- unpacking ---- */

static void require_bytes(lua_State *lua, const Slice *from, uint64_t len) {
    if (len > from->len)
        (void)luaL_error(lua, "Missing bytes in input.");
}

static uint64_t take(lua_State *lua, Slice *from, unsigned bytes) {
    uint64_t number = 0;

    require_bytes(lua, from, bytes);
    for (unsigned i = 0; i < bytes; i++)
        number = number << 8 | (uint8_t)from->ptr[i];
    *from = slice_from_at(*from, bytes);
    return number;
}

static void unpack_string(lua_State *lua, Slice *from, uint64_t len) {
    require_bytes(lua, from, len);
    push_slice(lua, slice_first(*from, len));
    *from = slice_from_at(*from, len);
}

static void unpack_value(lua_State *lua, Slice *from, unsigned depth);

static void unpack_table(lua_State *lua, Slice *from, bool is_map, uint64_t count, unsigned depth) {
    enum { RESERVED_MAX = 16 };
    const int reserved = count < RESERVED_MAX ? (int)count : RESERVED_MAX;

    lua_createtable(lua, is_map ? 0 : reserved, is_map ? reserved : 0);
    for (uint64_t i = 1; i <= count; i++) {
        if (is_map)
            unpack_value(lua, from, depth + 1);
        else
            lua_pushnumber(lua, (double)i);
        unpack_value(lua, from, depth + 1);
        lua_rawset(lua, -3);
    }
}

static double unpack_number(lua_State *lua, Slice *from, unsigned tag) {
    if (tag >= TAG_SIGNED_8) {
        const unsigned bytes = 1U << (tag - TAG_SIGNED_8), unused = 64 - 8 * bytes;
        return (double)((int64_t)(take(lua, from, bytes) << unused) >> unused);
    }
    if (tag >= TAG_UNSIGNED_8)
        return (double)take(lua, from, 1U << (tag - TAG_UNSIGNED_8));
    if (tag == TAG_FLOAT) {
        const uint32_t bits = (uint32_t)take(lua, from, sizeof bits);
        float number;
        memcpy(&number, &bits, sizeof number);
        return number;
    }
    const uint64_t bits = take(lua, from, sizeof bits);
    double number;
    memcpy(&number, &bits, sizeof number);
    return number;
}

static void unpack_value(lua_State *lua, Slice *from, unsigned depth) {
    const unsigned tag = (unsigned)take(lua, from, 1);

    if (depth == UNPACKED_DEPTH_MAX)
        (void)luaL_error(lua, "The input is nested too deeply.");
    luaL_checkstack(lua, SLOTS_PER_LEVEL,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    if (tag < TAG_SHORT_MAP || tag >= TAG_NEGATIVE)
        lua_pushnumber(lua, tag < TAG_SHORT_MAP ? tag : tag - 256.0);
    else if (tag < TAG_SHORT_STRING)
        unpack_table(lua, from, tag < TAG_SHORT_ARRAY, tag % 16, depth);
    else if (tag < TAG_NIL)
        unpack_string(lua, from, tag - TAG_SHORT_STRING);
    else if (tag == TAG_NIL)
        lua_pushnil(lua);
    else if (tag == TAG_FALSE || tag == TAG_TRUE)
        lua_pushboolean(lua, tag == TAG_TRUE);
    else if (tag >= TAG_FLOAT && tag <= TAG_SIGNED_8 + 3)
        lua_pushnumber(lua, unpack_number(lua, from, tag));
    else if (tag >= TAG_ARRAY_16)
        unpack_table(lua, from, tag >= TAG_MAP_16, take(lua, from, tag % 2 ? 4 : 2), depth);
    else if (tag >= TAG_STRING_8)
        unpack_string(lua, from, take(lua, from, 1U << (tag - TAG_STRING_8)));
    else /* Redis knows neither binary strings nor extensions. */
        (void)luaL_error(lua, "Bad data format in input.");
}

/* Unless both numbers are 0, the values follow the offset of the rest, which is -1 at the end. */
static int unpack_values(lua_State *lua, int limit, int offset) {
    (void)luaL_checkstring(lua, 1);
    const Slice all = slice_at(lua, 1);
    const bool takes_all = !limit && !offset;

    if (offset < 0 || limit < 0)
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                          offset, limit);
    if ((size_t)offset > all.len)
        return luaL_error(lua, "Start offset %d greater than input length %d.", offset,
                          (int)all.len);
    Slice rest = slice_from_at(all, (size_t)offset);
    lua_settop(lua, 1);
    for (int i = 0; rest.len && (takes_all || i < limit); i++)
        unpack_value(lua, &rest, 0);
    if (!takes_all) {
        lua_pushnumber(lua, rest.len ? (double)(all.len - rest.len) : -1);
        lua_insert(lua, 2);
    }
    return lua_gettop(lua) - 1;
}

static int run_unpack(lua_State *lua) {
    return unpack_values(lua, 0, 0);
}

static int run_unpack_one(lua_State *lua) {
    return unpack_values(lua, 1, luaL_optint(lua, 2, 0));
}

static int run_unpack_limit(lua_State *lua) {
    return unpack_values(lua, luaL_checkint(lua, 2), luaL_optint(lua, 3, 0));
}

void msgpack_library_push(lua_State *lua) {
    lua_newtable(lua);
    luaL_register(lua, NULL,
                  (luaL_Reg[]){{"pack", run_pack},
                               {"unpack", run_unpack},
                               {"unpack_one", run_unpack_one},
                               {"unpack_limit", run_unpack_limit},
                               {0}});
}
