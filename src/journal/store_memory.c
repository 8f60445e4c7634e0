#include "journal/store_memory.h"

#include "base/arith.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/memory_share.h"
#include "journal/journal_private.h"
#include "journal/raft/replica_private.h"

enum {
    /* While memory is scarce, it is measured so often even without work. */
    POLL_MS = 250,
    /* After their checkpoint publishers wait so much longer, as other threads free its memory. */
    FREEING_MS = 1000,
    /* After so long they are refused, even though the checkpoint has not ended. */
    WAIT_MS_MAX = 30 * 1000,
    /* What deletes free in an index comes back with a checkpoint. A full store makes one so often.
     */
    FULL_CHECKPOINT_MS = 5 * 1000,
    /* In MEMORY_SLOW: a single client hardly notices it, and a bulk load slows down. */
    SLOW_WINDOW_BYTES = 2048,
    /* journal_heap_changes_max. An open index file takes as much memory as about 200 messages. */
    SHORT_CHANGES_MAX = 2048,
    SCARCE_CHANGES_MAX = 256,
    /* Before publishers are refused. A stream's small files are merged, so it gets hardly more. */
    WAITING_CHANGES_MAX = 64,
};

/* From all[0] to a worker, which may be asleep. */
typedef struct Reminder {
    Mail mail; /* first */
    AtomicCount is_out;
} Reminder;

struct StoreMemory {
    OffloadJob trim; /* first */
    JournalStore *store;
    MemoryUse (*measure)(void); /* NULL: memory is ample */

    /* Whoever has set is_measuring writes these, and any thread reads the atomic ones. */
    AtomicCount is_measuring, measure_at_ns;
    AtomicCount state, need, limit;
    AtomicCount for_saving; /* of the need: what writing the new messages' index will take */
    AtomicCount is_scarce; /* the need has reached the level `slow`, and not fallen below `early` */
    uint64_t awaited;      /* MEMORY_WAIT: the number of a checkpoint */
    uint64_t waiting_ns, saving_ns; /* since when; when that was last seen unfinished */
    uint64_t asked_ns;              /* MEMORY_FULL: when it has asked for a checkpoint last, */
    LogPosition asked_head;         /* and the log's head then */

    AtomicCount unsaved, unsaved_bytes; /* messages and texts since the last checkpoint began */
    AtomicCount state_bytes; /* that the next checkpoint will take, or this one has yet to take */
    AtomicCount ended;       /* the number of the last checkpoint that has ended */
    AtomicCount unused;      /* memory_trim; 0 unless memory is scarce */
    AtomicCount reusable;    /* as much of that as the need leaves out */

    /* The timer runs on all[0]. */
    Timer timer;
    bool is_trimming, is_postponing;
    Reminder reminders[];
};

static void on_timer(Timer *timer);

StoreMemory *store_memory_new(JournalStore *store, const JournalOptions *options) {
    StoreMemory *memory = mem_zalloc(sizeof *memory + store->all[0]->count * sizeof(Reminder));
    memory->store = store;
    memory->measure = options->measure_memory;
    atomic_count_set(&memory->limit, memory->measure ? memory->measure().limit : UINT64_MAX);
    timer_init(&memory->timer, on_timer);
    return memory;
}

void store_memory_free(StoreMemory *memory) {
    timer_cancel(memory->store->all[0], &memory->timer);
    mem_free(memory);
}

/* --- any thread --- */

MemoryBudget store_memory_budget(const StoreMemory *memory) {
    return memory_budget(atomic_count_get(&memory->limit));
}

static bool is_saving(const StoreMemory *memory) {
    return atomic_count_get(&memory->store->checkpoint_begun) > atomic_count_get(&memory->ended);
}

MemoryState store_memory_state(const StoreMemory *memory) {
    return (MemoryState)atomic_count_get(&memory->state);
}

uint64_t store_memory_window(const StoreMemory *memory) {
    switch (store_memory_state(memory)) {
    case MEMORY_SLOW:
        return SLOW_WINDOW_BYTES;
    case MEMORY_WAIT:
        return 0;
    case MEMORY_FULL: /* that concerns delete markers */
        return is_saving(memory) &&
                       atomic_count_get(&memory->need) >= store_memory_budget(memory).last
                   ? 0
                   : UINT64_MAX;
    default:
        return UINT64_MAX;
    }
}

bool store_memory_stops_follower(const StoreMemory *memory, bool is_needed) {
    if (store_memory_state(memory) != MEMORY_FULL)
        return store_memory_state(memory) == MEMORY_WAIT;
    const MemoryBudget budget = store_memory_budget(memory);
    return atomic_count_get(&memory->need) >= (is_needed ? budget.last : budget.follow);
}

