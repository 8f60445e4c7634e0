#include "jetstream/stream/stream_repair.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/index/packed.h"
#include "jetstream/message/stream_wait.h"
#include "jetstream/stream/stream_fill.h"
#include "jetstream/stream/stream_parts.h"
#include "journal/replica.h"

enum {
    SEQS_PER_REQUEST = 512,
    RETRY_MS = 250,
    /* After so many requests in vain gets stop waiting, and other messages get their turn. */
    TRIES_MAX = 20,
    /* What stayed damaged is asked for again after this. */
    RESCAN_MS = 20 * 1000,
    RESCAN_FOR_CONSUMERS_MS = 1000,
    SLOTS_PER_TURN = 16 * 1024,
    /* Damage seldom hits one message alone: so many behind each damaged one are read. */
    PROBES = 64,
    VERIFIED_PER_TURN = 256,
    MEMBERS_MAX = 16,
};

typedef struct StreamRepair {
    Stream *stream;
    Timer timer;
    VEC(uint64_t) wanted; /* asked for from the end */
    uint64_t scan_seq;    /* the index is searched for damage from here on; 0: it is not */
    uint64_t probe_seq;
    unsigned probes_left;
    Wait probe;
    unsigned tries;
    VEC(uint64_t) lacking; /* replicas that had nothing for the last request */
    bool is_unanswered;    /* this pass has left messages that a silent replica may have */
    bool is_writing;

    /* stream_repair_keep_dues */
    uint64_t kept_dues;
    bool are_dues_kept; /* no message was found damaged since */

    /* stream_repair_verify */
    uint32_t rescue;
    uint64_t verify_seq; /* the next message to read; 0: all are read */
    Wait verify;
    VEC(uint64_t) survivors; /* are asked too; empty when it is over */

    /* The last request of another replica. */
    uint64_t asker;
    Buf request;
    Slice unread; /* of request */
    MovedWriter reply;
    bool is_reply_unsure; /* a message may come later: it is not applied yet, or a read failed */
    Wait fetch;
} StreamRepair;

static void on_timer(Timer *timer);
static void on_fetched(Wait *wait, WaitEnd end);
static void probe(Wait *wait, WaitEnd end);
static void verify_some(Wait *wait, WaitEnd end);

static StreamRepair *repair_of(Stream *stream) {
    if (stream->parts->repair)
        return stream->parts->repair;
    StreamRepair *repair = stream->parts->repair = mem_zalloc(sizeof *repair);
    repair->stream = stream;
    repair->fetch.done = on_fetched;
    link_init(&repair->fetch.link);
    repair->probe.done = probe;
    link_init(&repair->probe.link);
    repair->verify.done = verify_some;
    link_init(&repair->verify.link);
    timer_init(&repair->timer, on_timer);
    return repair;
}

void stream_repair_free(Stream *stream) {
    StreamRepair *repair = stream->parts->repair;
    if (!repair)
        return;
    timer_cancel(stream->group.home, &repair->timer);
    wait_cancel(&repair->fetch);
    wait_cancel(&repair->probe);
    wait_cancel(&repair->verify);
    vec_done(&repair->survivors);
    vec_done(&repair->wanted);
    vec_done(&repair->lacking);
    buf_done(&repair->request);
    moved_writer_done(&repair->reply);
    mem_free(repair);
}

static void run_in(StreamRepair *repair, uint64_t ms) {
    timer_set(repair->stream->group.home, &repair->timer, clock_mono_ns() + ms * NS_PER_MS);
}

/* --- asking --- */

static size_t count_voters(const Stream *stream) {
    ConsensusMember members[MEMBERS_MAX];
    size_t count = journal_members(&stream->group, members, MEMBERS_MAX), voters = 0;
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++)
        voters += !members[i].is_learner;
    return voters;
}

static bool is_lacking(const StreamRepair *repair, uint64_t replica) {
    for (size_t i = 0; i < repair->lacking.len; i++)
        if (repair->lacking.at[i] == replica)
            return true;
    return false;
}

static bool are_all_lacking(const StreamRepair *repair) {
    const JournalGroup *group = &repair->stream->group;
    ConsensusMember members[MEMBERS_MAX];
    size_t count = journal_members(group, members, MEMBERS_MAX);
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++)
        if (!members[i].is_learner && members[i].replica != journal_replica(group) &&
            !is_lacking(repair, members[i].replica))
            return false;
    return true;
}

