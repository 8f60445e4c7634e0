#include "consensus_host.h"

#include <string.h>

#include "base/assert.h"
#include "consensus_restart.h"
#include "consensus_world.h"

enum { AT_HAND_MAX = 7, APPLIED_PER_TURN = 16, SYNC_STEPS_MAX = 6, COPIES_PER_TURN = 9 };

Careless careless;

void host_expect(ConsensusHost *host, const char *what, Status status) {
    if (status == OK || host->is_damaged)
        return;
    host->is_damaged = status == ERR_CORRUPT;
    world_fail("replica %llu: %s: %s %s", (unsigned long long)host->replica, what,
               status_text(status), consensus_why(host->engine));
}

static LogItem *written_item(ConsensusHost *host, uint64_t index) {
    ASSERT(index > host->written_after && index <= host->written_after + host->written.len);
    return &host->written.at[index - host->written_after - 1];
}

static void write_item(ConsensusHost *host, const LogItem *item) {
    consensus_disk_push(&host->disk, item);
}

/* ---- what the engine asks ---- */

static uint64_t on_first(void *cookie) {
    return replica_tail_first(&((ConsensusHost *)cookie)->tail);
}

static uint64_t on_term(void *cookie, uint64_t index) {
    return replica_tail_term(&((ConsensusHost *)cookie)->tail, index);
}

static uint64_t on_sendable(void *cookie, uint64_t first, uint64_t last) {
    ConsensusHost *host = cookie;
    if (!chance(8)) {
        host->fetched_at = world.now + 1 + chance(8);
        return 0;
    }
    return last - first < AT_HAND_MAX ? last : first + AT_HAND_MAX - 1;
}

static bool on_snapshot(void *cookie, uint64_t to, ConsensusState *out_state) {
    ConsensusHost *host = cookie;
    if (!chance(4))
        return false;
    *out_state = group_state_seen(&host->state);
    host->snapshot_sent_at[to % 64] = world.now;
    return true;
}

/* ---- what it tells ---- */

static void on_role(void *cookie, ConsensusRole role, uint64_t leader, uint64_t term) {
    ConsensusHost *host = cookie;
    world_tell("%llu: role %u, leader %llu, term %llu", (unsigned long long)host->replica, role,
               (unsigned long long)leader, (unsigned long long)term);
    host->role = role;
    host->leader = leader;
    host->term = term;
    host->serves = false;
    vec_clear(&host->proposals); /* nobody is told what became of them */
    if (role == CONSENSUS_LEADER) {
        memset(host->snapshot_sent_at, 0, sizeof host->snapshot_sent_at);
        world_on_leader(host);
        if (careless == SERVE_BEFORE_FIRST) {
            host->serves = true;
            world_on_serving(host);
        }
    }
}

static void on_vote(void *cookie, uint64_t term, uint64_t vote, uint64_t commit) {
    ConsensusHost *host = cookie;
    if (careless == FORGET_VOTES)
        return;
    if (careless == FORGET_COMMIT && term == host->facts.term && vote == host->facts.vote)
        return;
    host->facts = (Facts){term, vote, commit};
    write_item(host, &(LogItem){.kind = ITEM_VOTE, .facts = host->facts});
}

static void begin_written(ConsensusHost *host, uint64_t index) {
    host->written_after = index;
    vec_clear(&host->written);
    host->unnamed = 0;
    host->copied = host->copied_to = 0;
}

static void on_install(void *cookie, const ConsensusState *state) {
    ConsensusHost *host = cookie;
    host->state = host->received_state;
    host->state.index = state->index; /* the same, if the message was told */
    host->state.term = state->term;
    vec_push(&host->disk.states, host->state);
    host->facts.commit = state->index;
    write_item(host, &(LogItem){.kind = ITEM_STATE, .index = host->disk.states.len - 1});
    write_item(host, &(LogItem){.kind = ITEM_VOTE, .facts = host->facts});
    replica_tail_replace(&host->tail, state->index, state->term);
    begin_written(host, state->index);
    host->committed = state->index;
    world.snapshots++;
}

