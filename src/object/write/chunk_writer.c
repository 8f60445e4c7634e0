#include "object/write/chunk_writer.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/chore.h"
#include "object/object_memory.h"
#include "stream/index/packed.h"

enum {
    /* Writes that are not both stored and hashed yet. At this many, the owner is told to wait. */
    WRITES_IN_FLIGHT_MAX = 7,
    /* A chunk that lies in a larger buffer is copied, as it would keep all of that in memory. */
    SHARED_BYTES_MAX = 8 * OBJECT_CHUNK_BYTES,
    /* Without a chunk being confirmed in between. Then the writer ends. */
    INTERRUPTIONS_MAX = 8,
};

/* The chunks of one call. They are hashed while the leader stores them. */
typedef struct Write {
    Link link;
    ChunkWriter *writer;
    ObjectCall call;
    ObjectChunk chunks[CHUNKS_PER_WRITE]; /* each has a reference to its owner */
    size_t count;
    ChunkPosition end; /* its last_seq comes with the answer */
    bool is_answered, is_hashed;
    ObjectStatus status;
    Buf reason;
} Write;

typedef enum WriterState {
    WRITER_TAKING,
    WRITER_FULL, /* the owner waits for on_drained */
    WRITER_FINISHING,
    WRITER_ENDED,
    WRITER_FREED, /* by its owner, while the pool hashes */
} WriterState;

typedef enum SendState {
    SEND_FLOWING,
    SEND_DRAINING, /* a write has failed, and later ones are still in flight */
    SEND_INTERRUPTED,
} SendState;

struct ChunkWriter {
    JetStream *js;
    const ObjectAccess *access;
    const ChunkWriterOps *ops;
    void *cookie;
    WriterState state;
    const ObjectVerb *verb;
    Buf body;          /* of a request, up to its position */
    size_t prefix_len; /* of body */
    uint64_t chunks_before, chunks;
    ChunkPosition confirmed;
    SendState sending;
    unsigned in_flight, interruptions;
    bool is_resumable, has_awaited_room;
    ObjectCall resume;
    Shared *partial; /* NULL, or the chunk that is being filled */
    size_t partial_len;
    Write *filling; /* NULL, or the one that is not sent yet */
    List sent;      /* oldest first */
    size_t sent_count;
    Task finish;
    Chore cleanup;
    /* While hashing is set, its chunks and the hashers belong to the pool. */
    Write *hashing;
    Hasher *hashers[2];
    OffloadJob job;
};

static void write_free(Write *write) {
    if (!write)
        return;
    for (size_t i = 0; i < write->count; i++)
        shared_unref(write->chunks[i].owner);
    object_memory_give(POOL_WRITES, write->count * OBJECT_CHUNK_BYTES);
    buf_done(&write->reason);
    mem_free(write);
}

static void writer_release(ChunkWriter *writer) {
    LIST_FOR_EACH(link, &writer->sent) {
        write_free(CONTAINER_OF(link, Write, link));
    }
    write_free(writer->filling);
    shared_unref(writer->partial);
    hasher_free(writer->hashers[0]);
    hasher_free(writer->hashers[1]);
    buf_done(&writer->body);
    mem_free(writer);
}

static void stop(ChunkWriter *writer, WriterState state) {
    writer->state = state;
    task_cancel(&writer->finish);
    object_call_cancel(&writer->resume);
    LIST_FOR_EACH(link, &writer->sent) {
        object_call_cancel(&CONTAINER_OF(link, Write, link)->call);
    }
}

static void end(ChunkWriter *writer, ObjectResult result) {
    stop(writer, WRITER_ENDED);
    if (result.status == OBJECT_OUTCOME_UNKNOWN) /* of chunks, which no client sees */
        result =
            (ObjectResult){OBJECT_NOT_DONE, LIT("The bucket's leader was lost during the upload.")};
    result.reason = arena_copy(writer->js->home->turn, result.reason);
    writer->ops->on_end(writer->cookie, result);
}

