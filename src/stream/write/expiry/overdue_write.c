#include "stream/write/expiry/overdue_write.h"

#include "proto/subject.h"
#include "stream/index/packed.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/txn_entry.h"
#include "stream/write/entry_blocks.h"
#include "stream/write/expired.h"
#include "stream/write/expiry/expiry_entry.h"
#include "stream/write/stream_parts.h"

/* Below the level, one entry removes all that is due, and writes follow it. */
static bool may_have_overdue(Stream *stream, int64_t now_ns) {
    const Expiry *expiry = &stream->parts->expiry;

    if (!stream_has_markers(stream) || (!expiry->is_in_flight && expiry->due_ns > now_ns))
        return false;
    return jetstream_has_level(stream->js, CAPACITY_LEVEL) && !stream->group.offline &&
           (!expiry_has_blocks(stream, now_ns, 0) || stream_has_expired(stream));
}

/* For a write that depends on more than one message. It then waits for the whole expiry. */
static void expire_all(Stream *stream, int64_t now_ns) {
    stream_propose_expiry(stream, now_ns, 0, (Slice){0});
}

/* Only the headers tell a message's TTL. The order of writes cannot wait for a fetch, so this reads
 * the disk. */
static Expired check_expired(Stream *stream, uint64_t seq, int64_t now_ns) {
    Expired expired = stream_is_expired(stream, seq);
    StoredMsg msg;

    if (expired != EXPIRED_MAYBE || stream_read_now(stream, seq, &msg) != OK)
        return expired;
    expired = stream_expires_at(stream, seq, msg.headers) <= now_ns ? EXPIRED_YES : EXPIRED_NO;
    stored_msg_done(&msg);
    return expired;
}

static void expire_subject(Stream *stream, Slice subject, int64_t now_ns) {
    const SubjectEntry *entry = subject_index_live(&stream->subjects, subject);

    if (!entry)
        return;
    const uint64_t seq = entry->last;
    const bool takes_all = entry->count == 1 || stream_is_bucket(stream);
    const Expired expired = check_expired(stream, seq, now_ns);
    if (expired == EXPIRED_YES && takes_all)
        expiry_propose_one(stream, seq, stream_is_aged(stream, seq, now_ns), now_ns);
    else if (expired != EXPIRED_NO)
        expire_all(stream, now_ns);
}

/* A plain put replaces an overdue value like any other. */
static void expire_for_message(Stream *stream, Slice subject, const PubHeaders *ask,
                               int64_t now_ns) {
    if (ask || stream->config->discard_new_per_subject)
        expire_subject(stream, subject, now_ns);
    if (!ask || !ask->expected_subject.len || slice_equal(ask->expected_subject, subject))
        return;
    if (subject_is_literal(ask->expected_subject))
        expire_subject(stream, ask->expected_subject, now_ns);
    else
        expire_all(stream, now_ns);
}

void overdue_expire_subject(Stream *stream, Slice subject, int64_t now_ns) {
    if (may_have_overdue(stream, now_ns))
        expire_subject(stream, subject, now_ns);
}

void overdue_expire_for_publish(Stream *stream, const Record *draft, const PubHeaders *ask) {
    if ((ask || stream->config->discard_new_per_subject) &&
        may_have_overdue(stream, draft->time_ns))
        expire_for_message(stream, draft->subject, ask, draft->time_ns);
}

/* An operation that writes has the subject of its message. */
static void expire_for_checks(Stream *stream, const Record *draft) {
    Slice ops = draft->headers;
    TxnChain chain;
    TxnOp op;
    uint64_t count;

    if ((draft->type == RECORD_TXN_PART && !txn_chain_read(&ops, &chain)) ||
        !packed_read_u64(&ops, &count))
        return;
    for (; count && txn_op_read(&ops, &op); count--)
        if (op.subject.len)
            expire_subject(stream, op.subject, draft->time_ns);
}

void overdue_expire_for_batch(Stream *stream, const Record *draft) {
    const bool is_txn = draft->type != RECORD_BATCH;
    Record member;
    PubHeaders ask;

    /* The server's own commits of objects have read what they replace as a get does, and expect
     * the sequences that are stored. */
    if ((is_txn && stream_is_object_store(stream)) || !may_have_overdue(stream, draft->time_ns))
        return;
    if (is_txn)
        expire_for_checks(stream, draft);
    for (size_t at = 0; batch_next_member(draft, 0, &at, &member, &(LogPosition){0});) {
        pub_headers_parse(member.headers, &ask);
        expire_for_message(stream, member.subject, &ask, draft->time_ns);
    }
}
