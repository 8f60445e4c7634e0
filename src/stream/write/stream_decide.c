/* Decides from the stream's state alone whether a message is stored. */
#include "base/limits.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "proto/subject.h"
#include "store/format/delete_flag.h"
#include "stream/call/misspelt_headers.h"
#include "stream/write/entry_blocks.h"
#include "stream/write/expected_search.h"
#include "stream/write/expiry/overdue_write.h"
#include "stream/write/lease_ops.h"
#include "stream/write/object/object_closing.h"
#include "stream/write/object/put_guard.h"
#include "stream/write/object/version_guard.h"
#include "stream/write/stream_jump.h"
#include "stream/write/stream_parts.h"
#include "stream/write/usage.h"

/* SubjectEntry.count has 32 bits; the rest of them is for what is in flight. */
static const uint64_t SUBJECT_MESSAGES_MAX = 4000ull * 1000 * 1000;

static const char SUBJECT_IS_FULL[] = "maximum messages per subject exceeded";

/* ---- what needs nothing but the config ---- */

/* First in nats-server's order too. */
static unsigned check_alone(const Stream *stream, Slice subject, Slice headers, Slice payload) {
    const StreamConfig *config = stream->config;
    size_t size = headers.len + payload.len;
    if (config->sealed)
        return JSStreamSealedErr;
    if (config->max_msg_size >= 0 && size > (uint64_t)config->max_msg_size)
        return JSStreamMessageExceedsMaximumErr;
    if (headers.len > LIMIT_STORED_HEADER_BYTES)
        return JSStreamHeaderExceedsMaximumErr;
    if (subject.len + size > STREAM_MESSAGE_BYTES_MAX || subject.len > UINT16_MAX)
        return JSStreamStoreFailedF;
    return 0;
}

bool stream_fits(const Stream *stream, const Record *message) {
    return check_alone(stream, message->subject, message->headers, message->payload) == 0;
}

/* In recovery nobody reads the text, and no turn ends that would free it. */
static ApiError error_with(Arena *texts, unsigned code, Slice text) {
    return texts ? api_error_with(texts, code, text) : api_error(code);
}

static ApiError alone_error(Arena *texts, unsigned code) {
    if (code == JSStreamStoreFailedF)
        return error_with(texts, code, LIT("message too large"));
    return code ? api_error(code) : API_OK;
}

/* A publisher that cannot be told would lose its message, which is worse than a dropped header. The
 * members of a batch are told by its commit. */
static ApiError check_header_names(Arena *texts, const Message *message) {
    Slice value;
    if (!message->reply.len && !header_get(message->headers, LIT("Nats-Batch-Id"), &value))
        return API_OK;
    const Slice misspelt = misspelt_header_find(message->headers, HEADERS_OF_PUBLISH, texts);
    return misspelt.len ? api_error_with(texts, HWBadHeaderF, misspelt) : API_OK;
}

ApiError stream_check_alone(const Stream *stream, const Message *message) {
    const unsigned code = check_alone(stream, message->subject, message->headers, message->payload);
    ApiError error = alone_error(stream->group.home->turn, code);
    if (!api_failed(error) && message->headers.len)
        error = check_header_names(stream->group.home->turn, message);
    if (!api_failed(error) && stream_is_versioned(stream))
        error = version_guard_check(stream, message);
    return api_failed(error) ? error : put_guard_check(stream, message);
}

/* ---- what headers expect ---- */

static uint64_t last_of_pattern(Stream *stream, Slice pattern) {
    if (!subject_is_valid(pattern))
        return 0;
    return stream_last(stream, &(Filters){&pattern, 1}, 0);
}

static bool is_number(Slice text, uint64_t value) {
    uint64_t number;
    return slice_parse_u64(text, &number) == OK && number == value;
}

static ApiError wrong_last(const PubCase *pub, uint64_t actual) {
    char text[20];
    return error_with(pub->texts, JSStreamWrongLastSequenceErrF,
                      slice_from(text, u64_to_decimal(actual, text)));
}

/* In a batch only its first message can expect a last sequence, and a subject's only when the batch
 * has not written to it yet. */