MemoryState journal_memory_state(const Journal *journal) {
    return store_memory_state(journal->store->memory);
}

bool journal_lacks_memory(const Journal *journal, const JournalGroup *group) {
    return journal_memory_state(journal) == MEMORY_FULL ||
           (group->replica && replica_has_peer_without_memory(group->replica));
}

bool journal_is_out_of_memory(const Journal *journal) {
    const StoreMemory *memory = journal->store->memory;
    return store_memory_state(memory) >= MEMORY_WAIT &&
           atomic_count_get(&memory->need) + atomic_count_get(&memory->reusable) >=
               store_memory_budget(memory).last;
}

MemoryRoom journal_memory_room(const Journal *journal) {
    const StoreMemory *memory = journal->store->memory;
    const MemoryBudget budget = store_memory_budget(memory);
    const uint64_t need = atomic_count_get(&memory->need);
    const uint64_t for_saving = atomic_count_get(&memory->for_saving);

    return (MemoryRoom){.limit = atomic_count_get(&memory->limit),
                        .need = need,
                        .for_reads = minus_or_zero(budget.slow, need),
                        .for_merge = minus_or_zero(budget.last + for_saving, need)};
}

uint64_t journal_heap_changes_max(const Journal *journal, bool has_index_file) {
    const StoreMemory *memory = journal->store->memory;
    const uint64_t usual = journal_inline_max(journal);

    if (has_index_file && store_memory_state(memory) >= MEMORY_WAIT)
        return least_nonzero(usual, WAITING_CHANGES_MAX);
    if (atomic_count_get(&memory->is_scarce))
        return least_nonzero(usual, SCARCE_CHANGES_MAX);
    return store_memory_state(memory) == MEMORY_AMPLE ? usual
                                                      : least_nonzero(usual, SHORT_CHANGES_MAX);
}

void journal_count_stored(Journal *journal, uint64_t messages) {
    journal->stored += messages;
}

void journal_count_state(Journal *journal, uint64_t bytes) {
    journal->state_bytes += bytes;
}

void journal_note_memory_taken(Journal *journal) {
    journal->has_taken_memory = true;
}

/* --- checkpoints --- */

/* A store may have more consumers than this server would have admitted. Their state takes half of
 * what they are promised. Other state does not count here: a checkpoint may be what frees it. */
bool store_memory_postpones_checkpoint(StoreMemory *memory) {
    const uint64_t bytes = memory_share_taken(PROMISED_TO_CONSUMERS) / 2;
    const MemoryBudget budget = store_memory_budget(memory);
    const bool was_postponing = memory->is_postponing;

    memory->is_postponing = false;
    if (!memory->measure || bytes < budget.margin / 4)
        return false;
    const MemoryUse use = memory->measure();
    memory->is_postponing = use.size + bytes > budget.last + use.cache_bytes;
    if (memory->is_postponing && !was_postponing)
        LOG_WARNING("checkpoints wait: there is no memory to save so many consumers",
                    "limit_mib=%llu "
                    "next=\"no data is lost; give the server more memory, or delete consumers\"",
                    (unsigned long long)(use.limit >> 20));
    return memory->is_postponing;
}

void store_memory_begin_checkpoint(StoreMemory *memory) {
    atomic_count_set(&memory->unsaved, 0);
    atomic_count_set(&memory->unsaved_bytes, 0);
}

/* One worker saves at a time. */
void store_memory_note_state(StoreMemory *memory, uint64_t bytes) {
    atomic_count_set(&memory->state_bytes,
                     minus_or_zero(atomic_count_get(&memory->state_bytes), bytes));
}

void store_memory_note_freed(StoreMemory *memory, uint64_t state_bytes) {
    atomic_count_set(&memory->state_bytes, state_bytes);
}

void store_memory_end_checkpoint(StoreMemory *memory, uint64_t state_bytes) {
    store_memory_note_freed(memory, state_bytes);
    atomic_count_set(&memory->ended, atomic_count_get(&memory->store->checkpoint_begun));
}

/* --- measuring --- */

