/*   COMMIT    kind | 1 if it must be absent | ETag (len, bytes) | description as JSON
 *             answer: sequence | time | ObjectReport
 *             The description's "version" is the id that the commit names.
 *   COMMIT2   origin | leadership | 1 if it expects a sequence | that sequence | the rest as COMMIT
 *             For commits that a leader below level 10 would misread.
 *   DISCARD   nuid
 *   HEARTBEAT nuid */
#include "object/write/write_verbs.h"

#include "base/mem.h"
#include "base/nuid.h"
#include "object/version/object_report.h"
#include "object/write/chunk_writer.h"
#include "proto/subject.h"
#include "stream/index/packed.h"
#include "stream/write/object/open_puts.h"
#include "stream/write/object/upload.h"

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
    if (state->commit.kind == COMMIT_OBJECT && state->commit.origin == FROM_S3 &&
        state->info.chunks > state->commit.chunk_count) {
        if (is_refused)
            upload_purge(stream, chunk_subject(stream, state->info.nuid), 0);
        if (is_refused || result.status == OBJECT_OK)
            open_put_end(stream, state->info.nuid);
    }
    Buf body = {0};
    packed_write_u64(&body, state->step.seq);
    packed_write_i64(&body, state->step.time_ns);
    object_report_write(&body, &state->step.report);
    object_answer(call, result, &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
}

static void on_committed(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    CommitCall *state = CONTAINER_OF(step, CommitCall, step);
    if (call)
        answer_commit(state, call, stream, result);
    arena_free(state->arena);
}

static bool read_commit(CommitCall *state, const ObjectMessage *request, bool has_origin) {
    Slice body = request->body, etag;
    uint64_t kind, must_be_absent, origin = FROM_S3, has_seq = 0, seq = 0;
    int64_t led_ns = 0;
    if (has_origin && !(packed_read_u64(&body, &origin) && origin < COMMIT_ORIGINS &&
                        packed_read_i64(&body, &led_ns) && packed_read_u64(&body, &has_seq) &&
                        packed_read_u64(&body, &seq)))
        return false;
    if (!packed_read_u64(&body, &kind) || kind >= COMMIT_KINDS ||
        !packed_read_u64(&body, &must_be_absent) || !packed_read_slice(&body, &etag) ||
        object_info_parse(body, state->arena, &state->info) != OK || state->info.name.len == 0)
        return false;
    state->commit = (ObjectCommit){.kind = (CommitKind)kind,
                                   .info = &state->info,
                                   .condition = {must_be_absent != 0, etag},
                                   .chunks = request->chunks,
                                   .chunk_count = request->chunk_count,
                                   .origin = (CommitOrigin)origin,
                                   .led_ns = led_ns,
                                   .version = state->info.version,
                                   .has_expected_seq = has_seq != 0,
                                   .expected_seq = seq};
    return true;
}

static void begin_commit(ApiCall *call, Stream *stream, const ObjectMessage *request,
                         bool has_origin) {
    Arena *arena = arena_new_small();
    CommitCall *state = arena_alloc(arena, sizeof *state);
    *state = (CommitCall){.step.then = on_committed, .arena = arena};
    if (read_commit(state, request, has_origin)) {
        object_commit(&state->step, call, stream, &state->commit);
        return;
    }
    object_answer(call, (ObjectResult){OBJECT_INVALID}, NULL);
    arena_free(arena);
}

static void run_commit(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    begin_commit(call, stream, request, false);
}

static void run_commit2(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    begin_commit(call, stream, request, true);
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
static const ObjectVerb COMMIT2_VERB = {LIT("COMMIT2"), VERB_COMMITS, run_commit2};
static const ObjectVerb DISCARD_VERB = {LIT("DISCARD"), VERB_UPKEEP, run_discard};

const ObjectVerb *const OBJECT_WRITE_VERBS[] = {
    &COMMIT_VERB,  &COMMIT2_VERB, &CHUNK_WRITE_VERB, &CHUNK_RESUME_VERB, &HEARTBEAT_VERB,
    &DISCARD_VERB, NULL};

void write_verb_commit(ObjectCall *call, const ObjectAccess *access, const ObjectCommit *commit) {
    ASSERT(commit->other_count == 0);
    Buf body = {0};
    ObjectInfo info = *commit->info;
    const bool has_origin = commit->origin != FROM_S3 || access->version > VERSION_NULL;
    info.version = access->version;
    if (has_origin) {
        packed_write_u64(&body, commit->origin);
        packed_write_i64(&body, commit->led_ns);
        packed_write_u64(&body, commit->has_expected_seq);
        packed_write_u64(&body, commit->expected_seq);
    }
    packed_write_u64(&body, commit->kind);
    packed_write_u64(&body, commit->condition.must_be_absent);
    packed_write_slice(&body, commit->condition.etag);
    object_info_write(&body, access->bucket, &info);
    object_call_send(call, access, has_origin ? &COMMIT2_VERB : &COMMIT_VERB,
                     &(ObjectMessage){buf_slice(&body), commit->chunks, commit->chunk_count});
    buf_done(&body);
}

void write_verb_read_answer(const ObjectMessage *answer, ObjectInfo *info) {
    Slice body = answer->body;
    if (packed_read_u64(&body, &info->seq) && packed_read_i64(&body, &info->time_ns))
        info->report = object_report_read(body);
}

void write_verb_heartbeat(const ObjectAccess *access, Slice nuid) {
    object_call_send(NULL, access, &HEARTBEAT_VERB, &(ObjectMessage){.body = nuid});
}

void write_verb_discard(const ObjectAccess *access, Slice nuid) {
    object_call_send(NULL, access, &DISCARD_VERB, &(ObjectMessage){.body = nuid});
}
