#include "journal/maintenance/clean_shorten.h"

#include "base/arith.h"
#include "io/clock.h"
#include "store/log/log_shorten.h"
#include "store/log/log_wipe.h"

enum {
    CHECKPOINTS_KEPT = 2,
    /* After so many steps without effect, a snapshot or a damaged record holds the segment. */
    STEPS_MAX = 16,
    RETRY_MS = 30 * 1000,
};

/* Records of so many bytes can be moved now. Small ones grow by it, and deletes keep their room.
 * After a crash in the middle of a part, the remaining third must be enough to go on. */
static uint64_t movable_bytes(const JournalStore *store) {
    const SpaceBudget budget = store_space_budget(store->space);
    const uint64_t room = log_room(store->log);
    return room < budget.segment ? 0 : minus_or_zero(room, budget.deletion) / 3 * 2;
}

/* Only a segment without a successor can be shortened (log_shorten.h). So the work begins at the
 * end of a row of large segments. Of those that are worth it, this serves the one with the fewest
 * live bytes in its way. False: there is none. */
static bool choose(const JournalStore *store, unsigned percent, LogSegment *out_segment) {
    const Log *log = store->log;
    const uint64_t usual = store_space_budget(store->space).segment;
    const uint64_t head = log_position_segment(log_head(log)), movable = movable_bytes(store);
    uint64_t cost = 0, cost_min = UINT64_MAX; /* 0: nothing in this row is worth it so far */
    LogSegment segment;

    for (uint64_t n = 0; log_segment_at(log, n, &segment); n = segment.number + 1) {
        const bool is_large = segment.bytes > usual && segment.live > movable;
        if (is_large && segment.number < head && segment.live * 100 < segment.bytes * percent)
            cost = segment.live;
        else if (cost)
            cost += segment.live;
        if (is_large && log_size_of(log, segment.number + 1))
            continue;
        if (cost && cost < cost_min) {
            cost_min = cost;
            *out_segment = segment;
        }
        cost = 0;
    }
    return cost_min != UINT64_MAX;
}

static ShortenStep order_move(const JournalStore *store, uint64_t segment, uint64_t from_offset,
                              CleanOrder *out_order) {
    *out_order = (CleanOrder){
        .segments = {segment},
        .count = 1,
        .from_offset = from_offset,
        .bytes_max = minus_or_zero(log_room(store->log), store_space_budget(store->space).deletion),
        .uses_reserve = true};
    return SHORTEN_ROUND;
}

static ShortenStep order_count(Shortener *shortener, CleanOrder *out_order) {
    shortener_done(shortener);
    shortener->count = (SegmentCount){0};
    shortener->phase = SHORTEN_COUNTED;
    *out_order = (CleanOrder){.segments = {shortener->segment},
                              .count = 1,
                              .counted = &shortener->count,
                              .bytes_max = UINT64_MAX,
                              .uses_reserve = true};
    return SHORTEN_ROUND;
}

/* No record in the segment is dead, and its live bytes have not changed since the count began. */
static ShortenStep shorten(Shortener *shortener, JournalStore *store, CleanOrder *out_order) {
    const uint64_t generation = checkpointer_generation(store->checkpointer);
    const uint64_t last = shortener->count.last_offset, movable = movable_bytes(store);

    switch (shortener->phase) {
    case SHORTEN_UNCOUNTED:
        return order_count(shortener, out_order);
    case SHORTEN_COUNTED:
        shortener->generation = generation;
        shortener->phase = shortener->count.bytes == log_live_bytes(store->log, shortener->segment)
                               ? SHORTEN_PROVEN
                               : SHORTEN_UNCOUNTED;
        return SHORTEN_CHECKPOINT;
    case SHORTEN_PROVEN:
        if (generation >= shortener->generation + CHECKPOINTS_KEPT) {
            log_shorten(store->log, log_position_of(shortener->segment, last));
            shortener->phase = SHORTEN_TRUNCATED;
        }
        return SHORTEN_CHECKPOINT;
    case SHORTEN_TRUNCATED:
        break;
    }
    return movable ? order_move(store, shortener->segment, minus_or_zero(last, movable), out_order)
                   : SHORTEN_NOTHING;
}

static ShortenStep step_at(Shortener *shortener, JournalStore *store, const LogSegment *segment,
                           CleanOrder *out_order) {
    Log *log = store->log;
    const uint64_t movable = movable_bytes(store);
    const bool has_successor = log_size_of(log, segment->number + 1);

    if (segment->number >= log_position_segment(log_head(log))) {
        if (!movable)
            return SHORTEN_NOTHING;
        log_leave_segment(log, segment->number);
        return SHORTEN_FILLER;
    }
    if (segment->number >= log_position_segment(log_floor(log)) || !segment->live)
        return SHORTEN_CHECKPOINT;
    if (segment->live <= movable)
        return order_move(store, segment->number, 0, out_order);
    if (has_successor)
        return SHORTEN_NOTHING;
    return segment->dead ? SHORTEN_CHECKPOINT : shorten(shortener, store, out_order);
}

ShortenStep shortener_step(Shortener *shortener, JournalStore *store, unsigned percent,
                           CleanOrder *out_order) {
    LogSegment segment = {0};
    if (clock_mono_ns() < shortener->retry_ns || !choose(store, percent, &segment))
        return SHORTEN_NOTHING;
    if (segment.number != shortener->segment || segment.live != shortener->live) {
        shortener->segment = segment.number;
        shortener->live = segment.live;
        shortener->phase = SHORTEN_UNCOUNTED;
        shortener->steps = 0;
    }
    if (shortener->steps == STEPS_MAX) {
        shortener->segment = 0;
        shortener->retry_ns = clock_mono_ns() + (uint64_t)RETRY_MS * NS_PER_MS;
        return SHORTEN_NOTHING;
    }
    const ShortenStep step = step_at(shortener, store, &segment, out_order);
    shortener->steps += step != SHORTEN_NOTHING;
    return step;
}

void shortener_done(Shortener *shortener) {
    map64_done(&shortener->count.blobs);
}