/* Free memory in partly used pages serves new messages, but only so much of it is relied on. */
static MemoryBudget measure(StoreMemory *memory, uint64_t *out_need) {
    const MemoryUse use = memory->measure();
    const MemoryBudget budget = memory_budget(use.limit);
    const uint64_t unused = atomic_count_get(&memory->unused), unused_max = budget.margin / 3;
    const uint64_t reusable = unused < unused_max ? unused : unused_max;
    const uint64_t for_saving = memory_for_saving(atomic_count_get(&memory->unsaved));
    const uint64_t promised =
        memory_share_taken(PROMISED_TO_CONSUMERS) + memory_share_taken(PROMISED_TO_PENDING);

    *out_need = minus_or_zero(use.size, use.cache_bytes + reusable) +
                atomic_count_get(&memory->state_bytes) + atomic_count_get(&memory->unsaved_bytes) +
                for_saving + promised;
    atomic_count_set(&memory->for_saving, for_saving);
    atomic_count_set(&memory->reusable, reusable);
    atomic_count_set(&memory->limit, use.limit);
    atomic_count_set(&memory->need, *out_need);
    if (*out_need >= budget.slow)
        atomic_count_set(&memory->is_scarce, true);
    else if (*out_need < budget.early && store_memory_state(memory) != MEMORY_FULL)
        atomic_count_set(&memory->is_scarce, false); /* that ends the polling */
    return budget;
}

static bool has_wait_ended(StoreMemory *memory, uint64_t now_ns) {
    if (atomic_count_get(&memory->ended) < memory->awaited || is_saving(memory))
        memory->saving_ns = now_ns;
    return now_ns - memory->saving_ns >= (uint64_t)FREEING_MS * NS_PER_MS ||
           now_ns - memory->waiting_ns >= (uint64_t)WAIT_MS_MAX * NS_PER_MS;
}

static void log_change(const StoreMemory *memory, MemoryState before, MemoryState state) {
    static const char *const NAMES[] = {"ample", "short", "slow", "wait"};
    const unsigned long long need_mib = atomic_count_get(&memory->need) >> 20,
                             limit_mib = atomic_count_get(&memory->limit) >> 20;
    if (state == MEMORY_FULL)
        LOG_WARNING("no memory for more data: publishes are refused",
                    "needed_mib=%llu limit_mib=%llu "
                    "next=\"no data is lost; give the server more memory, or delete data\"",
                    need_mib, limit_mib);
    else if (before == MEMORY_FULL)
        LOG_INFO("memory is back: publishes are accepted", "needed_mib=%llu limit_mib=%llu",
                 need_mib, limit_mib);
    else
        LOG_DEBUG("memory is judged anew", "state=%s needed_mib=%llu limit_mib=%llu", NAMES[state],
                  need_mib, limit_mib);
}

static bool wants_checkpoint(StoreMemory *memory, const MemoryBudget *budget, uint64_t now_ns) {
    const MemoryState state = store_memory_state(memory);
    const LogPosition head = log_head(memory->store->log);

    if (state == MEMORY_AMPLE || is_saving(memory))
        return false;
    if (memory_is_worth_saving(budget, atomic_count_get(&memory->unsaved),
                               atomic_count_get(&memory->state_bytes)))
        return true;
    if (state != MEMORY_FULL || head == memory->asked_head ||
        now_ns - memory->asked_ns < (uint64_t)FULL_CHECKPOINT_MS * NS_PER_MS)
        return false;
    memory->asked_head = head;
    memory->asked_ns = now_ns;
    return true;
}

static void judge(StoreMemory *memory, Journal *journal, uint64_t now_ns) {
    const MemoryState before = store_memory_state(memory);
    const bool was_scarce = atomic_count_get(&memory->is_scarce);
    MemoryFacts facts = {.is_saving = is_saving(memory),
                         .has_wait_ended = before == MEMORY_WAIT && has_wait_ended(memory, now_ns)};
    const MemoryBudget budget = measure(memory, &facts.need);
    const MemoryState state = memory_state_after(before, &budget, &facts);

    atomic_count_set(&memory->state, state);
    atomic_count_set(&memory->measure_at_ns,
                     now_ns + memory_growth_ns(minus_or_zero(budget.slow, facts.need)));
    if (state != before)
        log_change(memory, before, state);
    if (state == MEMORY_WAIT && before != MEMORY_WAIT) {
        memory->awaited = journal_want_checkpoint(journal);
        memory->waiting_ns = memory->saving_ns = now_ns;
    } else if (wants_checkpoint(memory, &budget, now_ns)) {
        (void)journal_want_checkpoint(journal);
    }
    journal->wants_nudge |= !was_scarce && atomic_count_get(&memory->is_scarce);
}

