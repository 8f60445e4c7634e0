/* The commands for lists. The blocking ones never wait here: they take what there is. */
#include <stdlib.h>

#include "base/arith.h"
#include "redis/commands/elements.h"

static Collection *open_list(Unit *unit, Slice key) {
    return collection_open(unit, key, COLLECTION_LIST);
}

static void push(Unit *unit, RedisArgs args, bool is_right, bool creates) {
    Collection *list = open_list(unit, args.at[1]);

    if (!list)
        return;
    if (creates || collection_len(list))
        for (size_t i = 2; i < args.len && !unit_has_failed(unit); i++)
            collection_insert_at(list, is_right ? collection_len(list) : 0, args.at[i]);
    reply_count(unit, collection_len(list));
}

void command_lpush(Unit *unit, RedisArgs args) {
    push(unit, args, false, true);
}

void command_rpush(Unit *unit, RedisArgs args) {
    push(unit, args, true, true);
}

void command_lpushx(Unit *unit, RedisArgs args) {
    push(unit, args, false, false);
}

void command_rpushx(Unit *unit, RedisArgs args) {
    push(unit, args, true, false);
}

/* This removes up to count elements at one end, and writes them. */
static void take(Unit *unit, Collection *list, bool is_right, uint64_t count, bool is_array) {
    const Range range = range_end(all_ranks(list), count, is_right);

    if (is_array)
        resp_write_array(unit_out(unit), range_len(range));
    write_ranks(unit, list, range, is_right, SHOW_VALUE, false);
    remove_ranks(list, range);
}

static void pop(Unit *unit, RedisArgs args, bool is_right) {
    const bool has_count = args.len == 3;
    int64_t count = 1;

    if (args.len > 3) {
        redis_write_arity_error(unit_out(unit), is_right ? LIT("rpop") : LIT("lpop"));
        return;
    }
    if (has_count && !argument_count(unit, args.at[2], &count))
        return;
    Collection *list = open_list(unit, args.at[1]);
    if (list && collection_len(list))
        take(unit, list, is_right, (uint64_t)count, has_count);
    else if (list)
        (has_count ? resp_write_null_array : resp_write_null)(unit_out(unit));
}

void command_lpop(Unit *unit, RedisArgs args) {
    pop(unit, args, false);
}

void command_rpop(Unit *unit, RedisArgs args) {
    pop(unit, args, true);
}

static void pop_first_filled(Unit *unit, const MultiPop *request, bool is_array) {
    Slice key;
    Collection *list = open_first_filled(unit, request->keys, COLLECTION_LIST, &key);

    if (!list)
        return;
    resp_write_array(unit_out(unit), 2);
    resp_write_bulk(unit_out(unit), key);
    take(unit, list, request->is_last, (uint64_t)request->count, is_array);
}

static void blocking_pop(Unit *unit, RedisArgs args, bool is_right) {
    int64_t timeout_ms;

    if (argument_timeout(unit, args.at[args.len - 1], &timeout_ms))
        pop_first_filled(unit, &(MultiPop){{args.at + 1, args.len - 2}, is_right, 1}, false);
}

void command_blpop(Unit *unit, RedisArgs args) {
    blocking_pop(unit, args, false);
}

void command_brpop(Unit *unit, RedisArgs args) {
    blocking_pop(unit, args, true);
}

static void multi_pop(Unit *unit, RedisArgs args, bool has_timeout) {
    MultiPop request;

    if (argument_multi_pop(unit, args, has_timeout, LIT("left"), LIT("right"), &request))
        pop_first_filled(unit, &request, true);
}

void command_lmpop(Unit *unit, RedisArgs args) {
    multi_pop(unit, args, false);
}

void command_blmpop(Unit *unit, RedisArgs args) {
    multi_pop(unit, args, true);
}

static void move(Unit *unit, RedisArgs args, bool from_right, bool to_right, bool has_timeout) {
    int64_t timeout_ms;
    Element element;

    if (has_timeout && !argument_timeout(unit, args.at[args.len - 1], &timeout_ms))
        return;
    Collection *from = open_list(unit, args.at[1]);
    if (!from)
        return;
    if (!collection_len(from)) {
        resp_write_null(unit_out(unit));
        return;
    }
    Collection *to = open_list(unit, args.at[2]);
    if (!to || !collection_at(from, from_right ? collection_len(from) - 1 : 0, &element))
        return;
    resp_write_bulk(unit_out(unit), element.value);
    collection_insert_at(to, to_right ? collection_len(to) : 0, element.value);
    remove_ranks(from, range_end(all_ranks(from), 1, from_right));
}

static void move_between_ends(Unit *unit, RedisArgs args, bool has_timeout) {
    bool from_right, to_right;

    if (argument_either(unit, args.at[3], LIT("left"), LIT("right"), &from_right) &&
        argument_either(unit, args.at[4], LIT("left"), LIT("right"), &to_right))
        move(unit, args, from_right, to_right, has_timeout);
}

void command_lmove(Unit *unit, RedisArgs args) {
    move_between_ends(unit, args, false);
}

void command_blmove(Unit *unit, RedisArgs args) {
    move_between_ends(unit, args, true);
}

void command_rpoplpush(Unit *unit, RedisArgs args) {
    move(unit, args, true, false, false);
}

void command_brpoplpush(Unit *unit, RedisArgs args) {
    move(unit, args, true, false, true);
}

void command_llen(Unit *unit, RedisArgs args) {
    reply_len(unit, args.at[1], COLLECTION_LIST);
}

