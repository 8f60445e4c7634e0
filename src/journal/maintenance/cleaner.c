/* Cleaner: decides when to reclaim segments of the log, and which (cleaner_private.h).
 *
 * What is live in a segment is appended again, by its groups; two checkpoints later nothing live is
 * in the segment, and it is recycled as any other. Replicas deduplicate their payloads in rounds of
 * the same kind (share.h). */

#include "base/arith.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "base/vec.h"
#include "io/clock.h"
#include "journal/maintenance/cleaner_private.h"
#include "journal/maintenance/scrubber.h"
#include "journal/maintenance/share.h"
#include "store/log/log_space.h"

enum {
    CLEAN_INTERVAL_MS = 1000,
    /* While nothing changes; doubled with each look that finds nothing, so many times. */
    CLEAN_QUIET_FACTOR = 10,
    CLEAN_QUIET_DOUBLINGS = 6,
    /* Clients are idle when they write less than this in a second, so many looks in a row. */
    CLEAN_IDLE_BYTES = 512 * 1024,
    CLEAN_IDLE_LOOKS = 3,
    /* For so many intervals: then segments that the next load could use are given back. */
    CLEAN_SHRINK_LOOKS = 30,
    /* The smaller segment may take that many looks to be made. */
    CLEAN_SHRINK_TRIES = 10,
    /* Percent of the live bytes that may be wasted: when more is, down to what. */
    CLEAN_WASTE_PERCENT = 10,
    CLEAN_WASTE_PERCENT_DONE = 5,
    /* A removal is large when it takes a segment's worth, and this percent of what was live. */
    CLEAN_REMOVAL_PERCENT = 25,
    /* After so many, the segments that it emptied are spare. */
    CLEAN_REMOVAL_CHECKPOINTS = 3,
    /* What is live is measured between the looks too, so often in a segment, until it takes so
     * many segments that no upload of one interval is a large share of it. */
    CLEAN_MEASURES_PER_SEGMENT = 8,
    CLEAN_MEASURED_SEGMENTS = 64,
    /* One round takes so much log. */
    CLEAN_ROUND_BYTES = 256 * 1024 * 1024,
    /* What one round of sharing reads and writes while clients write. */
    CLEAN_SHARE_BUSY_BYTES = 64 * 1024 * 1024,
    /* Steps of a segment's size. */
    CLEAN_SEGMENT_STEP = 4,
    CLEAN_SEGMENT_BYTES_MIN = 4 * 1024 * 1024,
};

static void on_timer(Timer *timer);
static void take_next_step(Cleaner *cleaner);

Cleaner *cleaner_new(JournalStore *store, uint64_t interval_ns) {
    Cleaner *cleaner = mem_zalloc(sizeof *cleaner);
    cleaner->store = store;
    cleaner->interval_ns = interval_ns ? interval_ns : CLEAN_INTERVAL_MS * NS_PER_MS;
    cleaner->busy_ns = clock_mono_ns();
    timer_init(&cleaner->timer, on_timer);
    return cleaner;
}

void cleaner_free(Cleaner *cleaner) {
    if (cleaner == NULL)
        return;
    timer_cancel(cleaner->store->all[0], &cleaner->timer);
    clean_round_free(cleaner->round);
    shared_unref(cleaner->filler.bytes);
    eraser_done(&cleaner->eraser);
    shortener_done(&cleaner->shortener);
    vec_done(&cleaner->tried);
    mem_free(cleaner);
}

AtomicCount *journal_share_requests(Journal *journal) {
    Cleaner *cleaner = journal->store->cleaner;
    return cleaner ? &cleaner->share_requests : NULL;
}

void journal_request_share(Journal *journal) {
    AtomicCount *requests = journal_share_requests(journal);
    if (requests)
        (void)atomic_count_add(requests, 1);
}