static ApiError check_expected_in_batch(const PubCase *pub, PubVerdict *verdict) {
    const PubHeaders *ask = pub->ask;
    const BatchView *view = pub->view;
    uint64_t last = verdict->current_seq = pub->stream->state.last_seq + view->count;
    if (ask->expected_last_seq.len && !is_number(ask->expected_last_seq, last))
        return wrong_last(pub, last);
    if (ask->expected_last_seq.len && view->count)
        return api_error(JSStreamWrongLastSequenceConstantErr);
    Slice subject = ask->expected_subject.len ? ask->expected_subject : pub->message->subject;
    verdict->is_of_subject = ask->expected_subject_seq.len && batch_view_find(view, subject);
    return verdict->is_of_subject ? api_error(JSStreamWrongLastSequenceConstantErr) : API_OK;
}

static ApiError check_expected(const PubCase *pub, PubVerdict *verdict) {
    Stream *stream = pub->stream;
    const PubHeaders *ask = pub->ask;
    if (ask->expected_subject_seq.len) {
        uint64_t last = ask->expected_subject.len ? last_of_pattern(stream, ask->expected_subject)
                                                  : stream_last_of(stream, pub->message->subject);
        verdict->current_seq = last;
        verdict->is_of_subject = !is_number(ask->expected_subject_seq, last);
        if (verdict->is_of_subject)
            return wrong_last(pub, last);
    } else if (ask->expected_subject.len) {
        return api_error(JSStreamExpectedLastSeqPerSubjectInvalid);
    }
    verdict->current_seq = stream->state.last_seq;
    if (ask->expected_last_seq.len && !is_number(ask->expected_last_seq, stream->state.last_seq))
        return wrong_last(pub, stream->state.last_seq);
    return API_OK;
}

/* What was not found good on arrival is refused, in the order it came in. */
static unsigned check_schedule(const PubCase *pub) {
    const Record *message = pub->message;
    if (pub->ask->schedule.len && !(message->flags & RECORD_SCHEDULED)) {
        unsigned code = schedules_check(pub->stream, message->subject, message->headers);
        return code ? code : JSMessageSchedulesPatternInvalidErr;
    }
    return schedules_check_request(pub->stream, message->subject, pub->ask);
}

static bool is_rollup_subject(Slice value) {
    return slice_equal_ignoring_case(value, LIT("sub"));
}

static ApiError check_rollup_in_batch(const PubCase *pub) {
    if (is_rollup_subject(pub->ask->rollup))
        return batch_view_find(pub->view, pub->message->subject)
                   ? error_with(pub->texts, JSStreamRollupFailedF, LIT("batch rollup sub invalid"))
                   : API_OK;
    return pub->view->count
               ? error_with(pub->texts, JSStreamRollupFailedF, LIT("batch rollup all invalid"))
               : API_OK;
}

static ApiError check_rollup(const PubCase *pub) {
    Slice rollup = pub->ask->rollup;
    if (!rollup.len)
        return API_OK;
    if (!pub->stream->config->allow_rollup_hdrs)
        return error_with(pub->texts, JSStreamRollupFailedF, LIT("rollup not permitted"));
    if (is_rollup_subject(rollup) || slice_equal_ignoring_case(rollup, LIT("all")))
        return pub->view ? check_rollup_in_batch(pub) : API_OK;
    Buf text = {0};
    buf_append_lit(&text, "rollup value invalid: \"");
    for (size_t i = 0; i < rollup.len; i++) { /* quoted as Go does */
        char c = rollup.ptr[i];
        if (c == '"' || c == '\\')
            buf_append_char(&text, '\\');
        buf_append_char(&text, c);
    }
    buf_append_char(&text, '"');
    ApiError error = error_with(pub->texts, JSStreamRollupFailedF, buf_slice(&text));
    buf_done(&text);
    return error;
}

static bool find_msg_id(const Stream *stream, const PubHeaders *ask, int64_t time_ns,
                        uint64_t *out_seq) {
    int64_t window_ns = stream->config->duplicate_window_ns;
    return ask->msg_id.len && window_ns > 0 &&
           dup_window_find(&stream->parts->duplicates, ask->msg_id, time_ns - window_ns, out_seq);
}