void stream_repair_start(Stream *stream, uint64_t seq) {
    if (stream->parts->repair)
        stream->parts->repair->are_dues_kept = false;
    bool has_survivors = stream->parts->repair && stream->parts->repair->survivors.len;
    if (!stream->state.damaged || (count_voters(stream) < 2 && !has_survivors))
        return;
    StreamRepair *repair = repair_of(stream);
    if (seq) {
        vec_push(&repair->wanted, seq);
        repair->probe_seq = seq + 1;
        repair->probes_left = PROBES;
        if (!link_is_listed(&repair->probe.link))
            stream_wait_for_turn(stream, &repair->probe);
    } else {
        repair->scan_seq = 1;
    }
    repair->tries = 0;
    if (stream->is_repairing)
        return;
    stream->is_repairing = stream->may_be_repaired = true;
    run_in(repair, 0);
}

uint64_t stream_repair_keep_dues(Stream *stream) {
    Expiry *expiry = &stream->parts->expiry;
    if (!stream->state.damaged && !stream->parts->repair)
        return 0;
    StreamRepair *repair = repair_of(stream);
    for (size_t i = 0; stream->state.damaged && !repair->are_dues_kept && i < expiry->ttls.len;
         i++) {
        const TtlDue due = expiry->ttls.heap[i];
        const MsgSlot *slot = msg_index_get(stream->index, due.seq);
        if (!slot || !(slot->size & MSG_DAMAGED) || !(slot->size & MSG_HAS_TTL) ||
            due.due_ns <= 0 || map64_get(&expiry->given, due.seq))
            continue;
        map64_put(&expiry->given, due.seq, (void *)(intptr_t)due.due_ns);
        repair->kept_dues++;
    }
    repair->are_dues_kept = true;
    return repair->kept_dues;
}

void stream_repair_all(Stream *stream, const char *why) {
    if (count_voters(stream) > 2)
        journal_refill(&stream->group, why);
}

/* Reads one message a turn, which marks it if it is damaged. */
static void probe(Wait *wait, WaitEnd end) {
    StreamRepair *repair = CONTAINER_OF(wait, StreamRepair, probe);
    Stream *stream = repair->stream;
    uint64_t seq = msg_index_next(stream->index, repair->probe_seq);
    StoredMsg msg;
    if (end != WAIT_READY || !seq || !repair->probes_left)
        return;
    Status status = stream_read(stream, seq, &msg);
    if (status == OK)
        stored_msg_done(&msg);
    wait_cancel(wait);
    if (status == ERR_AGAIN && !stream_is_damaged(stream, seq)) {
        stream_fetch(stream, seq, wait);
        return;
    }
    repair->probe_seq = seq + 1;
    repair->probes_left--;
    stream_wait_for_turn(stream, wait);
}

/* Reading marks a damaged message, and starts its repair. */
static void verify_some(Wait *wait, WaitEnd end) {
    StreamRepair *repair = CONTAINER_OF(wait, StreamRepair, verify);
    Stream *stream = repair->stream;
    for (unsigned n = 0; end == WAIT_READY && n < VERIFIED_PER_TURN; n++) {
        uint64_t seq = repair->verify_seq = msg_index_next(stream->index, repair->verify_seq);
        StoredMsg msg;
        if (!seq)
            return;
        Status status = stream_read(stream, seq, &msg);
        if (status == OK)
            stored_msg_done(&msg);
        if (status == ERR_AGAIN && !stream_is_damaged(stream, seq)) {
            stream_fetch(stream, seq, wait);
            return;
        }
        repair->verify_seq++;
    }
    if (end == WAIT_READY)
        stream_wait_for_turn(stream, wait);
}

bool stream_repair_verify(Stream *stream, uint32_t rescue, const uint64_t *survivors,
                          size_t count) {
    StreamRepair *repair = repair_of(stream);
    vec_clear(&repair->survivors);
    for (size_t i = 0; i < count; i++)
        vec_push(&repair->survivors, survivors[i]);
    if (count && repair->rescue != rescue) {
        repair->rescue = rescue;
        repair->verify_seq = 1;
        stream_repair_start(stream, 0); /* what is known to be damaged */
    }
    if (count && repair->verify_seq && !link_is_listed(&repair->verify.link))
        stream_wait_for_turn(stream, &repair->verify);
    if (count && (repair->verify_seq || stream->is_repairing))
        return false;
    wait_cancel(&repair->verify);
    vec_clear(&repair->survivors);
    return true;
}

static void scan_some(StreamRepair *repair) {
    Stream *stream = repair->stream;
    MsgScan scan;
    uint64_t seq = 0;
    const MsgSlot *slot = NULL;
    bool is_index_lost = false;
    msg_scan_up(&scan, stream->index, repair->scan_seq);
    for (unsigned n = 0; n < SLOTS_PER_TURN && (slot = msg_scan_next_up(&scan, &seq)); n++) {
        if (slot->size & MSG_DAMAGED && !(slot->size & MSG_UNSEEN))
            vec_push(&repair->wanted, seq);
        else if (slot->size & MSG_DAMAGED && slot->place)
            is_index_lost = true;
    }
    repair->scan_seq = slot ? seq + 1 : 0;
    if (is_index_lost)
        stream_repair_all(stream, "messages are lost together with their index file");
}

