#include "object/object_store.h"

#include "base/mem.h"
#include "object/object_fence.h"
#include "proto/subject.h"
#include "store/format/private_subject.h"
#include "stream/index/packed.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_subjects.h"
#include "stream/write/batch/txn_decide.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/expired.h"
#include "stream/write/object/object_closing.h"
#include "stream/write/purge/delete_marker.h"
#include "stream/write/stream_propose.h"
#include "stream/write/usage.h"

/* A message may leave the cache, or be replaced, before it is read. Then OBJECT_NOT_DONE. */
enum { FETCHES_MAX = 32 };

static Attempt *attempt_of(const ApiCall *call) {
    return &((OpenCall *)call->cookie)->attempt;
}

static void go_on(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    list_remove(&((OpenCall *)call->cookie)->link); /* fence_note_entry */
    attempt_of(call)->entries = stream_entries_given(stream);
    step->then(step, call, stream, result);
}

static void abandon(ObjectStep *step, ApiCall *call, Stream *stream) {
    const bool has_proposed = attempt_of(call)->has_proposed;

    step->then(step, NULL, stream,
               (ObjectResult){.status = has_proposed ? OBJECT_OUTCOME_UNKNOWN : OBJECT_NOT_DONE});
    if (attempt_still_leads(attempt_of(call), stream) && fence_has_expired(call->cookie, stream))
        object_expire(call, stream);
    else
        object_abandon(call);
}

/* ---- subjects ---- */

/* Nothing but its messages says that a bucket was a mirror. Most tell by the first one. */
static bool may_have_been_mirror(Stream *stream) {
    const Slice bucket = bucket_of_object_stream(stream_name(stream));
    Slice first;

    return !stream->config->source_count &&
           stream_subject_of(stream, msg_index_next(stream->index, stream->state.first_seq),
                             &first) == OK &&
           !object_subject_is(first, bucket, OBJECT_CHUNK) &&
           !object_subject_is(first, bucket, OBJECT_META);
}

Slice object_store_token(Stream *stream) {
    const Slice objects = LIT(OBJECT_SUBJECT_PREFIX "*.*.>");
    const uint64_t seq = stream->config->has_mirror || may_have_been_mirror(stream)
                             ? stream_last(stream, &(Filters){&objects, 1}, 0)
                             : 0;
    Slice subject;

    if (seq && stream_subject_of(stream, seq, &subject) == OK && subject.len)
        return arena_copy(stream->group.home->turn, subject_token(subject, 1));
    return bucket_of_object_stream(stream_name(stream));
}

Slice object_store_find(Stream *stream, Slice name) {
    Arena *turn = stream->group.home->turn;
    const Slice token = object_store_token(stream);
    Slice newest = object_description_subject(turn, token, name);

    for (NameForm form = NAME_USUAL + 1; form < NAME_FORMS; form++) {
        const Slice other = object_form_subject(turn, token, name, form);
        if (other.len && stream_last_of(stream, other) > stream_last_of(stream, newest))
            newest = other;
    }
    return newest;
}

/* ---- load ---- */

/* A load that waits for the disk. */
typedef struct Load {
    Wait wait;
    ObjectStep *step;
    ApiCall *call;
    Stream *stream;
    unsigned fetches;
    size_t subject_len;
    char subject[];
} Load;

static void on_fetched(Wait *wait, WaitEnd end);

static Wait *keep_load(const Load *from, Slice subject, unsigned fetches) {
    Load *load = mem_alloc(sizeof *load + subject.len);

    *load = (Load){.wait.done = on_fetched,
                   .step = from->step,
                   .call = from->call,
                   .stream = from->stream,
                   .fetches = fetches,
                   .subject_len = subject.len};
    memcpy(load->subject, subject.ptr, subject.len);
    return &load->wait;
}

