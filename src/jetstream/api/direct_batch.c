#include "jetstream/api/direct_batch.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/api/direct_message.h"
#include "proto/headers.h"
#include "stream/message/large_gets.h"
#include "stream/write/expired.h"

enum {
    /* What a batch sends in one turn; the rest goes in the next one. */
    BATCH_MESSAGES_PER_TURN = 256,
    BATCH_BYTES_PER_TURN = 1024 * 1024,

    /* max_bytes when the request has none: what a client may have pending by default. */
    BATCH_BYTES_DEFAULT = 64 * 1024 * 1024,

    FETCH_TRIES_MAX = 8,
};

typedef enum Progress {
    BATCH_MORE,
    BATCH_DONE,
    BATCH_WAITS,
    BATCH_SEARCHES,
    BATCH_LACKS_MEMORY,
    BATCH_FAILS
} Progress;

static void batch_ready(Wait *wait, WaitEnd end);
static void batch_drained(DrainWait *drain);

static void send_end(DirectBatch *batch) {
    Buf *headers = &batch->api->headers;

    buf_clear(headers);
    header_begin(headers, LIT("204 EOB"));
    header_append_u64(headers, LIT("Nats-Num-Pending"), batch->pending);
    header_append_u64(headers, LIT("Nats-Last-Sequence"), batch->last_sent);
    if (batch->is_multi)
        header_append_u64(headers, LIT("Nats-UpTo-Sequence"), batch->up_to);
    header_end(headers);
    api_send(batch->api, batch->account, batch->reply, buf_slice(headers), (Slice){0});
}

static void send_one(DirectBatch *batch, const StoredMsg *msg) {
    Buf *headers = &batch->api->headers;

    if (batch->no_hdr) {
        api_send_stored(batch->api, batch->account, batch->reply, (Slice){0}, msg->payload,
                        msg->owner);
    } else {
        batch->pending -= batch->pending > 0;
        direct_write_headers(headers, batch->stream, msg);
        header_append_u64(headers, LIT("Nats-Num-Pending"), batch->pending);
        header_append_u64(headers, LIT("Nats-Last-Sequence"), batch->last_sent);
        header_end(headers);
        api_send_stored(batch->api, batch->account, batch->reply, buf_slice(headers), msg->payload,
                        msg->owner);
    }
    batch->last_sent = msg->seq;
    batch->sent++;
    batch->sent_bytes += msg->subject.len + msg->headers.len + msg->payload.len;
}

static bool is_full(const DirectBatch *batch) {
    uint64_t bytes_max = batch->max_bytes > 0 ? (uint64_t)batch->max_bytes : BATCH_BYTES_DEFAULT;

    return (batch->batch < 0 && !batch->is_multi) ||
           (batch->batch > 0 && batch->sent >= (uint64_t)batch->batch) ||
           batch->sent_bytes >= bytes_max;
}

static Filters filters_of(const DirectBatch *batch) {
    return (Filters){&batch->filter, batch->filter.len > 0};
}

/* *out_seq: 0 = no more. False: it takes a search. */
static bool find_next(DirectBatch *batch, uint64_t *out_seq) {
    const Filters filters = filters_of(batch);

    if (batch->is_multi)
        *out_seq = batch->seq_at < batch->seq_count ? batch->seqs[batch->seq_at] : 0;
    else if (batch->has_searched)
        *out_seq = stream_next(batch->stream, &filters, batch->next);
    else
        return stream_next_nearby(batch->stream, &filters, batch->next, out_seq);
    batch->has_searched = false;
    return true;
}

static void step_over(DirectBatch *batch, uint64_t seq) {
    if (batch->is_multi)
        batch->seq_at++;
    else
        batch->next = seq + 1;
    batch->tries = 0;
}

static Progress send_slice(DirectBatch *batch) {
    uint64_t visits = 0, bytes = batch->sent_bytes, seq;

    while (!is_full(batch)) {
        StoredMsg msg;
        if (!find_next(batch, &seq))
            return BATCH_SEARCHES;
        if (seq == 0)
            break;
        if (large_get_must_wait(batch->stream, seq, batch->reply)) {
            batch->next = batch->is_multi ? batch->next : seq;
            return BATCH_LACKS_MEMORY;
        }
        Status status = stream_read_unexpired(batch->stream, seq, &msg);
        if (status == ERR_AGAIN && batch->tries < FETCH_TRIES_MAX) {
            batch->next = batch->is_multi ? batch->next : seq;
            return BATCH_WAITS;
        }
        if (status == OK) {
            large_get_count(batch->stream, &msg);
            send_one(batch, &msg);
            stored_msg_done(&msg);
        } else if (status == ERR_NOT_FOUND || status == ERR_CORRUPT ||
                   stream_is_damaged(batch->stream, seq)) {
            batch->pending -= batch->pending > 0;
            batch->has_missed |= status == ERR_NOT_FOUND;
        } else {
            return BATCH_FAILS; /* the disk may give it later, so it is not skipped */
        }
        step_over(batch, seq);
        if (++visits >= BATCH_MESSAGES_PER_TURN ||
            batch->sent_bytes - bytes >= BATCH_BYTES_PER_TURN)
            return BATCH_MORE;
    }
    return BATCH_DONE;
}