/* Leaves only damaged ones among those of the next request; returns how many these are. */
static size_t next_request(StreamRepair *repair) {
    size_t count = 0;
    for (size_t i = repair->wanted.len; i-- > 0 && count < SEQS_PER_REQUEST;) {
        if (stream_is_damaged(repair->stream, repair->wanted.at[i]))
            count++;
        else
            vec_remove_ordered(&repair->wanted, i);
    }
    return count;
}

static void ask(StreamRepair *repair, size_t count) {
    Buf seqs = {0};
    vec_clear(&repair->lacking);
    for (size_t i = repair->wanted.len - count; i < repair->wanted.len; i++)
        packed_write_u64(&seqs, repair->wanted.at[i]);
    const Record request = {.type = RECORD_SKIP, .payload = buf_slice(&seqs)};
    journal_tell(&repair->stream->group, 0, &request);
    for (size_t i = 0; i < repair->survivors.len; i++)
        journal_tell(&repair->stream->group, repair->survivors.at[i], &request);
    buf_done(&seqs);
}

static void release_gets(Stream *stream) {
    stream->is_repairing = false;
    stream_wake_for_repair(stream);
}

static void release_all(Stream *stream) {
    stream->may_be_repaired = false;
    release_gets(stream);
}

/* Each damaged message has been asked for. */
static void end_pass(StreamRepair *repair) {
    Stream *stream = repair->stream;
    bool do_consumers_wait = repair->is_unanswered && stream->may_be_repaired;
    repair->is_unanswered = false;
    repair->scan_seq = 1;
    run_in(repair, do_consumers_wait ? RESCAN_FOR_CONSUMERS_MS : RESCAN_MS);
    if (do_consumers_wait)
        release_gets(stream);
    else
        release_all(stream);
}

static void give_up_request(StreamRepair *repair, size_t count) {
    Stream *stream = repair->stream;
    bool is_unanswered = !are_all_lacking(repair);
    if (is_unanswered && stream->is_repairing)
        LOG_WARNING("damaged messages wait for a replica that does not answer",
                    "stream=%.*s messages=%llu", SLICE_ARG(stream_name(stream)),
                    (unsigned long long)stream->state.damaged);
    repair->is_unanswered |= is_unanswered;
    repair->wanted.len -= count;
    repair->tries = 0;
    run_in(repair, 0);
    release_gets(stream);
}

static void on_timer(Timer *timer) {
    StreamRepair *repair = CONTAINER_OF(timer, StreamRepair, timer);
    Stream *stream = repair->stream;
    size_t count = next_request(repair);
    if (!stream->group.replica || !stream->state.damaged) {
        repair->scan_seq = 0;
        repair->is_unanswered = false;
        release_all(stream);
    } else if (count && repair->tries++ < TRIES_MAX) {
        ask(repair, count);
        run_in(repair, RETRY_MS);
    } else if (count) {
        give_up_request(repair, count);
    } else if (repair->scan_seq) {
        scan_some(repair);
        run_in(repair, 0);
    } else {
        end_pass(repair);
    }
}

/* --- answering --- */

static void answer(StreamRepair *repair) {
    Stream *stream = repair->stream;
    size_t max = journal_chunk_bytes(stream->js->journal);
    Slice rest = repair->unread;
    uint64_t seq;
    for (; repair->reply.records.len < max && packed_read_u64(&rest, &seq); repair->unread = rest) {
        StoredMsg msg;
        Status status = stream_read(stream, seq, &msg);
        if (status == OK) {
            stream_fill_add(stream, &msg, &repair->reply);
            stored_msg_done(&msg);
        } else if (status == ERR_AGAIN && !stream_is_damaged(stream, seq)) {
            stream_fetch(stream, seq, &repair->fetch);
            return;
        }
        repair->is_reply_unsure |= status == ERR_IO || seq > stream->state.last_seq;
    }
    const Record reply = moved_writer_record(&repair->reply);
    if ((repair->reply.count || !repair->is_reply_unsure) && stream->group.replica)
        journal_tell(&stream->group, repair->asker, &reply);
    moved_writer_clear(&repair->reply);
}

static void on_fetched(Wait *wait, WaitEnd end) {
    if (end == WAIT_READY)
        answer(CONTAINER_OF(wait, StreamRepair, fetch));
}

