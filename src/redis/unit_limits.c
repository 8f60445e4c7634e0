/* The size of a unit, and the memory that it claims.
 *
 * A round or a read claims memory as its replies and writes grow, for all copies that they will
 * have on their way to the clients and the log. All claims together must fit below the level
 * `last`. A unit whose claim does not fit is dropped, so none waits while it holds memory. It runs
 * again when the others have ended, or gets OOM if that would not help. */
#include "base/arith.h"
#include "io/memory_share.h"
#include "journal/store_memory.h"
#include "redis/database_private.h"
#include "redis/redis_call.h"

/* Claims grow in such steps, and the first is free. */
constexpr size_t STEP_BYTES = 64 * 1024;
/* Even a full server runs such a unit, but only one after the other. */
constexpr size_t SMALL_UNIT_BYTES = 2 * 1024 * 1024;
/* of a reply or a write */
constexpr size_t COPIES = 3;
constexpr size_t COMMAND_MEMORY_BYTES_MAX = 256 * 1024 * 1024;

/* An answer that has left its round is still to be copied to its connection. */
static uint64_t claimed_by_all(void) {
    return memory_share_taken(SHARE_REDIS_UNITS) + memory_share_taken(SHARE_ANSWERS);
}

/* Raises the claim to bytes, of which unit_bytes are for the current unit. The claim is taken
 * before the others are read, so of two workers at least one sees the other. The leader's own units
 * are small, and cannot run again. */
static void claim(Unit *unit, size_t bytes, size_t unit_bytes) {
    const Stream *stream = unit_stream(unit);

    if (!stream || bytes <= unit->claimed_bytes || unit_has_failed(unit))
        return;
    memory_share_take(SHARE_REDIS_UNITS, bytes - unit->claimed_bytes);
    const uint64_t others = minus_or_zero(claimed_by_all(), bytes),
                   available = journal_measure_memory(stream->js->journal).for_merge;
    const bool is_small = unit_bytes <= COPIES * SMALL_UNIT_BYTES,
               is_alone = others < SMALL_UNIT_BYTES;

    if (bytes + others <= available || (is_small && is_alone) || !unit->call) {
        unit->claimed_bytes = bytes;
        return;
    }
    memory_share_give(SHARE_REDIS_UNITS, bytes - unit->claimed_bytes);
    if (is_small || (!is_alone && unit_bytes <= available + others))
        unit->state = UNIT_LACKS_MEMORY;
    else
        unit_fail(unit, "OOM the server lacks the memory for so large a command or reply");
}

bool unit_may_find_memory(const Stream *stream) {
    const uint64_t others = claimed_by_all();
    return others < SMALL_UNIT_BYTES ||
           others <= journal_measure_memory(stream->js->journal).for_merge / 4;
}

void unit_give_memory(Unit *unit) {
    if (unit->claimed_bytes)
        memory_share_give(SHARE_REDIS_UNITS, unit->claimed_bytes);
    unit->claimed_bytes = 0;
}

/* The replies and writes of the round or the read, and what the command holds. */
static size_t bytes_so_far(const Unit *unit) {
    return unit->out.buf->len + unit->watched.len + unit->published.len +
           (unit->round ? unit->round->writes.bytes : 0) + unit->held_bytes / COPIES;
}

static void grant(Unit *unit, size_t bytes) {
    const size_t write_bytes = unit->round ? unit->round->writes.unit_bytes : 0;
    const size_t reply_bytes = unit->out.buf->len - unit->reply_at + unit->watched.len +
                               unit->published.len - unit->done.published.len;

    unit->granted_bytes = bytes;
    if (reply_bytes > REDIS_UNIT_BYTES_MAX)
        unit_fail(unit, "ERR the reply would exceed %d MiB", REDIS_UNIT_BYTES_MAX >> 20);
    else if (write_bytes > REDIS_UNIT_BYTES_MAX)
        unit_fail(unit, "ERR a command, MULTI or script may write at most %d MiB",
                  REDIS_UNIT_BYTES_MAX >> 20);
    else
        claim(unit, COPIES * (bytes / STEP_BYTES + 1) * STEP_BYTES,
              COPIES * (reply_bytes + write_bytes) + unit->held_bytes);
}

void unit_check_size(Unit *unit) {
    const size_t bytes = bytes_so_far(unit);

    if (unit->round && unit->round->writes.of_unit.len > REDIS_UNIT_WRITES_MAX)
        unit_fail(unit, "ERR a command, MULTI or script may write at most %d keys and pages",
                  REDIS_UNIT_WRITES_MAX);
    if (bytes > unit->granted_bytes + STEP_BYTES)
        grant(unit, bytes);
}

void unit_check_memory(Unit *unit, size_t bytes) {
    if (bytes > COMMAND_MEMORY_BYTES_MAX)
        unit_fail(unit, "ERR the command would need more than %zu MiB of memory",
                  COMMAND_MEMORY_BYTES_MAX >> 20);
    else if (bytes > STEP_BYTES)
        claim(unit, (COPIES * bytes_so_far(unit) + bytes) / STEP_BYTES * STEP_BYTES, bytes);
}
