/* Delete and purge: proposed by the API, decided when applied. */
#include "stream/write/stream_purge.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "io/clock.h"
#include "proto/bucket.h"
#include "proto/subject.h"
#include "stream/call/call.h"
#include "stream/call/change_log.h"
#include "stream/write/object/write_receipts.h"
#include "stream/write/purge/purge_walk.h"
#include "stream/write/purge/split_purge.h"
#include "stream/write/stream_author.h"
#include "stream/write/stream_erase.h"
#include "stream/write/stream_parts.h"

enum { DELETE_BYTES = 9, PURGE_BYTES = 16 };

static ApiError error_with(const Stream *stream, unsigned code, Slice text) {
    return api_error_with(stream->group.home->turn, code, text);
}

/* One that is being restored does not keep clients from anything yet, but its archive may say what
 * was deleted. */
static ApiError check_delete(const Stream *stream) {
    if (stream->is_hidden)
        return API_OK;
    if (stream->config->sealed)
        return api_error(JSStreamSealedErr);
    if (stream->config->deny_delete)
        return error_with(stream, JSStreamMsgDeleteFailedF, LIT("message delete not permitted"));
    return API_OK;
}

ApiError stream_check_purge(const Stream *stream) {
    if (stream->config->sealed)
        return api_error(JSStreamSealedErr);
    if (stream->config->deny_purge)
        return error_with(stream, JSStreamPurgeFailedF, LIT("stream purge not permitted"));
    return API_OK;
}

static void append(Stream *stream, const Record *draft, ApiCall *call) {
    ProposalContext context = {.kind = PROPOSED_CALL, .pointer = call};
    journal_append(stream->js->journal, &stream->group, draft, &context, true);
}

void stream_propose_delete(Stream *stream, uint64_t seq, bool erase, ApiCall *call) {
    ASSERT_HOME(&stream->group);
    ApiError error = check_delete(stream);
    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    char payload[DELETE_BYTES];
    bytes_put_u64(payload, seq);
    payload[8] = erase;
    append(stream,
           &(Record){.type = RECORD_DELETE,
                     .time_ns = stream_clock(stream),
                     .payload = slice_from(payload, sizeof payload)},
           call);
}

static void propose_purge(Stream *stream, Slice filter, uint64_t below_seq, uint64_t keep,
                          Slice receipt, ApiCall *call) {
    ASSERT_HOME(&stream->group);
    ApiError error = stream_check_purge(stream);
    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    char payload[PURGE_BYTES];
    /* The stream would go on from there, and could run out of sequences: such a one means "all". */
    bytes_put_u64(payload, below_seq > INT64_MAX ? 0 : below_seq);
    bytes_put_u64(payload + 8, keep);
    append(stream,
           &(Record){.type = RECORD_PURGE,
                     .time_ns = stream_clock(stream),
                     .subject = filter,
                     .headers = receipt,
                     .payload = slice_from(payload, sizeof payload)},
           call);
}

void stream_propose_purge(Stream *stream, Slice filter, uint64_t below_seq, uint64_t keep,
                          ApiCall *call) {
    propose_purge(stream, filter, below_seq, keep, (Slice){0}, call);
}

void stream_propose_purge_with_receipt(Stream *stream, Slice filter, uint64_t below_seq,
                                       Slice receipt, ApiCall *call) {
    propose_purge(stream, filter, below_seq, 0, receipt, call);
}

static ApiError delete_one(Stream *stream, uint64_t seq, bool erase) {
    ApiError error = check_delete(stream);
    if (api_failed(error))
        return error;
    /* The memory streams of nats-server do not, whatever their replicas. */
    bool tells_where = stream->config->storage != STORAGE_MEMORY;
    if (tells_where && seq > stream->state.last_seq)
        return error_with(stream, JSStreamMsgDeleteFailedF, LIT("stream store EOF"));
    if (tells_where && (seq == 0 || seq < stream->state.first_seq))
        return error_with(stream, JSStreamMsgDeleteFailedF, LIT("no message found"));
    if (!msg_index_get(stream->index, seq))
        return api_error_with_u64(stream->group.home->turn, JSSequenceNotFoundErrF, seq);
    if (erase)
        stream_erase_bytes(stream, seq);
    stream_drop(stream, seq, true);
    return API_OK;
}

void stream_apply_delete(Stream *stream, const Record *record, ApiCall *call) {
    ApiError error = record->payload.len == DELETE_BYTES ? API_OK : api_error(JSBadRequestErr);
    const uint64_t seq = api_failed(error) ? 0 : bytes_get_u64(record->payload.ptr);

    if (!api_failed(error))
        error = delete_one(stream, seq, record->payload.ptr[8]);
    if (!call)
        return;
    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    if (stream_is_audited(stream))
        change_log_message_deletion(&(LoggedChange){account_name(stream->account),
                                                    stream_name(stream), record->time_ns, call},
                                    seq);
    api_reply_success(call);
}

