/* Makes room on a tight volume: rounds of cleaning and checkpoints run side by side without pauses.
 * StoreSpace drives it (store_space.h). */

#include "base/arith.h"
#include "io/clock.h"
#include "journal/maintenance/cleaner_private.h"
#include "store/format/block.h"
#include "store/log/log_space.h"

/* Another program may take the free space, and the unused end of each segment that a round fills.
 * A round then moves only what one spare holds with ease, out of segments that are mostly dead. */
uint64_t cleaner_live_bytes_max(const JournalStore *store) {
    return log_is_contended(store->log) ? store_space_budget(store->space).segment / 2 : UINT64_MAX;
}

static unsigned live_percent_max(const Cleaner *cleaner, bool is_low) {
    if (log_is_contended(cleaner->store->log))
        return CLEAN_LIVE_PERCENT;
    const uint64_t percent =
        least_nonzero(is_low ? CLEAN_LIVE_PERCENT_MAX : CLEAN_LIVE_PERCENT_THOROUGH,
                      cleaner->reclaim.dense_percent);
    return percent > CLEAN_LIVE_PERCENT ? (unsigned)percent : CLEAN_LIVE_PERCENT;
}

bool cleaner_awaits_checkpoints(const Cleaner *cleaner, const Look *seen, bool is_low) {
    return seen->emptied || seen->recent_share < 10 * (uint64_t)live_percent_max(cleaner, is_low);
}

static LogSegment sum_of_order(const Cleaner *cleaner) {
    const CleanOrder *order = &cleaner->order;
    LogSegment sum = {0}, segment;

    for (size_t i = 0; i < order->count; i++)
        if (log_segment_at(cleaner->store->log, order->segments[i], &segment) &&
            segment.number == order->segments[i]) {
            sum.bytes += segment.bytes;
            sum.live += segment.live;
        }
    return sum;
}

/* Moving gives each record a head and a new place in the index, and pads each stream's last block.
 * So a round may gain nothing. Then neither its output nor segments that are as dense as its input
 * are cleaned. */
void cleaner_note_reclaimed(Cleaner *cleaner, const GroupMove *move) {
    const Log *log = cleaner->store->log;
    Reclaim *reclaim = &cleaner->reclaim;
    const uint64_t too_much = reclaim->bytes / 100 * (CLEAN_LIVE_PERCENT_MAX + 1);
    const uint64_t taken =
        least(move->bytes + move->entries * BLOCK_ALIGN, log_bytes_after(log, reclaim->head));
    const uint64_t with_index = move->bytes + move->records * sizeof(LogPosition);
    LogSegment segment;

    reclaim->checkpoints = CLEAN_CHECKPOINTS;
    /* During the pause the cleaner counts as unable to gain anything, so the store may be full. */
    if (move->is_cut_short && sum_of_order(cleaner).live >= reclaim->live)
        reclaim->retry_ns = clock_mono_ns() + cleaner->interval_ns;
    store_space_end_round(cleaner->store->space,
                          move->is_cut_short ? 0 : minus_or_zero(reclaim->bytes, taken));
    if (with_index > too_much)
        reclaim->dense_percent = (unsigned)(reclaim->live * CLEAN_LIVE_PERCENT_MAX / with_index);
    for (uint64_t n = log_position_segment(reclaim->head);
         taken > too_much && log_segment_at(log, n, &segment); n = segment.number + 1)
        (void)cleaner_note_tried(cleaner, &segment);
}

/* Checkpoints are tried for each new reason, since not all that they give up is known before. */
static void grant_checkpoints(Cleaner *cleaner, const Look *seen, bool is_low) {
    const JournalStore *store = cleaner->store;
    Reclaim *reclaim = &cleaner->reclaim;
    const uint64_t notable = store_space_budget(store->space).step / 4;
    const uint64_t stale = store_space_stale_bytes(store->space);
    const uint64_t waste = minus_or_zero(seen->used, seen->live) + stale;
    const uint64_t free_bytes = minus_or_zero(log_capacity(store->log), log_file_bytes(store->log));
    const bool may_merge = stale > notable && free_bytes > reclaim->free_bytes + notable;
    const bool is_full = store_space_is_full(store->space);

    if ((is_low && !reclaim->was_low) || (is_full && !reclaim->was_full) ||
        waste > reclaim->waste + notable || may_merge) {
        reclaim->checkpoints = CLEAN_CHECKPOINTS;
        reclaim->waste = waste;
        reclaim->free_bytes = free_bytes;
    }
    /* One gets a loan, which may end the log's contention. decide() goes on, more slowly. */
    if (checkpointer_failures(store->checkpointer) > 1 && reclaim->checkpoints > 1)
        reclaim->checkpoints = 1;
    reclaim->waste = least(reclaim->waste, waste);
    reclaim->has_ended_snapshots &= is_low;
    reclaim->was_low = is_low;
    reclaim->was_full = is_full;
}

/* Tiny records and their index grow when they move, and the reserve does not cover that for a large
 * segment. One that may not fit is left to the shortener, which keeps the same margin. */
static void choose_one(Cleaner *cleaner, unsigned percent, uint64_t room, uint64_t usual_bytes) {
    const CleanOrder *order = &cleaner->order;
    cleaner_choose(cleaner, percent, 1, room);
    if (order->count && log_size_of(cleaner->store->log, order->segments[0]) > usual_bytes)
        cleaner_choose(cleaner, percent, 1, room / 3 * 2);
}

