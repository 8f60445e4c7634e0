#include "redis/commands/pattern.h"

#include "base/arith.h"
#include "proto/redis/redis_key.h"

enum {
    /* One name may take so many steps, which are a few milliseconds. */
    STEPS_MAX = 1024 * 1024,
    /* Each byte of a name gives so many back, which bounds the work on many names. */
    STEPS_PER_BYTE = 256,
    STEPS_PER_MICROSECOND = 256,
};

Pattern pattern_of(Slice text) {
    return (Pattern){text, STEPS_MAX};
}

bool pattern_matches(Unit *unit, Pattern *pattern, Slice name) {
    if (slice_equal(pattern->text, LIT("*")))
        return true;
    if (!name.len) /* In Redis, not even two stars match it. */
        return !pattern->text.len;
    const size_t steps = least(pattern->steps_left + name.len * STEPS_PER_BYTE, STEPS_MAX);
    pattern->steps_left = pattern->text.len < STEPS_MAX ? steps : 0;
    const bool matches = redis_key_matches_within(pattern->text, name, &pattern->steps_left);

    if (!pattern->steps_left)
        unit_fail(unit, "ERR the pattern takes too long to match");
    unit_count_work(unit, (steps - pattern->steps_left) / STEPS_PER_MICROSECOND);
    return matches && !unit_has_failed(unit);
}