bool stream_knows_msg_id(const Stream *stream, const PubHeaders *ask, int64_t time_ns) {
    return find_msg_id(stream, ask, time_ns, &(uint64_t){0});
}

/* A known id makes a single message a duplicate, and a batch invalid. */
static ApiError check_msg_id(const PubCase *pub, PubVerdict *verdict) {
    const PubHeaders *ask = pub->ask;
    bool is_known = find_msg_id(pub->stream, ask, pub->message->time_ns, &verdict->duplicate_seq);
    if (pub->view && ask->msg_id.len && pub->stream->config->duplicate_window_ns > 0)
        return is_known || map_get(&pub->view->ids, ask->msg_id)
                   ? api_error(JSAtomicPublishContainsDuplicateMessageErr)
                   : API_OK;
    verdict->is_duplicate = is_known;
    return API_OK;
}

static ApiError check_counter(const PubCase *pub) {
    const Record *message = pub->message;
    bool has_payload = message->payload.len && !(message->flags & RECORD_COUNTED);
    if (!pub->ask->increment.len)
        return API_OK;
    unsigned code = counter_check(pub->ask, pub->stream->config->allow_msg_counter, has_payload);
    return code ? api_error(code) : API_OK;
}

/* What comes first; in batches also a time to live that cannot be read. */
static ApiError check_first(const PubCase *pub) {
    const StreamConfig *config = pub->stream->config;
    const PubHeaders *ask = pub->ask;
    ApiError error = check_counter(pub);
    if (api_failed(error))
        return error;
    if (ask->expected_stream.len && !slice_equal(ask->expected_stream, config->name))
        return api_error(JSStreamNotMatchErr);
    bool is_invalid = pub->view && ask->ttl_kind == TTL_INVALID;
    bool has_ttl = ask->ttl_kind == TTL_SOME || ask->ttl_kind == TTL_FOREVER || is_invalid;
    if (has_ttl && !config->allow_msg_ttl)
        return api_error(JSMessageTTLDisabledErr);
    return is_invalid ? api_error(JSMessageTTLInvalidErr) : API_OK;
}

static ApiError check_expectations(const PubCase *pub, PubVerdict *verdict) {
    const PubHeaders *ask = pub->ask;
    ApiError error = pub->view ? check_expected_in_batch(pub, verdict) : API_OK;
    if (!api_failed(error))
        error = check_expected(pub, verdict);
    if (!api_failed(error) && (ask->lease.len || ask->lease_ended.len))
        error = pub->stream->js->leases->check(pub, &verdict->current_seq);
    if (api_failed(error))
        return error;
    unsigned code = check_schedule(pub);
    return code ? api_error(code) : API_OK;
}

static ApiError check_headers_in_batch(const PubCase *pub, PubVerdict *verdict) {
    const PubHeaders *ask = pub->ask;
    if (ask->expected_last_msg_id.len)
        return error_with(pub->texts, JSAtomicPublishUnsupportedHeaderBatchErr,
                          LIT("Nats-Expected-Last-Msg-Id"));
    ApiError error = check_first(pub);
    if (!api_failed(error))
        error = check_msg_id(pub, verdict);
    if (!api_failed(error) && ask->stream_source.len)
        error = api_error(JSMessageSourceHdrNotAllowedErr);
    if (!api_failed(error) && pub->stream->config->allow_msg_counter && !ask->increment.len)
        error = api_error(JSMessageIncrMissingErr);
    if (!api_failed(error))
        error = check_expectations(pub, verdict);
    return api_failed(error) ? error : check_rollup(pub);
}

