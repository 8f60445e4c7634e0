/*   COMMIT    kind | 1 if it must be absent | ETag (len, bytes) | description as JSON
 *             answer: sequence | time
 *   DISCARD   nuid
 *   HEARTBEAT nuid */
#include "jetstream/object/write/write_verbs.h"

#include "base/mem.h"
#include "base/nuid.h"
#include "jetstream/index/packed.h"
#include "jetstream/object/write/chunk_writer.h"
#include "jetstream/stream/object/open_puts.h"
#include "jetstream/stream/object/upload.h"
#include "proto/subject.h"

/* Lies in its arena. */
typedef struct CommitCall {
    ObjectStep step;
    Arena *arena;
    ObjectInfo info;
    ObjectCommit commit;
} CommitCall;

static Slice chunk_subject(Stream *stream, Slice nuid) {
    return object_chunk_subject(stream->group.home->turn, object_store_bucket(stream), nuid);
}

static void answer_commit(const CommitCall *state, ApiCall *call, Stream *stream,
                          ObjectResult result) {
    const bool is_refused = result.status != OBJECT_OK && result.status != OBJECT_OUTCOME_UNKNOWN &&
                            !object_call_history(call)->may_have_stored;
    if (state->commit.kind == COMMIT_OBJECT && state->info.chunks > state->commit.chunk_count) {
        if (is_refused)
            upload_purge(stream, chunk_subject(stream, state->info.nuid), 0);
        if (is_refused || result.status == OBJECT_OK)
            open_put_end(stream, state->info.nuid);
    }
    Buf body = {0};
    packed_write_u64(&body, state->step.seq);
    packed_write_i64(&body, state->step.time_ns);
    object_answer(call, result, &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
}

static void on_committed(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    CommitCall *state = CONTAINER_OF(step, CommitCall, step);
    if (call)
        answer_commit(state, call, stream, result);
    arena_free(state->arena);
}

static bool read_commit(CommitCall *state, const ObjectMessage *request) {
    Slice body = request->body, etag;
    uint64_t kind, must_be_absent;
    if (!packed_read_u64(&body, &kind) || kind >= COMMIT_KINDS ||
        !packed_read_u64(&body, &must_be_absent) || !packed_read_slice(&body, &etag) ||
        object_info_parse(body, state->arena, &state->info) != OK || state->info.name.len == 0)
        return false;
    state->commit = (ObjectCommit){.kind = (CommitKind)kind,
                                   .info = &state->info,
                                   .condition = {must_be_absent != 0, etag},
                                   .chunks = request->chunks,
                                   .chunk_count = request->chunk_count};
    return true;
}

static void run_commit(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    Arena *arena = arena_new_small();
    CommitCall *state = arena_alloc(arena, sizeof *state);
    *state = (CommitCall){.step.then = on_committed, .arena = arena};
    if (read_commit(state, request)) {
        object_commit(&state->step, call, stream, &state->commit);
        return;
    }
    object_answer(call, (ObjectResult){OBJECT_INVALID}, NULL);
    arena_free(arena);
}

static void on_discarded(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    if (call)
        object_answer(call, result, NULL);
    mem_free(step);
}

static void run_discard(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    if (request->body.len != NUID_LEN || !subject_is_literal(request->body)) {
        object_answer(call, (ObjectResult){OBJECT_INVALID}, NULL);
        return;
    }
    ObjectStep *step = mem_alloc(sizeof *step);
    *step = (ObjectStep){.then = on_discarded};
    open_put_end(stream, request->body);
    object_store_purge(step, call, stream, chunk_subject(stream, request->body), 0);
}

static void run_heartbeat(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    open_put_note(stream, request->body);
    object_answer(call, (ObjectResult){OBJECT_OK}, NULL);
}

/* As a read it does not queue behind the writes of a congested stream. */
static const ObjectVerb HEARTBEAT_VERB = {LIT("HEARTBEAT"), VERB_READS, run_heartbeat};
static const ObjectVerb COMMIT_VERB = {LIT("COMMIT"), VERB_COMMITS, run_commit};
static const ObjectVerb DISCARD_VERB = {LIT("DISCARD"), VERB_UPKEEP, run_discard};

const ObjectVerb *const OBJECT_WRITE_VERBS[] = {
    &COMMIT_VERB, &CHUNK_WRITE_VERB, &CHUNK_RESUME_VERB, &HEARTBEAT_VERB, &DISCARD_VERB, NULL};

void write_verb_commit(ObjectCall *call, const ObjectAccess *access, const ObjectCommit *commit) {
    ASSERT(commit->other_count == 0);
    Buf body = {0};
    packed_write_u64(&body, commit->kind);
    packed_write_u64(&body, commit->condition.must_be_absent);
    packed_write_slice(&body, commit->condition.etag);
    object_info_write(&body, access->bucket, commit->info);
    object_call_send(call, access, &COMMIT_VERB,
                     &(ObjectMessage){buf_slice(&body), commit->chunks, commit->chunk_count});
    buf_done(&body);
}

void write_verb_read_answer(const ObjectMessage *answer, ObjectInfo *info) {
    Slice body = answer->body;
    if (packed_read_u64(&body, &info->seq))
        (void)packed_read_i64(&body, &info->time_ns);
}

void write_verb_heartbeat(const ObjectAccess *access, Slice nuid) {
    object_call_send(NULL, access, &HEARTBEAT_VERB, &(ObjectMessage){.body = nuid});
}

void write_verb_discard(const ObjectAccess *access, Slice nuid) {
    object_call_send(NULL, access, &DISCARD_VERB, &(ObjectMessage){.body = nuid});
}
