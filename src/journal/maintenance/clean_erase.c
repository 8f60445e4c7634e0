/* Eraser: removes the bytes of erased messages from the store's files, in passes.
 *
 * A pass takes all erasures that were asked for so far. It has the log leave the head if that is
 * due, makes checkpoints until the floor has passed the due segments, moves their live records out,
 * makes checkpoints until the log has given them up, and has the log wipe its files. The pause
 * after a pass grows with what the pass wrote, so a client that erases in a loop costs a fixed
 * rate. Segments with corrupt blocks get passes of their own, without the wipe and the pause.
 *
 * While the log is held for scheduled backups, a pass follows each backup. It completes the
 * erasures from before that backup, whose segments are no longer held, and so leaves no gap. */
#include "base/log.h"
#include "base/sort.h"
#include "io/clock.h"
#include "journal/journal_private.h"
#include "journal/maintenance/cleaner_private.h"
#include "journal/maintenance/erase.h"
#include "store/log/log_hold.h"
#include "store/log/log_wipe.h"

enum {
    /* Looks that a stage waits for the log. Then the pass goes on without what stays. */
    STAGE_LOOKS = 4,
    /* The floor is that of the older one of two. */
    FLOOR_CHECKPOINTS = 2,
    /* The log gives a record up when the third one after its move begins. */
    DROP_CHECKPOINTS = 3,
    ROUND_SEGMENTS = 4,
    /* The pause after a pass: an interval for so many bytes that it wrote, and so many at least. */
    PAUSE_BYTES_PER_INTERVAL = 1024 * 1024,
    PAUSE_INTERVALS_MIN = 10,
    /* Segments that stayed are tried again after the pause, doubled for each failure, so often. */
    RETRY_DOUBLINGS_MAX = 8,
    /* A backup waits so long for the log to leave its head. */
    LEAVING_S_MAX = 10,
};

void journal_erase(JournalGroup *group, LogPosition place, LogTrace what) {
    Journal *journal = group->home->journal;
    log_erase(journal->store->log, place, what);
    if (group->replica)
        log_note_eraser(journal->store->log, group->id, group->ops->snapshot->position(group));
    journal->wants_nudge = true;
}

bool journal_store_is_erasing(const JournalStore *store) {
    return log_has_pending_erasures(store->log);
}

/* --- backups --- */

/* The log has a segment a moment before it tells of it as its head. */
static ErasureMark mark_erasures(const Log *log) {
    ErasureMark mark = {.erasure = log_erasures_asked(log)};
    mark.segment = log_position_segment(log_head(log));
    while (log_size_of(log, mark.segment + 1))
        mark.segment++;
    return mark;
}

bool journal_prepare_backup(JournalStore *store) {
    const uint64_t now_ns = clock_mono_ns(), wait_ns = (uint64_t)LEAVING_S_MAX * NS_PER_S;

    if (!store->cleaner)
        return true;
    Eraser *eraser = &store->cleaner->eraser;
    const bool is_wanted =
        log_has_pending_erasures(store->log) && log_hold_delays_erasures(store->log);
    /* A reload may have called the last backup off while it waited. */
    if (is_wanted && (!eraser->leaving_ns || now_ns - eraser->leaving_ns > 2 * wait_ns)) {
        eraser->before_backup = mark_erasures(store->log);
        eraser->leaving_ns = now_ns;
        log_leave_segment(store->log, eraser->before_backup.segment);
    }
    if (!is_wanted || now_ns - eraser->leaving_ns > wait_ns ||
        log_position_segment(log_head(store->log)) > eraser->before_backup.segment) {
        eraser->leaving_ns = 0;
        return true;
    }
    cleaner_append_filler(store->cleaner);
    return false;
}

/* A round of cleaning that was under way may have copied a message behind the mark. */
static ErasureMark with_late_copies(ErasureMark mark, const Log *log) {
    if (log_last_late_copy(log) > mark.segment)
        mark.segment = log_last_late_copy(log);
    return mark;
}

static bool is_backed_up(ErasureMark mark, const Log *log) {
    return mark.erasure && !log_hold_wants(log, mark.segment);
}

static bool awaits_backup(const Eraser *eraser, const Log *log) {
    return log_hold_delays_erasures(log) &&
           !is_backed_up(with_late_copies(eraser->before_backup, log), log);
}

/* --- the eraser --- */

void eraser_add_corrupt(Eraser *eraser, uint64_t segment) {
    for (size_t i = 0; i < eraser->corrupt.len; i++)
        if (eraser->corrupt.at[i] == segment)
            return;
    vec_push(&eraser->corrupt, segment);
}