static void on_request(StreamRepair *repair, uint64_t from, Slice seqs) {
    if (link_is_listed(&repair->fetch.link))
        return; /* it asks again */
    repair->asker = from;
    repair->is_reply_unsure = false;
    buf_clear(&repair->request);
    buf_append(&repair->request, seqs);
    repair->unread = buf_slice(&repair->request);
    answer(repair);
}

/* --- storing --- */

/* NULL unless seq is damaged here and the index describes this message. */
static const MsgSlot *slot_for(const Stream *stream, uint64_t seq, const Record *message) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    bool fits = slot && (slot->size & (MSG_DAMAGED | MSG_UNSEEN)) == MSG_DAMAGED &&
                (slot->size & MSG_LEN_MASK) == message->headers.len + message->payload.len &&
                slot->time_ns == message->time_ns &&
                slice_equal(stream_slot_subject(stream, slot), message->subject);
    return fits ? slot : NULL;
}

/* In the form that the slot expects. */
static void add_for_slot(const MovedMember *member, const MsgSlot *slot, MovedWriter *writer) {
    Record record = member->record;
    Buf payload = {0};
    if (slot->size & MSG_IS_COPY) {
        source_entry_write(&payload, &(SourceEntry){.seq = member->seq, .time_ns = record.time_ns});
        buf_append(&payload, record.payload);
        record.type = RECORD_COPY;
        record.payload = buf_slice(&payload);
    }
    moved_writer_add_new(writer, member->seq, &record);
    buf_done(&payload);
}

static void on_reply(StreamRepair *repair, uint64_t from, const Record *reply) {
    Stream *stream = repair->stream;
    MovedWriter writer = {0};
    MovedScan scan;
    MovedMember member;
    moved_scan(&scan, reply, 0);
    while (moved_next(&scan, false, &member)) {
        const MsgSlot *slot = slot_for(stream, member.seq, &member.record);
        if (slot && stream_fill_is_message(stream, &member.record))
            add_for_slot(&member, slot, &writer);
    }
    const Record note = moved_writer_record(&writer);
    repair->is_writing = writer.count > 0;
    if (repair->is_writing)
        journal_note(stream->js->journal, &stream->group, &note,
                     &(ProposalContext){.kind = PROPOSED_REPAIR}, true);
    else if (!is_lacking(repair, from))
        vec_push(&repair->lacking, from);
    moved_writer_done(&writer);
}

void stream_repair_on_told(JournalGroup *group, uint64_t from, const Record *record) {
    StreamRepair *repair = repair_of((Stream *)group);
    if (record->type == RECORD_SKIP)
        on_request(repair, from, record->payload);
    else if (record->type == RECORD_MOVED && !repair->is_writing)
        on_reply(repair, from, record);
}

static void replace(Stream *stream, const MovedMember *member, MsgSlot slot) {
    const Record *message = &member->record;
    uint64_t bytes = stream_live_bytes(message->subject.len, slot.place, slot.size);
    if (slot.place & MSG_REF)
        stream_blob_dropped(stream, member->seq);
    msg_index_move(stream->index, member->seq, member->place, bytes, member->bytes);
    stream_note_drop(stream, slot.place & ~MSG_REF, bytes);
    log_add_live(journal_log(stream->js->journal), member->place, member->bytes);
    if (slot.size & MSG_HAS_TTL && message->headers.len) { /* a fill may not have known when */
        PubHeaders ask;
        pub_headers_parse(message->headers, &ask);
        ttl_queue_push(&stream->parts->expiry.ttls,
                       stream_ttl_flags(&ask, slot.time_ns, &(uint32_t){0}), member->seq);
    }
    stream_mark_whole(stream, member->seq);
}

void stream_repair_apply(Stream *stream, const Record *note, LogPosition place) {
    StreamRepair *repair = repair_of(stream);
    MovedScan scan;
    MovedMember member;
    size_t count = 0;
    repair->is_writing = false;
    if (!place)
        return;
    moved_scan(&scan, note, place);
    while (moved_next(&scan, false, &member) && stream_unwrap(&member.record, &(uint64_t){0})) {
        const MsgSlot *slot = slot_for(stream, member.seq, &member.record);
        if (!slot || member.bytes != stream_record_bytes(member.record.subject.len, slot->size))
            continue;
        replace(stream, &member, *slot);
        count++;
    }
    LOG_INFO("damaged messages repaired from another replica", "stream=%.*s messages=%zu left=%llu",
             SLICE_ARG(stream_name(stream)), count, (unsigned long long)stream->state.damaged);
    repair->tries = 0;
    run_in(repair, 0);
    stream_wake_for_repair(stream);
}
