#include "stream/write/replica/stream_repair.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/raft/replica.h"
#include "journal/raft/snapshot.h"
#include "stream/index/packed.h"
#include "stream/message/stream_wait.h"
#include "stream/write/replica/stream_repair_private.h"
#include "stream/write/stream_parts.h"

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
    MEMBERS_MAX = 16,
};

static void on_timer(Timer *timer);
static void on_check_turn(Wait *wait, WaitEnd end);

StreamRepair *repair_of(Stream *stream) {
    if (stream->parts->repair)
        return stream->parts->repair;
    StreamRepair *repair = stream->parts->repair = mem_zalloc(sizeof *repair);
    repair->stream = stream;
    repair->fetch.done = repair_on_fetched;
    link_init(&repair->fetch.link);
    repair->probe.done = repair_probe;
    link_init(&repair->probe.link);
    repair->verify.done = repair_verify_some;
    link_init(&repair->verify.link);
    repair->check.done = on_check_turn;
    link_init(&repair->check.link);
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
    wait_cancel(&repair->check);
    vec_done(&repair->survivors);
    vec_done(&repair->wanted);
    vec_done(&repair->lacking);
    buf_done(&repair->request);
    moved_writer_done(&repair->reply);
    mem_free(repair);
}

void repair_run_in(StreamRepair *repair, uint64_t ms) {
    timer_set(repair->stream->group.home, &repair->timer, clock_mono_ns() + ms * NS_PER_MS);
}

/* but: a replica that does not count; 0: all do. */
static size_t count_voters(const Stream *stream, uint64_t but) {
    ConsensusMember members[MEMBERS_MAX];
    size_t count = journal_members(&stream->group, members, MEMBERS_MAX), voters = 0;
    for (size_t i = 0; i < count && i < MEMBERS_MAX; i++)
        voters += !members[i].is_learner && members[i].replica != but;
    return voters;
}

bool repair_is_lacking(const StreamRepair *repair, uint64_t replica) {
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
            !repair_is_lacking(repair, members[i].replica))
            return false;
    return true;
}

/* This replica may be a learner, which a snapshot has given damaged messages. */
static bool has_somebody_to_ask(const Stream *stream) {
    return (stream->parts->repair && stream->parts->repair->survivors.len) ||
           (stream->group.replica && count_voters(stream, journal_replica(&stream->group)) > 0);
}

void stream_repair_start(Stream *stream, uint64_t seq) {
    if (stream->parts->repair)
        stream->parts->repair->are_dues_kept = false;
    if (!stream->state.damaged || !has_somebody_to_ask(stream))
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
    repair_run_in(repair, 0);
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

bool stream_repair_may_want_snapshot(const Stream *stream) {
    return count_voters(stream, 0) > 2;
}

void stream_repair_all(Stream *stream, const char *why) {
    if (stream_repair_may_want_snapshot(stream))
        journal_want_whole_snapshot(&stream->group, why);
}

static const char beyond_repair[] = "messages are lost together with their index file";

/* The index knew only its place, so it cannot tell whether another replica's message fits. */
static bool is_beyond_repair(const MsgSlot *slot) {
    return slot->size & MSG_DAMAGED && slot->size & MSG_UNSEEN && slot->place;
}

/* Only a start finds messages beyond repair, so what a check has passed needs no second look. */
static Status check_some(StreamRepair *repair) {
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;
    msg_scan_up(&scan, repair->stream->index, repair->checked_seq + 1);
    for (unsigned n = 0; n < SLOTS_PER_TURN; n++) {
        if (!(slot = msg_scan_next_up(&scan, &seq)))
            return OK;
        if (is_beyond_repair(slot))
            return ERR_CORRUPT;
        repair->checked_seq = seq;
    }
    stream_wait_for_turn(repair->stream, &repair->check);
    return ERR_BUSY;
}

static void on_check_turn(Wait *wait, WaitEnd end) {
    if (end == WAIT_READY)
        (void)check_some(CONTAINER_OF(wait, StreamRepair, check));
}

Status stream_repair_check(Stream *stream) {
    if (!stream->state.damaged)
        return OK;
    StreamRepair *repair = repair_of(stream);
    return link_is_listed(&repair->check.link) ? ERR_BUSY : check_some(repair);
}

void stream_repair_after_recovery(Stream *stream) {
    MsgScan scan;
    uint64_t seq, left = stream->state.damaged;
    if (!left || !stream->group.replica || journal_is_damaged(&stream->group) ||
        !stream_repair_may_want_snapshot(stream))
        return;
    msg_scan_up(&scan, stream->index, 0);
    for (const MsgSlot *slot; left && (slot = msg_scan_next_up(&scan, &seq)) != NULL;) {
        if (is_beyond_repair(slot)) {
            stream_repair_all(stream, beyond_repair);
            return;
        }
        left -= (slot->size & MSG_DAMAGED) != 0;
    }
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
        is_index_lost |= is_beyond_repair(slot);
    }
    repair->scan_seq = slot ? seq + 1 : 0;
    if (is_index_lost)
        stream_repair_all(stream, beyond_repair);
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
    repair_run_in(repair, do_consumers_wait ? RESCAN_FOR_CONSUMERS_MS : RESCAN_MS);
    if (do_consumers_wait)
        release_gets(stream);
    else
        release_all(stream);
}

static void give_up_request(StreamRepair *repair, size_t count) {
    Stream *stream = repair->stream;
    bool is_unanswered = !are_all_lacking(repair);
    if (is_unanswered && stream->is_repairing)
        LOG_WARNING(
            "damaged messages wait for a replica that does not answer",
            "account=%.*s stream=%.*s messages=%llu "
            "next=\"start its server; removing that peer or deleting the messages gives them up\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            (unsigned long long)stream->state.damaged);
    repair->is_unanswered |= is_unanswered;
    repair->wanted.len -= count;
    repair->tries = 0;
    repair_run_in(repair, 0);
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
        repair_run_in(repair, RETRY_MS);
    } else if (count) {
        give_up_request(repair, count);
    } else if (repair->scan_seq) {
        scan_some(repair);
        repair_run_in(repair, 0);
    } else {
        end_pass(repair);
    }
}

void stream_repair_on_told(JournalGroup *group, uint64_t from, const Record *record) {
    StreamRepair *repair = repair_of((Stream *)group);
    if (record->type == RECORD_SKIP)
        repair_on_request(repair, from, record->payload);
    else if (record->type == RECORD_MOVED && !repair->is_writing)
        repair_on_reply(repair, from, record);
}
