#include "object/write/object_writer.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/nuid.h"
#include "io/clock.h"
#include "io/timer.h"
#include "object/write/chunk_writer.h"
#include "object/write/write_verbs.h"
#include "proto/base64.h"
#include "stream/write/object/open_puts.h"

typedef enum WriterState {
    WRITER_COLLECTING, /* its bytes fit into one chunk so far, and nothing is stored */
    WRITER_STREAMING,
    WRITER_COMMITTING,
    WRITER_ENDED,
} WriterState;

struct ObjectWriter {
    const ObjectAccess *access;
    const ObjectWriterOps *ops;
    void *cookie;
    WriterState state;
    ObjectWrite write;
    ObjectInfo info;
    char nuid[NUID_LEN];
    Buf texts;           /* of info */
    Buf small;           /* the bytes, while it collects */
    ChunkWriter *chunks; /* NULL: it has not streamed */
    ObjectCall call;
    Timer heartbeat;
};

static DigestSet digests_needed(const ObjectWrite *write) {
    return write->digests | DIGEST_BIT(DIGEST_MD5) | DIGEST_BIT(DIGEST_SHA256) |
           DIGEST_BIT(write->checksum);
}

/* No commit can take effect. The purge follows the chunks that are still on their way. */
static void discard(ObjectWriter *writer) {
    writer->state = WRITER_ENDED;
    object_call_cancel(&writer->call);
    if (!writer->chunks)
        return;
    chunk_writer_free(writer->chunks);
    writer->chunks = NULL;
    write_verb_discard(writer->access, writer->info.nuid);
}

/* ---- the commit ---- */

static void on_committed(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ObjectWriter *writer = CONTAINER_OF(call, ObjectWriter, call);
    writer->state = WRITER_ENDED;
    if (result.status == OBJECT_OK)
        write_verb_read_answer(answer, &writer->info);
    else if (result.status != OBJECT_OUTCOME_UNKNOWN)
        discard(writer);
    writer->ops->on_end(writer->cookie, result, result.status == OBJECT_OK ? &writer->info : NULL);
}

static void describe(ObjectWriter *writer, const Digests *digests) {
    const DigestKind kind = writer->write.checksum;
    Buf *texts = &writer->texts;

    digest_write_hex(texts, digests_get(digests, DIGEST_MD5));
    const size_t digest_at = texts->len;
    buf_append_lit(texts, "SHA-256=");
    base64_write_url(texts, digests_get(digests, DIGEST_SHA256));
    const size_t checksum_at = texts->len;
    if (kind != DIGEST_NONE)
        base64_write(texts, digests_get(digests, kind));

    const Slice all = buf_slice(texts);
    writer->info.etag = slice_first(all, digest_at);
    writer->info.digest = slice_from_at(slice_first(all, checksum_at), digest_at);
    writer->info.checksum = (ObjectChecksum){.kind = kind, .text = slice_from_at(all, checksum_at)};
}

static void commit(ObjectWriter *writer, const Digests *digests) {
    if (!writer->ops->verify(writer->cookie, digests)) {
        discard(writer);
        return;
    }
    describe(writer, digests);
    ObjectCommit commit = {.info = &writer->info, .condition = writer->write.condition};
    ObjectChunk only = {0};
    if (writer->small.len) {
        only.owner = shared_take_buf(&writer->small);
        only.bytes = slice_from(shared_bytes(only.owner), shared_len(only.owner));
        commit.chunks = &only;
        writer->info.chunks = commit.chunk_count = 1;
    }
    writer->state = WRITER_COMMITTING;
    object_call_cancel(&writer->call); /* a check that is still open */
    writer->call.done = on_committed;
    write_verb_commit(&writer->call, writer->access, &commit);
    shared_unref(only.owner);
}

/* ---- the chunks ---- */

static void on_drained(void *cookie) {
    ObjectWriter *writer = cookie;
    writer->ops->on_ready(writer->cookie);
}

static void on_chunks_end(void *cookie, ObjectResult result) {
    ObjectWriter *writer = cookie;
    /* A long upload may outlast the user's permission. */
    if (result.status == OBJECT_OK &&
        !object_is_permitted(writer->access, MAY_PUT, writer->info.name))
        result = (ObjectResult){OBJECT_DENIED};
    if (result.status == OBJECT_OK) {
        Digests digests;
        hasher_result(chunk_writer_hasher(writer->chunks, 0), &digests);
        writer->info.chunks = chunk_writer_chunks(writer->chunks);
        commit(writer, &digests);
        return;
    }
    discard(writer);
    writer->ops->on_end(writer->cookie, result, NULL);
}

static void on_interrupted(void *cookie) {
    chunk_writer_resume(((ObjectWriter *)cookie)->chunks);
}

