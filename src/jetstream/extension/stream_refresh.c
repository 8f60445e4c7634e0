/* RECORD_REFRESH: subject: the key; payload, little endian: u64 seq, i64 ttl in ns (-1: never; 0: a
 * lease's own), then what a lease is bound to from now on. With REFRESH_KEEPS_LEASES it has no
 * subject and no payload, and the stream keeps its leases from then on (lease_ops.h). */
#include "jetstream/extension/stream_refresh.h"

#include <string.h>

#include "base/bytes.h"
#include "base/log.h"
#include "jetstream/extension/lease.h"
#include "stream/call/call.h"
#include "stream/consumer/touch_feed.h"
#include "stream/write/expiry/overdue_write.h"

enum { REFRESH_BYTES = 16 };
enum { REFRESH_KEEPS_LEASES = 0x01 }; /* Record.flags */

static void propose(Stream *stream, const RefreshRequest *request, int64_t now_ns, ApiCall *call) {
    ASSERT_HOME(&stream->group);
    char numbers[REFRESH_BYTES];
    Buf payload = {0};
    bytes_put_u64(numbers, request->seq);
    bytes_put_u64(numbers + 8, (uint64_t)request->ttl_ns);
    buf_append_bytes(&payload, numbers, sizeof numbers);
    buf_append(&payload, request->bind);
    Record draft = {.type = RECORD_REFRESH,
                    .time_ns = now_ns,
                    .subject = request->subject,
                    .payload = buf_slice(&payload)};
    ProposalContext context = {.kind = PROPOSED_CALL, .pointer = call};
    journal_append(stream->js->journal, &stream->group, &draft, &context, true);
    buf_done(&payload);
}

void stream_propose_refresh(Stream *stream, const RefreshRequest *request, ApiCall *call) {
    const int64_t now_ns = stream_clock(stream);
    overdue_expire_subject(stream, request->subject, now_ns);
    propose(stream, request, now_ns, call);
}

void stream_propose_due(Stream *stream, Slice subject, uint64_t seq, int64_t due_ns) {
    const int64_t now_ns = stream_clock(stream);
    RefreshRequest request = {.subject = subject, .seq = seq, .ttl_ns = REFRESH_NEVER};
    if (due_ns != INT64_MAX)
        request.ttl_ns = due_ns > now_ns ? due_ns - now_ns : 1;
    propose(stream, &request, now_ns, NULL);
}

void stream_propose_keeping(Stream *stream, int64_t time_ns) {
    if (stream_keeps_leases(stream) || !jetstream_has_level(stream->js, LIMITS_LEVEL))
        return;
    Record draft = {.type = RECORD_REFRESH, .flags = REFRESH_KEEPS_LEASES, .time_ns = time_ns};
    journal_append(stream->js->journal, &stream->group, &draft,
                   &(ProposalContext){.kind = PROPOSED_CALL}, true);
}

static ApiError check(Stream *stream, const Record *record, Arena *texts, uint64_t *out_seq) {
    uint64_t seq = stream_last_of(stream, record->subject);
    const MsgSlot *slot = seq ? msg_index_get(stream->index, seq) : NULL;

    if (stream->config->sealed)
        return api_error(JSStreamSealedErr);
    if (record->payload.len < REFRESH_BYTES)
        return api_error(JSBadRequestErr);
    uint64_t expected = bytes_get_u64(record->payload.ptr);
    if (expected && expected != seq)
        return lease_wrong_last(texts, seq);
    if (!slot || slot->is_tombstone)
        return api_error(JSNoMessageFoundErr);
    int64_t ttl_ns = (int64_t)bytes_get_u64(record->payload.ptr + 8);
    bool is_lease = lease_find(stream, seq) != NULL;
    bool has_bind = record->payload.len > REFRESH_BYTES;
    if (is_lease ? ttl_ns < 0 : has_bind || ttl_ns == REFRESH_AS_BEFORE)
        return api_error(JSMessageTTLInvalidErr);
    if (!is_lease && !stream->config->allow_msg_ttl)
        return api_error(JSMessageTTLDisabledErr);
    *out_seq = seq;
    return API_OK;
}

static void answer(Stream *stream, ApiCall *call, uint64_t seq, int64_t due_ns) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    int64_t max_age_ns = stream_is_kept_lease(stream, seq) ? 0 : stream->config->max_age_ns;
    if (!(slot->size & MSG_NEVER) && max_age_ns > 0 && slot->time_ns <= INT64_MAX - max_age_ns &&
        slot->time_ns + max_age_ns < due_ns)
        due_ns = slot->time_ns + max_age_ns;
    Buf out;
    api_begin(call, &out);
    buf_append_lit(&out, ",\"success\":true,\"seq\":");
    buf_append_u64(&out, seq);
    if (due_ns != INT64_MAX) {
        buf_append_lit(&out, ",\"expires\":\"");
        time_write(&out, due_ns);
        buf_append_char(&out, '"');
    }
    api_finish(call, &out);
}

void stream_apply_refresh(Stream *stream, const Record *record, ApiCall *call) {
    if (record->flags & REFRESH_KEEPS_LEASES) {
        if (stream->is_started && !stream_keeps_leases(stream) && stream->js->leases->count(stream))
            LOG_INFO("stream keeps its leases beyond its limits from now on",
                     "account=%.*s stream=%.*s", SLICE_ARG(account_name(stream->account)),
                     SLICE_ARG(stream_name(stream)));
        stream_begin_keeping_leases(stream);
        return;
    }
    uint64_t seq = 0;
    ApiError error = check(stream, record, call ? stream->group.home->turn : NULL, &seq);
    if (api_failed(error)) {
        if (call)
            api_reply_error(call, error);
        return;
    }
    int64_t ttl_ns = (int64_t)bytes_get_u64(record->payload.ptr + 8);
    Lease *lease = lease_find(stream, seq);
    if (lease) {
        lease_refresh(lease, record->time_ns, ttl_ns,
                      slice_from_at(record->payload, REFRESH_BYTES));
        if (call)
            answer(stream, call, seq, lease->bind.len ? INT64_MAX : lease->due_ns);
        return;
    }
    int64_t due_ns = ttl_ns < 0 || record->time_ns > INT64_MAX - 1 - ttl_ns
                         ? INT64_MAX
                         : record->time_ns + ttl_ns;
    stream_set_due(stream, seq, due_ns);
    touch_feeds_on_touch(stream, seq);
    if (call)
        answer(stream, call, seq, due_ns);
}
