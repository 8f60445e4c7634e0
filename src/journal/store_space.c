#include "journal/store_space.h"

#include "base/arith.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/journal_private.h"
#include "journal/raft/replica_private.h"
#include "store/format/delete_flag.h"
#include "store/log/log_space.h"

enum {
    /* Between two looks at a tight store in which nothing happens. */
    IDLE_POLL_MS = 250,
    /* Each time that publishers have waited so long, they get half of the headroom. */
    HEADROOM_WAIT_MS = 1000,
    /* After so long they are refused, even though the cleaner is at work. */
    WAIT_MS_MAX = 30 * 1000,
    /* A worker tells the others of its forecast when that has moved by this share of a step. */
    GRAINS_PER_STEP = 64,
};

/* What a checkpoint has changed on the volume. */
typedef struct Ended {
    bool is_pending, is_written;
    uint64_t bytes, claimed, replaced;
} Ended;

struct StoreSpace {
    JournalStore *store;
    Timer timer;
    uint64_t planned_capacity, planned_claim;
    Ended ended;
    uint64_t newest_bytes;          /* of the newest checkpoint on the disk */
    LogPosition head;               /* at the last look */
    uint64_t waiting_ns, halved_ns; /* since when publishers wait, or 0; see HEADROOM_WAIT_MS */

    /* all[0] writes these, and any thread reads them. */
    AtomicCount live, largest_segment, checkpoint_bytes, kept_bytes, round_bytes;
    AtomicCount unclaimed_capacity; /* before the merges of this checkpoint began */
    /* Publishers wait so far above the level `publish`. It approaches the level `wanted` by half of
     * what cleaning gains, so that they never wait for all of that at once. */
    AtomicCount headroom;
    AtomicCount is_full, is_reclaiming, is_watched;

    /* IndexRoom. The files that the last checkpoint has replaced go with the next one. */
    AtomicCount claimed, replaced, replaced_before;

    /* Any worker writes these: the store's Forecast, and the budget's step. */
    AtomicCount state, markers, unsaved, merge, stale, step;
};

static void on_timer(Timer *timer);

StoreSpace *store_space_new(JournalStore *store) {
    StoreSpace *space = mem_zalloc(sizeof *space);
    space->store = store;
    timer_init(&space->timer, on_timer);
    return space;
}

void store_space_free(StoreSpace *space) {
    timer_cancel(space->store->all[0], &space->timer);
    mem_free(space);
}

/* --- any thread --- */

/* What merges have claimed and not yet written. The capacity falls as they write. */
static uint64_t open_claim(const StoreSpace *space) {
    const uint64_t written = minus_or_zero(atomic_count_get(&space->unclaimed_capacity),
                                           log_capacity(space->store->log));
    return minus_or_zero(atomic_count_get(&space->claimed), written);
}

SpaceBudget store_space_budget(const StoreSpace *space) {
    const Log *log = space->store->log;
    const uint64_t replaced =
        atomic_count_get(&space->replaced) + atomic_count_get(&space->replaced_before);
    const SpaceFacts facts = {.capacity = log_capacity(log),
                              .used = log_bytes_used(log),
                              .live = atomic_count_get(&space->live),
                              .segment_max = log_segment_bytes(log),
                              .largest_segment = atomic_count_get(&space->largest_segment),
                              .checkpoint_bytes = atomic_count_get(&space->checkpoint_bytes),
                              .kept_bytes = atomic_count_get(&space->kept_bytes),
                              .claimed_bytes = open_claim(space),
                              .state_bytes = atomic_count_get(&space->state),
                              .marker_bytes = atomic_count_get(&space->markers),
                              .unsaved_bytes = atomic_count_get(&space->unsaved),
                              .merge_bytes =
                                  minus_or_zero(atomic_count_get(&space->merge), replaced)};
    return space_budget(&facts);
}

uint64_t store_space_stale_bytes(const StoreSpace *space) {
    return atomic_count_get(&space->stale) +
           minus_or_zero(atomic_count_get(&space->checkpoint_bytes),
                         atomic_count_get(&space->state));
}

/* Two workers may do this at once, and the older figures may stay. all[0] corrects them with its
 * next plan. */
