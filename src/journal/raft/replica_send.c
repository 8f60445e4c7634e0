/* Messages to other replicas. Those with entries go by reference to the batches that these lie in,
 * so they wait until the open batch was handed over: the log syncs while they are on their way. */
#include "base/mem.h"
#include "journal/raft/replica_private.h"

/* Records in one message to a follower that catches up. The engine keeps 128 messages in flight,
 * and adds one for each heartbeat: larger ones would overflow the outbox of a slow link. */
enum { LATE_SEND_BYTES = 64 * 1024 };

typedef struct Outgoing {
    Replica *replica; /* NULL: it left */
    ConsensusMessage message;
    Shared *snapshot;   /* a record that is no entry; may be NULL */
    MemberList members; /* of message */
    bool is_question;   /* a heartbeat that only asks for a read index */
} Outgoing;

struct Outbox {
    VEC(Outgoing) messages;
    VEC(RecordSpan) spans;
};

/* This may run inside a call of the engine, so the engine hears of it later. */
static void on_fetched(Replica *replica, Status status) {
    replica->is_send_fetched = true;
    replica->send_status = status;
    replica_schedule(replica);
}

/* What was applied long ago may be gone, rotten or on a bad sector: then nobody gets it from here,
 * and a late follower gets a snapshot. */
bool replica_end_fetch(Replica *replica) {
    uint64_t index = replica->send_index, applied = replica->group->index_applied;
    replica->is_send_fetched = false;
    if (replica->send_status == OK || index < replica_tail_first(&replica->tail) ||
        index > replica_tail_last(&replica->tail))
        return true;
    replica_forget(replica, replica_place_of(replica, index)->place + 1);
    if (index < replica_tail_first(&replica->tail))
        return true;
    if (replica->send_status == ERR_CORRUPT)
        replica_damage(replica, "an entry cannot be read");
    else if (index <= applied && replica->index_saved < applied)
        (void)journal_want_checkpoint(replica->journal); /* then the entry may be forgotten */
    return false;
}

bool replica_is_in_memory(const Replica *replica, uint64_t index) {
    const ReplicaEntry *entry = replica_entry_of(replica, index);
    Record record;
    Shared *owner;
    if (entry && (entry->owner || entry->is_open))
        return true;
    if (replica_read(replica, index, &record, &owner) != OK)
        return false;
    shared_unref(owner);
    return true;
}

uint64_t replica_sendable(Replica *replica, uint64_t first, uint64_t last) {
    uint64_t index = first;
    bool is_late = first <= replica->group->index_applied || replica->paced.len;
    size_t bytes = 0, bytes_max = is_late ? LATE_SEND_BYTES : REPLICA_SEND_BYTES;
    while (index <= last && bytes < bytes_max && replica_is_in_memory(replica, index))
        bytes += replica_place_of(replica, index++)->bytes;
    if (index > first)
        return index - 1;
    if (replica->send_fetch == NULL) {
        replica->send_index = first;
        replica_fetch(replica, first, &replica->send_fetch, on_fetched);
    }
    return 0;
}

static void post(Outgoing out) {
    Journal *journal = out.replica->journal;
    if (journal->outbox == NULL)
        journal->outbox = mem_zalloc(sizeof *journal->outbox);
    for (size_t i = 0; i < out.message.members.count; i++)
        vec_push(&out.members, out.message.members.list[i]);
    vec_push(&journal->outbox->messages, out);
}

void replica_send(Replica *replica, const ConsensusMessage *message) {
    if (replica->journal->wire == NULL)
        return;
    Outgoing out = {.replica = replica, .message = *message};
    out.is_question = replica->is_asking && message->type == CONSENSUS_HEARTBEAT && message->asker;
    if (!replica_quiescence_on_send(replica, &out.message))
        return;
    replica_room_on_send(replica, &out.message);
    if (message->type == CONSENSUS_SNAPSHOT) {
        replica_note_sent_snapshot(replica, message->to);
        if (message->index != replica->group->index_applied)
            return;
        out.snapshot = replica_make_snapshot(replica); /* without one it is an offer */
    }
    post(out);
}

void replica_send_aside(Replica *replica, int type, ConsensusMessage message, Shared *record) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    size_t count = 1;
    members[0].replica = message.to;
    if (!message.to)
        count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);
    message.type = (ConsensusMessageType)type;
    message.from = replica->id;
    for (size_t i = 0; replica->journal->wire && i < count && i < REPLICA_MEMBERS_MAX; i++) {
        message.to = members[i].replica;
        if (message.to != replica->id)
            post((Outgoing){.replica = replica,
                            .message = message,
                            .snapshot = record ? shared_ref(record) : NULL});
    }
}

Shared *replica_encode(const Replica *replica, const Record *draft) {
    Record record = *draft;
    record.group = replica->group->id;
    Shared *raw = shared_new(record_bytes(&record));
    record_write(&record, shared_bytes(raw));
    return raw;
}

static void out_done(Outgoing *out) {
    shared_unref(out->snapshot);
    vec_done(&out->members);
}

void replica_forget_messages(Replica *replica, bool with_entries_only) {
    struct Outbox *outbox = replica->journal->outbox;
    for (size_t i = 0; outbox && i < outbox->messages.len; i++) {
        Outgoing *out = &outbox->messages.at[i];
        if (out->replica == replica && (out->message.count || !with_entries_only))
            out->replica = NULL;
    }
}