/* An entry that came in the message. */
static LogItem received_item(const ConsensusHost *host, uint64_t index) {
    const Packet *packet = host->received;
    ASSERT(packet && index > packet->message.index);
    size_t i = index - packet->message.index - 1;
    ASSERT(i < packet->message.count);
    return (LogItem){.kind = ITEM_ENTRY,
                     .index = index,
                     .entry = packet->entries[i],
                     .content = packet->contents[i]};
}

static void cut(ConsensusHost *host, uint64_t first) {
    uint64_t last = replica_tail_last(&host->tail);
    if (careless != OVERWRITE_SILENTLY)
        write_item(host, &(LogItem){.kind = ITEM_VOID, .index = first});
    replica_tail_overwrite(&host->tail, first);
    if (careless == FORGET_OPEN_NOTES || careless == OVERWRITE_SILENTLY)
        replica_tail_noted(&host->tail);
    host->written.len -= last + 1 - first;
    world.cuts++;
}

static void on_append(void *cookie, uint64_t first, const ConsensusEntry *entries, size_t count,
                      bool is_received) {
    ConsensusHost *host = cookie;
    if (first <= replica_tail_last(&host->tail))
        cut(host, first);
    for (size_t i = 0; i < count; i++) {
        if (!is_received && entries[i].kind == ENTRY_PLAIN) {
            ASSERT(host->unnamed);
            host->unnamed--;
        } else {
            LogItem item = {.kind = ITEM_ENTRY, .index = first + i, .entry = entries[i]};
            if (is_received)
                item = received_item(host, first + i);
            ASSERT(item.entry.term == entries[i].term && item.entry.kind == entries[i].kind);
            write_item(host, &item);
            vec_push(&host->written, item);
        }
        replica_tail_append(&host->tail, &entries[i]);
    }
    host->copied = host->copied_to = 0;
}

static void on_send(void *cookie, const ConsensusMessage *message) {
    ConsensusMessage sent = *message;
    restart_on_send(cookie, &sent);
    world_send(cookie, &sent);
}

static void on_commit(void *cookie, uint64_t index) {
    ConsensusHost *host = cookie;
    if (index > host->committed)
        host->committed = index;
}

static void on_confirmed(void *cookie, uint64_t request, uint64_t index) {
    ConsensusHost *host = cookie;
    for (size_t i = 0; i < host->reads.len; i++) {
        if (host->reads.at[i].request == request)
            host->reads.at[i].index = index;
    }
}

static const ConsensusOps ops = {
    .first = on_first,
    .term = on_term,
    .sendable = on_sendable,
    .snapshot = on_snapshot,
    .role = on_role,
    .vote = on_vote,
    .install = on_install,
    .append = on_append,
    .send = on_send,
    .commit = on_commit,
    .confirmed = on_confirmed,
};

/* ---- a start ---- */

/* The record of index, found as replica.c finds it. */
static const LogItem *read_entry(const ConsensusHost *host, uint64_t index) {
    uint64_t term = replica_tail_term(&host->tail, index);
    LogPosition place = replica_tail_find(&host->tail, index);
    if (!place)
        return NULL;
    for (size_t i = item_at_place(place); i < host->disk.durable; i++) {
        const LogItem *item = &host->disk.items.at[i];
        bool is_entry = item->kind == ITEM_ENTRY || item->kind == ITEM_COPY;
        if (is_entry && item->index == index && item->entry.term == term)
            return item;
    }
    return NULL;
}

static void read_item(ConsensusHost *host, const LogItem *item, size_t at) {
    switch (item->kind) {
    case ITEM_ENTRY:
    case ITEM_COPY:
        replica_tail_read(&host->tail, item->index, &item->entry, place_of_item(at));
        break;
    case ITEM_VOID:
        replica_tail_cut(&host->tail, item->index);
        break;
    case ITEM_VOTE: /* the checkpoint may know of a later one that was lost */
        if (item->facts.term >= host->facts.term)
            host->facts = item->facts;
        break;
    case ITEM_STATE:
        host->state = host->disk.states.at[item->index];
        replica_tail_begin(&host->tail, host->state.index, host->state.term);
        break;
    case ITEM_OTHER:
        break;
    }
}

