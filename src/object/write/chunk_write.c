/* The leader's side of chunk_writer.h.
 *
 *   request   nuid (len, bytes) | chunks before these | those of them that were answered
 *   answer    sequence of the last of these
 *
 * The chunks are published one by one, so that they can be deduplicated. A transaction without
 * writes follows them. When it is applied, their count tells whether the stream has stored all. */
#include "base/mem.h"
#include "object/object_store.h"
#include "object/write/chunk_writer.h"
#include "object/write/object_limits.h"
#include "proto/subject.h"
#include "stream/index/packed.h"
#include "stream/write/object/chunk_publish.h"
#include "stream/write/object/upload.h"
#include "stream/write/stream_write.h"

typedef struct ChunkWrite {
    ObjectStep step;
    Buf subject;
    uint64_t chunks_after;
} ChunkWrite;

static void chunk_write_free(ChunkWrite *write) {
    buf_done(&write->subject);
    mem_free(write);
}

static void answer(const ChunkWrite *write, ApiCall *call, Stream *stream, ObjectResult result) {
    SubjectState stored;
    Buf body = {0};
    stream_subject_state(stream, buf_slice(&write->subject), &stored);
    if (result.status == OBJECT_OK && stored.count < write->chunks_after)
        result = object_limits_explain_loss(stream);
    packed_write_u64(&body, stored.last_seq);
    object_answer(call, result, &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
}

static void on_applied(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    ChunkWrite *write = CONTAINER_OF(step, ChunkWrite, step);
    if (call)
        answer(write, call, stream, result);
    chunk_write_free(write);
}

static ObjectResult publish(Stream *stream, Slice subject, uint64_t chunks_before,
                            uint64_t chunks_answered, const ObjectMessage *request) {
    SubjectState stored;
    stream_subject_state(stream, subject, &stored);
    const uint64_t chunks = stored.count + chunk_publish_in_flight(stream, subject);
    if (chunks < chunks_answered)
        return object_limits_explain_loss(stream);
    if (chunks < chunks_before) /* an earlier write has failed, or was overtaken */
        return (ObjectResult){OBJECT_NOT_DONE,
                              LIT("The bucket's leader has changed during the upload.")};
    if (chunks > chunks_before)
        return (ObjectResult){OBJECT_CONFLICT, LIT("Another request has written to the upload.")};
    if (stream_is_crowded(stream))
        return (ObjectResult){OBJECT_NOT_DONE, LIT("The bucket has too many writes in flight.")};
    ApiError error = API_OK;
    for (size_t i = 0; i < request->chunk_count && !api_failed(error); i++)
        error = chunk_publish(stream, subject, request->chunks[i].bytes);
    return object_result_of(error);
}

void chunk_write_run(ApiCall *call, Stream *stream, Slice body, const ObjectMessage *request) {
    Slice nuid;
    uint64_t chunks_before, chunks_answered;
    if (!packed_read_slice(&body, &nuid) || !packed_read_u64(&body, &chunks_before) ||
        !packed_read_u64(&body, &chunks_answered) || !subject_is_literal(nuid)) {
        object_answer(call, (ObjectResult){OBJECT_INVALID}, NULL);
        return;
    }
    ChunkWrite *write = mem_alloc(sizeof *write);
    *write =
        (ChunkWrite){.step.then = on_applied, .chunks_after = chunks_before + request->chunk_count};
    object_subject_write(&write->subject, object_store_bucket(stream), OBJECT_CHUNK, nuid);
    const Slice subject = buf_slice(&write->subject);
    const ObjectResult result = publish(stream, subject, chunks_before, chunks_answered, request);
    if (result.status == OBJECT_OK)
        object_store_write(&write->step, call, stream, &(TxnOp){.subject = subject}, 1);
    else
        on_applied(&write->step, call, stream, result);
}

static void run(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    chunk_write_run(call, stream, request->body, request);
}

const ObjectVerb CHUNK_WRITE_VERB = {LIT("CHUNKS"), VERB_CHUNKS, run};
