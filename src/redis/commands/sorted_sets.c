/* The commands for single members of a sorted set, and for its ends. The blocking ones never wait
 * here: they take what there is. */
#include <math.h>

#include "proto/redis/redis_double.h"
#include "redis/commands/elements.h"

typedef struct AddOptions {
    bool nx, xx, gt, lt, ch, incr;
} AddOptions;

typedef enum Added { ADDED_NOTHING, ADDED_NAN, ADDED_SAME, ADDED_CHANGE, ADDED_MEMBER } Added;

static Collection *open_zset(Unit *unit, RedisArgs args) {
    return collection_open(unit, args.at[1], COLLECTION_ZSET);
}

static bool parse_add_option(Slice word, AddOptions *options) {
    bool *option = argument_is(word, "nx")     ? &options->nx
                   : argument_is(word, "xx")   ? &options->xx
                   : argument_is(word, "gt")   ? &options->gt
                   : argument_is(word, "lt")   ? &options->lt
                   : argument_is(word, "ch")   ? &options->ch
                   : argument_is(word, "incr") ? &options->incr
                                               : NULL;
    if (option)
        *option = true;
    return option;
}

/* False means that an error is the reply. */
static bool check_add(Unit *unit, const AddOptions *options, RedisArgs pairs) {
    double score;

    if (!pairs.len || pairs.len % 2)
        return refuse_syntax(unit);
    if (options->nx && options->xx)
        return refuse(unit, "ERR XX and NX options at the same time are not compatible");
    if (options->nx + options->gt + options->lt > 1)
        return refuse(unit, "ERR GT, LT, and/or NX options at the same time are not compatible");
    if (options->incr && pairs.len > 2)
        return refuse(unit, "ERR INCR option supports a single increment-element pair");
    for (size_t i = 0; i < pairs.len && !unit_has_failed(unit); i += 2) {
        if (!redis_double_parse(pairs.at[i], &score))
            return refuse(unit, "ERR value is not a valid float");
        unit_count_work(unit, 1);
    }
    return true;
}

/* With INCR, *score becomes the sum. */
static Added add_member(Collection *zset, const AddOptions *options, Slice name, double *score) {
    Element old;
    const bool exists = collection_find(zset, name, &old);

    if (exists ? options->nx : options->xx)
        return ADDED_NOTHING;
    if (exists) {
        if (options->incr)
            *score += old.score;
        if (isnan(*score))
            return ADDED_NAN;
        if ((options->gt && *score <= old.score) || (options->lt && *score >= old.score))
            return ADDED_NOTHING;
        if (*score == old.score)
            return ADDED_SAME;
    }
    (void)collection_put(zset, &(Element){.name = name, .score = without_minus_zero(*score)});
    return exists ? ADDED_CHANGE : ADDED_MEMBER;
}

static void add(Unit *unit, RedisArgs args, AddOptions options) {
    size_t first = 2;
    uint64_t count = 0;
    double score = 0;
    Added added = ADDED_NOTHING;

    while (first < args.len && parse_add_option(args.at[first], &options))
        first++;
    if (!check_add(unit, &options, (RedisArgs){args.at + first, args.len - first}))
        return;
    Collection *zset = open_zset(unit, args);
    if (!zset)
        return;
    for (size_t i = first; i < args.len && !unit_has_failed(unit); i += 2) {
        (void)redis_double_parse(args.at[i], &score);
        added = add_member(zset, &options, args.at[i + 1], &score);
        count += added == ADDED_MEMBER || (added == ADDED_CHANGE && options.ch);
    }
    if (!options.incr)
        reply_count(unit, count);
    else if (added == ADDED_NAN)
        reply_error(unit, "ERR resulting score is not a number (NaN)");
    else if (added == ADDED_NOTHING)
        resp_write_null(unit_out(unit));
    else
        resp_write_double(unit_out(unit), score);
}

void command_zadd(Unit *unit, RedisArgs args) {
    add(unit, args, (AddOptions){0});
}

void command_zincrby(Unit *unit, RedisArgs args) {
    add(unit, args, (AddOptions){.incr = true});
}

void command_zrem(Unit *unit, RedisArgs args) {
    remove_names(unit, args, COLLECTION_ZSET);
}

void command_zcard(Unit *unit, RedisArgs args) {
    reply_len(unit, args.at[1], COLLECTION_ZSET);
}

static void write_score(Unit *unit, Collection *zset, Slice name) {
    Element member;

    if (collection_find(zset, name, &member))
        resp_write_double(unit_out(unit), member.score);
    else
        resp_write_null(unit_out(unit));
}

