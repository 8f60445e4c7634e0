/* CleanRound: has every group move its records out of some segments: one worker after the other,
 * there one group after the other. */
#include "base/arith.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/clock.h"
#include "journal/group_share.h"
#include "journal/journal_private.h"
#include "journal/maintenance/cleaner_private.h"
#include "journal/raft/replica_private.h"
#include "store/log/log_space.h"

enum {
    /* A round takes so much of a turn. Groups that have nothing there are passed quickly. */
    ROUND_SLICE_NS = 100 * 1000,
    ROUND_ENTRY_BYTES = 256 * 1024,
    /* A log that needs space is cleaned in pieces of up to so many entries. */
    ROUND_PIECE_ENTRIES_MAX = 4,
};

struct CleanRound {
    Mail mail; /* first */
    JournalStore *store;
    CleanOrder order;
    unsigned worker;
    VEC(JournalGroup *) groups; /* of the worker; NULL: it left */
    size_t next;
    Task task;
    Timer timer;
    GroupMove move;
    bool is_moving;
    void (*done)(void *cookie, const GroupMove *move);
    void *cookie;
};

static void run_some(Task *task);
static void on_asked(Worker *here, Mail *mail);

static Journal *journal_of(const CleanRound *round) {
    return &round->store->journals[round->worker];
}

/* Only one group moves at a time. */
static void on_moved(GroupMove *move) {
    CleanRound *round = CONTAINER_OF(move, CleanRound, move);
    Journal *journal = journal_of(round);
    uint64_t pause_ns = journal_move_pause_ns(journal, move);
    round->is_moving = false;
    if (pause_ns)
        timer_set(journal->home, &round->timer, clock_mono_ns() + pause_ns);
    else
        worker_run_next_turn(journal->home, &round->task);
}

static void on_timer(Timer *timer) {
    CleanRound *round = CONTAINER_OF(timer, CleanRound, timer);
    worker_run_next_turn(journal_of(round)->home, &round->task);
}

static void ask(CleanRound *round) {
    JournalStore *store = round->store;
    round->mail.arrive = on_asked;
    worker_post(store->all[0], store->all[round->worker], &round->mail);
}

/* An entry must fit into any segment. */
static uint64_t entry_bytes_max(const JournalStore *store) {
    uint64_t share = log_segment_bytes(store->log) / 8;
    return share < ROUND_ENTRY_BYTES ? share : ROUND_ENTRY_BYTES;
}

static uint64_t clamp(uint64_t value, uint64_t min, uint64_t max) {
    return value < min ? min : value > max ? max : value;
}

/* A put may wait for a piece to be read, written and applied, so it is a part of the queue. */
static uint64_t usual_piece_bytes(const JournalStore *store, const GroupMove *move) {
    return clamp(disk_share_queue_bytes(log_disk_share(store->log), clock_mono_ns()) / 4, 0,
                 move->entry_bytes);
}

static uint64_t room_min_of(const JournalStore *store, const CleanOrder *order) {
    const SpaceBudget budget = store_space_budget(store->space);
    return order->uses_reserve ? budget.last : budget.move;
}

CleanRound *clean_round_begin(JournalStore *store, const CleanOrder *order,
                              void (*done)(void *cookie, const GroupMove *move), void *cookie) {
    CleanRound *round = mem_zalloc(sizeof *round);
    round->store = store;
    round->order = *order;
    round->done = done;
    round->cookie = cookie;
    round->move = (GroupMove){.kind = order->kind,
                              .from_segment = order->from_segment,
                              .to_segment = order->to_segment,
                              .floor_segment = order->floor_segment,
                              .segments = round->order.segments,
                              .segment_count = order->count,
                              .from_offset = order->from_offset,
                              .counted = order->counted,
                              .bytes_left = order->bytes_max,
                              .room_min = room_min_of(store, order),
                              .entry_bytes = entry_bytes_max(store),
                              .done = on_moved};
    task_init(&round->task, run_some);
    timer_init(&round->timer, on_timer);
    round->move.piece_bytes = usual_piece_bytes(store, &round->move);
    round->move.head = log_head(store->log);
    ask(round);
    return round;
}

void clean_round_free(CleanRound *round) {
    if (round == NULL)
        return;
    if (timer_is_set(&round->timer))
        timer_cancel(round->store->all[round->worker], &round->timer);
    task_cancel(&round->task);
    vec_done(&round->groups);
    mem_free(round);
}

void clean_round_forget(CleanRound *round, const JournalGroup *group) {
    for (size_t i = round->next; i < round->groups.len; i++)
        if (round->groups.at[i] == group)
            round->groups.at[i] = NULL;
}

/* --- on a worker --- */