void journal_clean_corrupt_segment(JournalStore *store, uint64_t segment) {
    if (store->cleaner)
        eraser_add_corrupt(&store->cleaner->eraser, segment);
    cleaner_consider(store->cleaner);
}

/* --- looking --- */

/* The live part, in thousandths. */
static uint64_t share(const LogSegment *segment) {
    return segment->live * 1000 / segment->bytes;
}

static void count_recent(const LogSegment *segment, Look *seen) {
    const uint64_t gain = minus_or_zero(segment->bytes, segment->live);
    seen->gain += gain;
    seen->recent_share = least(seen->recent_share, share(segment));
    if (!segment->live)
        seen->emptied += gain;
    else if (share(segment) < 10 * CLEAN_LIVE_PERCENT)
        seen->recent += gain;
}

void cleaner_look(const Cleaner *cleaner, Look *out) {
    const JournalStore *store = cleaner->store;
    Log *log = store->log;
    LogPosition head = log_head(log);
    const uint64_t floor = log_position_segment(log_floor(log));
    /* Checkpoints free what is kept for late followers only when the store is full. */
    const uint64_t retained_end =
        store_space_is_full(store->space)
            ? floor
            : log_position_segment(checkpointer_own_floor(store->checkpointer));
    uint64_t largest = 0;
    LogSegment segment;
    *out = (Look){.recent_share = UINT64_MAX};
    for (uint64_t n = 0; log_segment_at(log, n, &segment); n = segment.number + 1) {
        bool is_head = segment.number >= log_position_segment(head);
        out->live += segment.live;
        out->used += is_head ? log_position_offset(head) : segment.bytes;
        largest = segment.bytes > largest ? segment.bytes : largest;
        if (is_head)
            out->head = segment;
        else if (segment.number >= retained_end)
            count_recent(&segment, out);
        else if (segment.dead)
            out->gain += segment.live ? segment.dead : segment.bytes;
        if (!is_head && segment.number < floor && !segment.live)
            out->emptied += segment.bytes;
    }
    log_note_live(log, out->live);
    store_space_note_segments(store->space, out->live, largest);
}

/* Less than this is not worth a checkpoint. */
static uint64_t worthwhile(const Cleaner *cleaner, const Look *seen) {
    uint64_t min = least(CLEAN_SEGMENT_BYTES_MIN, log_segment_bytes(cleaner->store->log));
    uint64_t share = seen->live / 100 * CLEAN_WASTE_PERCENT_DONE;
    return share > min ? share : min;
}

static bool is_large_removal(const Cleaner *cleaner, uint64_t before, uint64_t live) {
    uint64_t removed = before - least(live, before);
    return removed >= log_segment_bytes(cleaner->store->log) &&
           removed >= before / 100 * CLEAN_REMOVAL_PERCENT;
}

static void notice_removal(Cleaner *cleaner, const Look *seen) {
    if (seen->live > cleaner->live_most)
        cleaner->live_most = seen->live;
    if (!is_large_removal(cleaner, cleaner->live_most, seen->live))
        return;
    cleaner->live_most = seen->live;
    cleaner->removed_ns = clock_mono_ns();
    checkpointer_request(cleaner->store->checkpointer, CLEAN_REMOVAL_CHECKPOINTS);
}

/* An object may come and go between two looks. */
static void notice_growth(Cleaner *cleaner) {
    const Log *log = cleaner->store->log;
    uint64_t segment_bytes = log_segment_bytes(log);
    LogPosition head = log_head(log);
    Look seen;
    if (head - cleaner->measured < segment_bytes / CLEAN_MEASURES_PER_SEGMENT ||
        cleaner->live_most > segment_bytes * CLEAN_MEASURED_SEGMENTS)
        return;
    cleaner->measured = head;
    cleaner_look(cleaner, &seen);
    if (seen.live > cleaner->live_most)
        cleaner->live_most = seen.live;
}

/* Removals are measured from the start on, not from the first look. A log with much that is
 * dead may have seen one just before the server stopped. */