/* Is checked by the stream as it is when the purge comes: it has only begun then. */
static ApiError begin_purge(Stream *stream, const Record *record) {
    ApiError error = stream_check_purge(stream);
    if (!api_failed(error) && record->payload.len != PURGE_BYTES)
        error = api_error(JSBadRequestErr);
    if (!api_failed(error))
        stream->parts->purge =
            purge_walk_new(stream, record->subject, bytes_get_u64(record->payload.ptr),
                           bytes_get_u64(record->payload.ptr + 8));
    return error;
}

static void answer_purge(Stream *stream, const Record *record, ApiCall *call, ApiError error,
                         uint64_t purged) {
    Buf out = {0};
    if (call->endpoint->on_applied) {
        call->endpoint->on_applied(call, stream, record, error);
        return;
    }
    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    api_begin(call, &out);
    buf_append_lit(&out, ",\"success\":true,\"purged\":");
    buf_append_u64(&out, purged);
    api_finish(call, &out);
}

/* Object clients purge an object's chunks at each put and delete, and its description at a rename.
 * A bucket's compaction purges once for each key: unless the stream is audited, a login's first in
 * an interval is logged. */
static void log_purge(Stream *stream, const Record *record, const ApiCall *call, uint64_t purged) {
    enum { INTERVAL_S = 60 };
    StreamParts *parts = stream->parts;
    const Slice name = stream_name(stream), filter = record->subject;
    const bool is_of_one = filter.len && subject_is_literal(filter);

    if (is_of_one && bucket_is_object_stream(name) &&
        (!stream_is_audited(stream) || object_subject_is_chunk(filter)))
        return;
    if (is_of_one && !stream_is_audited(stream)) {
        const uint64_t now_ns = clock_mono_ns(),
                       author_hash = hash_slice(author_text(&call->author));
        if (now_ns < parts->purge_quiet_ns && author_hash == parts->purge_author_hash)
            return;
        parts->purge_quiet_ns = now_ns + (uint64_t)INTERVAL_S * NS_PER_S;
        parts->purge_author_hash = author_hash;
    }
    change_log_purge(&(LoggedChange){account_name(stream->account), name, record->time_ns, call},
                     slice_equal(filter, LIT(">")) ? LIT("") : filter, purged);
}

void stream_end_purge(Stream *stream, const Record *record, ApiCall *call, ApiError error,
                      uint64_t purged) {
    /* FLUSHDB is the only call of the server's own that purges a key-value bucket. */
    if ((!call->endpoint->on_applied || stream_is_bucket(stream)) && purged)
        log_purge(stream, record, call, purged);
    answer_purge(stream, record, call, error, purged);
}

static void end_entry(Stream *stream, const Record *record, ApiCall *call, ApiError error,
                      uint64_t purged) {
    SplitPurge *split = split_purge_of(stream, call);
    if (split)
        split_purge_on_part(split, error, purged);
    else if (call)
        stream_end_purge(stream, record, call, error, purged);
}

bool stream_apply_purge(Stream *stream, const Record *record, ApiCall *call, bool is_live) {
    StreamParts *parts = stream->parts;
    ApiError error = parts->purge ? API_OK : begin_purge(stream, record);
    if (api_failed(error)) {
        end_entry(stream, record, call, error, 0);
        return true;
    }
    while (!purge_walk_step(parts->purge, is_live))
        if (is_live)
            return false;
    const PurgeResult result = purge_walk_result(parts->purge);
    purge_walk_free(parts->purge);
    parts->purge = NULL;
    call = call ? call : parts->purge_call;
    parts->purge_call = NULL;
    if (result.purged)
        write_receipts_apply(stream, record->headers, record->time_ns);
    if (result.purged && !(record->subject.len && subject_is_literal(record->subject)))
        parts->wide_purge_seq = stream->state.last_seq;
    if (!result.has_dropped_all) {
        consumer_set_on_purged(stream->consumers, record->subject, result.first_kept);
        if (stream->serving != stream->consumers)
            consumer_set_on_purged(stream->serving, record->subject, result.first_kept);
    }
    end_entry(stream, record, call, API_OK, result.purged);
    if (!is_live)
        journal_relieve_start(stream->js->journal);
    return true;
}

uint64_t stream_wide_purge_seq(const Stream *stream) {
    return stream->parts->wide_purge_seq;
}

bool stream_keep_purge_call(Stream *stream, const Record *record, ApiCall *call) {
    if (!stream->parts->purge || record->index != stream->group.index_applied + 1)
        return false;
    stream->parts->purge_call = call;
    return true;
}

void stream_abandon_purge(Stream *stream) {
    StreamParts *parts = stream->parts;
    if (parts->purge_call)
        api_drop(parts->purge_call);
    parts->purge_call = NULL;
    purge_walk_free(parts->purge);
    parts->purge = NULL;
}