static bool has_room(const ChunkWriter *writer) {
    return writer->sent_count < (object_memory_is_short(POOL_WRITES) ? 1 : WRITES_IN_FLIGHT_MAX);
}

static void confirm(ChunkWriter *writer, ChunkPosition position) {
    if (position.count <= writer->confirmed.count)
        return;
    writer->confirmed = position;
    writer->interruptions = 0;
}

static bool may_resume(const ChunkWriter *writer, ObjectStatus status) {
    if (!writer->is_resumable || writer->interruptions == INTERRUPTIONS_MAX)
        return false;
    if (status == OBJECT_FULL)
        return !writer->has_awaited_room;
    return status == OBJECT_NOT_DONE || status == OBJECT_OUTCOME_UNKNOWN ||
           status == OBJECT_CONFLICT;
}

static void on_failed(ChunkWriter *writer, const Write *write) {
    if (writer->sending == SEND_INTERRUPTED)
        return;
    if (!may_resume(writer, write->status)) {
        end(writer, (ObjectResult){write->status, buf_slice(&write->reason)});
        return;
    }
    writer->sending = SEND_DRAINING;
    if (writer->in_flight)
        return;
    writer->sending = SEND_INTERRUPTED;
    writer->interruptions++;
    writer->ops->on_interrupted(writer->cookie);
}

/* Results count in the order of the writes: those behind a failed one are only out of place. */
static void pump(ChunkWriter *writer) {
    LIST_FOR_EACH(link, &writer->sent) {
        Write *write = CONTAINER_OF(link, Write, link);
        if (write->status != OBJECT_OK) {
            on_failed(writer, write);
            return;
        }
        if (!write->is_answered || !write->is_hashed)
            break;
        confirm(writer, write->end);
        list_remove(link);
        write_free(write);
        writer->sent_count--;
    }
    if (writer->state == WRITER_FINISHING && writer->sent_count == 0) {
        end(writer, (ObjectResult){OBJECT_OK});
    } else if (writer->state == WRITER_FULL && has_room(writer)) {
        writer->state = WRITER_TAKING;
        writer->ops->on_drained(writer->cookie);
    }
}

/* ---- hashing ---- */

/* On the pool. */
static void hash_write(OffloadJob *job) {
    ChunkWriter *writer = CONTAINER_OF(job, ChunkWriter, job);
    for (size_t i = 0; i < writer->hashing->count; i++)
        for (size_t h = 0; h < 2 && writer->hashers[h]; h++)
            hasher_update(writer->hashers[h], writer->hashing->chunks[i].bytes);
}

static void hash(ChunkWriter *writer, Write *write) {
    writer->hashing = write;
    offload_submit(journal_offload(writer->js->journal), &writer->job);
}

static void on_hashed(Worker *here, OffloadJob *job) {
    ChunkWriter *writer = CONTAINER_OF(job, ChunkWriter, job);
    Write *write = writer->hashing;
    write->is_hashed = true;
    writer->hashing = NULL;
    if (writer->state == WRITER_ENDED || writer->state == WRITER_FREED)
        return;
    if (write->link.next != &writer->sent)
        hash(writer, CONTAINER_OF(write->link.next, Write, link));
    pump(writer);
}

/* ---- sending ---- */

static void on_answer(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    Write *write = CONTAINER_OF(call, Write, call);
    ChunkWriter *writer = write->writer;
    Slice body = answer->body;
    writer->in_flight--;
    write->is_answered = true;
    write->status = result.status;
    if (result.status != OBJECT_OK)
        buf_append(&write->reason, result.reason);
    else
        (void)packed_read_u64(&body, &write->end.last_seq);
    pump(writer);
}

/* They are its last ones. */
static size_t count_unconfirmed(const ChunkWriter *writer, const Write *write) {
    if (write->end.count <= writer->confirmed.count)
        return 0;
    const uint64_t count = write->end.count - writer->confirmed.count;
    return count < write->count ? count : write->count;
}