static void notice_start(Cleaner *cleaner) {
    Look seen;
    cleaner_look(cleaner, &seen);
    cleaner->live_most = seen.live;
    if (is_large_removal(cleaner, seen.used, seen.live))
        cleaner->removed_ns = clock_mono_ns();
}

/* Whoever removed much waits for the disk space. */
static bool follows_removal(const Cleaner *cleaner) {
    return cleaner->removed_ns &&
           clock_mono_ns() - cleaner->removed_ns < CLEAN_SHRINK_LOOKS * cleaner->interval_ns;
}

/* --- choosing --- */

static Tried *find_tried(const Cleaner *cleaner, uint64_t number) {
    for (size_t i = 0; i < cleaner->tried.len; i++)
        if (cleaner->tried.at[i].number == number)
            return &cleaner->tried.at[i];
    return NULL;
}

static int by_share(const void *a, const void *b) {
    uint64_t x = share(a), y = share(b);
    return (x > y) - (x < y);
}

void cleaner_choose(Cleaner *cleaner, unsigned percent, uint64_t gain, uint64_t bytes_max) {
    const Log *log = cleaner->store->log;
    uint64_t end = least(log_position_segment(log_floor(log)), log_position_segment(log_head(log)));
    VEC(LogSegment) all = {0};
    LogSegment segment;
    CleanOrder *order = &cleaner->order;
    *order = (CleanOrder){0};
    for (uint64_t n = 0; log_segment_at(log, n, &segment) && segment.number < end;
         n = segment.number + 1) {
        const Tried *tried = find_tried(cleaner, segment.number);
        if (segment.live && segment.live * 100 < segment.bytes * percent &&
            !(tried && tried->live == segment.live))
            vec_push(&all, segment);
    }
    sort_vec(&all, by_share);
    for (size_t i = 0; i < all.len && order->count < CLEAN_SEGMENTS_MAX && gain; i++) {
        const uint64_t live = all.at[i].live, takes = live + live / 64; /* with its padding */
        if (takes > bytes_max)
            continue;
        bytes_max -= takes;
        order->segments[order->count++] = all.at[i].number;
        order->bytes_max += live + live / 16 + 64 * 1024;
        gain -= least(gain, all.at[i].bytes - all.at[i].live);
    }
    vec_done(&all);
    sort_array(order->segments, order->count, compare_u64);
}

/* --- a round --- */

static void forget_gone(Cleaner *cleaner) {
    LogSegment segment;
    for (size_t i = cleaner->tried.len; i-- > 0;)
        if (!log_segment_at(cleaner->store->log, cleaner->tried.at[i].number, &segment) ||
            segment.number != cleaner->tried.at[i].number)
            vec_remove_unordered(&cleaner->tried, i);
}

bool cleaner_note_tried(Cleaner *cleaner, const LogSegment *segment) {
    Tried *tried = find_tried(cleaner, segment->number);
    if (tried)
        tried->live = segment->live;
    else
        vec_push(&cleaner->tried, ((Tried){segment->number, segment->live}));
    return !tried;
}

/* What is left in a segment cannot be moved: damaged records, and what a snapshot holds. */
static void note_left(Cleaner *cleaner, const LogSegment *segment) {
    if (!cleaner_note_tried(cleaner, segment))
        return;
    LOG_INFO("log segment stays for now: it has records that a snapshot holds, or damaged ones",
             "segment=%llu bytes=%llu", (unsigned long long)segment->number,
             (unsigned long long)segment->live);
}