static ApiError check_headers(const PubCase *pub, PubVerdict *verdict) {
    const PubHeaders *ask = pub->ask;
    if (ask->batch_id.len && !(pub->message->flags & RECORD_FAST))
        return api_error(JSAtomicPublishDisabledErr);
    ApiError error = check_first(pub);
    /* After a failover clients repeat what may be stored, and its expectation is stale by then.
     * nats-server looks at the id first only in streams with several replicas. */
    const bool is_id_first = pub->stream->config->num_replicas > 1;
    if (!api_failed(error) && is_id_first)
        error = check_msg_id(pub, verdict);
    if (verdict->is_duplicate)
        return error;
    if (!api_failed(error))
        error = check_expectations(pub, verdict);
    if (!api_failed(error) && ask->stream_source.len)
        error = api_error(JSMessageSourceHdrNotAllowedErr);
    if (!api_failed(error) && !is_id_first)
        error = check_msg_id(pub, verdict);
    if (api_failed(error) || verdict->is_duplicate)
        return error;
    Slice last_id = buf_slice(&pub->stream->parts->last_msg_id);
    if (ask->expected_last_msg_id.len && !slice_equal(ask->expected_last_msg_id, last_id))
        return error_with(pub->texts, JSStreamWrongLastMsgIDErrF, last_id);
    return check_rollup(pub);
}

/* ---- limits ---- */

/* Bytes of the subject's live messages. Remembered for the objects that are being written, so that
 * a blob costs O(1). */
static uint64_t subject_bytes(Stream *stream, Slice subject) {
    StreamParts *parts = stream->parts;
    SubjectId id = subject_index_find(&stream->subjects, subject);
    const SubjectEntry *entry = id ? subject_index_entry(&stream->subjects, id) : NULL;
    if (!entry || !entry->count)
        return 0;

    if (!parts->objects)
        parts->objects = mem_zalloc(OBJECT_SIZES * sizeof *parts->objects);
    ObjectSize *known = NULL;
    for (unsigned i = 0; i < OBJECT_SIZES && !known; i++)
        if (parts->objects[i].subject == id)
            known = &parts->objects[i];
    if (!known) {
        known = &parts->objects[parts->object_at++ % OBJECT_SIZES];
        *known = (ObjectSize){.subject = id};
    }
    uint64_t seq = known->last
                       ? subject_chain_seek(stream->index, &stream->subjects, id, known->last + 1)
                       : entry->first;
    while (seq) {
        const MsgSlot *slot = msg_index_get(stream->index, seq);
        known->bytes += slot->size & MSG_LEN_MASK;
        known->last = seq;
        seq = subject_chain_next(stream->index, seq, slot);
    }
    return known->bytes;
}

/* Bytes of the subject's oldest message, as accounted; it is what a full subject pushes out. */
static uint64_t oldest_bytes(Stream *stream, const SubjectEntry *entry, size_t subject_len) {
    const MsgSlot *slot = msg_index_get(stream->index, entry->first);
    return slot ? stream_accounted_bytes(stream, subject_len, slot->size) : 0;
}

/* Limits under discard new. A subject that is full is pushed out even when max_msgs is reached, and
 * when max_bytes is, if the message is no larger than what it pushes out; but not by a batch. */
const char *stream_check_discard_new(Stream *stream, const Record *message, const BatchView *view) {
    const StreamConfig *config = stream->config;
    const StreamState *state = &stream->state;
    const SubjectEntry *entry = NULL;
    uint32_t size = (uint32_t)(message->headers.len + message->payload.len);
    if (message->headers.len)
        size |= MSG_HAS_HEADERS;
    uint64_t bytes = stream_accounted_bytes(stream, message->subject.len, size);
    uint64_t messages = state->messages + (view ? view->messages : 0);
    uint64_t used = state->bytes + (view ? view->bytes : 0);
    bool exceeds_msgs = config->max_msgs > 0 && messages >= (uint64_t)config->max_msgs;
    bool exceeds_bytes = config->max_bytes > 0 && used + bytes > (uint64_t)config->max_bytes;

    /* A transaction that has cleared more than it stores also passes a limit that was lowered. */
    if (messages < state->messages && used + bytes <= state->bytes)
        return NULL;
    if (!exceeds_msgs && !exceeds_bytes && !config->discard_new_per_subject)
        return NULL;
    if (config->max_msgs_per_subject > 0) {
        SubjectId id = subject_index_find(&stream->subjects, message->subject);
        entry = id ? subject_index_entry(&stream->subjects, id) : NULL;
    }
    const BatchSubject *earlier = view ? batch_view_find(view, message->subject) : NULL;
    uint64_t of_subject = (entry ? entry->count : 0) + (earlier ? earlier->count : 0);
    bool is_full =
        config->max_msgs_per_subject > 0 && of_subject >= (uint64_t)config->max_msgs_per_subject;
    if (is_full && config->discard_new_per_subject && !stream_record_rolls_up(message))
        return SUBJECT_IS_FULL;
    if (record_is_delete(message))
        return NULL;
    if (view)
        is_full = false;
    if (exceeds_msgs && !is_full)
        return "maximum messages exceeded";
    if (exceeds_bytes && (!is_full || !entry || !entry->count ||
                          bytes > oldest_bytes(stream, entry, message->subject.len)))
        return "maximum bytes exceeded";
    return NULL;
}

