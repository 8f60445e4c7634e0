/* The commands that change a stream of Redis. */
#include "base/arith.h"
#include "redis/commands/entry_ids.h"

enum {
    /* With ~, entries go in multiples of this, so most XADDs leave the oldest page alone. */
    TRIM_STEP = 100,
    TRIM_LIMIT_DEFAULT = 100 * TRIM_STEP,
};

typedef enum TrimBy { TRIM_NOTHING, TRIM_BY_LEN, TRIM_BY_ID } TrimBy;

/* XTRIM has some of the options of XADD. */
typedef struct Options {
    TrimBy trim_by;
    int64_t max_len, limit; /* A limit of 0 is none. */
    EntryId min_id;
    bool is_approximate, has_limit;
    bool needs_stream;
    EntryId id;
    bool has_ms, has_seq;
    size_t fields_at;
} Options;

static bool parse_not_negative(Unit *unit, Slice text, const char *error, int64_t *out_value) {
    return argument_integer(unit, text, out_value) && (*out_value >= 0 || refuse(unit, error));
}

/* *at is the position of MAXLEN or MINID, and becomes that of the threshold. */
static bool parse_threshold(Unit *unit, RedisArgs args, size_t *at, Options *options) {
    if (options->trim_by != TRIM_NOTHING)
        return refuse(
            unit, "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
    options->trim_by = argument_is(args.at[*at], "maxlen") ? TRIM_BY_LEN : TRIM_BY_ID;
    if (++*at + 1 < args.len) {
        options->is_approximate = slice_equal(args.at[*at], LIT("~"));
        *at += options->is_approximate || slice_equal(args.at[*at], LIT("="));
    }
    if (options->trim_by == TRIM_BY_ID)
        return argument_entry_id(unit, args.at[*at], 0, &options->min_id);
    return parse_not_negative(unit, args.at[*at], "ERR The MAXLEN argument must be >= 0.",
                              &options->max_len);
}

static bool parse_new_id(Unit *unit, Slice text, Options *options) {
    if (slice_equal(text, LIT("*")))
        return true;
    const size_t dash = slice_find(text, '-');
    options->has_ms = true;
    options->has_seq = !slice_equal(slice_from_at(text, dash), LIT("-*"));
    return argument_entry_id(unit, options->has_seq ? text : slice_first(text, dash), 0,
                             &options->id);
}

static bool parse_options(Unit *unit, RedisArgs args, bool is_add, Options *options) {
    for (size_t i = 2; i < args.len && !options->fields_at; i++) {
        const Slice word = args.at[i];
        const bool has_next = i + 1 < args.len;
        bool is_valid = true;
        if (has_next && (argument_is(word, "maxlen") || argument_is(word, "minid"))) {
            is_valid = parse_threshold(unit, args, &i, options);
        } else if (has_next && argument_is(word, "limit")) {
            options->has_limit = true;
            is_valid = parse_not_negative(unit, args.at[++i],
                                          "ERR The LIMIT argument must be >= 0.", &options->limit);
        } else if (!is_add) {
            is_valid = refuse_syntax(unit);
        } else if (argument_is(word, "nomkstream")) {
            options->needs_stream = true;
        } else {
            is_valid = parse_new_id(unit, word, options);
            options->fields_at = i + 1;
        }
        if (!is_valid)
            return false;
    }
    if (options->limit && options->trim_by == TRIM_NOTHING)
        return refuse(
            unit, "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
    if (!is_add && options->trim_by == TRIM_NOTHING)
        return refuse(unit, "ERR syntax error, XTRIM must be called with a trimming strategy");
    if (options->has_limit && !options->is_approximate)
        return refuse(unit, "ERR syntax error, LIMIT cannot be used without the special ~ option");
    return true;
}

static uint64_t trim(Collection *stream, const Options *options) {
    const uint64_t len = collection_len(stream);

    if (options->trim_by == TRIM_NOTHING)
        return 0;
    uint64_t count = options->trim_by == TRIM_BY_LEN
                         ? minus_or_zero(len, (uint64_t)options->max_len)
                         : count_entries_before(stream, options->min_id);
    if (options->is_approximate) {
        if (count < len)
            count -= count % TRIM_STEP;
        count = least(count, options->has_limit ? positive_or(options->limit, UINT64_MAX)
                                                : TRIM_LIMIT_DEFAULT);
    }
    remove_ranks(stream, (Range){0, count});
    return count;
}

/* False means that an error is the reply. */
static bool choose_id(Unit *unit, const Options *options, EntryId last, EntryId *out_id) {
    EntryId next = last, id = options->id;

    if (!entry_id_increment(&next))
        return refuse(
            unit, "ERR The stream has exhausted the last possible ID, unable to add more items");
    if (!options->has_ms)
        id = (uint64_t)unit_now_ms(unit) > last.ms ? (EntryId){(uint64_t)unit_now_ms(unit), 0}
                                                   : next;
    else if (!options->has_seq && id.ms == next.ms)
        id = next;
    if (entry_id_compare(id, last) <= 0)
        return refuse(
            unit,
            "ERR The ID specified in XADD is equal or smaller than the target stream top item");
    *out_id = id;
    return true;
}

static void append(Unit *unit, Collection *stream, EntryId id, RedisArgs fields) {
    Buf bytes = {0};

    for (size_t i = 0; i < fields.len; i++)
        entry_fields_append(&bytes, fields.at[i]);
    collection_append_entry(stream, &(Element){.id = id, .value = buf_slice(&bytes)});
    buf_clear(&bytes);
    entry_id_write(&bytes, id);
    resp_write_bulk(unit_out(unit), buf_slice(&bytes));
    buf_done(&bytes);
}

void command_xadd(Unit *unit, RedisArgs args) {
    Options options = {0};
    EntryId id;

    if (!parse_options(unit, args, true, &options))
        return;
    const RedisArgs fields = {args.at + options.fields_at, args.len - options.fields_at};
    if (!options.fields_at || !fields.len || fields.len % 2) {
        redis_write_arity_error(unit_out(unit), LIT("xadd"));
        return;
    }
    if (options.has_seq && !options.id.ms && !options.id.seq) {
        reply_error(unit, "ERR The ID specified in XADD must be greater than 0-0");
        return;
    }
    Collection *stream = collection_open(unit, args.at[1], COLLECTION_STREAM);
    if (!stream)
        return;
    if (options.needs_stream && !collection_exists(stream)) {
        resp_write_null(unit_out(unit));
    } else if (choose_id(unit, &options, collection_last_id(stream), &id)) {
        append(unit, stream, id, fields);
        (void)trim(stream, &options);
    }
}

void command_xtrim(Unit *unit, RedisArgs args) {
    Options options = {0};

    if (!parse_options(unit, args, false, &options))
        return;
    Collection *stream = collection_open(unit, args.at[1], COLLECTION_STREAM);
    if (stream)
        reply_count(unit, trim(stream, &options));
}

static bool remove_entry(Collection *stream, EntryId id) {
    const uint64_t rank = count_entries_before(stream, id);
    Element entry;

    if (rank >= collection_len(stream) || !collection_at(stream, rank, &entry) ||
        entry_id_compare(entry.id, id) != 0)
        return false;
    collection_remove_range(stream, rank, 1);
    return true;
}

void command_xdel(Unit *unit, RedisArgs args) {
    Collection *stream = collection_open(unit, args.at[1], COLLECTION_STREAM);
    uint64_t count = 0;
    EntryId id;

    if (!stream)
        return;
    const size_t end = collection_exists(stream) ? args.len : 0;
    for (size_t i = 2; i < end; i++)
        if (!argument_entry_id(unit, args.at[i], 0, &id))
            return;
    for (size_t i = 2; i < end && !unit_has_failed(unit); i++)
        count += argument_entry_id(unit, args.at[i], 0, &id) && remove_entry(stream, id);
    reply_count(unit, count);
}