static SpaceBudget set_limits(StoreSpace *space) {
    const Forecast forecast = forecast_of_store(space->store);
    atomic_count_set(&space->state, forecast.state);
    atomic_count_set(&space->markers, forecast.markers);
    atomic_count_set(&space->unsaved, forecast.unsaved);
    atomic_count_set(&space->merge, forecast.merge);
    atomic_count_set(&space->stale, forecast.stale);
    const SpaceBudget budget = store_space_budget(space);
    const uint64_t in_memory = store_memory_budget(space->store->memory).segment;

    atomic_count_set(&space->step, budget.step);
    log_set_limits(space->store->log,
                   &(LogLimits){.segment_bytes = least_nonzero(budget.segment, in_memory),
                                .free_min = budget.checkpoint_free,
                                .free_for_spares = budget.spare_free,
                                .spare_bytes_min = budget.allocated,
                                .tight_room = budget.tight});
    return budget;
}

IndexRoom journal_index_room(const Journal *journal) {
    StoreSpace *space = journal->store->space;
    const SpaceBudget budget = store_space_budget(space);
    const uint64_t kept = budget.reserve + atomic_count_get(&space->round_bytes);
    return (IndexRoom){.bytes = minus_or_zero(log_room(space->store->log), kept),
                       .free_min = budget.merge_free,
                       .claimed = &space->claimed,
                       .replaced = &space->replaced};
}

Status store_space_shown_cause(const Journal *journal, Status why) {
    return why == ERR_IO && log_has_failed_for_space(journal->store->log) ? ERR_FULL : why;
}

Status journal_shown_health(const Journal *journal) {
    return store_space_shown_cause(journal, journal_health(journal));
}

bool store_space_is_unwatched(const StoreSpace *space) {
    return log_is_tight(space->store->log) && !atomic_count_get(&space->is_watched);
}

bool store_space_is_full(const StoreSpace *space) {
    return atomic_count_get(&space->is_full);
}

/* While the log cannot get a next segment, what is left of its head is not for publishes. */
static uint64_t room_for_publishes(const Log *log) {
    return log_is_full(log) ? 0 : log_room(log);
}

/* The log is about to turn free space into spares, before another program takes it. */
static bool awaits_spares(const Log *log, const SpaceBudget *budget) {
    if (!log_is_contended(log))
        return false;
    const uint64_t in_files = log_room_in_files(log);
    const uint64_t free_bytes = minus_or_zero(log_room(log), in_files) + budget->checkpoint_free;
    return in_files < budget->allocated && free_bytes >= budget->spare_free + budget->segment;
}

bool store_space_delays(const StoreSpace *space) {
    const Log *log = space->store->log;
    if (!(log_is_tight(log) || log_is_contended(log)) || log_is_failed(log))
        return false;
    const SpaceBudget budget = store_space_budget(space);
    if (store_space_is_full(space))
        return atomic_count_get(&space->is_reclaiming) && room_for_publishes(log) < budget.follow;
    return awaits_spares(log, &budget) ||
           room_for_publishes(log) < budget.publish + atomic_count_get(&space->headroom);
}

bool store_space_is_low(const StoreSpace *space) {
    return store_space_is_full(space) || store_space_delays(space);
}

bool store_space_admits(const StoreSpace *space, const Record *draft, bool is_small) {
    const Log *log = space->store->log;
    if (!log_is_tight(log))
        return is_small || !store_space_is_full(space);
    const SpaceBudget budget = store_space_budget(space);
    if (is_small)
        return !record_is_delete(draft) || log_room(log) >= budget.deletion;
    return !store_space_is_full(space) && room_for_publishes(log) >= budget.reserve;
}

/* While the cleaner is at work, such writes have waited for it already. */
bool journal_has_room_when_full(const Journal *journal, bool is_freeing) {
    const StoreSpace *space = journal->store->space;
    const Log *log = journal->store->log;

    if (!log_is_tight(log))
        return true;
    const SpaceBudget budget = store_space_budget(space);
    return log_room(log) >= (atomic_count_get(&space->is_reclaiming) ? budget.reserve
                             : is_freeing ? budget.reserve + budget.forecast
                                          : budget.follow);
}