static bool open_engine(ConsensusHost *host) {
    if (host->facts.term < host->state.term) /* which was sent */
        host->facts = (Facts){.term = host->state.term, .commit = host->facts.commit};
    ConsensusSetup setup = {
        .replica = host->replica,
        .term = host->facts.term,
        .vote = host->facts.vote,
        .commit = host->facts.commit,
        .last = replica_tail_last(&host->tail),
        .state = group_state_seen(&host->state),
        .changes = host->tail.changes.at,
        .change_count = host->tail.changes.len,
        .seed = rand_u64(&world.rand),
    };
    host->is_damaged = false;
    Status status = consensus_open(&setup, &ops, host, &host->engine);
    if (status != OK)
        world_tell("%llu: damaged: %s", (unsigned long long)host->replica,
                   consensus_why(host->engine));
    return status == OK;
}

static void tell_log(const ConsensusHost *host) {
    static const char *const kinds[] = {"other", "entry", "copy", "vote", "void", "state"};
    for (size_t i = host->disk.saved.floor; i < host->disk.durable; i++) {
        const LogItem *item = &host->disk.items.at[i];
        world_tell("  %zu %s %llu, term %llu, commit %llu", i, kinds[item->kind],
                   (unsigned long long)item->index, (unsigned long long)item->entry.term,
                   (unsigned long long)item->facts.commit);
    }
    world_tell("%llu: state %llu, tail to %llu, aside %llu, contradicted %llu, commit %llu",
               (unsigned long long)host->replica, (unsigned long long)host->state.index,
               (unsigned long long)replica_tail_last(&host->tail),
               (unsigned long long)host->tail.aside, (unsigned long long)host->tail.contradicted,
               (unsigned long long)host->facts.commit);
}

bool host_start(ConsensusHost *host) {
    host->state = host->disk.saved.state;
    host->facts = host->disk.saved.facts;
    replica_tail_done(&host->tail);
    host->tail = (ReplicaTail){0};
    replica_tail_begin(&host->tail, host->state.index, host->state.term);
    for (size_t i = host->disk.saved.floor; i < host->disk.durable; i++)
        read_item(host, &host->disk.items.at[i], i);
    bool is_whole = replica_tail_is_whole(&host->tail, host->facts.commit);
    if (!is_whole)
        tell_log(host);
    begin_written(host, host->state.index);
    for (uint64_t i = host->state.index + 1; is_whole && i <= replica_tail_last(&host->tail); i++) {
        const LogItem *item = read_entry(host, i);
        ASSERT(item);
        vec_push(&host->written, *item);
    }
    host->committed = host->state.index;
    host->role = CONSENSUS_FOLLOWER;
    host->leader = 0;
    host->term = host->facts.term;
    host->serves = host->is_asleep = false;
    host->received = NULL;
    host->sync_id = host->syncing = host->fetched_at = 0;
    restart_begin(host);
    host->is_up = is_whole && open_engine(host);
    return host->is_up;
}

void host_crash(ConsensusHost *host, size_t kept) {
    consensus_disk_crash(&host->disk, kept);
    vec_clear(&host->proposals);
    vec_clear(&host->reads);
    consensus_close(host->engine);
    host->engine = NULL;
    host->is_up = false;
}

void host_done(ConsensusHost *host) {
    consensus_close(host->engine);
    replica_tail_done(&host->tail);
    consensus_disk_done(&host->disk);
    vec_done(&host->written);
    vec_done(&host->proposals);
    vec_done(&host->reads);
}

/* ---- what it does ---- */

