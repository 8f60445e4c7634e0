/* The commands that add to a string that is a number. */
#include <math.h>
#include <stdckdint.h>

#include "redis/commands/arguments.h"
#include "redis/commands/values.h"

static void add(Unit *unit, Slice key, int64_t increment) {
    int64_t number = 0;
    Value old;
    const Found found = string_get(unit, key, &old);

    if (found == FOUND_WRONG_TYPE ||
        (found == FOUND_VALUE && !argument_integer(unit, old.bytes, &number)))
        return;
    if (ckd_add(&number, number, increment)) {
        reply_error(unit, "ERR increment or decrement would overflow");
        return;
    }
    char text[sizeof "-9223372036854775808"] = "-";
    const size_t sign = number < 0;
    const size_t digits = u64_to_decimal(sign ? -(uint64_t)number : (uint64_t)number, text + sign);
    string_replace(unit, key, &old, slice_from(text, sign + digits));
    resp_write_integer(unit_out(unit), number);
}

void command_incr(Unit *unit, RedisArgs args) {
    add(unit, args.at[1], 1);
}

void command_decr(Unit *unit, RedisArgs args) {
    add(unit, args.at[1], -1);
}

void command_incrby(Unit *unit, RedisArgs args) {
    int64_t increment;

    if (argument_integer(unit, args.at[2], &increment))
        add(unit, args.at[1], increment);
}

void command_decrby(Unit *unit, RedisArgs args) {
    int64_t decrement;

    if (!argument_integer(unit, args.at[2], &decrement))
        return;
    if (decrement == INT64_MIN)
        reply_error(unit, "ERR decrement would overflow");
    else
        add(unit, args.at[1], -decrement);
}

void command_incrbyfloat(Unit *unit, RedisArgs args) {
    long double number = 0, increment;
    Value old;
    const Found found = string_get(unit, args.at[1], &old);

    if (found == FOUND_WRONG_TYPE ||
        (found == FOUND_VALUE && !argument_long_double(unit, old.bytes, &number)) ||
        !argument_long_double(unit, args.at[2], &increment))
        return;
    number += increment;
    if (!isfinite(number)) {
        reply_error(unit, "ERR increment would produce NaN or Infinity");
        return;
    }
    Buf text = {0};
    const Slice sum = long_double_print(unit, &text, number);
    string_replace(unit, args.at[1], &old, sum);
    resp_write_bulk(unit_out(unit), sum);
    buf_done(&text);
}