uint64_t store_space_for_moves(const StoreSpace *space) {
    const SpaceBudget budget = store_space_budget(space);
    const uint64_t room = log_room(space->store->log);
    const uint64_t kept = budget.publish + atomic_count_get(&space->headroom);

    return minus_or_zero(room < kept ? room : kept, budget.move + budget.forecast);
}

bool journal_delays_messages(const Journal *journal, const JournalGroup *group,
                             uint64_t in_flight_bytes) {
    if (in_flight_bytes >= store_memory_window(journal->store->memory))
        return true;
    return !group->is_memory &&
           (store_space_delays(journal->store->space) ||
            (group->replica && replica_exceeds_window(group->replica, in_flight_bytes)));
}

/* --- on each worker --- */

void store_space_end_turn(Journal *journal) {
    StoreSpace *space = journal->store->space;
    if (forecasts_update(journal->forecasts, atomic_count_get(&space->step) / GRAINS_PER_STEP + 1))
        (void)set_limits(space);
}

/* --- on all[0] --- */

static void set_headroom(StoreSpace *space, uint64_t bytes) {
    const SpaceBudget budget = store_space_budget(space);
    const uint64_t max = budget.wanted - budget.publish;
    atomic_count_set(&space->headroom, bytes < max ? bytes : max);
}

static void plan(StoreSpace *space) {
    Log *log = space->store->log;
    space->planned_capacity = log_capacity(log);
    space->planned_claim = atomic_count_get(&space->claimed);
    if (!space->planned_claim)
        atomic_count_set(&space->unclaimed_capacity, space->planned_capacity);
    const SpaceBudget budget = set_limits(space);

    set_headroom(space,
                 log_room(log) >= budget.wanted ? UINT64_MAX : atomic_count_get(&space->headroom));
}

void store_space_start(StoreSpace *space, uint64_t loaded_bytes) {
    const JournalStore *store = space->store;

    for (unsigned i = 0; i < store->all[0]->count; i++)
        (void)forecasts_update(store->journals[i].forecasts, 1);
    space->newest_bytes = loaded_bytes;
    atomic_count_set(&space->kept_bytes, 2 * loaded_bytes);
    plan(space);
}

void store_space_note_segments(StoreSpace *space, uint64_t live, uint64_t largest) {
    atomic_count_set(&space->live, live);
    atomic_count_set(&space->largest_segment, largest);
    plan(space);
}

void store_space_note_checkpoint(StoreSpace *space, uint64_t bytes) {
    atomic_count_set(&space->checkpoint_bytes, bytes);
    plan(space);
}

static void count_ended(StoreSpace *space) {
    const Ended ended = space->ended;

    space->ended = (Ended){0};
    (void)atomic_count_sub(&space->claimed, ended.claimed);
    (void)atomic_count_sub(&space->replaced, ended.replaced);
    if (ended.is_written) {
        atomic_count_set(&space->kept_bytes, ended.bytes + space->newest_bytes);
        atomic_count_set(&space->replaced_before, ended.replaced);
        space->newest_bytes = ended.bytes;
    }
    plan(space);
}

/* The new files leave the forecast only when the log has seen them take their space. Otherwise
 * writers would get that room for a moment. */
static void count_ended_if_measured(StoreSpace *space) {
    if (space->ended.is_pending && !log_awaits_measure(space->store->log))
        count_ended(space);
}

/* A loan takes the room for deletes, so it is made only if the checkpoint can fit at all. */
void store_space_end_checkpoint(StoreSpace *space, Status status, uint64_t bytes) {
    Log *log = space->store->log;

    if (space->ended.is_pending)
        count_ended(space);
    space->ended = (Ended){.is_pending = true,
                           .is_written = status == OK,
                           .bytes = bytes,
                           .claimed = atomic_count_get(&space->claimed),
                           .replaced = atomic_count_get(&space->replaced)};
    count_ended_if_measured(space);
    if (status == ERR_FULL && bytes <= minus_or_zero(log_capacity(log), log_bytes_used(log)))
        log_lend_space(log);
}

void store_space_begin_round(StoreSpace *space, uint64_t bytes) {
    atomic_count_set(&space->round_bytes, bytes);
}