void host_publish(ConsensusHost *host, unsigned count) {
    host->is_asleep = false;
    for (unsigned i = 0; i < count; i++) {
        LogItem item = {.kind = ITEM_ENTRY,
                        .index = replica_tail_last(&host->tail) + host->unnamed + 1,
                        .entry = {.term = host->term},
                        .content = ++world.contents};
        write_item(host, &item);
        vec_push(&host->written, item);
        vec_push(&host->proposals, item);
        if (careless != PUBLISH_WHILE_GIVING_AWAY)
            host->unnamed++;
    }
    Status status = consensus_propose(host->engine, count);
    if (careless == PUBLISH_WHILE_GIVING_AWAY && status == ERR_CLOSED) {
        host->unnamed -= count; /* as if there were no such entries */
        host->written.len -= count;
        host->proposals.len -= count;
        return;
    }
    host_expect(host, "propose", status);
}

void host_read(ConsensusHost *host, uint64_t request) {
    host->is_asleep = false;
    vec_push(&host->reads, ((Read){.request = request, .acknowledged = world.acknowledged}));
    host_expect(host, "confirm", consensus_confirm(host->engine, request));
}

void host_receive(ConsensusHost *host, const Packet *packet) {
    if (!restart_on_receive(host, &packet->message))
        return;
    host_expect(host, "receive", consensus_receive(host->engine, &packet->message));
    if (packet->message.count)
        host->received = packet;
}

void host_pump(ConsensusHost *host) {
    uint64_t sync_id = 0;
    host_expect(host, "pump", consensus_pump(host->engine, &sync_id));
    host->received = NULL;
    ConsensusView view;
    consensus_view(host->engine, &view);
    ASSERT(host->is_damaged || view.last == replica_tail_last(&host->tail));
    ASSERT(host->written_after + host->written.len == replica_tail_last(&host->tail));
    if (!sync_id)
        return;
    host->sync_id = sync_id;
    if (careless == ANSWER_BEFORE_SYNC)
        host_expect(host, "synced", consensus_synced(host->engine, sync_id));
}

/* What nobody must do. */
static void move_entry(ReplicaTail *tail, uint64_t index, LogPosition place) {
    for (size_t i = 0; i < tail->spans.len; i++) {
        TailSpan *span = &tail->spans.at[i];
        if (span->first == index && span->count == 1)
            span->place = place;
    }
}

static void become_durable(ConsensusHost *host, size_t from, size_t to) {
    for (size_t i = from; i < to; i++) {
        const LogItem *item = &host->disk.items.at[i];
        if (item->kind == ITEM_ENTRY) {
            world_on_entry(host, item);
            replica_tail_place(&host->tail, item->index, 1, item->entry.term, place_of_item(i));
        }
        if (item->kind == ITEM_STATE || (item->kind == ITEM_VOID && careless != FORGET_OPEN_NOTES))
            replica_tail_noted(&host->tail);
        if (item->kind == ITEM_COPY && careless == COPIES_COUNT_SINGLY) {
            move_entry(&host->tail, item->index, place_of_item(i));
        } else if (item->kind == ITEM_COPY) {
            world.copies += replica_tail_reappended(&host->tail, item->index, item->entry.term,
                                                    place_of_item(i));
        }
    }
}

static void sync_some(ConsensusHost *host) {
    ConsensusDisk *disk = &host->disk;
    if (host->syncing && world.now >= host->sync_ends) {
        size_t from = disk->durable;
        disk->durable = host->syncing;
        host->syncing = 0;
        become_durable(host, from, disk->durable);
        if (host->syncing_id && careless != ANSWER_BEFORE_SYNC)
            host_expect(host, "synced", consensus_synced(host->engine, host->syncing_id));
    }
    if (!host->syncing && disk->items.len > disk->durable) {
        host->syncing = disk->items.len;
        host->syncing_id = host->sync_id;
        host->sync_id = 0;
        host->sync_ends = world.now + 1 + chance(SYNC_STEPS_MAX);
    }
}

static void acknowledge(ConsensusHost *host, const LogItem *applied) {
    for (size_t i = 0; i < host->proposals.len; i++) {
        const LogItem *proposal = &host->proposals.at[i];
        if (proposal->index != applied->index)
            continue;
        if (proposal->content == applied->content)
            world_on_acknowledged(host, applied->index);
        vec_remove_ordered(&host->proposals, i);
        return;
    }
}