static void collect_stored(Journal *journal) {
    if (!journal->stored && !journal->state_bytes)
        return;
    (void)atomic_count_add(&journal->store->memory->unsaved, journal->stored);
    (void)atomic_count_add(&journal->store->memory->unsaved_bytes, journal->state_bytes);
    journal->stored = journal->state_bytes = 0;
    journal->has_taken_memory = true;
}

/* Any worker measures, as all[0] may be without a CPU while the others take memory. */
static void judge_if_due(StoreMemory *memory, Journal *journal) {
    if (journal->home->now_ns < atomic_count_get(&memory->measure_at_ns) ||
        atomic_count_swap(&memory->is_measuring, true))
        return;
    judge(memory, journal, clock_mono_ns()); /* a turn may have begun before the last measurement */
    atomic_count_publish(&memory->is_measuring, false);
}

MemoryRoom journal_measure_memory(Journal *journal) {
    if (journal->store->memory->measure)
        judge_if_due(journal->store->memory, journal);
    return journal_memory_room(journal);
}

/* An idle server measures nothing. */
void store_memory_end_turn(Journal *journal) {
    StoreMemory *memory = journal->store->memory;
    const uint64_t now_ns = journal->home->now_ns;

    if (!memory->measure)
        return;
    collect_stored(journal);
    const bool is_scarce = atomic_count_get(&memory->is_scarce);
    if (journal->has_taken_memory || is_scarce)
        judge_if_due(memory, journal);
    journal->has_taken_memory = false;
    log_reader_set_frugal(journal->reader, is_scarce);
    if (journal->home->index == 0 && atomic_count_get(&memory->is_scarce) &&
        !timer_is_set(&memory->timer))
        timer_set(journal->home, &memory->timer, now_ns + (uint64_t)POLL_MS * NS_PER_MS);
}

/* --- while memory is scarce --- */

/* The end of its turn shrinks the worker's cache. */
static void on_reminded(Worker *here, Mail *mail) {
    atomic_count_publish(&((Reminder *)mail)->is_out, false);
    if (journal_memory_state(here->journal) < MEMORY_WAIT)
        return;
    LIST_FOR_EACH(link, &here->journal->groups) {
        JournalGroup *group = CONTAINER_OF(link, JournalGroup, link);
        if (link != here->journal->marker && group->ops->forget_expired)
            group->ops->forget_expired(group);
    }
}

static void trim(OffloadJob *job) {
    atomic_count_set(&((StoreMemory *)job)->unused, memory_trim());
}

static void on_trimmed(Worker *here, OffloadJob *job) {
    (void)here;
    StoreMemory *memory = (StoreMemory *)job;
    memory->is_trimming = false;
    if (!atomic_count_get(&memory->is_scarce))
        atomic_count_set(&memory->unused, 0);
}

static void on_timer(Timer *timer) {
    StoreMemory *memory = CONTAINER_OF(timer, StoreMemory, timer);
    const JournalStore *store = memory->store;

    for (unsigned i = 0; i < store->all[0]->count; i++) {
        Reminder *reminder = &memory->reminders[i];
        if (atomic_count_swap(&reminder->is_out, true))
            continue;
        reminder->mail.arrive = on_reminded;
        worker_post(store->all[0], store->all[i], &reminder->mail);
    }
    if (memory->is_trimming || !store->offload)
        return;
    if (atomic_count_get(&memory->need) < store_memory_budget(memory).slow) {
        atomic_count_set(&memory->unused, 0);
        return;
    }
    memory->is_trimming = true;
    memory->trim = (OffloadJob){.run = trim, .done = on_trimmed, .home = store->all[0]};
    offload_submit(store->offload, &memory->trim);
}

/* --- a start --- */

void store_memory_relieve_start(StoreMemory *memory) {
    JournalStore *store = memory->store;
    uint64_t need;

    if (!memory->measure)
        return;
    for (unsigned i = 0; i < store->all[0]->count; i++)
        collect_stored(&store->journals[i]);
    const uint64_t unsaved = atomic_count_get(&memory->unsaved);
    const MemoryBudget before = store_memory_budget(memory);
    if (!memory_is_worth_saving(&before, unsaved, 0))
        return;
    const MemoryBudget budget = measure(memory, &need);
    if (need < budget.slow)
        return;
    for (unsigned i = 0; i < store->all[0]->count; i++)
        LIST_FOR_EACH(link, &store->journals[i].groups) {
            JournalGroup *group = CONTAINER_OF(link, JournalGroup, link);
            if (group->ops->write_index && !group->is_memory)
                group->ops->write_index(group);
        }
    store_memory_begin_checkpoint(memory);
    (void)memory_trim();
}
