/* The commands that walk the keys of a database. */
#include "base/arith.h"
#include "redis/commands/arguments.h"
#include "redis/commands/key_walk.h"
#include "redis/commands/scan_cursors.h"
#include "redis/commands/values.h"

enum {
    SCAN_COUNT_DEFAULT = 10,
    /* A page ends when it has COUNT keys, or at one of these limits. */
    SCAN_PAGE_BYTES = 1024 * 1024,
    SCAN_VISITS_MIN = 1000,
    SCAN_VISITS_MAX = 100 * 1000,
};

typedef struct ScanOptions {
    Slice pattern;
    Slice type; /* It is empty for all types. */
    int64_t count;
} ScanOptions;

void command_keys(Unit *unit, RedisArgs args) {
    const size_t start = unit_out(unit).buf->len;
    size_t count = 0;
    KeyWalk walk;

    key_walk_init(&walk, unit, args.at[1], (Slice){0});
    while (key_walk_has_more(&walk)) {
        if (key_walk_visit(&walk)) {
            resp_write_bulk(unit_out(unit), buf_slice(&walk.key));
            count++;
        }
    }
    key_walk_done(&walk);
    reply_insert_array(unit, start, count);
}

void command_dbsize(Unit *unit, RedisArgs) {
    int64_t count = 0;
    KeyWalk walk;

    key_walk_init(&walk, unit, LIT("*"), (Slice){0});
    while (key_walk_has_more(&walk))
        count += key_walk_count(&walk);
    key_walk_done(&walk);
    resp_write_integer(unit_out(unit), count);
}

void command_flushdb(Unit *unit, RedisArgs args) {
    uint64_t keys = 0;
    KeyWalk walk;

    if (args.len > 2 ||
        (args.len == 2 && !argument_is(args.at[1], "sync") && !argument_is(args.at[1], "async"))) {
        reply_syntax_error(unit);
        return;
    }
    key_walk_init(&walk, unit, LIT("*"), (Slice){0});
    while (key_walk_has_more(&walk))
        if (key_walk_visit(&walk))
            keys += unit_delete(unit, buf_slice(&walk.key));
    key_walk_done(&walk);
    unit_note_flush(unit, keys);
    resp_write_ok(unit_out(unit));
}

static bool check_type(Unit *unit, Slice name) {
    static const char *const TYPES[] = {"string", "list", "set", "zset", "hash", "stream"};

    for (size_t i = 0; i < sizeof TYPES / sizeof *TYPES; i++)
        if (slice_equal_ignoring_case(name, slice_of_text(TYPES[i])))
            return true;
    resp_write_errorf(unit_out(unit), "ERR unknown type name '%.*s'",
                      SLICE_ARG(slice_first(name, ARGUMENT_QUOTED_BYTES_MAX)));
    return false;
}

/* False means that an error is the reply. */
static bool parse_scan_options(Unit *unit, RedisArgs args, ScanOptions *out_options) {
    ScanOptions options = {.pattern = LIT("*"), .count = SCAN_COUNT_DEFAULT};

    for (size_t i = 2; i < args.len; i += 2) {
        const Slice name = i + 1 < args.len ? args.at[i] : LIT("");
        bool is_valid = true;
        if (argument_is(name, "match")) {
            options.pattern = args.at[i + 1];
        } else if (argument_is(name, "type")) {
            options.type = args.at[i + 1];
            if (!check_type(unit, options.type))
                return false;
        } else if (argument_is(name, "count")) {
            if (!argument_integer(unit, args.at[i + 1], &options.count))
                return false;
            is_valid = options.count > 0;
        } else {
            is_valid = false;
        }
        if (!is_valid) {
            reply_syntax_error(unit);
            return false;
        }
    }
    *out_options = options;
    return true;
}

static bool has_type(Unit *unit, Slice key, Slice type) {
    Value value;
    return unit_get(unit, key, &value) && slice_equal_ignoring_case(value_type_name(&value), type);
}

/* This writes the keys of one page, and returns their number. Without a stream there is no place
 * for a cursor, so the page has them all. */
static size_t write_page(Unit *unit, KeyWalk *walk, const ScanOptions *options) {
    const uint64_t wanted = (uint64_t)options->count;
    const uint64_t visits_max = least(most(wanted, SCAN_VISITS_MIN), SCAN_VISITS_MAX);
    size_t count = 0, bytes = 0;

    walk->batch_max = least(wanted + 1, walk->batch_max);
    for (size_t visits = 0; key_walk_has_more(walk); visits++) {
        if ((count == wanted || visits == visits_max || bytes >= SCAN_PAGE_BYTES) &&
            unit_stream(unit))
            break;
        if (!key_walk_visit(walk) ||
            (options->type.len && !has_type(unit, buf_slice(&walk->key), options->type)))
            continue;
        resp_write_bulk(unit_out(unit), buf_slice(&walk->key));
        bytes += walk->key.len;
        count++;
    }
    return count;
}

void command_scan(Unit *unit, RedisArgs args) {
    const size_t start = unit_out(unit).buf->len;
    Stream *stream = unit_stream(unit);
    uint64_t cursor;
    ScanOptions options;
    KeyWalk walk;

    if (!argument_cursor(unit, args.at[1], &cursor) || !parse_scan_options(unit, args, &options))
        return;
    key_walk_init(&walk, unit, options.pattern, stream ? scan_cursor_use(stream, cursor) : LIT(""));
    const size_t count = write_page(unit, &walk, &options);
    cursor = key_walk_has_more(&walk) ? scan_cursor_new(stream, walk.subject) : 0;
    key_walk_done(&walk);
    reply_insert_cursor(unit, start, cursor, count);
}
