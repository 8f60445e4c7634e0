/* The commands for ranges of a sorted set. Each turns its two bounds into ranks first. */
#include <math.h>

#include "base/arith.h"
#include "proto/redis/redis_double.h"
#include "redis/commands/elements.h"

typedef enum RangeKind { BY_RANK, BY_SCORE, BY_NAME } RangeKind;

typedef struct Bound {
    int64_t rank;
    double score;
    Slice name;
    bool is_exclusive;
    bool is_lowest, is_highest; /* These are the names - and +. */
} Bound;

typedef struct Query {
    RangeKind kind;
    bool is_reversed, has_scores;
    int64_t offset, limit; /* A negative limit is none. */
} Query;

static bool parse_bound(Unit *unit, RangeKind kind, Slice text, Bound *out_bound) {
    Bound bound = {.is_exclusive = slice_starts_with(text, LIT("("))};

    if (kind == BY_RANK) {
        if (!argument_integer(unit, text, &bound.rank))
            return false;
    } else if (kind == BY_SCORE) {
        if (!redis_double_parse_bound(slice_from_at(text, bound.is_exclusive), &bound.score))
            return refuse(unit, "ERR min or max is not a float");
    } else {
        bound.name = slice_from_at(text, 1);
        bound.is_lowest = slice_equal(text, LIT("-"));
        bound.is_highest = slice_equal(text, LIT("+"));
        if (!bound.is_exclusive && !bound.is_lowest && !bound.is_highest &&
            !slice_starts_with(text, LIT("[")))
            return refuse(unit, "ERR min or max not valid string range item");
    }
    *out_bound = bound;
    return true;
}

/* This is nextafter, as the server does not link libm. */
static double next_higher(double score) {
    uint64_t bits;

    memcpy(&bits, &score, sizeof bits);
    bits = score < 0 ? bits - 1 : bits + 1;
    memcpy(&score, &bits, sizeof score);
    return score;
}

static uint64_t count_by_score(Collection *zset, double score, bool counts_equal) {
    if (counts_equal && score == INFINITY)
        return collection_len(zset);
    if (counts_equal)
        score = next_higher(without_minus_zero(score));
    return collection_count_before(zset, &(Element){.score = without_minus_zero(score)});
}

/* Ranges of names are meant for members with one score. Redis also serves those whose scores and
 * names rise together, so this bisects the ranks if the scores differ. */
static uint64_t count_by_name(Collection *zset, const Bound *bound, bool counts_equal) {
    Range open = all_ranks(zset);
    Element first, member;

    if (bound->is_lowest || bound->is_highest || !open.end)
        return bound->is_highest ? open.end : 0;
    if (!collection_at(zset, 0, &first) || !collection_at(zset, open.end - 1, &member))
        return 0;
    if (first.score == member.score) {
        open.first =
            collection_count_before(zset, &(Element){.name = bound->name, .score = first.score});
        open.end = least(open.first + counts_equal, open.end);
    }
    while (open.first < open.end) {
        const uint64_t middle = open.first + range_len(open) / 2;
        if (!collection_at(zset, middle, &member))
            return 0;
        const int order = slice_compare(member.name, bound->name);
        if (order < 0 || (order == 0 && counts_equal))
            open.first = middle + 1;
        else
            open.end = middle;
    }
    return open.first;
}

static Range find_ranks(Collection *zset, const Query *query, const Bound *min, const Bound *max) {
    const uint64_t len = collection_len(zset);
    Range range;

    if (query->kind == BY_RANK) {
        range = rank_range(min->rank, max->rank, len);
        return query->is_reversed ? (Range){len - range.end, len - range.first} : range;
    }
    if (query->kind == BY_SCORE) {
        range.first = count_by_score(zset, min->score, min->is_exclusive);
        range.end = count_by_score(zset, max->score, !max->is_exclusive);
    } else {
        range.first = count_by_name(zset, min, min->is_exclusive);
        range.end = count_by_name(zset, max, !max->is_exclusive);
    }
    if (range.first >= range.end || query->offset < 0)
        return (Range){0};
    range = range_end(range, minus_or_zero(range_len(range), (uint64_t)query->offset),
                      !query->is_reversed);
    return query->limit < 0 ? range : range_end(range, (uint64_t)query->limit, query->is_reversed);
}

/* words are the key and the two bounds. NULL means that an error is the reply. */
static Collection *open_range(Unit *unit, const Slice *words, const Query *query,
                              Range *out_range) {
    const bool is_swapped = query->is_reversed && query->kind != BY_RANK;
    Bound min, max;

    if (!parse_bound(unit, query->kind, words[is_swapped ? 2 : 1], &min) ||
        !parse_bound(unit, query->kind, words[is_swapped ? 1 : 2], &max))
        return NULL;
    Collection *zset = collection_open(unit, words[0], COLLECTION_ZSET);
    if (zset)
        *out_range = find_ranks(zset, query, &min, &max);
    return zset;
}