/* One block: the batch, its reply and filter, its sequences. */
static DirectBatch *move_to_heap(DirectBatch *batch) {
    size_t seqs_bytes = (batch->seq_count - batch->seq_at) * sizeof *batch->seqs;

    if (batch->is_on_heap)
        return batch;
    DirectBatch *copy = mem_alloc(sizeof *copy + seqs_bytes + batch->reply.len + batch->filter.len);
    *copy = *batch;
    char *at = (char *)(copy + 1);
    if (seqs_bytes)
        memcpy(at, batch->seqs + batch->seq_at, seqs_bytes);
    copy->seqs = (const uint64_t *)(const void *)at;
    copy->seq_count -= copy->seq_at;
    copy->seq_at = 0;
    at += seqs_bytes;
    memcpy(at, batch->reply.ptr, batch->reply.len);
    copy->reply = slice_from(at, batch->reply.len);
    at += batch->reply.len;
    if (batch->filter.len)
        memcpy(at, batch->filter.ptr, batch->filter.len);
    copy->filter = slice_from(at, batch->filter.len);
    copy->is_on_heap = true;
    copy->wait = (Wait){.done = batch_ready};
    copy->drain = (DrainWait){.drained = batch_drained};
    link_init(&copy->drain.link);
    return copy;
}

static void on_searched(void *cookie) {
    DirectBatch *batch = cookie;

    wait_cancel(&batch->wait);
    batch_ready(&batch->wait, WAIT_READY);
}

/* batch is on the heap. */
static void search_next(DirectBatch *batch) {
    const SearchWanted wanted = {SEARCH_NEXT, filters_of(batch), batch->next};

    batch->search = search_begin(batch->stream, &wanted, on_searched, batch);
    batch->has_searched = true;
    if (search_is_done(batch->search))
        stream_wait_for_turn(batch->stream, &batch->wait);
    else
        stream_wait_for_end(batch->stream, &batch->wait);
}

static void go_on(DirectBatch *batch) {
    Progress progress = send_slice(batch);

    search_free(batch->search);
    batch->search = NULL;
    if (progress == BATCH_DONE || progress == BATCH_FAILS) {
        if (progress == BATCH_DONE && batch->has_missed && !batch->sent &&
            stream_has_expired(batch->stream))
            direct_send_absent(batch->api, batch->stream, batch->reply,
                               batch->is_multi ? LIT("404 No Results")
                                               : LIT("404 Message Not Found"));
        else if (progress == BATCH_DONE)
            send_end(batch);
        else
            direct_send_unread(batch->api, batch->stream, batch->reply);
        if (batch->is_on_heap)
            mem_free(batch);
        return;
    }
    batch = move_to_heap(batch);
    if (progress == BATCH_WAITS) {
        batch->tries++;
        stream_fetch(batch->stream, batch->is_multi ? batch->seqs[batch->seq_at] : batch->next,
                     &batch->wait);
    } else if (progress == BATCH_LACKS_MEMORY) {
        batch->tries = 0;
        large_get_wait(batch->stream, &batch->wait);
    } else if (progress == BATCH_SEARCHES) {
        search_next(batch);
    } else if (bus_is_congested(batch->account, batch->reply)) {
        stream_wait_for_end(batch->stream, &batch->wait);
        bus_wait_for_drain(account_bus(batch->account), &batch->drain);
    } else {
        stream_wait_for_turn(batch->stream, &batch->wait);
    }
}

static void batch_ready(Wait *wait, WaitEnd end) {
    DirectBatch *batch = CONTAINER_OF(wait, DirectBatch, wait);

    if (end == WAIT_READY) {
        go_on(batch);
        return;
    }
    bus_cancel_wait(&batch->drain);
    search_free(batch->search);
    if (end == WAIT_GONE)
        send_end(batch);
    else
        direct_send_interrupted(batch->stream, batch->reply, end);
    mem_free(batch);
}

static void batch_drained(DrainWait *drain) {
    DirectBatch *batch = CONTAINER_OF(drain, DirectBatch, drain);

    if (bus_is_congested(batch->account, batch->reply)) {
        bus_wait_for_drain(account_bus(batch->account), &batch->drain);
        return;
    }
    wait_cancel(&batch->wait);
    go_on(batch);
}

void direct_batch_start(Api *api, Stream *stream, const DirectBatch *asked, Slice reply) {
    DirectBatch batch = *asked;

    batch.api = api;
    batch.stream = stream;
    batch.account = stream->account;
    batch.reply = reply;
    go_on(&batch);
}