static void on_round_done(void *cookie, const GroupMove *move) {
    Cleaner *cleaner = cookie;
    const Log *log = cleaner->store->log;
    LogSegment segment;
    ASSERT(cleaner->round);
    cleaner->round = NULL;
    forget_gone(cleaner);
    if (cleaner->order.uses_reserve && !cleaner->is_shortening)
        cleaner_note_reclaimed(cleaner, move);
    if (move->kind == MOVE_SHARE) {
        cleaner->has_shared = !move->is_cut_short;
        (void)atomic_count_add(&cleaner->share_requests, move->is_cut_short);
    } else if (move->kind != MOVE_OUT) {
        Look seen;
        cleaner_look(cleaner, &seen);
        packer_note(&cleaner->packer, &cleaner->order, move, worthwhile(cleaner, &seen));
    }
    const bool is_whole = !move->is_cut_short && !move->from_offset && !move->counted;
    for (size_t i = 0; i < cleaner->order.count && is_whole; i++)
        if (log_segment_at(log, cleaner->order.segments[i], &segment) &&
            segment.number == cleaner->order.segments[i] && segment.live)
            note_left(cleaner, &segment);
    cleaner->head = log_head(log);
    cleaner->looked_ns = clock_mono_ns();
    bool goes_on = cleaner->is_stepping && !move->is_cut_short;
    cleaner->is_stepping = false;
    if (goes_on)
        take_next_step(cleaner);
}

bool cleaner_begin_round(Cleaner *cleaner) {
    const CleanOrder *order = &cleaner->order;
    ASSERT(!cleaner->round);
    if (order->kind == MOVE_OUT && order->count == 0 && !order->ends_snapshots)
        return false;
    cleaner->round = clean_round_begin(cleaner->store, &cleaner->order, on_round_done, cleaner);
    return true;
}

/* --- a smaller segment --- */

static void filler_done(Worker *home, WriteBatch *batch) {
    (void)home;
    shared_unref(batch->bytes);
    *batch = (WriteBatch){0};
}

void cleaner_append_filler(Cleaner *cleaner) {
    const Record filler = {
        .type = RECORD_MOVED, .group = RECORD_FILLER_GROUP, .index = 1, .time_ns = clock_wall_ns()};
    WriteBatch *batch = &cleaner->filler;
    if (batch->bytes)
        return;
    batch->home = cleaner->store->all[0];
    batch->len = record_bytes(&filler);
    batch->bytes = shared_new(batch->len);
    batch->record_count = 1;
    batch->done = filler_done;
    record_write(&filler, shared_bytes(batch->bytes));
    log_submit(cleaner->store->log, batch);
}

/* The size that fits what is live: in steps, so that it does not change with every message. */
static uint64_t fitting_bytes(const Cleaner *cleaner, uint64_t live) {
    uint64_t max = log_segment_bytes(cleaner->store->log);
    uint64_t bytes = least(CLEAN_SEGMENT_BYTES_MIN, max);
    while (bytes < max && bytes * CLEAN_SEGMENT_STEP < live)
        bytes *= CLEAN_SEGMENT_STEP;
    return least(bytes, max);
}

static void roll(Cleaner *cleaner, uint64_t bytes) {
    log_shrink(cleaner->store->log, bytes);
    cleaner_append_filler(cleaner);
}

/* Spare segments that only writing clients have use for. */
static bool trim(Cleaner *cleaner) {
    Log *log = cleaner->store->log;
    const uint64_t usual = log_usual_segment_bytes(log);
    const uint64_t allocated = store_space_budget(cleaner->store->space).allocated;
    if (log_spare_bytes(log) <= usual + (allocated > usual ? allocated : usual))
        return false;
    log_trim_spares(log);
    return true;
}

/* What the head and spare segments take beside what is live is given back when nobody has written
 * for long: a smallest segment and the spares of the reserve stay, as in a new store. */