void command_zscore(Unit *unit, RedisArgs args) {
    Collection *zset = open_zset(unit, args);

    if (zset)
        write_score(unit, zset, args.at[2]);
}

void command_zmscore(Unit *unit, RedisArgs args) {
    Collection *zset = open_zset(unit, args);

    if (!zset)
        return;
    resp_write_array(unit_out(unit), args.len - 2);
    for (size_t i = 2; i < args.len && !unit_has_failed(unit); i++)
        write_score(unit, zset, args.at[i]);
}

static void reply_rank(Unit *unit, RedisArgs args, bool is_reversed) {
    const RespOut out = unit_out(unit);
    const bool has_score = args.len == 4;
    Element member;

    if (args.len > 4) {
        redis_write_arity_error(out, is_reversed ? LIT("zrevrank") : LIT("zrank"));
        return;
    }
    if (has_score && !argument_is(args.at[3], "withscore")) {
        reply_syntax_error(unit);
        return;
    }
    Collection *zset = open_zset(unit, args);
    if (!zset)
        return;
    if (!collection_find(zset, args.at[2], &member)) {
        (has_score ? resp_write_null_array : resp_write_null)(out);
        return;
    }
    const uint64_t rank = collection_count_before(zset, &member);
    if (has_score)
        resp_write_array(out, 2);
    reply_count(unit, is_reversed ? collection_len(zset) - 1 - rank : rank);
    if (has_score)
        resp_write_double(out, member.score);
}

void command_zrank(Unit *unit, RedisArgs args) {
    reply_rank(unit, args, false);
}

void command_zrevrank(Unit *unit, RedisArgs args) {
    reply_rank(unit, args, true);
}

static void take(Unit *unit, Collection *zset, Range range, bool is_max, bool is_nested) {
    write_ranks(unit, zset, range, is_max, SHOW_NAME_AND_SCORE, is_nested);
    remove_ranks(zset, range);
}

static void pop(Unit *unit, RedisArgs args, bool is_max) {
    const bool is_nested = args.len == 3 && unit_out(unit).is_resp3;
    int64_t count = 1;

    if (args.len > 3) {
        reply_syntax_error(unit);
        return;
    }
    if (args.len == 3 && !argument_count(unit, args.at[2], &count))
        return;
    Collection *zset = open_zset(unit, args);
    if (!zset)
        return;
    const Range range = range_end(all_ranks(zset), (uint64_t)count, is_max);
    resp_write_array(unit_out(unit), range_len(range) * (is_nested ? 1 : 2));
    take(unit, zset, range, is_max, is_nested);
}

void command_zpopmin(Unit *unit, RedisArgs args) {
    pop(unit, args, false);
}

void command_zpopmax(Unit *unit, RedisArgs args) {
    pop(unit, args, true);
}

static void pop_first_filled(Unit *unit, const MultiPop *request, bool is_nested) {
    const RespOut out = unit_out(unit);
    Slice key;
    Collection *zset = open_first_filled(unit, request->keys, COLLECTION_ZSET, &key);

    if (!zset)
        return;
    const Range range = range_end(all_ranks(zset), (uint64_t)request->count, request->is_last);
    resp_write_array(out, is_nested ? 2 : 3);
    resp_write_bulk(out, key);
    if (is_nested)
        resp_write_array(out, range_len(range));
    take(unit, zset, range, request->is_last, is_nested);
}

static void blocking_pop(Unit *unit, RedisArgs args, bool is_max) {
    int64_t timeout_ms;

    if (argument_timeout(unit, args.at[args.len - 1], &timeout_ms))
        pop_first_filled(unit, &(MultiPop){{args.at + 1, args.len - 2}, is_max, 1}, false);
}

void command_bzpopmin(Unit *unit, RedisArgs args) {
    blocking_pop(unit, args, false);
}

void command_bzpopmax(Unit *unit, RedisArgs args) {
    blocking_pop(unit, args, true);
}

static void multi_pop(Unit *unit, RedisArgs args, bool has_timeout) {
    MultiPop request;

    if (argument_multi_pop(unit, args, has_timeout, LIT("min"), LIT("max"), &request))
        pop_first_filled(unit, &request, true);
}

void command_zmpop(Unit *unit, RedisArgs args) {
    multi_pop(unit, args, false);
}

void command_bzmpop(Unit *unit, RedisArgs args) {
    multi_pop(unit, args, true);
}
