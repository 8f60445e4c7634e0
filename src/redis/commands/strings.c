/* The commands that get and set strings, whole or in part. */
#include "redis/commands/arguments.h"
#include "redis/commands/values.h"

/* The options of SET and GETEX. */
enum {
    OPTION_NX = 1 << 0,
    OPTION_XX = 1 << 1,
    OPTION_GET = 1 << 2,
    OPTION_KEEPTTL = 1 << 3,
    OPTION_PERSIST = 1 << 4,
    OPTION_EX = 1 << 5,
    OPTION_PX = 1 << 6,
    OPTION_EXAT = 1 << 7,
    OPTION_PXAT = 1 << 8,

    OPTIONS_OF_PRESENCE = OPTION_NX | OPTION_XX,
    OPTIONS_WITH_TIME = OPTION_EX | OPTION_PX | OPTION_EXAT | OPTION_PXAT,
    OPTIONS_OF_EXPIRY = OPTIONS_WITH_TIME | OPTION_KEEPTTL | OPTION_PERSIST,
};

typedef struct Option {
    const char *name;
    unsigned flag;
    unsigned group; /* A command may repeat an option, but may have no other one of its group. */
    TimeForm form;
} Option;

static const Option OPTIONS[] = {
    {"ex", OPTION_EX, OPTIONS_OF_EXPIRY, TIME_IN_SECONDS},
    {"px", OPTION_PX, OPTIONS_OF_EXPIRY, TIME_IN_MS},
    {"exat", OPTION_EXAT, OPTIONS_OF_EXPIRY, TIME_AT_SECONDS},
    {"pxat", OPTION_PXAT, OPTIONS_OF_EXPIRY, TIME_AT_MS},
    {.name = "nx", .flag = OPTION_NX, .group = OPTIONS_OF_PRESENCE},
    {.name = "xx", .flag = OPTION_XX, .group = OPTIONS_OF_PRESENCE},
    {.name = "get", .flag = OPTION_GET},
    {.name = "keepttl", .flag = OPTION_KEEPTTL, .group = OPTIONS_OF_EXPIRY},
    {.name = "persist", .flag = OPTION_PERSIST, .group = OPTIONS_OF_EXPIRY},
};

typedef struct Options {
    unsigned flags;
    int64_t expires_ms; /* It is 0 unless an option has a time. */
} Options;

static const Option *find_option(Slice name) {
    for (size_t i = 0; i < sizeof OPTIONS / sizeof *OPTIONS; i++)
        if (slice_equal_ignoring_case(name, slice_of_text(OPTIONS[i].name)))
            return &OPTIONS[i];
    return NULL;
}

/* The options begin at args.at[first]. False means that an error is the reply. */
static bool parse_options(Unit *unit, const char *command, RedisArgs args, size_t first,
                          unsigned allowed, Options *out_options) {
    Options options = {0};
    Slice time = {0};
    TimeForm form = TIME_AT_MS;

    for (size_t i = first; i < args.len; i++) {
        const Option *option = find_option(args.at[i]);
        if (!option || !(option->flag & allowed) || options.flags & option->group & ~option->flag ||
            (option->flag & OPTIONS_WITH_TIME && i + 1 == args.len)) {
            reply_syntax_error(unit);
            return false;
        }
        options.flags |= option->flag;
        if (option->flag & OPTIONS_WITH_TIME) {
            time = args.at[++i];
            form = option->form;
        }
    }
    if (options.flags & OPTIONS_WITH_TIME &&
        !argument_positive_time(unit, command, time, form, &options.expires_ms))
        return false;
    *out_options = options;
    return true;
}

/* This writes the reply of GET. */
static Found reply_string(Unit *unit, Slice key, Value *out_value) {
    const Found found = string_get(unit, key, out_value);

    if (found == FOUND_VALUE)
        resp_write_bulk(unit_out(unit), out_value->bytes);
    else if (found == FOUND_NOTHING)
        resp_write_null(unit_out(unit));
    return found;
}

void command_get(Unit *unit, RedisArgs args) {
    Value value;
    (void)reply_string(unit, args.at[1], &value);
}

void command_getdel(Unit *unit, RedisArgs args) {
    Value value;

    if (reply_string(unit, args.at[1], &value) == FOUND_VALUE)
        (void)unit_delete(unit, args.at[1]);
}

void command_getex(Unit *unit, RedisArgs args) {
    Options options;
    Value value;

    if (!parse_options(unit, "getex", args, 2, OPTIONS_WITH_TIME | OPTION_PERSIST, &options) ||
        reply_string(unit, args.at[1], &value) != FOUND_VALUE)
        return;
    if (options.expires_ms || (options.flags & OPTION_PERSIST && value.expires_ms)) {
        value.expires_ms = options.expires_ms;
        unit_set(unit, args.at[1], &value);
    }
}

void command_mget(Unit *unit, RedisArgs args) {
    resp_write_array(unit_out(unit), args.len - 1);
    for (size_t i = 1; i < args.len && !unit_has_failed(unit); i++) {
        Value value;
        if (unit_get(unit, args.at[i], &value) && !value.type.len)
            resp_write_bulk(unit_out(unit), value.bytes);
        else
            resp_write_null(unit_out(unit));
        unit_count_work(unit, 0); /* This bounds the reply. */
    }
}

/* This replies only with OPTION_GET. False means that the key stays as it is. Without an option
 * that needs the old value, it reads nothing. */