static bool shrink(Cleaner *cleaner, const Look *seen) {
    const Log *log = cleaner->store->log;
    uint64_t smallest = least(CLEAN_SEGMENT_BYTES_MIN, log_segment_bytes(log));
    uint64_t beside = seen->head.bytes - least(seen->head.live, seen->head.bytes);
    bool is_due = follows_removal(cleaner) ||
                  clock_mono_ns() - cleaner->busy_ns >= CLEAN_SHRINK_LOOKS * cleaner->interval_ns;
    if (cleaner->shrunk == seen->head.number) {
        if (cleaner->shrink_tries++ >= CLEAN_SHRINK_TRIES)
            return false;
        cleaner_append_filler(cleaner);
        return true;
    }
    if (seen->head.bytes <= smallest || !is_due ||
        beside + log_spare_bytes(log) <=
            smallest * (1 + CLEAN_SEGMENT_STEP) + worthwhile(cleaner, seen))
        return false;
    cleaner->shrunk = seen->head.number;
    cleaner->shrink_tries = 0;
    roll(cleaner, smallest);
    return true;
}

/* --- deciding --- */

/* One that failed is not asked for again at once; when space is low, at the next look: the log has
 * lent it some. */
static bool ask_for_checkpoint(Cleaner *cleaner) {
    Checkpointer *checkpointer = cleaner->store->checkpointer;
    uint64_t generation = checkpointer_generation(checkpointer), now_ns = clock_mono_ns();
    if (cleaner->asked_ns && cleaner->asked_generation == generation &&
        !store_space_is_low(cleaner->store->space) &&
        now_ns - cleaner->asked_ns < CLEAN_QUIET_FACTOR * cleaner->interval_ns)
        return false;
    cleaner->asked_generation = generation;
    cleaner->asked_ns = now_ns;
    checkpointer_request(checkpointer, 1);
    return true;
}

/* False: the head is as small as a segment gets. */
static bool roll_early(Cleaner *cleaner, const Look *seen) {
    uint64_t bytes = least(fitting_bytes(cleaner, seen->live), seen->head.bytes / 4);
    uint64_t min = least(CLEAN_SEGMENT_BYTES_MIN, log_segment_bytes(cleaner->store->log));
    if (bytes < min)
        bytes = min;
    if (bytes >= seen->head.bytes)
        return false;
    roll(cleaner, bytes);
    return true;
}

static bool pack(Cleaner *cleaner, const Look *seen) {
    switch (packer_choose(&cleaner->packer, cleaner->store, worthwhile(cleaner, seen),
                          &cleaner->order)) {
    case PACK_ROUND:
        return cleaner_begin_round(cleaner);
    case PACK_CHECKPOINT:
        return ask_for_checkpoint(cleaner);
    case PACK_ROLL:
        if (!roll_early(cleaner, seen))
            packer_note_unrolled(&cleaner->packer);
        return true;
    case PACK_NOTHING:
        break;
    }
    return false;
}

static bool erase(Cleaner *cleaner) {
    EraseStep step =
        eraser_step(&cleaner->eraser, cleaner->store, cleaner->interval_ns, &cleaner->order);
    if (step == ERASE_FILLER)
        cleaner_append_filler(cleaner);
    return step == ERASE_ROUND ? cleaner_begin_round(cleaner) : step != ERASE_NOTHING;
}

static bool has_share_requests(const Cleaner *cleaner) {
    const JournalStore *store = cleaner->store;
    return atomic_count_get(&cleaner->share_requests) != cleaner->share_requests_seen &&
           !store_space_is_low(store->space) && !log_is_failed(store->log) &&
           !journal_store_needs_repair(store);
}

/* A trickle of repeated payloads gets every other look, so that the cleaner tidies too. */
static bool share_payloads(Cleaner *cleaner) {
    bool is_passed_over = cleaner->has_shared;
    cleaner->has_shared = false;
    if (is_passed_over || !has_share_requests(cleaner))
        return false;
    cleaner->share_requests_seen = atomic_count_get(&cleaner->share_requests);
    cleaner->order =
        (CleanOrder){.kind = MOVE_SHARE,
                     .bytes_max = cleaner->has_news ? CLEAN_SHARE_BUSY_BYTES : CLEAN_ROUND_BYTES};
    return cleaner_begin_round(cleaner);
}

/* What the rounds of an idle store waste themselves (parts of pages, ends of segments) is not given
 * up by more of them. */
