/* Tells an interrupted ChunkWriter how many of its chunks are stored.
 *
 *   request   nuid (len, bytes) | ChunkPosition that was confirmed | 1 if the bucket was full |
 *             hash_checksum of each chunk behind that position
 *   answer    ChunkPosition
 *
 * A count would not do: a limit may have refused or removed one chunk and let the next one in, and
 * the answer that said so may be lost. So the chunks are compared. */
#include "base/hash.h"
#include "base/vec.h"
#include "object/object_store.h"
#include "object/upload/record_walk.h"
#include "object/upload/upload_subjects.h"
#include "object/write/chunk_writer.h"
#include "object/write/object_limits.h"
#include "proto/subject.h"
#include "stream/index/packed.h"
#include "stream/write/object/open_puts.h"

typedef struct Resume {
    Wait room;
    ObjectStep step;
    RecordWalk walk;
    ApiCall *call;
    Stream *stream;
    Slice nuid, hashes; /* in the request */
    ChunkPosition verified;
    uint64_t stored_count;
} Resume;

static void end(Resume *resume, ObjectResult result) {
    Buf body = {0};
    packed_write_u64(&body, resume->verified.count);
    packed_write_u64(&body, resume->verified.last_seq);
    if (resume->call)
        object_answer(resume->call, result, &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
    record_walk_done(&resume->walk);
    mem_free(resume);
}

static void compare(RecordWalk *walk, uint64_t seq, const StoredMsg *msg) {
    Resume *resume = CONTAINER_OF(walk, Resume, walk);
    uint64_t hash;
    if (msg && packed_read_u64(&resume->hashes, &hash) &&
        hash == hash_checksum(msg->payload.ptr, msg->payload.len))
        resume->verified = (ChunkPosition){resume->verified.count + 1, seq};
}

static void on_compared(RecordWalk *walk, Status status) {
    Resume *resume = CONTAINER_OF(walk, Resume, walk);
    if (status != OK)
        end(resume, (ObjectResult){OBJECT_NOT_DONE, LIT("The stored chunks cannot be read.")});
    else if (resume->verified.count != resume->stored_count)
        end(resume, object_limits_explain_loss(resume->stream));
    else
        end(resume, (ObjectResult){OBJECT_OK});
}

static void on_settled(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Resume *resume = CONTAINER_OF(step, Resume, step);
    resume->call = call;
    if (result.status != OBJECT_OK) {
        end(resume, result);
        return;
    }
    const Slice subject = upload_chunk_subject(stream, resume->nuid);
    const ChunkPosition from = resume->verified;
    VEC(uint64_t) seqs = {0};
    SubjectState stored;

    stream_subject_state(stream, subject, &stored);
    resume->stored_count = stored.count;
    uint64_t seq =
        from.count ? upload_next_chunk(stream, subject, from.last_seq) : stored.first_seq;
    for (; seq && seqs.len < resume->hashes.len; seq = upload_next_chunk(stream, subject, seq))
        vec_push(&seqs, seq);
    if (from.count + seqs.len == stored.count &&
        (!from.count || upload_is_chunk(stream, subject, from.last_seq))) {
        record_walk_begin(&resume->walk, stream, seqs.at, seqs.len);
        return;
    }
    vec_done(&seqs);
    end(resume, object_limits_explain_loss(stream));
}

/* A transaction without writes is applied after the chunks and purges in flight. The step also ends
 * the call if the leadership has ended. */
static void settle(Wait *room, WaitEnd unused) {
    Resume *resume = CONTAINER_OF(room, Resume, room);
    object_store_write(&resume->step, resume->call, resume->stream,
                       &(TxnOp){.subject = upload_chunk_subject(resume->stream, resume->nuid)}, 1);
}

static void run(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    Resume *resume = mem_alloc(sizeof *resume);
    Slice body = request->body;
    uint64_t was_full;

    *resume = (Resume){.room.done = settle,
                       .step.then = on_settled,
                       .walk = {.take = compare, .end = on_compared},
                       .call = call,
                       .stream = stream};
    if (!packed_read_slice(&body, &resume->nuid) || !subject_is_literal(resume->nuid) ||
        !packed_read_u64(&body, &resume->verified.count) ||
        !packed_read_u64(&body, &resume->verified.last_seq) || !packed_read_u64(&body, &was_full)) {
        end(resume, (ObjectResult){OBJECT_INVALID});
        return;
    }
    resume->hashes = body;
    open_put_note(stream, resume->nuid);
    if (!was_full || !open_puts_await_room(stream, &resume->room))
        settle(&resume->room, WAIT_READY);
}

const ObjectVerb CHUNK_RESUME_VERB = {LIT("RESUME"), VERB_UPKEEP, run};