/* The reserve is for one segment at a time, and only when nothing else brings room: a round that
 * cannot end would leave less room than it found. */
static void begin_reclaiming(Cleaner *cleaner, const Look *seen, bool is_low) {
    const JournalStore *store = cleaner->store;
    const SpaceBudget budget = store_space_budget(store->space);
    Reclaim *reclaim = &cleaner->reclaim;
    const bool is_saving = reclaim->checkpoints || !checkpointer_is_idle(store->checkpointer);
    const uint64_t room = log_room(store->log), usable = minus_or_zero(room, budget.last);
    const uint64_t coming = is_saving ? seen->emptied + seen->recent : 0;
    const uint64_t live_max = cleaner_live_bytes_max(store);
    const uint64_t unreserved = store_space_for_moves(store->space);
    const unsigned percent = live_percent_max(cleaner, is_low);

    if (room + coming >= budget.tight || clock_mono_ns() < reclaim->retry_ns)
        return;
    choose_one(cleaner, percent, least(usable, live_max), budget.segment);
    if (cleaner->order.bytes_max <= unreserved)
        cleaner_choose(cleaner, percent, (budget.tight - budget.wanted) / 2,
                       least(unreserved, live_max));
    else if (!is_low || coming)
        return;
    const LogSegment sum = sum_of_order(cleaner);
    ASSERT(cleaner->order.count <= 1 || unreserved > 0);
    reclaim->bytes = sum.bytes;
    reclaim->live = sum.live;
    reclaim->head = log_head(store->log);
    store_space_begin_round(store->space, reclaim->live);
    cleaner->order.uses_reserve = true;
    cleaner->order.bytes_max = usable;
    if (cleaner_begin_round(cleaner))
        cleaner->is_shortening = false;
}

/* A snapshot that is sent to a follower holds the messages that were removed since it was taken,
 * and they pin their segments. It gives way before publishes are refused, and before rounds that
 * free nothing use up the reserve. */
static bool end_snapshots(Cleaner *cleaner) {
    if (cleaner->reclaim.has_ended_snapshots ||
        !atomic_count_get(&cleaner->store->snapshot_readers))
        return false;
    cleaner->reclaim.has_ended_snapshots = true;
    cleaner->reclaim.checkpoints = CLEAN_CHECKPOINTS;
    cleaner->order = (CleanOrder){.ends_snapshots = true};
    return cleaner_begin_round(cleaner);
}

/* A round that empties its segments leaves about as much room as it found. */
static bool has_lost_room(const Cleaner *cleaner, const Look *seen) {
    const JournalStore *store = cleaner->store;
    return log_room(store->log) + seen->emptied < store_space_budget(store->space).follow;
}

/* The last resort. False: it has nothing to do either. */
static bool shorten(Cleaner *cleaner) {
    Checkpointer *checkpointer = cleaner->store->checkpointer;
    if (!checkpointer_is_idle(checkpointer))
        return cleaner->is_shortening;
    const ShortenStep step = shortener_step(&cleaner->shortener, cleaner->store,
                                            live_percent_max(cleaner, true), &cleaner->order);
    cleaner->is_shortening = step != SHORTEN_NOTHING;
    if (step == SHORTEN_ROUND)
        return cleaner_begin_round(cleaner);
    if (step == SHORTEN_FILLER)
        cleaner_append_filler(cleaner);
    if (cleaner->is_shortening)
        checkpointer_request(checkpointer, 1);
    return cleaner->is_shortening;
}

bool cleaner_make_room(Cleaner *cleaner, bool is_low) {
    if (!cleaner || journal_store_needs_repair(cleaner->store) ||
        log_is_failed(cleaner->store->log) ||
        checkpointer_is_disabled(cleaner->store->checkpointer))
        return false;
    if (log_awaits_measure(cleaner->store->log))
        return true; /* the last checkpoint may have freed or taken room */
    Checkpointer *checkpointer = cleaner->store->checkpointer;
    Reclaim *reclaim = &cleaner->reclaim;
    const uint64_t now_ns = clock_mono_ns();
    Look seen;

    cleaner_look(cleaner, &seen);
    grant_checkpoints(cleaner, &seen, is_low);
    if (!cleaner->round && is_low && has_lost_room(cleaner, &seen) && end_snapshots(cleaner))
        return true;
    if (!cleaner->round)
        begin_reclaiming(cleaner, &seen, is_low);
    const bool is_wanted = cleaner->round
                               ? seen.emptied != 0
                               : is_low || cleaner_awaits_checkpoints(cleaner, &seen, false);
    if (is_wanted && reclaim->checkpoints && checkpointer_is_idle(checkpointer)) {
        reclaim->checkpoints--;
        reclaim->active_ns = now_ns;
        checkpointer_request(checkpointer, 1);
    }
    if (cleaner->round || (is_wanted && reclaim->checkpoints))
        return true;
    /* The log recycles a moment after the checkpoint. */
    if (seen.emptied && now_ns - reclaim->active_ns < cleaner->interval_ns)
        return true;
    return is_low &&
           (end_snapshots(cleaner) || (!log_is_contended(cleaner->store->log) && shorten(cleaner)));
}