static bool was_in_vain(const Cleaner *cleaner, const Look *seen, uint64_t little) {
    return cleaner->tidied_used && seen->used + little > cleaner->tidied_used &&
           seen->live + little > cleaner->tidied_live && seen->live < cleaner->tidied_live + little;
}

static bool tidy(Cleaner *cleaner, const Look *seen) {
    uint64_t waste = seen->used - least(seen->live, seen->used);
    uint64_t min = worthwhile(cleaner, seen);
    /* Not all that checkpoints give up is known before (blobs). */
    uint64_t made =
        checkpointer_generation(cleaner->store->checkpointer) - cleaner->busy_generation;
    if (waste >= min && (seen->gain >= min || made < CLEAN_CHECKPOINTS))
        return ask_for_checkpoint(cleaner);
    if (waste >= min && waste > seen->live / 100 * CLEAN_WASTE_PERCENT &&
        !was_in_vain(cleaner, seen, min / 4)) {
        cleaner->tidied_used = seen->used;
        cleaner->tidied_live = seen->live;
        cleaner_choose(cleaner, CLEAN_LIVE_PERCENT_THOROUGH,
                       waste - seen->live / 100 * CLEAN_WASTE_PERCENT_DONE, CLEAN_ROUND_BYTES);
        if (cleaner_begin_round(cleaner))
            return true;
    }
    return pack(cleaner, seen) || trim(cleaner) || shrink(cleaner, seen);
}

/* A round frees its segments only at its end. So a log that needs space gets short rounds. */
static bool clean_emptiest(Cleaner *cleaner, const Look *seen) {
    const Log *log = cleaner->store->log;
    bool needs_space = log_needs_space(log);
    cleaner_choose(
        cleaner, seen->used > log_size_goal(log) ? CLEAN_LIVE_PERCENT_THOROUGH : CLEAN_LIVE_PERCENT,
        needs_space ? log_reclaim_step(log) : UINT64_MAX, CLEAN_ROUND_BYTES);
    cleaner->is_stepping = needs_space && cleaner->order.count;
    return cleaner_begin_round(cleaner);
}

/* The next look decides if other work waits. */
static void take_next_step(Cleaner *cleaner) {
    JournalStore *store = cleaner->store;
    Look seen;
    if (log_is_tight(store->log) || log_is_failed(store->log) ||
        eraser_has_work(&cleaner->eraser, store) || has_share_requests(cleaner))
        return;
    cleaner_look(cleaner, &seen);
    notice_removal(cleaner, &seen);
    (void)clean_emptiest(cleaner, &seen);
}

/* True when something was begun. */
static bool decide(Cleaner *cleaner) {
    Checkpointer *checkpointer = cleaner->store->checkpointer;
    const Log *log = cleaner->store->log;
    uint64_t generation = checkpointer_generation(checkpointer);
    Look seen;
    if (cleaner->round)
        return true;
    cleaner_look(cleaner, &seen);
    notice_removal(cleaner, &seen);
    if (!checkpointer_is_idle(checkpointer)) {
        if (log_needs_space(log) && cleaner->idle_looks == 0) /* it may seldom be idle then */
            take_next_step(cleaner);
        return true;
    }
    if (store_space_is_low(cleaner->store->space)) /* the last checkpoints may have failed */
        return (cleaner_awaits_checkpoints(cleaner, &seen, true) && ask_for_checkpoint(cleaner)) ||
               (cleaner->idle_looks >= CLEAN_IDLE_LOOKS && trim(cleaner));
    if (!log_is_tight(log))
        cleaner->reclaim.dense_percent = 0;
    if (erase(cleaner))
        return true;
    if (follows_removal(cleaner))
        (void)trim(cleaner);
    if (generation != cleaner->generation) {
        cleaner->generation = generation;
        if (!log_is_tight(log) && clean_emptiest(cleaner, &seen))
            return true;
        cleaner->packer.is_due = true;
    }
    if (packer_choose_old(&cleaner->packer, cleaner->store, &cleaner->order))
        return cleaner_begin_round(cleaner);
    return share_payloads(cleaner) ||
           (cleaner->idle_looks >= CLEAN_IDLE_LOOKS && tidy(cleaner, &seen));
}