static bool is_object_too_large(Stream *stream, const Record *message, const BatchView *view) {
    const StreamConfig *config = stream->config;
    if (config->object_value_size_max <= 0 || !object_subject_is_chunk(message->subject))
        return false;
    const BatchSubject *earlier = view ? batch_view_find(view, message->subject) : NULL;
    return subject_bytes(stream, message->subject) + (earlier ? earlier->bytes : 0) +
               message->headers.len + message->payload.len >
           (uint64_t)config->object_value_size_max;
}

/* ---- the decision ---- */

bool stream_may_flag_rules(const Stream *stream) {
    return jetstream_has_level(stream->js, RULE_FLAGS_LEVEL);
}

/* No limit removes such a lease, so none may refuse its marker either. */
static bool ends_kept_lease(const PubCase *pub) {
    return pub->ask && pub->ask->lease_ended.len && record_is_delete(pub->message) &&
           stream_keeps_leases(pub->stream);
}

static ApiError decide(const PubCase *pub, PubVerdict *verdict) {
    Stream *stream = pub->stream;
    const Record *message = pub->message;
    const StreamConfig *config = stream->config;
    const PubHeaders *ask = pub->ask;

    if (ask) {
        ApiError error =
            pub->view ? check_headers_in_batch(pub, verdict) : check_headers(pub, verdict);
        if (api_failed(error) || verdict->is_duplicate)
            return error;
    }
    if (config->allow_msg_counter && !(ask && ask->increment.len))
        return api_error(JSMessageIncrMissingErr);
    if (is_object_too_large(stream, message, pub->view))
        return api_error(JSStreamMessageExceedsMaximumErr);
    verdict->is_unwanted = stream_is_unwanted(stream, message->subject, ask);
    if (verdict->is_unwanted)
        return API_OK;
    if (ask && ask->ttl_kind == TTL_INVALID)
        return api_error(JSMessageTTLInvalidErr);
    const char *text = config->discard == DISCARD_NEW && !ends_kept_lease(pub)
                           ? stream_check_discard_new(stream, message, pub->view)
                           : NULL;
    if (!text)
        return API_OK;
    /* Followers and recovery refuse nobody. Clients use the limit of a subject as a condition. */
    stream->failed_writes += pub->texts && text != SUBJECT_IS_FULL;
    return error_with(pub->texts, JSStreamStoreFailedF, slice_of_text(text));
}

void stream_decide(const PubCase *pub, PubVerdict *out_verdict) {
    const Record *message = pub->message;
    *out_verdict = (PubVerdict){0};
    unsigned code = check_alone(pub->stream, message->subject, message->headers, message->payload);
    out_verdict->error = code ? alone_error(pub->texts, code) : decide(pub, out_verdict);
}

bool stream_is_subject_full(Stream *stream, Slice subject) {
    if (stream->state.messages < SUBJECT_MESSAGES_MAX)
        return false;
    const SubjectEntry *entry = subject_index_live(&stream->subjects, subject);
    return entry && entry->count >= SUBJECT_MESSAGES_MAX;
}