static bool set_string(Unit *unit, Slice key, Slice bytes, Options options) {
    Value old = {0};
    bool exists = false;

    if (options.flags & OPTION_GET) {
        const Found found = reply_string(unit, key, &old);
        if (found == FOUND_WRONG_TYPE)
            return false;
        exists = found == FOUND_VALUE;
    } else if (options.flags & (OPTIONS_OF_PRESENCE | OPTION_KEEPTTL)) {
        exists = unit_get(unit, key, &old);
    }
    if (options.flags & (exists ? OPTION_NX : OPTION_XX))
        return false;
    if (exists && options.flags & OPTION_KEEPTTL)
        options.expires_ms = old.expires_ms;
    unit_set(unit, key, &(Value){.bytes = bytes, .expires_ms = options.expires_ms});
    return true;
}

void command_set(Unit *unit, RedisArgs args) {
    Options options;

    if (!parse_options(unit, "set", args, 3, ~(unsigned)OPTION_PERSIST, &options))
        return;
    const bool is_set = set_string(unit, args.at[1], args.at[2], options);
    if (options.flags & OPTION_GET)
        return;
    if (is_set)
        resp_write_ok(unit_out(unit));
    else
        resp_write_null(unit_out(unit));
}

void command_getset(Unit *unit, RedisArgs args) {
    (void)set_string(unit, args.at[1], args.at[2], (Options){.flags = OPTION_GET});
}

void command_setnx(Unit *unit, RedisArgs args) {
    const bool is_set = set_string(unit, args.at[1], args.at[2], (Options){.flags = OPTION_NX});
    resp_write_integer(unit_out(unit), is_set);
}

static void set_expiring(Unit *unit, const char *command, RedisArgs args, TimeForm form) {
    Value value = {.bytes = args.at[3]};

    if (!argument_positive_time(unit, command, args.at[2], form, &value.expires_ms))
        return;
    unit_set(unit, args.at[1], &value);
    resp_write_ok(unit_out(unit));
}

void command_setex(Unit *unit, RedisArgs args) {
    set_expiring(unit, "setex", args, TIME_IN_SECONDS);
}

void command_psetex(Unit *unit, RedisArgs args) {
    set_expiring(unit, "psetex", args, TIME_IN_MS);
}

static void set_pairs(Unit *unit, RedisArgs args) {
    for (size_t i = 1; i < args.len && !unit_has_failed(unit); i += 2)
        unit_set(unit, args.at[i], &(Value){.bytes = args.at[i + 1]});
}

void command_mset(Unit *unit, RedisArgs args) {
    if (args.len % 2 == 0) {
        redis_write_arity_error(unit_out(unit), LIT("mset"));
        return;
    }
    set_pairs(unit, args);
    resp_write_ok(unit_out(unit));
}

void command_msetnx(Unit *unit, RedisArgs args) {
    bool has_one = false;
    Value value;

    if (args.len % 2 == 0) {
        redis_write_arity_error(unit_out(unit), LIT("msetnx"));
        return;
    }
    for (size_t i = 1; i < args.len && !has_one && !unit_has_failed(unit); i += 2)
        has_one = unit_get(unit, args.at[i], &value);
    if (!has_one)
        set_pairs(unit, args);
    resp_write_integer(unit_out(unit), !has_one);
}

void command_strlen(Unit *unit, RedisArgs args) {
    Value value;

    if (string_get(unit, args.at[1], &value) != FOUND_WRONG_TYPE)
        resp_write_integer(unit_out(unit), (int64_t)value.bytes.len);
}

void command_getrange(Unit *unit, RedisArgs args) {
    int64_t start, last;
    Value value;

    if (!argument_integer(unit, args.at[2], &start) || !argument_integer(unit, args.at[3], &last) ||
        string_get(unit, args.at[1], &value) == FOUND_WRONG_TYPE)
        return;
    const Range range = string_range(start, last, value.bytes.len);
    resp_write_bulk(unit_out(unit),
                    slice_from_at(slice_first(value.bytes, range.end), range.first));
}

void command_substr(Unit *unit, RedisArgs args) {
    command_getrange(unit, args);
}

/* This puts the bytes into the key's string at that offset, and replies with the new length. */
static void overwrite(Unit *unit, Slice key, const Value *old, uint64_t offset, Slice bytes) {
    Buf string = {0};

    if (!string_copy_padded(unit, old->bytes, offset + bytes.len, &string))
        return;
    if (bytes.len)
        memcpy(string.ptr + offset, bytes.ptr, bytes.len);
    string_replace(unit, key, old, buf_slice(&string));
    resp_write_integer(unit_out(unit), (int64_t)string.len);
    buf_done(&string);
}

void command_append(Unit *unit, RedisArgs args) {
    Value old;

    if (string_get(unit, args.at[1], &old) != FOUND_WRONG_TYPE)
        overwrite(unit, args.at[1], &old, old.bytes.len, args.at[2]);
}

void command_setrange(Unit *unit, RedisArgs args) {
    int64_t offset;
    Value old;

    if (!argument_integer(unit, args.at[2], &offset))
        return;
    if (offset < 0) {
        reply_error(unit, "ERR offset is out of range");
        return;
    }
    if (string_get(unit, args.at[1], &old) == FOUND_WRONG_TYPE)
        return;
    if (args.at[3].len)
        overwrite(unit, args.at[1], &old, (uint64_t)offset, args.at[3]);
    else
        resp_write_integer(unit_out(unit), (int64_t)old.bytes.len);
}