/* True when clients have written something since the last look. */
static bool watch(Cleaner *cleaner, uint64_t now_ns) {
    const Log *log = cleaner->store->log;
    uint64_t appended = log_bytes_after(log, cleaner->head);
    uint64_t taken_ns = now_ns - cleaner->looked_ns;
    bool is_idle = appended <= taken_ns / NS_PER_MS * CLEAN_IDLE_BYTES / 1000;
    cleaner->idle_looks = is_idle ? cleaner->idle_looks + 1 : 0;
    if (!is_idle) {
        cleaner->tidied_used = 0;
        cleaner->busy_ns = now_ns;
        cleaner->busy_generation = checkpointer_generation(cleaner->store->checkpointer);
    }
    cleaner->head = log_head(log);
    cleaner->looked_ns = now_ns;
    return appended != 0;
}

static void wake(Cleaner *cleaner) {
    cleaner->is_caught_up = false;
    cleaner->quiet_doublings = 0;
}

static void on_timer(Timer *timer) {
    Cleaner *cleaner = CONTAINER_OF(timer, Cleaner, timer);
    JournalStore *store = cleaner->store;
    uint64_t now_ns = clock_mono_ns(), interval_ns = cleaner->interval_ns;
    bool is_caught_up = true, is_troubled = log_is_failed(store->log) || log_is_tight(store->log);
    if (journal_store_needs_repair(store) || log_is_failed(store->log)) {
        cleaner->head = log_head(store->log);
    } else {
        cleaner->has_news = cleaner->round || watch(cleaner, now_ns);
        is_caught_up = !decide(cleaner) && !cleaner->has_news &&
                       cleaner->idle_looks > CLEAN_IDLE_LOOKS &&
                       !eraser_has_work(&cleaner->eraser, store) && !has_share_requests(cleaner);
    }
    if (is_caught_up) {
        interval_ns = (interval_ns * CLEAN_QUIET_FACTOR) << cleaner->quiet_doublings;
        cleaner->is_caught_up = true;
        if (cleaner->quiet_doublings < CLEAN_QUIET_DOUBLINGS && !is_troubled)
            cleaner->quiet_doublings++;
    } else {
        wake(cleaner);
    }
    cleaner->looked_generation = checkpointer_generation(store->checkpointer);
    timer_set(store->all[0], timer, now_ns + interval_ns);
}

/* Since the last look. */
static bool has_changed(const Cleaner *cleaner) {
    const JournalStore *store = cleaner->store;
    return log_head(store->log) != cleaner->head ||
           checkpointer_generation(store->checkpointer) != cleaner->looked_generation ||
           eraser_has_work(&cleaner->eraser, store) || has_share_requests(cleaner);
}

void cleaner_consider(Cleaner *cleaner) {
    if (cleaner == NULL)
        return;
    notice_growth(cleaner);
    bool is_woken = cleaner->is_caught_up && has_changed(cleaner);
    if (timer_is_set(&cleaner->timer) && !is_woken)
        return;
    if (!timer_is_set(&cleaner->timer)) /* each look sets it again */
        notice_start(cleaner);
    wake(cleaner);
    timer_set(cleaner->store->all[0], &cleaner->timer, clock_mono_ns() + cleaner->interval_ns);
}

/* A checkpoint that was asked for and failed is still due. */
bool cleaner_is_at_rest(const Cleaner *cleaner) {
    bool is_made = !cleaner->asked_ns || cleaner->asked_generation != cleaner->looked_generation;
    return cleaner->is_caught_up && is_made && !has_changed(cleaner);
}