/* Groups that come later have nothing in old segments. */
static void on_asked(Worker *here, Mail *mail) {
    CleanRound *round = (CleanRound *)mail;
    Journal *journal = journal_of(round);
    vec_clear(&round->groups);
    round->next = 0;
    LIST_FOR_EACH(link, &journal->groups) {
        JournalGroup *group = CONTAINER_OF(link, JournalGroup, link);
        if (link != journal->marker && !group->is_memory && group->ops->move)
            vec_push(&round->groups, group);
    }
    journal->round = round;
    worker_run_next_turn(here, &round->task);
}

static void on_done(Worker *here, Mail *mail) {
    (void)here;
    CleanRound *round = (CleanRound *)mail;
    JournalStore *store = round->store;
    if (!round->move.is_cut_short && ++round->worker < store->all[0]->count) {
        ask(round);
        return;
    }
    (void)atomic_count_add(&store->moved_records, round->move.records);
    (void)atomic_count_add(&store->moved_bytes, round->move.bytes);
    (void)atomic_count_add(&store->packed_bytes, round->move.packed_bytes);
    (void)atomic_count_add(&store->frame_bytes, round->move.frame_bytes);
    round->done(round->cookie, &round->move);
    clean_round_free(round);
}

static void run_some(Task *task) {
    CleanRound *round = CONTAINER_OF(task, CleanRound, task);
    Journal *journal = journal_of(round);
    uint64_t began_ns = clock_mono_ns();
    const size_t first = round->next; /* each turn takes at least one group */
    while (round->next < round->groups.len && !round->move.is_cut_short) {
        if (round->next > first && clock_mono_ns() - began_ns > ROUND_SLICE_NS) {
            worker_run_next_turn(journal->home, &round->task);
            return;
        }
        JournalGroup *group = round->groups.at[round->next++];
        if (group == NULL)
            continue;
        if (round->order.ends_snapshots) {
            if (group->replica)
                replica_end_snapshots(group->replica);
            continue;
        }
        round->is_moving = group->ops->move(group, &round->move);
        if (round->is_moving)
            return; /* goes on in on_moved */
    }
    journal->round = NULL;
    round->mail.arrive = on_done;
    worker_post(journal->home, round->store->all[0], &round->mail);
}

/* --- pace --- */

/* Half of what clients have written during a piece of so many bytes. */
static uint64_t share_of_growth(const JournalStore *store, const GroupMove *move, uint64_t bytes) {
    uint64_t grown = log_bytes_after(store->log, move->head);
    uint64_t own = bytes + 2 * 4096; /* with its block */
    return grown > own ? (grown - own) / 2 : 0;
}

static uint64_t next_piece_bytes(const JournalStore *store, const GroupMove *move, uint64_t last) {
    const uint64_t usual = usual_piece_bytes(store, move);
    /* A piece is one block, and a tight log has no room for a much larger one in one file. */
    const uint64_t max = clamp(store_space_budget(store->space).segment, move->entry_bytes,
                               ROUND_PIECE_ENTRIES_MAX * move->entry_bytes);

    if (move->kind != MOVE_OUT)
        return usual;
    if (store_space_is_low(store->space))
        return max;
    return log_needs_space(store->log) ? clamp(share_of_growth(store, move, last), usual, max)
                                       : usual;
}

/* Another program has taken the free space since the round was measured out. */
static bool is_too_large(const JournalStore *store, const GroupMove *move) {
    const uint64_t max = cleaner_live_bytes_max(store);
    uint64_t live = 0;
    LogSegment segment;

    for (size_t i = 0; i < move->segment_count && max != UINT64_MAX; i++)
        if (log_segment_at(store->log, move->segments[i], &segment) &&
            segment.number == move->segments[i])
            live += segment.live;
    return live > max;
}

uint64_t journal_move_pause_ns(Journal *journal, GroupMove *move) {
    const JournalStore *store = journal->store;
    const uint64_t bytes = move->bytes - move->bytes_seen;
    move->is_cut_short |= log_room(store->log) < move->room_min || is_too_large(store, move);
    if (store->offload == NULL || bytes == 0)
        return 0; /* stepped; or nothing was written */
    const uint64_t now_ns = clock_mono_ns();
    move->piece_bytes = next_piece_bytes(store, move, bytes);
    move->head = log_head(store->log);
    move->bytes_seen = move->bytes;
    return minus_or_zero(disk_share_charge(journal_disk_share(journal), now_ns, bytes), now_ns);
}

void journal_ask_pack(Journal *journal, bool has_old) {
    AtomicCount *asks = &journal->store->pack_asks;
    if (has_old)
        (void)atomic_count_add(asks, 1);
    else
        (void)atomic_count_raise(asks, 1);
}
