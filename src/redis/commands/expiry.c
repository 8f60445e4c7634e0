/* The commands that set and tell when a key expires. Those that set it look only at the key's own
 * expiry, as they cannot change the bucket's TTL. */
#include "base/arith.h"
#include "redis/commands/arguments.h"

enum { TTL_OF_ABSENT_KEY = -2, TTL_OF_LASTING_KEY = -1, MS_PER_SECOND = 1000 };

typedef struct Conditions {
    bool nx, xx, gt, lt;
} Conditions;

/* False means that an error is the reply. */
static bool parse_conditions(Unit *unit, RedisArgs args, Conditions *out_conditions) {
    Conditions has = {0};

    for (size_t i = 3; i < args.len; i++) {
        const Slice word = args.at[i];
        if (argument_is(word, "nx")) {
            has.nx = true;
        } else if (argument_is(word, "xx")) {
            has.xx = true;
        } else if (argument_is(word, "gt")) {
            has.gt = true;
        } else if (argument_is(word, "lt")) {
            has.lt = true;
        } else {
            resp_write_errorf(unit_out(unit), "ERR Unsupported option %.*s",
                              SLICE_ARG(slice_first(word, ARGUMENT_QUOTED_BYTES_MAX)));
            return false;
        }
    }
    if (has.nx && (has.xx || has.gt || has.lt)) {
        reply_error(unit, "ERR NX and XX, GT or LT options at the same time are not compatible");
        return false;
    }
    if (has.gt && has.lt) {
        reply_error(unit, "ERR GT and LT options at the same time are not compatible");
        return false;
    }
    *out_conditions = has;
    return true;
}

static bool conditions_hold(Conditions has, int64_t old_ms, int64_t new_ms) {
    if (!old_ms)
        return !has.xx && !has.gt;
    return !has.nx && (!has.gt || new_ms > old_ms) && (!has.lt || new_ms < old_ms);
}

static void expire(Unit *unit, const char *command, RedisArgs args, TimeForm form) {
    Conditions conditions;
    int64_t expires_ms;
    Value value;

    if (!parse_conditions(unit, args, &conditions) ||
        !argument_time(unit, command, args.at[2], form, &expires_ms))
        return;
    const bool applies = unit_get(unit, args.at[1], &value) &&
                         conditions_hold(conditions, value.expires_ms, expires_ms);
    if (applies && expires_ms <= unit_now_ms(unit)) {
        (void)unit_delete(unit, args.at[1]);
    } else if (applies) {
        value.expires_ms = expires_ms;
        unit_set(unit, args.at[1], &value);
    }
    resp_write_integer(unit_out(unit), applies);
}

void command_expire(Unit *unit, RedisArgs args) {
    expire(unit, "expire", args, TIME_IN_SECONDS);
}

void command_pexpire(Unit *unit, RedisArgs args) {
    expire(unit, "pexpire", args, TIME_IN_MS);
}

void command_expireat(Unit *unit, RedisArgs args) {
    expire(unit, "expireat", args, TIME_AT_SECONDS);
}

void command_pexpireat(Unit *unit, RedisArgs args) {
    expire(unit, "pexpireat", args, TIME_AT_MS);
}

void command_persist(Unit *unit, RedisArgs args) {
    Value value;
    const bool has_expiry = unit_get(unit, args.at[1], &value) && value.expires_ms;

    if (has_expiry) {
        value.expires_ms = 0;
        unit_set(unit, args.at[1], &value);
    }
    resp_write_integer(unit_out(unit), has_expiry);
}

/* The reply counts from since_ms, and is rounded to the nearest multiple of step_ms. */
static void reply_expiry(Unit *unit, Slice key, int64_t since_ms, uint64_t step_ms) {
    int64_t reply = TTL_OF_ABSENT_KEY;
    Value value;

    if (unit_get(unit, key, &value)) {
        const uint64_t end_ms = (uint64_t)least_positive(value.expires_ms, value.ages_out_ms);
        const uint64_t ms = minus_or_zero(end_ms, (uint64_t)since_ms);
        reply = end_ms ? (int64_t)((ms + step_ms / 2) / step_ms) : TTL_OF_LASTING_KEY;
    }
    resp_write_integer(unit_out(unit), reply);
}

void command_ttl(Unit *unit, RedisArgs args) {
    reply_expiry(unit, args.at[1], unit_now_ms(unit), MS_PER_SECOND);
}

void command_pttl(Unit *unit, RedisArgs args) {
    reply_expiry(unit, args.at[1], unit_now_ms(unit), 1);
}

void command_expiretime(Unit *unit, RedisArgs args) {
    reply_expiry(unit, args.at[1], 0, MS_PER_SECOND);
}

void command_pexpiretime(Unit *unit, RedisArgs args) {
    reply_expiry(unit, args.at[1], 0, 1);
}