static void try_load(const Load *load, Slice subject) {
    if (!stream_index_has_subject(load->stream, subject, 0)) {
        stream_index_wait(load->stream, keep_load(load, subject, load->fetches));
        return;
    }
    const uint64_t seq = stream_last_of(load->stream, subject);
    ObjectStep *step = load->step;
    ObjectResult result = {0};
    StoredMsg msg = {0};
    const Status status = seq ? stream_read_unexpired(load->stream, seq, &msg) : ERR_NOT_FOUND;

    if (status == ERR_AGAIN && load->fetches < FETCHES_MAX) {
        stream_fetch(load->stream, seq, keep_load(load, subject, load->fetches + 1));
        return;
    }
    if (status == ERR_AGAIN)
        result = (ObjectResult){OBJECT_NOT_DONE, LIT("the bucket is too busy")};
    else if (status == ERR_NOT_FOUND)
        result.status = OBJECT_NOT_FOUND;
    else if (status == ERR_IO) /* a commit would replace a damaged version without keeping it */
        result = OBJECT_NOT_READ;
    else if (status != OK)
        result = (ObjectResult){OBJECT_CORRUPT, LIT("a message of the bucket is damaged")};
    step->seq = status == ERR_NOT_FOUND ? 0 : seq;
    step->time_ns = status == OK ? msg.time_ns : 0;
    step->headers = status == OK ? msg.headers : (Slice){0};
    step->payload = status == OK ? msg.payload : (Slice){0};
    go_on(step, load->call, load->stream, result);
    if (status == OK)
        stored_msg_done(&msg);
}

static void on_fetched(Wait *wait, WaitEnd end) {
    Load *load = CONTAINER_OF(wait, Load, wait);
    const Attempt *attempt = attempt_of(load->call);

    if (end != WAIT_READY || (attempt->led_ns && !attempt_still_leads(attempt, load->stream)))
        abandon(load->step, load->call, load->stream);
    else
        try_load(load, slice_from(load->subject, load->subject_len));
    mem_free(load);
}

void object_store_load(ObjectStep *step, ApiCall *call, Stream *stream, Slice subject) {
    ASSERT_HOME(&stream->group);
    try_load(&(Load){.step = step, .call = call, .stream = stream}, subject);
}

/* ---- what a bucket takes ---- */

ObjectResult object_store_check_writable(Stream *stream) {
    const StreamConfig *config = stream->config;

    if (config->has_mirror)
        return (ObjectResult){OBJECT_READ_ONLY, LIT("the bucket is a mirror")};
    if (config->sealed)
        return (ObjectResult){OBJECT_READ_ONLY, LIT("the bucket is sealed")};
    /* Each description rolls up the one before, so NATS clients cannot write there either. */
    if (config->deny_purge || !config->allow_rollup_hdrs)
        return (ObjectResult){OBJECT_READ_ONLY,
                              LIT("the bucket's stream denies purges or rollups")};
    if (config->retention != RETENTION_LIMITS)
        return (ObjectResult){OBJECT_READ_ONLY,
                              LIT("the bucket's stream keeps messages only for consumers")};
    /* An object under its own name would hide all others. */
    if (!slice_equal(object_store_token(stream), bucket_of_object_stream(config->name)))
        return (ObjectResult){OBJECT_READ_ONLY,
                              LIT("the bucket was a mirror and has the subjects of another bucket; "
                                  "mirror it into a bucket of that name, and promote that one")};
    return (ObjectResult){0};
}

static ObjectResult check_bucket(Stream *stream, bool must_be_writable) {
    if (stream->config->has_subject_transform)
        return (ObjectResult){OBJECT_UNSUPPORTED, LIT("the bucket's stream transforms subjects")};
    return must_be_writable ? object_store_check_writable(stream) : (ObjectResult){0};
}

const BucketKind OBJECT_BUCKETS = {LIT("S3"), OBJECTS_LEVEL, bucket_object_stream, check_bucket};

/* ---- entries ---- */

/* False: the step has ended. */
static bool begin_entry(ObjectStep *step, ApiCall *call, Stream *stream) {
    Attempt *attempt = attempt_of(call);
    const OpenCall *open = call->cookie;
    ObjectResult refusal = verb_bucket_kind(open->verb)->check(stream, true);

    ASSERT_HOME(&stream->group);
    /* The verb may have proposed plain publishes before this step. */
    attempt->has_proposed |= stream_entries_given(stream) != attempt->entries;
    if (!call->js->objects || !attempt_still_leads(attempt, stream) ||
        fence_has_expired(call->cookie, stream)) {
        abandon(step, call, stream);
        return false;
    }
    if (!refusal.status && stream->hold == HOLD_OVERDUE)
        refusal = (ObjectResult){OBJECT_NOT_DONE, LIT("a transaction holds the bucket")};
    attempt->step = step;
    if (refusal.status)
        go_on(step, call, stream, refusal);
    else
        fence_note_entry(call->cookie, stream);
    return !refusal.status;
}

