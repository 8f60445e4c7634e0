#include "object/version/client_writes.h"

#include "base/hash.h"
#include "base/mem.h"
#include "object/bucket/name_view.h"
#include "object/write/write_verbs.h"
#include "proto/subject.h"
#include "stream/message/messages.h"
#include "stream/message/stream_wait.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_state.h"
#include "stream/write/object/version_guard.h"
#include "stream/write/pub_headers.h"
#include "stream/write/puback.h"
#include "stream/write/stream_propose.h"

enum {
    /* This bounds the open writes of a bucket, each counted with WRITE_BYTES more. A further one
     * gets error 10167. */
    OPEN_BYTES_MAX = 32 * 1024 * 1024,
    WRITE_BYTES = 2048,
    KEPT_SLOTS = 1024, /* a collision only costs a sweep */
};

typedef struct ClientWrites {
    ObjectState state;
    size_t open_bytes;
    uint64_t kept[KEPT_SLOTS]; /* hashes of nuids */
} ClientWrites;

typedef struct ClientWrite {
    ObjectCall call;
    Wait stream_end;
    ClientWrites *all;
    size_t bytes;
    ApiCall *purge; /* NULL: a publish */
    Buf reply;
} ClientWrite;

static ClientWrites *writes_of(Stream *stream) {
    static const ObjectStateOps ops = {.size = sizeof(ClientWrites)};
    return object_state_get(stream, &ops);
}

/* ---- answers ---- */

static ApiError error_of(const Stream *stream, ObjectResult result, uint64_t seq) {
    Arena *turn = stream->group.home->turn;
    if (result.status == OBJECT_CONDITION_FAILED)
        return api_error_with_u64(turn, JSStreamWrongLastSequenceErrF, seq);
    if (result.status == OBJECT_NO_BUCKET)
        return api_error(JSStreamNotFoundErr);
    if (result.status == OBJECT_NOT_DONE)
        return api_error(JSClusterNotAvailErr);
    return api_error_with(turn, JSStreamStoreFailedF,
                          result.reason.len ? result.reason
                                            : LIT("the object was changed meanwhile"));
}

static void reply_purged(ApiCall *call, uint64_t count) {
    Buf out = {0};
    api_begin(call, &out);
    buf_append_lit(&out, ",\"success\":true,\"purged\":");
    buf_append_u64(&out, count);
    api_finish(call, &out);
}

static void answer_purge(Stream *stream, ApiCall *call, ObjectResult result) {
    if (result.status == OBJECT_OUTCOME_UNKNOWN)
        api_drop(call);
    else if (result.status == OBJECT_OK || result.status == OBJECT_NOT_FOUND ||
             result.status == OBJECT_CONDITION_FAILED)
        reply_purged(call, result.status == OBJECT_OK);
    else
        api_reply_error(call, error_of(stream, result, 0));
}

static void write_free(ClientWrite *write) {
    write->all->open_bytes -= write->bytes;
    buf_done(&write->reply);
    mem_free(write);
}

/* A publish that a deposed leader could not commit may have reached the next one too. */
static void on_committed(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ClientWrite *write = CONTAINER_OF(call, ClientWrite, call);
    Stream *stream = write->all->state.stream;
    ObjectInfo info = {0};
    write_verb_read_answer(answer, &info);
    wait_cancel(&write->stream_end);
    if (write->purge)
        answer_purge(stream, write->purge, result);
    else if (result.status == OBJECT_OK)
        puback_send(stream, buf_slice(&write->reply), info.seq, false);
    else if (result.status != OBJECT_OUTCOME_UNKNOWN && result.status != OBJECT_NOT_DONE)
        puback_refuse(stream, buf_slice(&write->reply), error_of(stream, result, info.seq));
    write_free(write);
}

/* The commit may have taken effect, so the client gets no answer. */
static void on_stream_end(Wait *wait, WaitEnd end) {
    ClientWrite *write = CONTAINER_OF(wait, ClientWrite, stream_end);
    object_call_cancel(&write->call);
    if (write->purge)
        api_drop(write->purge);
    write_free(write);
}

/* ---- requests ---- */

/* NULL: too many are open. */
static ClientWrite *send_commit(Stream *stream, const ObjectCommit *commit,
                                const AuthorText *author, Slice id, size_t bytes) {
    const ObjectAccess access = {.js = stream->js,
                                 .account = stream->account,
                                 .bucket = object_store_bucket(stream),
                                 .author = author_text(author),
                                 .request_id = id};
    ClientWrites *all = writes_of(stream);
    if (all->open_bytes > OPEN_BYTES_MAX)
        return NULL;
    ClientWrite *write = mem_alloc(sizeof *write);
    *write = (ClientWrite){.call.done = on_committed,
                           .stream_end.done = on_stream_end,
                           .all = all,
                           .bytes = bytes + WRITE_BYTES};
    all->open_bytes += write->bytes;
    stream_wait_for_end(stream, &write->stream_end);
    write_verb_commit(&write->call, &access, commit);
    return write;
}