/* The names of the older commands fix the kind and the direction. */
typedef enum Form { FORM_FIXED, FORM_ZRANGE, FORM_ZRANGESTORE } Form;

static bool parse_options(Unit *unit, RedisArgs args, Form form, Query *query) {
    query->limit = -1;
    for (size_t i = form == FORM_ZRANGESTORE ? 5 : 4; i < args.len; i++) {
        const Slice word = args.at[i];
        const bool may_choose_kind = form != FORM_FIXED && query->kind == BY_RANK;
        if (form != FORM_ZRANGESTORE && argument_is(word, "withscores")) {
            query->has_scores = true;
        } else if (argument_is(word, "limit") && i + 2 < args.len) {
            if (!argument_integer(unit, args.at[i + 1], &query->offset) ||
                !argument_integer(unit, args.at[i + 2], &query->limit))
                return false;
            i += 2;
        } else if (form != FORM_FIXED && !query->is_reversed && argument_is(word, "rev")) {
            query->is_reversed = true;
        } else if (may_choose_kind && argument_is(word, "byscore")) {
            query->kind = BY_SCORE;
        } else if (may_choose_kind && argument_is(word, "bylex")) {
            query->kind = BY_NAME;
        } else {
            return refuse_syntax(unit);
        }
    }
    if (query->limit != -1 && query->kind == BY_RANK)
        return refuse(unit, "ERR syntax error, LIMIT is only supported in combination with either "
                            "BYSCORE or BYLEX");
    if (query->has_scores && query->kind == BY_NAME)
        return refuse(unit, "ERR syntax error, WITHSCORES not supported in combination with BYLEX");
    return true;
}

static void reply_range(Unit *unit, RedisArgs args, Form form, RangeKind kind, bool is_reversed) {
    Query query = {.kind = kind, .is_reversed = is_reversed};
    Range range;

    if (!parse_options(unit, args, form, &query))
        return;
    Collection *zset = open_range(unit, args.at + 1, &query, &range);
    if (zset)
        reply_ranks(unit, zset, range, query.is_reversed,
                    query.has_scores ? SHOW_NAME_AND_SCORE : SHOW_NAME);
}

void command_zrange(Unit *unit, RedisArgs args) {
    reply_range(unit, args, FORM_ZRANGE, BY_RANK, false);
}

void command_zrevrange(Unit *unit, RedisArgs args) {
    reply_range(unit, args, FORM_FIXED, BY_RANK, true);
}

void command_zrangebyscore(Unit *unit, RedisArgs args) {
    reply_range(unit, args, FORM_FIXED, BY_SCORE, false);
}

void command_zrevrangebyscore(Unit *unit, RedisArgs args) {
    reply_range(unit, args, FORM_FIXED, BY_SCORE, true);
}

void command_zrangebylex(Unit *unit, RedisArgs args) {
    reply_range(unit, args, FORM_FIXED, BY_NAME, false);
}

void command_zrevrangebylex(Unit *unit, RedisArgs args) {
    reply_range(unit, args, FORM_FIXED, BY_NAME, true);
}

void command_zrangestore(Unit *unit, RedisArgs args) {
    Query query = {0};
    Range range;
    Element member;

    if (!parse_options(unit, args, FORM_ZRANGESTORE, &query))
        return;
    Collection *from = open_range(unit, args.at + 2, &query, &range);
    if (!from)
        return;
    Collection *to = collection_create(unit, args.at[1], COLLECTION_ZSET);
    for (uint64_t rank = range.first; rank < range.end && collection_at(from, rank, &member);
         rank++)
        (void)collection_put(to, &member);
    reply_count(unit, range_len(range));
}

static void count_range(Unit *unit, RedisArgs args, RangeKind kind, bool removes) {
    Range range;
    Collection *zset = open_range(unit, args.at + 1, &(Query){.kind = kind, .limit = -1}, &range);

    if (!zset)
        return;
    if (removes)
        remove_ranks(zset, range);
    reply_count(unit, range_len(range));
}

void command_zcount(Unit *unit, RedisArgs args) {
    count_range(unit, args, BY_SCORE, false);
}

void command_zlexcount(Unit *unit, RedisArgs args) {
    count_range(unit, args, BY_NAME, false);
}

void command_zremrangebyrank(Unit *unit, RedisArgs args) {
    count_range(unit, args, BY_RANK, true);
}

void command_zremrangebyscore(Unit *unit, RedisArgs args) {
    count_range(unit, args, BY_SCORE, true);
}

void command_zremrangebylex(Unit *unit, RedisArgs args) {
    count_range(unit, args, BY_NAME, true);
}
