/* A transaction's part on the home of one stream: decides it, then stores or drops it. */
#include "jetstream/extension/stream_txn.h"
#include "stream/lifecycle/stream_offline.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/expiry/overdue_write.h"
#include "stream/write/loss/stream_outcome.h"
#include "stream/write/purge/delete_marker.h"
#include "stream/write/usage.h"

static Stream *stream_of(const Worker *here, const TxnPart *part) {
    return map64_get(&((JetStream *)here->jetstream)->streams, part->group);
}

static void came_back(Worker *here, Mail *mail) {
    TxnPart *part = (TxnPart *)mail;
    (void)here;
    part->back(part);
}

static void send_back(TxnPart *part) {
    part->mail.arrive = came_back;
    worker_post(part->home, part->from, &part->mail);
}

/* --- hold --- */

static void fail(TxnPart *part, const TxnOp *op, ApiError error, uint64_t current_seq) {
    part->error_code = error.code;
    part->error_http = error.http;
    buf_append(&part->error_text, error.text);
    part->failed_number = op->number;
    part->current_seq = current_seq;
}

static void draft_members(Stream *stream, TxnPart *part) {
    for (const TxnOp *op = part->ops; op < part->ops + part->op_count && !part->error_code; op++) {
        Record member;
        if (!op->is_write)
            continue;
        const ApiError error = txn_draft_member(stream, op, &part->author, part->time_ns, &member);
        if (api_failed(error))
            fail(part, op, error, op->seq);
        else
            record_append(&part->members, &member);
    }
}

static void decide_ops(Stream *stream, TxnPart *part, const Record *entry) {
    BatchView view;
    size_t at = 0;

    batch_view_init(&view, part->op_count);
    for (TxnOp *op = part->ops; op < part->ops + part->op_count && !part->error_code; op++) {
        const uint64_t stored_before = view.messages;
        Record member = {0};
        if (op->is_write && batch_next_member(entry, 0, &at, &member, &(LogPosition){0}))
            member.flags |= entry->flags;
        const ApiError error = txn_decide_op(stream, op, &member, &view, stream->group.home->turn);
        if (api_failed(error))
            fail(part, op, error, op->seq);
        else if (view.messages > stored_before && !part->is_delete)
            part->bytes += usage_of_record(stream, &member);
    }
    batch_view_done(&view);
}

/* Nothing is in flight and nothing can come in: the state is what it will be when it is stored. */
static void agree(JournalGroup *group, void *cookie) {
    Stream *stream = (Stream *)group;
    TxnPart *part = cookie;

    stream_expire_quietly(stream, part->time_ns);
    part->last_seq = stream_used_seq(stream);
    if (group->offline)
        fail(part, &part->ops[0], stream_offline_error(stream), 0);
    draft_members(stream, part);
    Record entry = {.type = RECORD_TXN, .payload = buf_slice(&part->members)};
    entry.flags = delete_marker_flag_of_batch(stream, &entry);
    part->is_delete = record_is_delete(&entry);
    part->is_memory = stream->group.is_memory;
    decide_ops(stream, part, &entry);
    if (!part->error_code && part->members.len) {
        ApiError error = stream_check_server(stream, &entry);
        if (api_failed(error))
            fail(part, &part->ops[0], error, 0);
    }
    send_back(part);
}

static void on_hold(Worker *here, Mail *mail) {
    TxnPart *part = (TxnPart *)mail;
    Stream *stream = stream_of(here, part);
    if (!stream || journal_is_paused(&stream->group) || !stream->is_started) {
        fail(part, &part->ops[0], api_error(JSStreamNotFoundErr), 0);
        send_back(part);
        return;
    }
    part->is_held = true;
    part->time_ns = stream_clock(stream);
    for (size_t i = 0; i < part->op_count; i++)
        overdue_expire_subject(stream, part->ops[i].subject, part->time_ns);
    journal_pause(stream->js->journal, &stream->group, agree, part);
}

void txn_part_hold(TxnPart *part) {
    part->mail.arrive = on_hold;
    worker_post(part->from, part->home, &part->mail);
}

/* --- let go --- */

static void release(Worker *here, TxnPart *part) {
    Stream *stream = part->is_held ? stream_of(here, part) : NULL;
    part->is_held = false;
    if (!stream)
        return;
    journal_resume(stream->js->journal, &stream->group);
    stream_wake(stream);
    stream_expiry_arm(stream);
}

static void on_let_go(Worker *here, Mail *mail) {
    TxnPart *part = (TxnPart *)mail;
    release(here, part);
    send_back(part);
}

void txn_part_let_go(TxnPart *part) {
    part->mail.arrive = on_let_go;
    worker_post(part->from, part->home, &part->mail);
}

/* --- store --- */

static void store_part(Worker *here, TxnPart *part) {
    Stream *stream = stream_of(here, part);
    if (stream)
        stream_txn_store(stream, part->index, part->stored, part->place + part->members_at,
                         part->owner);
    release(here, part);
}

static void on_store(Worker *here, Mail *mail) {
    TxnPart *part = (TxnPart *)mail;
    store_part(here, part);
    send_back(part);
}

void txn_part_store(TxnPart *part) {
    if (part->home == part->from) {
        store_part(part->home, part);
        part->back(part);
        return;
    }
    part->mail.arrive = on_store;
    worker_post(part->from, part->home, &part->mail);
}