/* Sets the commit's origin by the subject. */
static ApiError check_subject(Stream *stream, Slice subject, ObjectCommit *commit) {
    Arena *turn = stream->group.home->turn;
    const Slice bucket = object_store_bucket(stream), name = commit->info->name;
    /* A leader of an earlier release would not find the versions of the Java client. */
    const NameForm end =
        jetstream_has_level(stream->js, INTEGRITY_LEVEL) ? NAME_FORMS : NAME_PLAIN_BASE64;
    for (NameForm form = 0; form < end; form++) {
        commit->origin = commit_origin_of_client(form);
        if (slice_equal(subject, object_form_subject(turn, bucket, name, form)))
            return API_OK;
    }
    return version_guard_error(stream, "a subject other than the object's name in URL-safe base64");
}

static ApiError check_headers(Stream *stream, const PubHeaders *ask, ObjectCommit *commit) {
    if (ask->expected_stream.len && !slice_equal(ask->expected_stream, stream_name(stream)))
        return api_error(JSStreamNotMatchErr);
    if (ask->ttl_kind != TTL_NONE)
        return api_error(JSMessageTTLDisabledErr);
    if (ask->lease.len || ask->schedule.len ||
        (ask->rollup.len && !slice_equal_ignoring_case(ask->rollup, LIT("sub"))))
        return version_guard_error(stream, "this rollup, lease or schedule");
    commit->has_expected_seq = ask->expected_subject_seq.len > 0;
    if (ask->expected_last_seq.len || ask->expected_last_msg_id.len || ask->expected_subject.len ||
        (commit->has_expected_seq &&
         slice_parse_u64(ask->expected_subject_seq, &commit->expected_seq) != OK))
        return version_guard_error(stream, "a condition other than the subject's last sequence");
    return API_OK;
}

bool client_write_description(Stream *stream, const Message *message) {
    ObjectInfo info = {0};
    ObjectCommit commit = {.info = &info, .led_ns = stream->led_ns};
    PubHeaders ask = {0};
    if (!object_subject_is(message->subject, object_store_bucket(stream), OBJECT_META))
        return false;
    if (message->headers.len)
        pub_headers_parse(message->headers, &ask);
    ApiError error = object_info_parse(message->payload, stream->group.home->turn, &info) == OK
                         ? check_subject(stream, message->subject, &commit)
                         : version_guard_error(stream, "invalid object metadata");
    if (!api_failed(error))
        error = check_headers(stream, &ask, &commit);
    if (api_failed(error)) {
        puback_refuse(stream, message->reply, error);
        return true;
    }
    if (info.link_bucket.len && !info.nuid.len) /* clients purge its chunks when they delete it */
        info.nuid = object_new_nuid(stream->group.home, stream->group.home->turn);
    commit.kind = info.is_deleted ? COMMIT_DELETE : COMMIT_OBJECT;
    AuthorText author;
    author_text_write(&author, message_author(message));
    ClientWrite *write = send_commit(stream, &commit, &author, ask.msg_id, message->payload.len);
    if (write)
        buf_append(&write->reply, message->reply);
    else
        puback_too_many(stream, message->reply);
    return true;
}

/* A rename ends with this. A subject that no name leads to has no versions, and is just purged. */
static void purge_description(Stream *stream, ApiCall *call, Slice subject) {
    Buf name = {0};
    name_view_decode(subject_token(subject, 3), &name);
    const ObjectInfo info = {.name = buf_slice(&name)};
    ObjectCommit commit = {
        .kind = COMMIT_DELETE, .info = &info, .condition.etag = LIT("*"), .led_ns = stream->led_ns};
    const bool is_of_name = !api_failed(check_subject(stream, subject, &commit));
    ClientWrite *write =
        is_of_name ? send_commit(stream, &commit, &call->author, (Slice){0}, name.len) : NULL;
    if (write)
        write->purge = call;
    else if (is_of_name)
        api_reply_error(call, api_error(JSStreamTooManyRequests));
    else
        stream_propose_purge(stream, subject, 0, 0, call);
    buf_done(&name);
}

void client_write_note_kept(Stream *stream, Slice nuid) {
    const uint64_t hash = hash_slice(nuid);
    writes_of(stream)->kept[hash % KEPT_SLOTS] = hash;
}

/* An error would fail the client's put or delete. After a failed put no version has the chunks. */
static void purge_chunks(Stream *stream, ApiCall *call, Slice subject) {
    const Slice nuid = subject_token(subject, 3);
    const uint64_t hash = hash_slice(nuid);
    if (writes_of(stream)->kept[hash % KEPT_SLOTS] != hash && stream_last_of(stream, subject))
        chunk_sweep_release(stream, nuid);
    reply_purged(call, 0);
}

void client_write_purge(Stream *stream, ApiCall *call, Slice filter) {
    const Slice bucket = object_store_bucket(stream);
    const bool is_of_one = subject_is_literal(filter);
    if (is_of_one && object_subject_is(filter, bucket, OBJECT_CHUNK))
        purge_chunks(stream, call, filter);
    else if (is_of_one && object_subject_is(filter, bucket, OBJECT_META))
        purge_description(stream, call, filter);
    else if (slice_equal(filter, object_chunk_subject(api_arena(call), bucket, LIT(""))))
        reply_purged(call, 0); /* the chunks of a link that was stored without a nuid */
    else
        api_reply_error(call,
                        version_guard_error(stream, "this purge; delete versions through S3"));
}
