/* The commands for hashes. */
#include <math.h>
#include <stdckdint.h>

#include "redis/commands/elements.h"

static Collection *open_hash(Unit *unit, RedisArgs args) {
    return collection_open(unit, args.at[1], COLLECTION_HASH);
}

/* False means that an error is the reply. */
static bool put_pairs(Unit *unit, RedisArgs args, Slice command, uint64_t *out_added) {
    if (args.len % 2) {
        redis_write_arity_error(unit_out(unit), command);
        return false;
    }
    Collection *hash = open_hash(unit, args);
    if (!hash)
        return false;
    *out_added = 0;
    for (size_t i = 2; i < args.len && !unit_has_failed(unit); i += 2)
        *out_added += collection_put(hash, &(Element){.name = args.at[i], .value = args.at[i + 1]});
    return true;
}

void command_hset(Unit *unit, RedisArgs args) {
    uint64_t added;

    if (put_pairs(unit, args, LIT("hset"), &added))
        reply_count(unit, added);
}

void command_hmset(Unit *unit, RedisArgs args) {
    uint64_t added;

    if (put_pairs(unit, args, LIT("hmset"), &added))
        resp_write_ok(unit_out(unit));
}

void command_hsetnx(Unit *unit, RedisArgs args) {
    Collection *hash = open_hash(unit, args);
    const Element field = {.name = args.at[2], .value = args.at[3]};
    Element old;

    if (hash)
        reply_count(unit, !collection_find(hash, field.name, &old) && collection_put(hash, &field));
}

static void write_value(Unit *unit, Collection *hash, Slice name) {
    Element field;

    if (collection_find(hash, name, &field))
        write_element(unit, &field, SHOW_VALUE, false);
    else
        resp_write_null(unit_out(unit));
}

void command_hget(Unit *unit, RedisArgs args) {
    Collection *hash = open_hash(unit, args);

    if (hash)
        write_value(unit, hash, args.at[2]);
}

void command_hmget(Unit *unit, RedisArgs args) {
    Collection *hash = open_hash(unit, args);

    if (!hash)
        return;
    resp_write_array(unit_out(unit), args.len - 2);
    for (size_t i = 2; i < args.len && !unit_has_failed(unit); i++)
        write_value(unit, hash, args.at[i]);
}

void command_hstrlen(Unit *unit, RedisArgs args) {
    Collection *hash = open_hash(unit, args);
    Element field;

    if (hash)
        reply_count(unit, collection_find(hash, args.at[2], &field) ? field.value.len : 0);
}

void command_hdel(Unit *unit, RedisArgs args) {
    remove_names(unit, args, COLLECTION_HASH);
}

void command_hexists(Unit *unit, RedisArgs args) {
    reply_has_name(unit, args, COLLECTION_HASH);
}

void command_hlen(Unit *unit, RedisArgs args) {
    reply_len(unit, args.at[1], COLLECTION_HASH);
}

static void reply_fields(Unit *unit, RedisArgs args, Shown shown) {
    Collection *hash = open_hash(unit, args);

    if (!hash)
        return;
    (shown == SHOW_NAME_AND_VALUE ? resp_write_map : resp_write_array)(unit_out(unit),
                                                                       collection_len(hash));
    write_ranks(unit, hash, all_ranks(hash), false, shown, false);
}

void command_hgetall(Unit *unit, RedisArgs args) {
    reply_fields(unit, args, SHOW_NAME_AND_VALUE);
}

void command_hkeys(Unit *unit, RedisArgs args) {
    reply_fields(unit, args, SHOW_NAME);
}

void command_hvals(Unit *unit, RedisArgs args) {
    reply_fields(unit, args, SHOW_VALUE);
}

void command_hincrby(Unit *unit, RedisArgs args) {
    int64_t number = 0, increment;
    Element old;

    if (!argument_integer(unit, args.at[3], &increment))
        return;
    Collection *hash = open_hash(unit, args);
    if (!hash)
        return;
    if (collection_find(hash, args.at[2], &old) && !integer_parse(old.value, &number)) {
        reply_error(unit, "ERR hash value is not an integer");
    } else if (ckd_add(&number, number, increment)) {
        reply_error(unit, "ERR increment or decrement would overflow");
    } else {
        Buf text = {0};
        buf_append_i64(&text, number);
        (void)collection_put(hash, &(Element){.name = args.at[2], .value = buf_slice(&text)});
        buf_done(&text);
        resp_write_integer(unit_out(unit), number);
    }
}

void command_hincrbyfloat(Unit *unit, RedisArgs args) {
    long double number = 0, increment;
    Element old;

    if (!argument_long_double(unit, args.at[3], &increment))
        return;
    if (isinf(increment)) {
        reply_error(unit, "ERR value is NaN or Infinity");
        return;
    }
    Collection *hash = open_hash(unit, args);
    if (!hash)
        return;
    if (collection_find(hash, args.at[2], &old) && !long_double_parse(old.value, &number)) {
        reply_error(unit, "ERR hash value is not a float");
    } else if (!isfinite(number + increment)) {
        reply_error(unit, "ERR increment would produce NaN or Infinity");
    } else {
        Buf text = {0};
        const Slice sum = long_double_print(unit, &text, number + increment);
        (void)collection_put(hash, &(Element){.name = args.at[2], .value = sum});
        resp_write_bulk(unit_out(unit), sum);
        buf_done(&text);
    }
}
