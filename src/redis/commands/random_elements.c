/* The commands that pick elements of a hash, set or sorted set at random. */
#include <stdlib.h>

#include "base/arith.h"
#include "base/map.h"
#include "redis/commands/elements.h"

enum {
    /* A negative count may repeat elements, so the collection does not bound the reply. */
    REPEATED_PICKS_MAX = 1000 * 1000,
    BYTES_PER_PICK = 4 * sizeof(Map64Slot),
};

/* An element exists, so the bucket does. */
static uint64_t random_below(Unit *unit, uint64_t below) {
    return rand_below(&unit_stream(unit)->group.home->rand, below);
}

static void write_rank(Unit *unit, Collection *collection, uint64_t rank, Shown shown) {
    write_ranks(unit, collection, (Range){rank, rank + 1}, false, shown, unit_out(unit).is_resp3);
}

static void write_repeated(Unit *unit, Collection *collection, uint64_t count, Shown shown) {
    for (uint64_t i = 0; i < count && !unit_has_failed(unit); i++)
        write_rank(unit, collection, random_below(unit, collection_len(collection)), shown);
}

/* This is Floyd's sampling, which draws one number for each pick. */
static void write_distinct(Unit *unit, Collection *collection, uint64_t count, Shown shown) {
    const uint64_t len = collection_len(collection);
    Map64 picked = {0};

    unit_check_memory(unit, count * BYTES_PER_PICK);
    for (uint64_t highest = len - count; highest < len && !unit_has_failed(unit); highest++) {
        const uint64_t drawn = random_below(unit, highest + 1);
        const uint64_t rank = map64_get(&picked, drawn) ? highest : drawn;
        (void)map64_put(&picked, rank, collection);
        write_rank(unit, collection, rank, shown);
    }
    map64_done(&picked);
}

static void reply_picks(Unit *unit, Collection *collection, int64_t signed_count, Shown shown) {
    const uint64_t len = collection_len(collection), count = (uint64_t)llabs(signed_count);

    if (!len || (signed_count > 0 && count >= len)) {
        reply_ranks(unit, collection, all_ranks(collection), false, shown);
    } else if (signed_count < -REPEATED_PICKS_MAX) {
        resp_write_errorf(unit_out(unit), "ERR value is out of range, count must be at least -%d",
                          REPEATED_PICKS_MAX);
    } else {
        write_elements_head(unit, count, shown);
        (signed_count < 0 ? write_repeated : write_distinct)(unit, collection, count, shown);
    }
}

/* The word, if the command has one, asks for pairs. */
static void pick(Unit *unit, RedisArgs args, CollectionType type, Slice word, Shown pairs) {
    const bool has_word = word.len && args.len == 4 && slice_equal_ignoring_case(args.at[3], word);
    int64_t count = 0;

    if (args.len > 2 && (word.len || args.len == 3) &&
        !argument_signed_count(unit, args.at[2], &count))
        return;
    if (args.len > 3 && !has_word) {
        reply_syntax_error(unit);
        return;
    }
    if (has_word && llabs(count) > INT64_MAX / 2) {
        reply_error(unit, "ERR value is out of range");
        return;
    }
    Collection *collection = collection_open(unit, args.at[1], type);
    if (!collection)
        return;
    if (args.len > 2)
        reply_picks(unit, collection, count, has_word ? pairs : SHOW_NAME);
    else if (collection_len(collection))
        write_repeated(unit, collection, 1, SHOW_NAME);
    else
        resp_write_null(unit_out(unit));
}

void command_hrandfield(Unit *unit, RedisArgs args) {
    pick(unit, args, COLLECTION_HASH, LIT("withvalues"), SHOW_NAME_AND_VALUE);
}

void command_srandmember(Unit *unit, RedisArgs args) {
    pick(unit, args, COLLECTION_SET, LIT(""), SHOW_NAME);
}

void command_zrandmember(Unit *unit, RedisArgs args) {
    pick(unit, args, COLLECTION_ZSET, LIT("withscores"), SHOW_NAME_AND_SCORE);
}

void command_spop(Unit *unit, RedisArgs args) {
    int64_t wanted = 1;

    if (args.len > 3) {
        reply_syntax_error(unit);
        return;
    }
    if (args.len == 3 && !argument_count(unit, args.at[2], &wanted))
        return;
    Collection *set = collection_open(unit, args.at[1], COLLECTION_SET);
    if (!set)
        return;
    const uint64_t count = least((uint64_t)wanted, collection_len(set));
    if (args.len == 3)
        resp_write_set(unit_out(unit), count);
    else if (!count)
        resp_write_null(unit_out(unit));
    if (count == collection_len(set)) {
        write_ranks(unit, set, all_ranks(set), false, SHOW_NAME, false);
        remove_ranks(set, all_ranks(set));
        return;
    }
    for (uint64_t i = 0; i < count && !unit_has_failed(unit); i++) {
        const uint64_t rank = random_below(unit, collection_len(set));
        write_rank(unit, set, rank, SHOW_NAME);
        collection_remove_range(set, rank, 1);
    }
}