void command_lindex(Unit *unit, RedisArgs args) {
    Collection *list = open_list(unit, args.at[1]);
    int64_t index = 0;

    if (!list || (collection_len(list) && !argument_integer(unit, args.at[2], &index)))
        return;
    const Range range = rank_range(index, index, collection_len(list));
    if (range_len(range))
        write_ranks(unit, list, range, false, SHOW_VALUE, false);
    else
        resp_write_null(unit_out(unit));
}

void command_lset(Unit *unit, RedisArgs args) {
    Collection *list = open_list(unit, args.at[1]);
    int64_t index = 0;

    if (!list || (collection_len(list) && !argument_integer(unit, args.at[2], &index)))
        return;
    const Range range = rank_range(index, index, collection_len(list));
    if (range_len(range)) {
        collection_replace_at(list, range.first, args.at[3]);
        resp_write_ok(unit_out(unit));
    } else {
        reply_error(unit, collection_len(list) ? "ERR index out of range" : "ERR no such key");
    }
}

/* NULL means that an error is the reply. */
static Collection *open_range(Unit *unit, RedisArgs args, Range *out_range) {
    int64_t start, last;

    if (!argument_integer(unit, args.at[2], &start) || !argument_integer(unit, args.at[3], &last))
        return NULL;
    Collection *list = open_list(unit, args.at[1]);
    if (list)
        *out_range = rank_range(start, last, collection_len(list));
    return list;
}

void command_lrange(Unit *unit, RedisArgs args) {
    Range range;
    Collection *list = open_range(unit, args, &range);

    if (list)
        reply_ranks(unit, list, range, false, SHOW_VALUE);
}

void command_ltrim(Unit *unit, RedisArgs args) {
    Range kept;
    Collection *list = open_range(unit, args, &kept);

    if (!list)
        return;
    remove_ranks(list, (Range){kept.end, collection_len(list)});
    remove_ranks(list, (Range){0, kept.first});
    resp_write_ok(unit_out(unit));
}

/* This finds the first or the last element of *rest with that value. *rest keeps the ranks that it
 * has not looked at. */
static bool find_value(Collection *list, Slice value, bool is_last, Range *rest,
                       uint64_t *out_rank) {
    Element element;

    while (range_len(*rest)) {
        const uint64_t rank = is_last ? --rest->end : rest->first++;
        if (!collection_at(list, rank, &element))
            return false;
        if (slice_equal(element.value, value)) {
            *out_rank = rank;
            return true;
        }
    }
    return false;
}

void command_linsert(Unit *unit, RedisArgs args) {
    bool is_after;
    uint64_t rank;

    if (!argument_either(unit, args.at[2], LIT("before"), LIT("after"), &is_after))
        return;
    Collection *list = open_list(unit, args.at[1]);
    if (!list)
        return;
    Range rest = all_ranks(list);
    if (find_value(list, args.at[3], false, &rest, &rank)) {
        collection_insert_at(list, rank + is_after, args.at[4]);
        reply_count(unit, collection_len(list));
    } else {
        resp_write_integer(unit_out(unit), collection_len(list) ? -1 : 0);
    }
}

void command_lrem(Unit *unit, RedisArgs args) {
    int64_t count;
    uint64_t removed = 0, rank;

    if (!argument_signed_count(unit, args.at[2], &count))
        return;
    Collection *list = open_list(unit, args.at[1]);
    if (!list)
        return;
    const uint64_t wanted = count ? (uint64_t)llabs(count) : UINT64_MAX;
    Range rest = all_ranks(list);
    for (; removed < wanted && find_value(list, args.at[3], count < 0, &rest, &rank); removed++) {
        collection_remove_range(list, rank, 1);
        if (count >= 0)
            rest = (Range){rest.first - 1, rest.end - 1};
    }
    reply_count(unit, removed);
}

typedef struct Search {
    int64_t rank, count, max_len; /* count is -1 without COUNT. */
} Search;

static bool parse_search_option(Unit *unit, Slice name, Slice text, Search *search) {
    if (argument_is(name, "count"))
        return argument_at_least(unit, text, 0, "ERR COUNT can't be negative", &search->count);
    if (argument_is(name, "maxlen"))
        return argument_at_least(unit, text, 0, "ERR MAXLEN can't be negative", &search->max_len);
    if (!argument_is(name, "rank"))
        return refuse_syntax(unit);
    return argument_signed_count(unit, text, &search->rank) &&
           (search->rank ||
            refuse(unit, "ERR RANK can't be zero: use 1 to start from the first match, 2 from the "
                         "second ... or use negative to start from the end of the list"));
}

void command_lpos(Unit *unit, RedisArgs args) {
    const size_t start = unit_out(unit).buf->len;
    Search search = {.rank = 1, .count = -1};
    uint64_t found = 0, rank;

    for (size_t i = 3; i < args.len; i += 2)
        if (!(i + 1 < args.len ? parse_search_option(unit, args.at[i], args.at[i + 1], &search)
                               : refuse_syntax(unit)))
            return;
    Collection *list = open_list(unit, args.at[1]);
    if (!list)
        return;
    const uint64_t wanted = search.count < 0 ? 1 : positive_or(search.count, UINT64_MAX);
    uint64_t skips = (uint64_t)llabs(search.rank) - 1;
    Range rest =
        range_end(all_ranks(list), positive_or(search.max_len, UINT64_MAX), search.rank < 0);
    while (found < wanted && find_value(list, args.at[2], search.rank < 0, &rest, &rank)) {
        if (skips) {
            skips--;
        } else {
            reply_count(unit, rank);
            found++;
        }
    }
    if (search.count >= 0)
        reply_insert_array(unit, start, found);
    else if (!found)
        resp_write_null(unit_out(unit));
}