void store_space_end_round(StoreSpace *space, uint64_t gain) {
    atomic_count_set(&space->round_bytes, 0);
    set_headroom(space, atomic_count_get(&space->headroom) + gain / 2);
}

static void set_full(StoreSpace *space, bool is_full) {
    if (atomic_count_swap(&space->is_full, is_full) == is_full)
        return;
    if (is_full)
        LOG_WARNING("no space for more log: publishes are refused",
                    "dir=%s next=\"no data is lost; " STORE_SPACE_REMEDY "\"", space->store->dir);
    else
        LOG_INFO("space is back: publishes are accepted", "dir=%s", space->store->dir);
}

/* False: publishers have waited for too long. */
static bool limit_wait(StoreSpace *space, bool waits, uint64_t now_ns) {
    if (!waits) {
        space->waiting_ns = 0;
        return true;
    }
    if (!space->waiting_ns)
        space->waiting_ns = space->halved_ns = now_ns;
    if (now_ns - space->halved_ns >= (uint64_t)HEADROOM_WAIT_MS * NS_PER_MS) {
        space->halved_ns = now_ns;
        set_headroom(space, atomic_count_get(&space->headroom) / 2);
    }
    return now_ns - space->waiting_ns < (uint64_t)WAIT_MS_MAX * NS_PER_MS;
}

/* The room at which a full store accepts publishes again. */
static uint64_t resume_level(const SpaceBudget *budget) {
    return budget->publish + budget->step / 4;
}

/* Room is read before the cleaner looks. So a store is full only if the cleaner has seen it low. */
static bool look(StoreSpace *space, uint64_t now_ns) {
    const JournalStore *store = space->store;
    const SpaceBudget budget = store_space_budget(space);
    const uint64_t room = room_for_publishes(store->log);
    const bool was_full = store_space_is_full(space);
    const bool waits =
        room < (was_full ? budget.follow : budget.publish + atomic_count_get(&space->headroom));
    const bool is_cleaning = cleaner_make_room(store->cleaner, was_full || waits);
    const bool is_reclaiming = limit_wait(space, waits && is_cleaning, now_ns) && is_cleaning;
    const bool lacks_room =
        was_full ? room < resume_level(&budget) : room < budget.publish && !is_reclaiming;

    atomic_count_set(&space->is_reclaiming, is_reclaiming);
    if (was_full || (waits && !is_reclaiming))
        set_headroom(space, 0);
    set_full(space, lacks_room);
    return is_cleaning;
}

static void on_timer(Timer *timer) {
    StoreSpace *space = CONTAINER_OF(timer, StoreSpace, timer);
    const Log *log = space->store->log;
    const uint64_t now_ns = clock_mono_ns();

    count_ended_if_measured(space);
    const bool is_active = look(space, now_ns) || log_head(log) != space->head;

    space->head = log_head(log);
    atomic_count_set(&space->is_watched, is_active);
    if ((is_active && log_is_tight(log)) || store_space_is_low(space))
        timer_set(space->store->all[0], timer,
                  now_ns + (uint64_t)(is_active ? SPACE_POLL_MS : IDLE_POLL_MS) * NS_PER_MS);
    else
        atomic_count_set(&space->is_watched, false);
}

/* Publishes are not refused until the next poll if there is room for them now. */
static bool has_regained_room(const StoreSpace *space) {
    if (!store_space_is_full(space))
        return false;
    const SpaceBudget budget = store_space_budget(space);
    return room_for_publishes(space->store->log) >= resume_level(&budget);
}

void store_space_consider(StoreSpace *space) {
    const Log *log = space->store->log;
    count_ended_if_measured(space);
    if (log_capacity(log) != space->planned_capacity ||
        atomic_count_get(&space->claimed) != space->planned_claim)
        plan(space);
    if (has_regained_room(space))
        (void)look(space, clock_mono_ns());
    const bool has_news = (store_space_is_unwatched(space) &&
                           (log_head(log) != space->head || store_space_delays(space))) ||
                          (!timer_is_set(&space->timer) && store_space_is_full(space));
    if (!has_news)
        return;
    atomic_count_set(&space->is_watched, true);
    timer_set(space->store->all[0], &space->timer, clock_mono_ns());
}
