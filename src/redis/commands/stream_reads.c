/* The commands that read streams of Redis. XREAD never waits here: it gives what there is. */
#include "base/arith.h"
#include "redis/commands/entry_ids.h"

/* Each stream is open until the command ends. */
enum { STREAMS_MAX = 10 * 1000 };

void command_xlen(Unit *unit, RedisArgs args) {
    reply_len(unit, args.at[1], COLLECTION_STREAM);
}

/* The range includes the result. */
static bool parse_bound(Unit *unit, Slice text, bool is_end, EntryId *out_id) {
    const bool is_exclusive = text.len > 1 && text.ptr[0] == '(';

    if (slice_equal(text, LIT("-")) || slice_equal(text, LIT("+"))) {
        *out_id = text.ptr[0] == '+' ? ENTRY_ID_MAX : (EntryId){0};
        return true;
    }
    if (!argument_entry_id(unit, slice_from_at(text, is_exclusive), is_end ? UINT64_MAX : 0,
                           out_id))
        return false;
    if (!is_exclusive)
        return true;
    if (is_end)
        return entry_id_decrement(out_id) || refuse(unit, "ERR invalid end ID for the interval");
    return entry_id_increment(out_id) || refuse(unit, "ERR invalid start ID for the interval");
}

static void reply_range(Unit *unit, RedisArgs args, bool is_reversed) {
    int64_t count = INT64_MAX;
    EntryId start, end;

    if (!parse_bound(unit, args.at[is_reversed ? 3 : 2], false, &start) ||
        !parse_bound(unit, args.at[is_reversed ? 2 : 3], true, &end))
        return;
    for (size_t i = 4; i < args.len; i += 2)
        if (!(i + 1 < args.len && argument_is(args.at[i], "count")
                  ? argument_integer(unit, args.at[i + 1], &count)
                  : refuse_syntax(unit)))
            return;
    Collection *stream = collection_open(unit, args.at[1], COLLECTION_STREAM);
    if (!stream)
        return;
    if (count <= 0 && collection_exists(stream)) {
        resp_write_null_array(unit_out(unit));
        return;
    }
    const uint64_t first = count_entries_before(stream, start);
    const Range range = {first, most(first, count_entries_up_to(stream, end))};
    reply_ranks(unit, stream, range_end(range, (uint64_t)count, is_reversed), is_reversed,
                SHOW_ENTRY);
}

void command_xrange(Unit *unit, RedisArgs args) {
    reply_range(unit, args, false);
}

void command_xrevrange(Unit *unit, RedisArgs args) {
    reply_range(unit, args, true);
}

typedef struct Read {
    int64_t count; /* Unless it is above 0, there is no limit. */
    const Slice *keys, *ids;
    size_t key_count;
} Read;

static bool parse_block(Unit *unit, Slice text) {
    int64_t timeout_ms;

    if (!integer_parse(text, &timeout_ms))
        return refuse(unit, "ERR timeout is not an integer or out of range");
    return check_timeout(unit, timeout_ms);
}

static bool parse_streams(Unit *unit, RedisArgs rest, Read *read) {
    if (rest.len % 2)
        return refuse(unit, "ERR Unbalanced 'xread' list of streams: for each stream key an ID or "
                            "'$' must be specified.");
    read->key_count = rest.len / 2;
    read->keys = rest.at;
    read->ids = rest.at + read->key_count;
    if (read->key_count > STREAMS_MAX)
        resp_write_errorf(unit_out(unit), "ERR XREAD may name at most %d streams", STREAMS_MAX);
    return read->key_count <= STREAMS_MAX;
}

static bool parse_read(Unit *unit, RedisArgs args, Read *read) {
    for (size_t i = 1; i < args.len; i += 2) {
        const Slice word = args.at[i];
        const size_t left = args.len - i - 1;
        if (left && argument_is(word, "streams"))
            return parse_streams(unit, (RedisArgs){args.at + i + 1, left}, read);
        if (left >= 2 && argument_is(word, "group"))
            return refuse(unit, "ERR The GROUP option is only supported by XREADGROUP. You called "
                                "XREAD instead.");
        if (argument_is(word, "noack"))
            return refuse(unit, "ERR The NOACK option is only supported by XREADGROUP. You called "
                                "XREAD instead.");
        if (!(left && argument_is(word, "block") ? parse_block(unit, args.at[i + 1])
              : left && argument_is(word, "count")
                  ? argument_integer(unit, args.at[i + 1], &read->count)
                  : refuse_syntax(unit)))
            return false;
    }
    return refuse_syntax(unit);
}

/* This finds the entries after the id that text names. False means that an error is the reply. */
static bool find_newer(Unit *unit, Collection *stream, Slice text, Range *out_range) {
    const Range all = all_ranks(stream);
    EntryId id;

    if (slice_equal(text, LIT(">")))
        return refuse(unit, "ERR The > ID can be specified only when calling XREADGROUP using the "
                            "GROUP <group> <consumer> option.");
    if (slice_equal(text, LIT("$")) || slice_equal(text, LIT("+")))
        *out_range = range_end(all, text.ptr[0] == '+', true);
    else if (argument_entry_id(unit, text, 0, &id))
        *out_range = (Range){count_entries_up_to(stream, id), all.end};
    else
        return false;
    return true;
}

void command_xread(Unit *unit, RedisArgs args) {
    const RespOut out = unit_out(unit);
    Read read = {0};
    size_t filled = 0;

    if (!parse_read(unit, args, &read))
        return;
    struct {
        Collection *stream;
        Range range;
    } *found = arena_alloc(unit_arena(unit), read.key_count * sizeof *found);
    for (size_t i = 0; i < read.key_count; i++) {
        found[i].stream = collection_open(unit, read.keys[i], COLLECTION_STREAM);
        if (!found[i].stream || !find_newer(unit, found[i].stream, read.ids[i], &found[i].range))
            return;
        filled += range_len(found[i].range) > 0;
    }
    if (filled)
        (out.is_resp3 ? resp_write_map : resp_write_array)(out, filled);
    else
        resp_write_null_array(out);
    for (size_t i = 0; i < read.key_count && !unit_has_failed(unit); i++) {
        if (!range_len(found[i].range))
            continue;
        if (!out.is_resp3)
            resp_write_array(out, 2);
        resp_write_bulk(out, read.keys[i]);
        reply_ranks(unit, found[i].stream,
                    range_end(found[i].range, positive_or(read.count, UINT64_MAX), false), false,
                    SHOW_ENTRY);
    }
}