void eraser_done(Eraser *eraser) {
    vec_done(&eraser->corrupt);
    vec_done(&eraser->due);
}

bool eraser_has_work(const Eraser *eraser, const JournalStore *store) {
    if (store_space_is_low(store->space) || log_is_failed(store->log) ||
        journal_store_needs_repair(store))
        return false;
    return eraser->stage != ERASE_IDLE || eraser->corrupt.len ||
           (eraser->erasure != log_erasures_asked(store->log) &&
            !awaits_backup(eraser, store->log));
}

static EraseStep enter(Eraser *eraser, EraseStage stage) {
    eraser->stage = stage;
    eraser->looks = 0;
    return ERASE_AGAIN;
}

static uint64_t last_due(const Eraser *eraser) {
    return eraser->due.len ? eraser->due.at[eraser->due.len - 1] : 0;
}

static size_t count_left(const Eraser *eraser, const Log *log) {
    size_t left = 0;
    for (size_t i = 0; i < eraser->due.len; i++)
        left += log_size_of(log, eraser->due.at[i]) != 0;
    return left;
}

/* --- the stages of a pass --- */

static EraseStep begin_with_corrupt(Eraser *eraser) {
    vec_done(&eraser->due);
    eraser->due = eraser->corrupt;
    eraser->corrupt = (SegmentNumbers){0};
    sort_vec(&eraser->due, compare_u64);
    eraser->cause = ERASE_FOR_CORRUPTION;
    eraser->next = 0;
    return enter(eraser, ERASE_LEAVING);
}

static EraseStep end_with_corrupt(Eraser *eraser, const JournalStore *store) {
    for (size_t i = 0; i < eraser->due.len; i++)
        if (log_size_of(store->log, eraser->due.at[i]) == 0)
            log_hold_note_corrupt(store->log, eraser->due.at[i]);
    if (eraser->left)
        LOG_WARNING("corrupt log segments are still needed",
                    "dir=%s segments=%zu next=\"start offline servers; only in streams with one "
                    "replica, delete the messages listed as lost; then scrub again\"",
                    store->dir, eraser->left);
    else
        LOG_INFO("corrupt log segments are recycled", "dir=%s segments=%zu", store->dir,
                 eraser->due.len);
    eraser->stage = ERASE_IDLE;
    return ERASE_NOTHING;
}

static EraseStep begin(Eraser *eraser, JournalStore *store) {
    bool is_new = eraser->erasure != log_erasures_asked(store->log);
    if (!log_has_pending_erasures(store->log) || awaits_backup(eraser, store->log) ||
        clock_mono_ns() < (is_new ? eraser->pause_end_ns : eraser->retry_ns))
        return eraser->corrupt.len ? begin_with_corrupt(eraser) : ERASE_NOTHING;
    const ErasureMark mark = with_late_copies(eraser->before_backup, store->log);
    eraser->backed_up = is_backed_up(mark, store->log) ? mark : (ErasureMark){0};
    eraser->cause = ERASE_FOR_MESSAGES;
    eraser->erasure = log_begin_erasing(store->log, &eraser->due);
    eraser->next = 0;
    eraser->written = atomic_count_get(&store->index_bytes); /* moves have them written anew */
    eraser->wiped_before = log_wiped_bytes(store->log);
    return enter(eraser, ERASE_LEAVING);
}

static EraseStep leave_head(Eraser *eraser, const JournalStore *store) {
    if (last_due(eraser) < log_position_segment(log_head(store->log)) ||
        eraser->looks++ == STAGE_LOOKS)
        return enter(eraser, ERASE_PASSING);
    if (eraser->looks == 1) /* the log makes a new spare */
        eraser->written += log_size_of(store->log, last_due(eraser));
    log_leave_segment(store->log, last_due(eraser));
    return ERASE_FILLER;
}

static EraseStep make_checkpoints(Eraser *eraser, JournalStore *store, unsigned count) {
    checkpointer_request(store->checkpointer, count);
    eraser->written += count * checkpointer_state_bytes(store->checkpointer);
    return ERASE_WAIT;
}

static EraseStep pass_with_floor(Eraser *eraser, JournalStore *store) {
    if (last_due(eraser) < log_position_segment(log_floor(store->log)) ||
        eraser->looks++ == STAGE_LOOKS)
        return enter(eraser, ERASE_MOVING);
    return make_checkpoints(eraser, store, eraser->looks == 1 ? FLOOR_CHECKPOINTS : 1);
}

