#include "redis/commands/elements.h"

#include "base/arith.h"

Range rank_range(int64_t start, int64_t last, uint64_t len) {
    const uint64_t first = start < 0 ? minus_or_zero(len, -(uint64_t)start) : (uint64_t)start;
    const uint64_t end =
        last < 0 ? minus_or_zero(len + 1, -(uint64_t)last) : least((uint64_t)last + 1, len);

    return first < end ? (Range){first, end} : (Range){0};
}

Range range_end(Range range, uint64_t count, bool is_last) {
    count = least(count, range_len(range));
    return is_last ? (Range){range.end - count, range.end}
                   : (Range){range.first, range.first + count};
}

void remove_ranks(Collection *collection, Range range) {
    if (range_len(range))
        collection_remove_range(collection, range.first, range_len(range));
}

static void write_entry(RespOut out, const Element *entry) {
    Buf id = {0};
    Slice text;
    size_t count = 0;

    entry_id_write(&id, entry->id);
    resp_write_array(out, 2);
    resp_write_bulk(out, buf_slice(&id));
    buf_done(&id);
    for (Slice rest = entry->value; entry_fields_next(&rest, &text);)
        count++;
    resp_write_array(out, count);
    for (Slice rest = entry->value; entry_fields_next(&rest, &text);)
        resp_write_bulk(out, text);
}

static bool is_pair(Shown shown) {
    return shown == SHOW_NAME_AND_VALUE || shown == SHOW_NAME_AND_SCORE;
}

void write_element(Unit *unit, const Element *element, Shown shown, bool is_nested) {
    const RespOut out = unit_out(unit);

    if (is_nested && is_pair(shown))
        resp_write_array(out, 2);
    if (shown == SHOW_NAME || is_pair(shown))
        resp_write_bulk(out, element->name);
    if (shown == SHOW_VALUE || shown == SHOW_NAME_AND_VALUE)
        resp_write_bulk(out, element->value);
    else if (shown == SHOW_NAME_AND_SCORE)
        resp_write_double(out, element->score);
    else if (shown == SHOW_ENTRY)
        write_entry(out, element);
    unit_count_work(unit, shown == SHOW_NAME_AND_SCORE);
}

void write_ranks(Unit *unit, Collection *collection, Range range, bool is_reversed, Shown shown,
                 bool is_nested) {
    Element element;

    for (uint64_t i = 0; i < range_len(range); i++) {
        if (!collection_at(collection, is_reversed ? range.end - 1 - i : range.first + i, &element))
            return;
        write_element(unit, &element, shown, is_nested);
    }
}

void write_elements_head(Unit *unit, uint64_t count, Shown shown) {
    const RespOut out = unit_out(unit);

    resp_write_array(out, is_pair(shown) && !out.is_resp3 ? 2 * count : count);
}

void reply_ranks(Unit *unit, Collection *collection, Range range, bool is_reversed, Shown shown) {
    write_elements_head(unit, range_len(range), shown);
    write_ranks(unit, collection, range, is_reversed, shown, unit_out(unit).is_resp3);
}

void reply_len(Unit *unit, Slice key, CollectionType type) {
    const Collection *collection = collection_open(unit, key, type);

    if (collection)
        reply_count(unit, collection_len(collection));
}

void reply_has_name(Unit *unit, RedisArgs args, CollectionType type) {
    Collection *collection = collection_open(unit, args.at[1], type);
    Element element;

    if (collection)
        reply_count(unit, collection_find(collection, args.at[2], &element));
}

void remove_names(Unit *unit, RedisArgs args, CollectionType type) {
    Collection *collection = collection_open(unit, args.at[1], type);
    uint64_t count = 0;

    if (!collection)
        return;
    for (size_t i = 2; i < args.len && !unit_has_failed(unit); i++)
        count += collection_remove(collection, args.at[i]);
    reply_count(unit, count);
}

Collection *open_first_filled(Unit *unit, RedisArgs keys, CollectionType type, Slice *out_key) {
    Value value;

    for (size_t i = 0; i < keys.len && !unit_has_failed(unit); i++) {
        /* An open collection has its memory until the command ends, so absent ones stay closed. */
        if (i + 1 < keys.len && !unit_get(unit, keys.at[i], &value))
            continue;
        Collection *collection = collection_open(unit, keys.at[i], type);
        if (!collection || collection_len(collection)) {
            *out_key = keys.at[i];
            return collection;
        }
    }
    resp_write_null_array(unit_out(unit));
    return NULL;
}

bool argument_multi_pop(Unit *unit, RedisArgs args, bool has_timeout, Slice first_word,
                        Slice last_word, MultiPop *out_pop) {
    const size_t keys_at = 2 + has_timeout;
    MultiPop pop = {.count = 1};
    int64_t key_count, timeout_ms;

    if (!argument_at_least(unit, args.at[keys_at - 1], 1, "ERR numkeys should be greater than 0",
                           &key_count))
        return false;
    if ((uint64_t)key_count >= args.len - keys_at)
        return refuse_syntax(unit);
    pop.keys = (RedisArgs){args.at + keys_at, (size_t)key_count};
    size_t next = keys_at + pop.keys.len;
    if (!argument_either(unit, args.at[next++], first_word, last_word, &pop.is_last))
        return false;
    if (next + 1 < args.len && argument_is(args.at[next], "count")) {
        if (!argument_at_least(unit, args.at[next + 1], 1, "ERR count should be greater than 0",
                               &pop.count))
            return false;
        next += 2;
    }
    if (next < args.len)
        return refuse_syntax(unit);
    if (has_timeout && !argument_timeout(unit, args.at[1], &timeout_ms))
        return false;
    *out_pop = pop;
    return true;
}
