/* The commands for keys of any type. */
#include "redis/collection/collection.h"
#include "redis/commands/arguments.h"
#include "redis/commands/values.h"

static bool key_exists(Unit *unit, Slice key) {
    Value value;
    return unit_get(unit, key, &value);
}

/* The reply is the number of keys for which each returns true. */
static void count_keys(Unit *unit, RedisArgs args, bool (*each)(Unit *unit, Slice key)) {
    int64_t count = 0;

    for (size_t i = 1; i < args.len && !unit_has_failed(unit); i++)
        count += each(unit, args.at[i]);
    resp_write_integer(unit_out(unit), count);
}

void command_del(Unit *unit, RedisArgs args) {
    count_keys(unit, args, unit_delete);
}

void command_unlink(Unit *unit, RedisArgs args) {
    count_keys(unit, args, unit_delete);
}

void command_exists(Unit *unit, RedisArgs args) {
    count_keys(unit, args, key_exists);
}

void command_touch(Unit *unit, RedisArgs args) {
    count_keys(unit, args, key_exists);
}

void command_type(Unit *unit, RedisArgs args) {
    Value value;
    const bool exists = unit_get(unit, args.at[1], &value);

    resp_write_simple(unit_out(unit), exists ? value_type_name(&value) : LIT("none"));
}

/* The value moves unless it stays. False means that the key is absent, and an error is the reply.
 */
static bool rename_key(Unit *unit, Slice from, Slice to, bool stays) {
    Value value;

    if (!unit_get(unit, from, &value)) {
        reply_error(unit, "ERR no such key");
        return false;
    }
    if (!stays) {
        collection_move_value(unit, from, to, &value);
        (void)unit_delete(unit, from);
    }
    return true;
}

void command_rename(Unit *unit, RedisArgs args) {
    if (rename_key(unit, args.at[1], args.at[2], slice_equal(args.at[1], args.at[2])))
        resp_write_ok(unit_out(unit));
}

void command_renamenx(Unit *unit, RedisArgs args) {
    const bool is_taken = key_exists(unit, args.at[2]);

    if (rename_key(unit, args.at[1], args.at[2], is_taken))
        resp_write_integer(unit_out(unit), !is_taken);
}

/* This checks SAMPLES, which has no effect. False means that an error is the reply. */
static bool check_samples(Unit *unit, RedisArgs args) {
    for (size_t i = 3; i < args.len; i += 2) {
        int64_t samples = -1;
        if (argument_is(args.at[i], "samples") && i + 1 < args.len &&
            !argument_integer(unit, args.at[i + 1], &samples))
            return false;
        if (samples < 0) {
            reply_syntax_error(unit);
            return false;
        }
    }
    return true;
}

/* MEMORY USAGE gives the bytes of the key and its value, wherever they are kept. */
void command_memory(Unit *unit, RedisArgs args) {
    const RespOut out = unit_out(unit);
    Value value;

    if (!argument_is(args.at[1], "usage"))
        redis_write_refusal(out, LIT("memory"), args.at[1]);
    else if (args.len < 3)
        redis_write_arity_error(out, LIT("memory|usage"));
    else if (!check_samples(unit, args))
        return;
    else if (unit_get(unit, args.at[2], &value))
        resp_write_integer(out, (int64_t)(args.at[2].len + collection_value_bytes(&value)));
    else
        resp_write_null(out);
}