static void send_unconfirmed(ChunkWriter *writer, Write *write) {
    const size_t body_len = writer->body.len, count = count_unconfirmed(writer, write);

    write->status = OBJECT_OK;
    buf_clear(&write->reason);
    write->is_answered = count == 0;
    if (count == 0)
        return;
    packed_write_u64(&writer->body, write->end.count - count);
    packed_write_u64(&writer->body, writer->confirmed.count);
    writer->in_flight++;
    object_call_send(
        &write->call, writer->access, writer->verb,
        &(ObjectMessage){buf_slice(&writer->body), write->chunks + write->count - count, count});
    writer->body.len = body_len;
}

static void on_resumed(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ChunkWriter *writer = CONTAINER_OF(call, ChunkWriter, resume);
    Slice body = answer->body;
    ChunkPosition stored = {0};

    if (result.status == OBJECT_OK &&
        !(packed_read_u64(&body, &stored.count) && packed_read_u64(&body, &stored.last_seq)))
        result.status = OBJECT_NOT_DONE;
    if (result.status != OBJECT_OK) {
        end(writer, result);
        return;
    }
    confirm(writer, stored);
    writer->sending = SEND_FLOWING;
    LIST_FOR_EACH(link, &writer->sent) {
        send_unconfirmed(writer, CONTAINER_OF(link, Write, link));
    }
    pump(writer);
}

