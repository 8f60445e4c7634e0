#include "stream/write/batch/txn_decide.h"

#include "store/format/private_subject.h"
#include "stream/message/stream_subjects.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/object/put_guard.h"
#include "stream/write/object/version_guard.h"
#include "stream/write/stream_author.h"

static ApiError invalid(Arena *texts, Slice why) {
    return texts ? api_error_with(texts, HWTransactionInvalidErrF, why)
                 : api_error(HWTransactionInvalidErrF);
}

static ApiError check_op(Stream *stream, const TxnOp *op, Arena *texts) {
    if (!op->has_any_subject && !stream_takes_subject(stream, op->subject))
        return invalid(texts, LIT("no subject of the stream"));
    if (op->is_write && stream->config->allow_msg_counter)
        return invalid(texts, LIT("the stream has counters"));
    if (op->has_expected && op->expected != op->seq)
        return texts ? api_error_with_u64(texts, HWTransactionSequenceErrF, op->seq)
                     : api_error(HWTransactionSequenceErrF);
    return API_OK;
}

uint64_t txn_cleared_bytes(Stream *stream, Slice subject) {
    const uint64_t seq = stream_last_of(stream, subject); /* rollups have left no other */
    return seq ? stream_accounted_bytes(stream, subject.len,
                                        msg_index_get(stream->index, seq)->size)
               : 0;
}

ApiError txn_decide_op(Stream *stream, TxnOp *op, const Record *member, BatchView *view,
                       Arena *texts) {
    PubHeaders headers, *ask = NULL;
    PubVerdict verdict;

    if (op->has_expected || texts) /* else nobody looks at it */
        op->seq = stream_last_of(stream, op->subject);
    const ApiError error = check_op(stream, op, texts);
    if (op->clears && op->has_any_subject) { /* the view is added to the state, so it may wrap */
        const uint64_t bytes = txn_cleared_bytes(stream, op->subject);
        view->bytes -= bytes;
        view->messages -= bytes > 0;
    }
    if (api_failed(error) || !op->is_write)
        return error;
    if (member->headers.len) {
        pub_headers_parse(member->headers, &headers);
        ask = &headers;
    }
    stream_decide(&(PubCase){stream, member, ask, view, texts}, &verdict);
    if (api_failed(verdict.error))
        return verdict.error;
    batch_view_note(stream, view, member, ask, verdict.is_unwanted);
    op->seq = stream_next_seq(stream) - 1 + view->count;
    return API_OK;
}

ApiError txn_draft_member(Stream *stream, const TxnOp *op, const AuthorText *author,
                          int64_t time_ns, Record *out_member) {
    Message message = {.subject = op->subject, .headers = op->headers, .payload = op->payload};
    PubHeaders headers, *ask = NULL;

    if (author && stream_wants_author(stream, op->subject))
        message.headers = stream_add_author(stream, op->headers, author);
    if (message.headers.len) {
        pub_headers_parse(message.headers, &headers);
        ask = &headers;
    }
    *out_member = stream_draft(stream, &message, ask);
    out_member->group = stream->group.id;
    out_member->time_ns = time_ns;
    /* The stream's transform may have made the subject longer. */
    if (out_member->subject.len > UINT16_MAX || record_bytes(out_member) > RECORD_BYTES_MAX)
        return api_error_with(stream->group.home->turn, JSStreamStoreFailedF,
                              LIT("message too large"));
    if (op->has_any_subject)
        return API_OK;
    if (subject_is_private(op->subject) && !stream_takes_subject(stream, op->subject))
        return invalid(stream->group.home->turn, LIT("no subject of the stream"));
    const ApiError error =
        stream_is_versioned(stream) ? version_guard_check(stream, &message) : API_OK;
    return api_failed(error) ? error : put_guard_check(stream, &message);
}