static bool is_private(const TxnOp *op) {
    return subject_is_private(op->subject);
}

/* Then it is allowed in a full account and on a full disk, as a purge is. */
static bool frees_room(Stream *stream, const TxnOp *ops, size_t count) {
    uint64_t freed = 0, stored = 0;
    for (const TxnOp *op = ops; op < ops + count; op++) {
        if (op->clears)
            freed += txn_cleared_bytes(stream, op->subject);
        if (op->is_write)
            stored += usage_of_record(
                stream,
                &(Record){.subject = op->subject, .headers = op->headers, .payload = op->payload});
    }
    return freed >= stored;
}

static size_t bytes_of(const TxnOp *ops, size_t count) {
    size_t bytes = 0;

    for (const TxnOp *op = ops; op < ops + count; op++)
        if (op->is_write)
            bytes += record_bytes(
                &(Record){.subject = op->subject, .headers = op->headers, .payload = op->payload});
    return bytes;
}

static ObjectResult write_operations(Stream *stream, const TxnOp *ops, size_t count, Record *draft,
                                     Buf *headers, Buf *messages) {
    const size_t bytes = bytes_of(ops, count);
    Record member;

    if (count > TXN_OPS_MAX || bytes > RECORD_BYTES_MAX)
        return (ObjectResult){OBJECT_TOO_LARGE, LIT("it is too much for one transaction")};
    (void)buf_reserve(messages, bytes);
    packed_write_u64(headers, count);
    for (size_t i = 0; i < count; i++) {
        TxnOp op = ops[i];
        if (!subject_is_literal(op.subject))
            return (ObjectResult){OBJECT_INVALID, LIT("it makes no valid subject")};
        if (is_private(&op) || op.clears)
            draft->type = RECORD_TXN_PRIVATE;
        if (!is_private(&op) && !stream_takes_subject(stream, op.subject))
            return (ObjectResult){OBJECT_UNSUPPORTED,
                                  LIT("the bucket's stream lacks the subjects of an object store, "
                                      "as after `holdwater move`")};
        op.number = i;
        op.has_any_subject = true;
        if (op.is_write) {
            const ApiError error = txn_draft_member(stream, &op, NULL, draft->time_ns, &member);
            if (api_failed(error))
                return object_result_of(error);
            record_append(messages, &member);
            if (!op.clears)
                op.subject = (Slice){0};
        }
        txn_op_write(headers, &op);
    }
    draft->headers = buf_slice(headers);
    draft->payload = buf_slice(messages);
    return object_result_of(frees_room(stream, ops, count) ? API_OK
                                                           : stream_check_server(stream, draft));
}

void object_store_write(ObjectStep *step, ApiCall *call, Stream *stream, const TxnOp *ops,
                        size_t count) {
    object_store_commit(step, call, stream, ops, count, &(WriteReceipt){0}, false);
}

void object_store_commit(ObjectStep *step, ApiCall *call, Stream *stream, const TxnOp *ops,
                         size_t count, const WriteReceipt *receipt, bool is_delete) {
    if (!begin_entry(step, call, stream))
        return;
    const bool makes_room = frees_room(stream, ops, count);
    Record draft = {.type = RECORD_TXN,
                    .flags = is_delete || makes_room ? delete_marker_flag(stream) : 0,
                    .time_ns = stream_clock(stream)};
    Buf headers = {0}, messages = {0};
    const ObjectResult refusal =
        object_store_is_closed(stream)
            ? (ObjectResult){OBJECT_NO_BUCKET, LIT("the bucket is being deleted")}
            : write_operations(stream, ops, count, &draft, &headers, &messages);

    if (write_id_is_set(receipt->id)) {
        write_receipt_write(&headers, receipt);
        draft.headers = buf_slice(&headers);
    }
    if (!refusal.status)
        txn_state_propose_alone(stream, &draft, call, makes_room);
    buf_done(&headers);
    buf_done(&messages);
    if (refusal.status)
        go_on(step, call, stream, refusal);
}