/* After each round the cleaner may do its own, so that a long pass does not fill the disk. */
static EraseStep move_out(Eraser *eraser, const JournalStore *store, CleanOrder *out_order) {
    uint64_t floor = log_position_segment(log_floor(store->log));
    CleanOrder order = {.kind = MOVE_OUT, .bytes_max = UINT64_MAX};
    LogSegment segment;
    if (eraser->looks++ % 2 && eraser->next < eraser->due.len)
        return ERASE_NOTHING;
    while (eraser->next < eraser->due.len && order.count < ROUND_SEGMENTS) {
        uint64_t number = eraser->due.at[eraser->next++];
        if (number < floor && log_segment_at(store->log, number, &segment) &&
            segment.number == number && segment.live) {
            order.segments[order.count++] = number;
            eraser->written += segment.live;
        }
    }
    if (order.count == 0)
        return enter(eraser, ERASE_DROPPING);
    *out_order = order;
    return ERASE_ROUND;
}

static EraseStep drop(Eraser *eraser, JournalStore *store) {
    eraser->left = count_left(eraser, store->log);
    if (eraser->left && eraser->looks++ < STAGE_LOOKS)
        return make_checkpoints(eraser, store, eraser->looks == 1 ? DROP_CHECKPOINTS : 1);
    if (eraser->cause == ERASE_FOR_CORRUPTION)
        return end_with_corrupt(eraser, store);
    eraser->wipe = log_wipe(store->log);
    return enter(eraser, ERASE_WIPING);
}

/* Erasures that held segments may concern stay pending, and count as new for the next pass. */
static void complete(Eraser *eraser, const JournalStore *store, uint64_t written) {
    if (log_hold_has_kept_from_wipe(store->log))
        eraser->erasure =
            is_backed_up(eraser->backed_up, store->log) ? eraser->backed_up.erasure : 0;
    eraser->failures = 0;
    if (eraser->erasure == 0)
        return;
    if (eraser->before_backup.erasure <= eraser->erasure)
        eraser->before_backup.erasure = 0;
    log_end_erasing(store->log, eraser->erasure);
    LOG_INFO("erased messages are gone from the disk", "segments=%zu written=%llu", eraser->due.len,
             (unsigned long long)written);
}

static EraseStep end(Eraser *eraser, JournalStore *store, uint64_t interval_ns) {
    if (!log_is_wiped(store->log, eraser->wipe))
        return ERASE_WAIT;
    uint64_t written = eraser->written + log_wiped_bytes(store->log) - eraser->wiped_before;
    uint64_t intervals = written / PAUSE_BYTES_PER_INTERVAL, now_ns = clock_mono_ns();
    uint64_t pause_ns =
        (intervals > PAUSE_INTERVALS_MIN ? intervals : PAUSE_INTERVALS_MIN) * interval_ns;
    eraser->pause_end_ns = now_ns + pause_ns;
    eraser->retry_ns = now_ns + (pause_ns << eraser->failures);
    eraser->failures += eraser->failures < RETRY_DOUBLINGS_MAX;
    if (eraser->left) {
        LOG_WARNING("erasure is not complete: log segments cannot be given up yet",
                    "dir=%s segments=%zu", store->dir, eraser->left);
    } else if (log_unwiped_files(store->log)) {
        LOG_WARNING(
            "erasure is not complete: spare segments can be neither overwritten nor removed",
            "dir=%s spares=%llu", store->dir, (unsigned long long)log_unwiped_files(store->log));
    } else {
        complete(eraser, store, written);
    }
    eraser->stage = ERASE_IDLE;
    return ERASE_NOTHING;
}

static EraseStep run_stage(Eraser *eraser, JournalStore *store, uint64_t interval_ns,
                           CleanOrder *out_order) {
    switch (eraser->stage) {
    case ERASE_IDLE:
        return begin(eraser, store);
    case ERASE_LEAVING:
        return leave_head(eraser, store);
    case ERASE_PASSING:
        return pass_with_floor(eraser, store);
    case ERASE_MOVING:
        return move_out(eraser, store, out_order);
    case ERASE_DROPPING:
        return drop(eraser, store);
    case ERASE_WIPING:
        break;
    }
    return end(eraser, store, interval_ns);
}

EraseStep eraser_step(Eraser *eraser, JournalStore *store, uint64_t interval_ns,
                      CleanOrder *out_order) {
    EraseStep step;
    do
        step = run_stage(eraser, store, interval_ns, out_order);
    while (step == ERASE_AGAIN);
    return step;
}