void chunk_writer_resume(ChunkWriter *writer) {
    ASSERT(writer->sending == SEND_INTERRUPTED);
    const bool was_full = CONTAINER_OF(writer->sent.next, Write, link)->status == OBJECT_FULL;
    Buf body = {0};

    writer->has_awaited_room |= was_full;
    buf_append(&body, slice_from_at(buf_slice(&writer->body), writer->prefix_len));
    packed_write_u64(&body, writer->confirmed.count);
    packed_write_u64(&body, writer->confirmed.last_seq);
    packed_write_u64(&body, was_full);
    LIST_FOR_EACH(link, &writer->sent) {
        const Write *write = CONTAINER_OF(link, Write, link);
        for (size_t i = write->count - count_unconfirmed(writer, write); i < write->count; i++)
            packed_write_u64(&body,
                             hash_checksum(write->chunks[i].bytes.ptr, write->chunks[i].bytes.len));
    }
    object_call_send(&writer->resume, writer->access, &CHUNK_RESUME_VERB,
                     &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
}

static void send_write(ChunkWriter *writer) {
    Write *write = writer->filling;

    writer->filling = NULL;
    list_push_back(&writer->sent, &write->link);
    writer->sent_count++;
    writer->chunks += write->count;
    write->end.count = writer->chunks_before + writer->chunks;
    if (writer->sending == SEND_FLOWING)
        send_unconfirmed(writer, write);
    if (!writer->hashing)
        hash(writer, write);
}

/* Takes the reference to the chunk's owner. */
static void add_chunk(ChunkWriter *writer, ObjectChunk chunk) {
    if (!writer->filling) {
        writer->filling = mem_alloc(sizeof *writer->filling);
        *writer->filling = (Write){.writer = writer, .call.done = on_answer};
    }
    writer->filling->chunks[writer->filling->count++] = chunk;
    object_memory_take(POOL_WRITES, OBJECT_CHUNK_BYTES);
    if (writer->filling->count == CHUNKS_PER_WRITE ||
        (writer->filling->count * OBJECT_CHUNK_BYTES >= OBJECT_NARROW_BYTES &&
         object_memory_is_short(POOL_WRITES)))
        send_write(writer);
}

static void add_partial(ChunkWriter *writer) {
    const ObjectChunk chunk = {slice_from(shared_bytes(writer->partial), writer->partial_len),
                               writer->partial};
    writer->partial = NULL;
    writer->partial_len = 0;
    add_chunk(writer, chunk);
}

bool chunk_writer_add(ChunkWriter *writer, ObjectChunk bytes) {
    if (writer->state == WRITER_ENDED)
        return false;
    ASSERT(writer->state == WRITER_TAKING || writer->state == WRITER_FULL);
    const size_t shared_max =
        object_memory_is_short(POOL_WRITES) ? OBJECT_NARROW_BYTES : SHARED_BYTES_MAX;
    const bool may_share = bytes.owner && shared_len(bytes.owner) <= shared_max;

    for (Slice rest = bytes.bytes, piece; rest.len; rest = slice_from_at(rest, piece.len)) {
        piece = slice_first(rest, OBJECT_CHUNK_BYTES - writer->partial_len);
        if (piece.len == OBJECT_CHUNK_BYTES && may_share) {
            add_chunk(writer, (ObjectChunk){piece, shared_ref(bytes.owner)});
            continue;
        }
        if (!writer->partial)
            writer->partial = shared_new(OBJECT_CHUNK_BYTES);
        memcpy(shared_bytes(writer->partial) + writer->partial_len, piece.ptr, piece.len);
        writer->partial_len += piece.len;
        if (writer->partial_len == OBJECT_CHUNK_BYTES)
            add_partial(writer);
    }
    if (!has_room(writer))
        writer->state = WRITER_FULL;
    return writer->state == WRITER_TAKING;
}

static void on_finish(Task *task) {
    pump(CONTAINER_OF(task, ChunkWriter, finish));
}

void chunk_writer_finish(ChunkWriter *writer) {
    if (writer->state == WRITER_ENDED)
        return;
    writer->state = WRITER_FINISHING;
    if (writer->partial)
        add_partial(writer);
    if (writer->filling)
        send_write(writer);
    if (writer->sent_count == 0)
        worker_run_next_turn(writer->js->home, &writer->finish);
}

/* ---- the writer ---- */

ChunkWriter *chunk_writer_new(const ObjectAccess *access, const ChunkTarget *target,
                              const ChunkWriterOps *ops, void *cookie) {
    ChunkWriter *writer = mem_alloc(sizeof *writer);
    *writer = (ChunkWriter){
        .js = access->js,
        .access = access,
        .ops = ops,
        .cookie = cookie,
        .verb = target->verb ? target->verb : &CHUNK_WRITE_VERB,
        .chunks_before = target->start.count,
        .confirmed = target->start,
        .prefix_len = target->verb_prefix.len,
        .is_resumable = ops->on_interrupted && jetstream_has_level(access->js, RECOVERY_LEVEL),
        .resume.done = on_resumed,
        .hashers = {target->hashers[0], target->hashers[1]},
        .job = {.run = hash_write, .done = on_hashed, .home = access->js->home},
    };
    list_init(&writer->sent);
    task_init(&writer->finish, on_finish);
    buf_append(&writer->body, target->verb_prefix);
    packed_write_slice(&writer->body, target->nuid);
    return writer;
}

const Hasher *chunk_writer_hasher(const ChunkWriter *writer, unsigned index) {
    ASSERT(index < 2);
    ASSERT(!writer->hashing);
    return writer->hashers[index];
}

uint64_t chunk_writer_chunks(const ChunkWriter *writer) {
    return writer->chunks;
}

uint64_t chunk_writer_last_seq(const ChunkWriter *writer) {
    return writer->confirmed.last_seq;
}

static bool has_left_pool(Chore *chore) {
    return !CONTAINER_OF(chore, ChunkWriter, cleanup)->hashing;
}

static void end_cleanup(Chore *chore) {
    writer_release(CONTAINER_OF(chore, ChunkWriter, cleanup));
}

/* A job that ends while the server stops never reports back. A chore is ended even then. */
void chunk_writer_free(ChunkWriter *writer) {
    if (!writer)
        return;
    stop(writer, WRITER_FREED);
    if (!writer->hashing) {
        writer_release(writer);
        return;
    }
    writer->cleanup = (Chore){.owner = writer->js, .step = has_left_pool, .end = end_cleanup};
    chore_begin(writer->js->home, &writer->cleanup);
}