void object_store_purge(ObjectStep *step, ApiCall *call, Stream *stream, Slice filter,
                        uint64_t before_seq) {
    object_store_commit_purge(step, call, stream, filter, before_seq, &(WriteReceipt){0});
}

void object_store_commit_purge(ObjectStep *step, ApiCall *call, Stream *stream, Slice filter,
                               uint64_t before_seq, const WriteReceipt *receipt) {
    Buf bytes = {0};

    if (!begin_entry(step, call, stream))
        return;
    WriteReceipt marked = *receipt;
    if (open_call_has_slot(call->cookie))
        marked.content = RECEIPT_OF_SLOT;
    if (write_id_is_set(marked.id))
        write_receipt_write(&bytes, &marked);
    /* An empty filter would purge the whole stream. */
    if (!subject_is_valid(filter) || filter.len > UINT16_MAX)
        go_on(step, call, stream, (ObjectResult){OBJECT_INVALID, LIT("it makes no valid subject")});
    else
        stream_propose_purge_with_receipt(stream, filter, before_seq, buf_slice(&bytes), call);
    buf_done(&bytes);
}

void object_store_on_applied(ApiCall *call, Stream *stream, const Record *record, ApiError error) {
    Attempt *attempt = attempt_of(call);
    ObjectStep *step = attempt->step;

    attempt->has_proposed = true;
    step->seq = stream->state.last_seq;
    step->time_ns = record->time_ns;
    step->headers = step->payload = (Slice){0};
    go_on(step, call, stream, object_result_of(error));
}

void object_store_on_refused(ApiCall *call, Stream *stream, const Record *record, Status why) {
    Attempt *attempt = attempt_of(call);
    const bool has_left = why == ERR_LEAD_LOST || why == ERR_CLOSED;
    const bool may_count = stream_refusal_may_count(stream, record, why);
    ObjectResult result = object_result_of(api_error_of_status(api_arena(call), why));

    attempt->has_proposed |= may_count;
    if (may_count)
        result.status = OBJECT_OUTCOME_UNKNOWN;
    if (has_left)
        abandon(attempt->step, call, stream);
    else
        go_on(attempt->step, call, stream, result);
}

ObjectResult object_result_of(ApiError error) {
    ObjectResult result = {OBJECT_UNSUPPORTED, error.text};

    switch (error.code) {
    case 0:
        return (ObjectResult){0};
    case JSStreamNotFoundErr:
        return (ObjectResult){.status = OBJECT_NO_BUCKET};
    case HWTransactionSequenceErrF:
    case HWObjectIncompleteF:
    case JSStreamWrongLastSequenceErrF:
    case JSStreamWrongLastSequenceConstantErr:
        return (ObjectResult){.status = OBJECT_CONFLICT};
    case JSStreamMessageExceedsMaximumErr:
        return (ObjectResult){OBJECT_FULL, LIT("it exceeds the bucket's max_msg_size, or its "
                                               "max_value_size")};
    case JSStorageResourcesExceededErr:
    case JSMemoryResourcesExceededErr:
    case JSInsufficientResourcesErr:
    case JSAccountResourcesExceededErr:
    case JSNoLimitsErr:
        result.status = OBJECT_FULL;
        break;
    case JSStreamSealedErr:
    case JSStreamPurgeFailedF:
        result.status = OBJECT_READ_ONLY;
        break;
    case JSClusterNotAvailErr:
    case JSStreamOfflineErr:
    case JSStreamOfflineReasonErrF:
    case JSStreamTooManyRequests:
    case HWTransactionAbortedErr:
        result.status = OBJECT_NOT_DONE;
        break;
    case JSStreamStoreFailedF: /* only its text tells the causes apart */
        result.status = slice_starts_with(error.text, LIT("maximum "))      ? OBJECT_FULL
                        : slice_equal(error.text, LIT("message too large")) ? OBJECT_TOO_LARGE
                        : error.is_unsure                                   ? OBJECT_OUTCOME_UNKNOWN
                                                                            : OBJECT_NOT_DONE;
        break;
    default:
        break;
    }
    return result;
}