static void schedule_heartbeat(ObjectWriter *writer) {
    timer_set(writer->access->js->home, &writer->heartbeat,
              clock_mono_ns() + (uint64_t)OPEN_PUT_HEARTBEAT_MS * NS_PER_MS);
}

static void on_heartbeat(Timer *timer) {
    ObjectWriter *writer = CONTAINER_OF(timer, ObjectWriter, heartbeat);
    if (writer->state == WRITER_ENDED)
        return;
    write_verb_heartbeat(writer->access, writer->info.nuid);
    schedule_heartbeat(writer);
}

static void begin_streaming(ObjectWriter *writer) {
    static const ChunkWriterOps ops = {
        .on_drained = on_drained, .on_end = on_chunks_end, .on_interrupted = on_interrupted};
    const ChunkTarget target = {.nuid = writer->info.nuid,
                                .hashers = {hasher_new(digests_needed(&writer->write))}};
    writer->state = WRITER_STREAMING;
    if (slice_starts_with(writer->info.nuid, LIT(OPEN_PUT_PREFIX)))
        schedule_heartbeat(writer);
    writer->chunks = chunk_writer_new(writer->access, &target, &ops, writer);
    (void)chunk_writer_add(writer->chunks, (ObjectChunk){buf_slice(&writer->small)});
    buf_done(&writer->small);
}

bool object_writer_add(ObjectWriter *writer, ObjectChunk bytes) {
    ASSERT(writer->state != WRITER_COMMITTING);
    if (writer->state == WRITER_ENDED)
        return false;
    writer->info.size += bytes.bytes.len;
    if (writer->info.size <= OBJECT_CHUNK_BYTES) {
        buf_append(&writer->small, bytes.bytes);
        return true;
    }
    if (writer->state == WRITER_COLLECTING)
        begin_streaming(writer);
    return chunk_writer_add(writer->chunks, bytes);
}

void object_writer_finish(ObjectWriter *writer) {
    enum { HASHED_BYTES_PER_UNIT = 8 }; /* of the turn's budget */
    if (writer->state == WRITER_STREAMING) {
        chunk_writer_finish(writer->chunks);
    } else if (writer->state == WRITER_COLLECTING) {
        Digests digests;
        digests_of(buf_slice(&writer->small), digests_needed(&writer->write), &digests);
        worker_spend(writer->access->js->home, writer->small.len / HASHED_BYTES_PER_UNIT);
        commit(writer, &digests);
    }
}

/* ---- the writer ---- */

ObjectWriter *object_writer_new(const ObjectAccess *access, const ObjectWrite *write,
                                const ObjectWriterOps *ops, void *cookie) {
    if (!object_is_permitted(access, MAY_PUT, write->name))
        return NULL;
    ObjectWriter *writer = mem_alloc(sizeof *writer);
    *writer = (ObjectWriter){.access = access, .ops = ops, .cookie = cookie, .write = *write};
    nuid_write(&access->js->home->rand, writer->nuid, NUID_LEN);
    if (jetstream_has_level(access->js, RECOVERY_LEVEL))
        bytes_put(writer->nuid, LIT(OPEN_PUT_PREFIX));
    timer_init(&writer->heartbeat, on_heartbeat);
    writer->info = (ObjectInfo){.name = write->name,
                                .nuid = slice_from(writer->nuid, NUID_LEN),
                                .attributes = write->attributes};
    return writer;
}

static void on_checked(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ObjectWriter *writer = CONTAINER_OF(call, ObjectWriter, call);
    if (result.status == OBJECT_OK) {
        writer->ops->on_ready(writer->cookie);
        return;
    }
    discard(writer);
    writer->ops->on_end(writer->cookie, result, NULL);
}

void object_writer_check(ObjectWriter *writer, uint64_t size) {
    const ObjectInfo info = {.name = writer->info.name,
                             .nuid = writer->info.nuid,
                             .size = size,
                             .chunks = (size + OBJECT_CHUNK_BYTES - 1) / OBJECT_CHUNK_BYTES};
    writer->call.done = on_checked;
    write_verb_commit(
        &writer->call, writer->access,
        &(ObjectCommit){.kind = COMMIT_CHECK, .info = &info, .condition = writer->write.condition});
}

void object_writer_free(ObjectWriter *writer) {
    if (!writer)
        return;
    timer_cancel(writer->access->js->home, &writer->heartbeat);
    if (writer->state == WRITER_COMMITTING)
        object_call_detach(&writer->call); /* the leader commits the chunks, or purges them */
    else if (writer->state != WRITER_ENDED)
        discard(writer);
    chunk_writer_free(writer->chunks);
    buf_done(&writer->small);
    buf_done(&writer->texts);
    mem_free(writer);
}