/* Borrows owner. */
static void add_span(struct Outbox *outbox, Slice raw, Shared *owner) {
    RecordSpan *last = outbox->spans.len ? &outbox->spans.at[outbox->spans.len - 1] : NULL;
    if (last && last->owner == owner && last->bytes.ptr + last->bytes.len == raw.ptr) {
        last->bytes.len += raw.len;
        return;
    }
    vec_push(&outbox->spans, ((RecordSpan){raw, shared_ref(owner)}));
}

/* False: the entry is not in memory. */
static bool add_entry(struct Outbox *outbox, const Replica *replica, uint64_t index) {
    const ReplicaEntry *entry = replica_entry_of(replica, index);
    Record record;
    Shared *owner;
    if (entry && entry->owner) {
        add_span(outbox, replica_entry_bytes(replica, index), entry->owner);
        return true;
    }
    if (replica_read(replica, index, &record, &owner) != OK)
        return false;
    add_span(outbox, record_raw(&record), owner);
    shared_unref(owner);
    return true;
}

/* False: not all are in memory any more, or some were cut. */
static bool gather(struct Outbox *outbox, Outgoing *out) {
    const Replica *replica = out->replica;
    const ConsensusMessage *message = &out->message;
    if (out->snapshot) {
        Slice raw = slice_from(shared_bytes(out->snapshot), shared_len(out->snapshot));
        add_span(outbox, raw, out->snapshot);
    }
    out->message.members = (ConsensusMembers){out->members.at, out->members.len};
    if (message->count == 0)
        return true;
    uint64_t first = message->index + 1, last = message->index + message->count;
    if (first < replica_tail_first(&replica->tail) || last > replica_tail_last(&replica->tail))
        return false;
    for (uint64_t index = first; index <= last; index++)
        if (!add_entry(outbox, replica, index))
            return false;
    return true;
}

/* Once a turn for each server, and before all that concerns a vote. One that may wait does not
 * count. */
static void send_witness(Journal *journal, const Outgoing *out, bool is_urgent) {
    uint32_t server = (uint32_t)(out->message.to >> 32);
    bool is_told = false;
    for (size_t i = 0; i < journal->snapshots.witnessed.len; i++)
        is_told |= journal->snapshots.witnessed.at[i] == server;
    if (!server || (is_told && (out->message.type < CONSENSUS_PREVOTE ||
                                out->message.type > CONSENSUS_VOTE_REPLY)))
        return;
    if (!is_told && is_urgent)
        vec_push(&journal->snapshots.witnessed, server);
    const ConsensusMessage message = witness_message(out->replica, out->message.to);
    journal->wire->send(journal->wire->cookie, out->replica->group->id, &message, NULL, 0,
                        is_urgent);
}

/* A snapshot transfer's messages keep their order with its chunks. An append calls the engine: if
 * that fails, the replica may leave, and the outbox may move. */
static bool is_bulk(struct Outbox *outbox, size_t at) {
    Outgoing *out = &outbox->messages.at[at];
    if (out->message.type == CONSENSUS_APPEND)
        return replica_pace_append(out->replica, &out->message);
    return (int)out->message.type == MESSAGE_SNAPSHOT_CHUNK &&
           replica_has_bulk_lane(out->replica, out->message.to, true);
}

void replicas_send(Journal *journal) {
    struct Outbox *outbox = journal->outbox;
    const ReplicaWire *wire = journal->wire;
    for (size_t i = 0; outbox && i < outbox->messages.len; i++) {
        Outgoing *out = &outbox->messages.at[i];
        if (out->replica && out->is_question &&
            !replica_is_asked_first(out->replica, out->message.to))
            out->replica = NULL;
        bool is_urgent = out->replica && replica_is_urgent(out->replica, &out->message);
        if (out->replica)
            send_witness(journal, out, is_urgent);
        if ((int)out->message.type == MESSAGE_WITNESS)
            continue;
        bool takes_bulk_lane = out->replica && is_bulk(outbox, i);
        out = &outbox->messages.at[i];
        bool is_whole = out->replica && gather(outbox, out);
        if (is_whole && out->message.type == CONSENSUS_APPEND)
            replica_add_sequence(out->replica, &out->message);
        if (is_whole && takes_bulk_lane)
            bulk_send(journal, out->replica->group->id, &out->message, outbox->spans.at,
                      outbox->spans.len);
        else if (is_whole)
            wire->send(wire->cookie, out->replica->group->id, &out->message, outbox->spans.at,
                       outbox->spans.len, is_urgent);
        else if (out->replica)
            replica_on_dropped(out->replica, out->message.to);
        for (size_t j = 0; j < outbox->spans.len; j++)
            shared_unref(outbox->spans.at[j].owner);
        vec_clear(&outbox->spans);
        out_done(out);
    }
    if (outbox)
        vec_clear(&outbox->messages);
}

void replica_outbox_free(Journal *journal) {
    if (journal->outbox == NULL)
        return;
    for (size_t i = 0; i < journal->outbox->messages.len; i++)
        out_done(&journal->outbox->messages.at[i]);
    vec_done(&journal->outbox->messages);
    vec_done(&journal->outbox->spans);
    mem_free(journal->outbox);
}