static void apply_some(ConsensusHost *host) {
    uint64_t to =
        careless == APPLY_BEFORE_COMMIT ? replica_tail_last(&host->tail) : host->committed;
    for (unsigned n = 0; n < APPLIED_PER_TURN && host->state.index < to; n++) {
        uint64_t index = host->state.index + 1;
        const LogItem *item = written_item(host, index), *read = read_entry(host, index);
        if (read && read->content != item->content)
            world_fail("replica %llu finds another entry %llu", (unsigned long long)host->replica,
                       (unsigned long long)index);
        group_state_apply(&host->state, index, &item->entry, item->content);
        world_on_applied(host, item->content);
        acknowledge(host, item);
        if (item->entry.kind == ENTRY_FIRST && host->role == CONSENSUS_LEADER &&
            item->entry.term == host->term) {
            host->serves = true;
            world_on_serving(host);
        }
    }
    for (size_t i = host->reads.len; i-- > 0;) {
        Read read = host->reads.at[i];
        if (read.index && read.index <= host->state.index) {
            world_on_read(host, &read);
            vec_remove_ordered(&host->reads, i);
        }
    }
}

void host_checkpoint(ConsensusHost *host) {
    ConsensusDisk *disk = &host->disk;
    LogPosition place = replica_tail_floor(&host->tail, host->state.index);
    size_t floor = disk->durable;
    if (place && item_at_place(place) < floor && careless != FLOOR_FROM_HEAD)
        floor = item_at_place(place);
    disk->saved.state = host->state;
    if (careless == TERM_OF_THE_VOTE)
        disk->saved.state.term = host->term;
    disk->saved.facts = host->facts;
    disk->saved.facts.commit = host->state.index;
    size_t held = chance(12); /* by another group */
    disk->saved.floor = floor > held ? floor - held : 0;
    replica_tail_forget(&host->tail, place_of_item(disk->saved.floor), host->state.index);
}

/* A group that cannot commit holds the floor back: its tail is appended again. */
static void copy_some(ConsensusHost *host) {
    if (!host->copied_to) {
        if (host->state.index == replica_tail_last(&host->tail) || chance(10))
            return;
        host->copied = host->state.index;
        host->copied_to = replica_tail_last(&host->tail);
    }
    for (unsigned n = 1 + chance(COPIES_PER_TURN); n && host->copied < host->copied_to; n--) {
        LogItem item = *written_item(host, ++host->copied);
        item.kind = ITEM_COPY;
        write_item(host, &item);
    }
    if (host->copied == host->copied_to)
        host->copied_to = 0;
}

/* A state that never arrived: the leader must hear of it. */
static void give_up_snapshots(ConsensusHost *host) {
    ConsensusProgress list[MEMBERS_MAX];
    size_t count = consensus_progress(host->engine, list, MEMBERS_MAX);
    for (size_t i = 0; i < count; i++) {
        uint64_t since = host->snapshot_sent_at[list[i].replica % 64];
        if (list[i].needs_a_state && since && world.now > since + 100) {
            host->snapshot_sent_at[list[i].replica % 64] = world.now;
            host_expect(host, "filled",
                        consensus_report_snapshot(host->engine, list[i].replica, false));
        }
    }
}

void host_turn(ConsensusHost *host) {
    sync_some(host);
    if (host->fetched_at && world.now >= host->fetched_at) {
        host->fetched_at = 0;
        host_expect(host, "fetched", consensus_fetched(host->engine));
    }
    if (host->role == CONSENSUS_LEADER)
        give_up_snapshots(host);
    host_pump(host);
    apply_some(host);
    restart_on_turn(host);
    if (!chance(15))
        host_checkpoint(host);
    if (!chance(8))
        copy_some(host);
    if (!chance(10))
        write_item(host, &(LogItem){.kind = ITEM_OTHER});
}