/* What depends on more than this stream's entries can only be refused on arrival. */
ApiError stream_find_server_refusal(Stream *stream, const Record *entry) {
    Status health = stream_is_file(stream) ? journal_shown_health(stream->js->journal) : OK;
    const bool is_delete = entry && record_is_delete(entry);
    if (health == ERR_FULL && !is_delete)
        return api_error(JSStorageResourcesExceededErr);
    if (health && health != ERR_FULL)
        return api_error_with(stream->group.home->turn, JSStreamStoreFailedF,
                              LIT("write error on the log"));
    if (stream->lacks_replicas || (stream->refused_jump_ns && stream_jump_retry(stream)) ||
        (stream_is_object_store(stream) && object_store_deletion_mark(stream).len))
        return api_error(JSClusterNotAvailErr);
    if (stream_next_seq(stream) - 1 > UINT64_MAX - UINT32_MAX) /* the rest may be in flight */
        return api_error_with(stream->group.home->turn, JSStreamStoreFailedF,
                              LIT("no sequences left"));
    if (entry && stream_is_subject_full(stream, entry->subject))
        return api_error_with(stream->group.home->turn, JSStreamStoreFailedF,
                              slice_of_text(SUBJECT_IS_FULL));
    if (is_delete)
        return API_OK;
    return journal_memory_state(stream->js->journal) == MEMORY_FULL ? api_error_no_memory()
                                                                    : usage_check(stream, entry);
}

ApiError stream_check_server(Stream *stream, const Record *entry) {
    ApiError error = stream_find_server_refusal(stream, entry);
    stream->failed_writes += api_failed(error);
    return error;
}

/* What nats-server looks at behind the limits of server and account. */
static bool is_late_verdict(const PubVerdict *verdict) {
    return verdict->error.code == JSStreamStoreFailedF ||
           verdict->error.code == JSMessageTTLInvalidErr;
}

bool stream_admit(Stream *stream, const Record *draft, const PubHeaders *ask,
                  PubVerdict *out_verdict) {
    const StreamConfig *config = stream->config;
    *out_verdict = (PubVerdict){0};
    if (ask && ask->lease_bind.len && !ask->lease.len) {
        out_verdict->error = api_error_with(stream->group.home->turn, HWLeaseInvalidF,
                                            LIT("HW-Lease-Bind needs HW-Lease"));
        return false;
    }
    if (ask && ask->lease.len)
        stream->js->leases->propose_keeping(stream, draft->time_ns);
    overdue_expire_for_publish(stream, draft, ask);
    if (stream_decides_early(stream) && draft_has_blocks(stream, draft) &&
        !(ask && expected_search_is_needed(stream, ask))) {
        stream_expire_quietly(stream, draft->time_ns);
        if (ask || config->discard != DISCARD_OLD || config->object_value_size_max)
            out_verdict->error =
                decide(&(PubCase){stream, draft, ask, NULL, stream->group.home->turn}, out_verdict);
    }
    if (out_verdict->is_duplicate ||
        (api_failed(out_verdict->error) && !is_late_verdict(out_verdict)))
        return false;
    ApiError error = stream_find_server_refusal(stream, draft);
    /* A refusal would tell a client that retries that its stored message is not there. */
    if (api_failed(error) && ask &&
        find_msg_id(stream, ask, draft->time_ns, &out_verdict->duplicate_seq)) {
        out_verdict->is_duplicate = true;
        return false;
    }
    stream->failed_writes += api_failed(error) && !api_failed(out_verdict->error); /* only once */
    if (!api_failed(error) && stream_is_object_store(stream))
        error = upload_check(stream, draft);
    if (!api_failed(error) && ask && ask->lease.len)
        error = stream->js->leases->admit(stream, ask);
    if (api_failed(error))
        out_verdict->error = error;
    return !api_failed(out_verdict->error);
}

bool stream_would_store(Stream *stream, const Record *draft, const PubHeaders *ask,
                        PubVerdict *out_verdict) {
    if (stream->group.in_flight == 0)
        stream_expire_quietly(stream, draft->time_ns);
    stream_decide(&(PubCase){stream, draft, ask, NULL, stream->group.home->turn}, out_verdict);
    bool is_late = api_failed(out_verdict->error) && is_late_verdict(out_verdict);
    if (!out_verdict->is_duplicate && (is_late || !api_failed(out_verdict->error)))
        out_verdict->error = stream_check_server(stream, record_is_delete(draft) ? draft : NULL);
    return !out_verdict->is_duplicate && !api_failed(out_verdict->error);
}
