#include "object/upload/part_writer.h"

#include "base/mem.h"
#include "base/vec.h"
#include "io/clock.h"
#include "object/object_memory.h"
#include "object/upload/upload_call.h"
#include "object/write/chunk_writer.h"

enum {
    /* A part that is received, or not read any more, is staged at the first answer after this.
     * Clients give up on a connection that is silent for about 10 s. */
    WAIT_MS = 3000,
    RENEW_MS = 2000, /* how often the holder of a claim tells the leader that it is there */
};

typedef enum WriterState {
    WRITER_ASKING, /* whether the upload exists */
    WRITER_WAITING,
    WRITER_WRITING,
    WRITER_FLUSHING, /* the chunk writer has all bytes */
    WRITER_RECORDING,
    WRITER_FAILED,
    WRITER_DONE, /* the leader has nothing to release */
} WriterState;

struct PartWriter {
    const ObjectAccess *access;
    const PartWriterOps *ops;
    void *cookie;
    WriterState state;
    Buf name; /* packed */
    Slice id; /* in name */
    DigestSet digests;
    UploadPart part;
    UploadCall call;
    ChunkWriter *chunks;
    bool is_in_place;
    Timer renewal; /* of its claim */

    /* Bytes that the chunk writer has not taken yet: blocks from next_block on. All but the last
     * one have OBJECT_CHUNK_BYTES. */
    VEC(Shared *) blocks;
    size_t next_block, last_len;
    bool is_finished, is_source_paused, is_chunk_writer_full;
    uint64_t last_input_ns;
};

static Worker *home_of(const PartWriter *writer) {
    return writer->access->js->home;
}

static void end(PartWriter *writer, ObjectResult result) {
    writer->state = result.status == OBJECT_OK ? WRITER_DONE : WRITER_FAILED;
    timer_cancel(home_of(writer), &writer->renewal);
    writer->ops->on_end(writer->cookie, result, result.status == OBJECT_OK ? &writer->part : NULL);
}

static void begin_request(PartWriter *writer) {
    buf_clear(&writer->call.request);
    buf_append(&writer->call.request, buf_slice(&writer->name));
}

/* ---- bytes that wait ---- */

static bool has_blocks(const PartWriter *writer) {
    return writer->next_block < writer->blocks.len;
}

static void keep(PartWriter *writer, Slice bytes) {
    while (bytes.len) {
        if (!has_blocks(writer) || writer->last_len == OBJECT_CHUNK_BYTES) {
            vec_push(&writer->blocks, shared_new(OBJECT_CHUNK_BYTES));
            object_memory_take(POOL_WAITING_PARTS, OBJECT_CHUNK_BYTES);
            writer->last_len = 0;
        }
        const Slice piece = slice_first(bytes, OBJECT_CHUNK_BYTES - writer->last_len);
        Shared *block = writer->blocks.at[writer->blocks.len - 1];
        memcpy(shared_bytes(block) + writer->last_len, piece.ptr, piece.len);
        writer->last_len += piece.len;
        bytes = slice_from_at(bytes, piece.len);
    }
}

static void drop_block(PartWriter *writer) {
    shared_unref(writer->blocks.at[writer->next_block++]);
    object_memory_give(POOL_WAITING_PARTS, OBJECT_CHUNK_BYTES);
}

static bool takes_more(const PartWriter *writer) {
    if (writer->state == WRITER_WAITING)
        return !object_memory_is_short(POOL_WAITING_PARTS);
    return writer->state == WRITER_WRITING && !writer->is_chunk_writer_full;
}

static void pump(PartWriter *writer) {
    while (writer->state == WRITER_WRITING && has_blocks(writer) && !writer->is_chunk_writer_full) {
        Shared *block = writer->blocks.at[writer->next_block];
        const bool is_last = writer->next_block + 1 == writer->blocks.len;
        const Slice bytes =
            slice_from(shared_bytes(block), is_last ? writer->last_len : OBJECT_CHUNK_BYTES);
        writer->is_chunk_writer_full =
            !chunk_writer_add(writer->chunks, (ObjectChunk){bytes, block});
        drop_block(writer);
    }
    if (writer->is_finished && writer->state == WRITER_WRITING && !has_blocks(writer)) {
        writer->state = WRITER_FLUSHING;
        chunk_writer_finish(writer->chunks);
    } else if (!writer->is_finished && writer->is_source_paused && takes_more(writer)) {
        writer->is_source_paused = false;
        writer->ops->on_ready(writer->cookie);
    }
}

bool part_writer_add(PartWriter *writer, ObjectChunk bytes) {
    writer->part.size += bytes.bytes.len;
    writer->last_input_ns = home_of(writer)->now_ns;
    if (writer->state == WRITER_WRITING && !has_blocks(writer))
        writer->is_chunk_writer_full |= !chunk_writer_add(writer->chunks, bytes);
    else
        keep(writer, bytes.bytes);
    writer->is_source_paused = !takes_more(writer);
    return !writer->is_source_paused;
}

void part_writer_finish(PartWriter *writer) {
    writer->is_finished = true;
    writer->last_input_ns = home_of(writer)->now_ns;
    pump(writer);
}

/* ---- writing ---- */

static void on_recorded(UploadCall *call, ObjectResult result, UploadReply reply, Slice body) {
    PartWriter *writer = CONTAINER_OF(call, PartWriter, call);
    writer->part.time_ns = jetstream_now_ns(writer->access->js);
    end(writer, result);
}

static void on_drained(void *cookie) {
    PartWriter *writer = cookie;
    writer->is_chunk_writer_full = false;
    pump(writer);
}

static void on_written(void *cookie, ObjectResult result) {
    PartWriter *writer = cookie;
    UploadPart *part = &writer->part;
    Digests digests;
    if (result.status == OBJECT_CONFLICT) /* clients send the part again only after this one */
        result.status = OBJECT_NOT_DONE;
    if (result.status != OBJECT_OK) {
        end(writer, result);
        return;
    }
    hasher_result(chunk_writer_hasher(writer->chunks, 0), &digests);
    if (writer->ops->verify && !writer->ops->verify(writer->cookie, &digests)) {
        writer->state = WRITER_FAILED;
        return;
    }
    memcpy(part->md5, digests.bytes[DIGEST_MD5], UPLOAD_MD5_LEN);
    memcpy(part->checksum.bytes, digests.bytes[part->checksum.kind],
           part_checksum_bytes(&part->checksum).len);
    part->chunks = chunk_writer_chunks(writer->chunks);
    part->last_seq = chunk_writer_last_seq(writer->chunks);
    if (writer->is_in_place)
        upload_part_set_state(part, chunk_writer_hasher(writer->chunks, 1));
    writer->state = WRITER_RECORDING;
    writer->call.done = on_recorded;
    begin_request(writer);
    upload_part_write(&writer->call.request, part);
    upload_call_send(&writer->call, writer->access, &UPLOAD_RECORD_VERB);
}

static void on_reclaimed(UploadCall *call, ObjectResult result, UploadReply reply, Slice body) {
    PartWriter *writer = CONTAINER_OF(call, PartWriter, call);
    if (result.status == OBJECT_OK)
        chunk_writer_resume(writer->chunks);
    else
        end(writer, result);
}

static void on_interrupted(void *cookie) {
    PartWriter *writer = cookie;
    Buf *request = &writer->call.request;
    if (!writer->is_in_place) {
        chunk_writer_resume(writer->chunks);
        return;
    }
    writer->call.done = on_reclaimed;
    begin_request(writer);
    packed_write_u64(request, writer->part.attempt);
    packed_write_u64(request, writer->part.number);
    packed_write_u64(request, chunk_writer_last_seq(writer->chunks));
    upload_call_send(&writer->call, writer->access, &UPLOAD_RECLAIM_VERB);
}

static void renew_later(PartWriter *writer) {
    timer_set(home_of(writer), &writer->renewal, clock_mono_ns() + (uint64_t)RENEW_MS * NS_PER_MS);
}

static void on_renewal(Timer *timer) {
    PartWriter *writer = CONTAINER_OF(timer, PartWriter, renewal);
    Buf body = {0};
    packed_write_slice(&body, writer->id);
    packed_write_u64(&body, writer->part.attempt);
    object_call_send(NULL, writer->access, &UPLOAD_RENEW_VERB,
                     &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
    renew_later(writer);
}

/* Takes whole, the hasher of the object. NULL: the part is staged. */
static void begin_writing(PartWriter *writer, Hasher *whole, ChunkPosition start) {
    static const ChunkWriterOps ops = {
        .on_drained = on_drained, .on_end = on_written, .on_interrupted = on_interrupted};
    const DigestKind checksum = writer->part.checksum.kind;
    const DigestSet digests =
        writer->digests | DIGEST_BIT(DIGEST_MD5) | (checksum ? DIGEST_BIT(checksum) : 0);
    Buf nuid = {0}, prefix = {0};
    if (!whole)
        upload_staged_nuid_write(&nuid, writer->id, writer->part.attempt);
    upload_write_prefix_write(&prefix, writer->id, writer->part.attempt, whole != NULL);
    const ChunkTarget target = {.nuid = whole ? writer->id : buf_slice(&nuid),
                                .start = start,
                                .verb = &UPLOAD_WRITE_VERB,
                                .verb_prefix = buf_slice(&prefix),
                                .hashers = {hasher_new(digests), whole}};
    writer->chunks = chunk_writer_new(writer->access, &target, &ops, writer);
    writer->state = WRITER_WRITING;
    writer->is_in_place = whole != NULL;
    if (whole)
        renew_later(writer);
    buf_done(&nuid);
    buf_done(&prefix);
}

/* ---- the claim ---- */

static void claim(PartWriter *writer) {
    Buf *request = &writer->call.request;
    begin_request(writer);
    packed_write_u64(request, writer->part.attempt);
    packed_write_u64(request, writer->part.number);
    upload_digest_kind_write(request, writer->part.checksum.kind);
    packed_write_u64(request, writer->state == WRITER_WAITING);
    upload_call_send(&writer->call, writer->access, &UPLOAD_CLAIM_VERB);
}

static bool has_waited_enough(const PartWriter *writer) {
    return (writer->is_finished || writer->is_source_paused) &&
           home_of(writer)->now_ns - writer->last_input_ns >= (uint64_t)WAIT_MS * NS_PER_MS;
}

static bool begin_in_place(PartWriter *writer, Slice grant) {
    ChunkPosition start = {0};
    Slice state;
    if (!packed_read_u64(&grant, &start.count) || !packed_read_slice(&grant, &state) ||
        !packed_read_u64(&grant, &start.last_seq))
        return false;
    Hasher *whole = upload_hasher_new(state);
    if (whole)
        begin_writing(writer, whole, start);
    return whole != NULL;
}

static void on_claimed(UploadCall *call, ObjectResult result, UploadReply reply, Slice body) {
    PartWriter *writer = CONTAINER_OF(call, PartWriter, call);
    if (result.status == OBJECT_OK &&
        (!upload_digest_kind_read(&body, &writer->part.checksum.kind) ||
         (reply == UPLOAD_DONE && !begin_in_place(writer, body))))
        result = UPLOAD_MALFORMED;
    if (result.status != OBJECT_OK) {
        end(writer, result);
        return;
    }
    if (reply == UPLOAD_STAGE || (reply == UPLOAD_WAIT && has_waited_enough(writer))) {
        begin_writing(writer, NULL, (ChunkPosition){0});
    } else if (reply == UPLOAD_WAIT) {
        writer->state = WRITER_WAITING;
        claim(writer);
    }
    pump(writer);
}

PartWriter *part_writer_new(const ObjectAccess *access, const PartTarget *target,
                            const PartWriterOps *ops, void *cookie) {
    if (!object_is_permitted(access, MAY_PUT, target->name.key))
        return NULL;
    Worker *home = access->js->home;
    PartWriter *writer = mem_alloc(sizeof *writer);
    *writer = (PartWriter){.access = access,
                           .ops = ops,
                           .cookie = cookie,
                           .digests = target->digests,
                           .part = {.number = target->number,
                                    .attempt = rand_u64(&home->rand) | 1,
                                    .checksum.kind = target->checksum_kind},
                           .call.done = on_claimed,
                           .is_source_paused = true,
                           .last_input_ns = home->now_ns};
    timer_init(&writer->renewal, on_renewal);
    upload_name_write(&writer->name, target->name);
    (void)packed_read_slice(&(Slice){writer->name.ptr, writer->name.len}, &writer->id);
    claim(writer);
    return writer;
}

void part_writer_free(PartWriter *writer) {
    if (!writer)
        return;
    timer_cancel(home_of(writer), &writer->renewal);
    upload_call_done(&writer->call);
    chunk_writer_free(writer->chunks);
    while (has_blocks(writer))
        drop_block(writer);
    vec_done(&writer->blocks);
    if (writer->state != WRITER_DONE) {
        packed_write_u64(&writer->name, writer->part.attempt);
        object_call_send(NULL, writer->access, &UPLOAD_RELEASE_VERB,
                         &(ObjectMessage){.body = buf_slice(&writer->name)});
    }
    buf_done(&writer->name);
    mem_free(writer);
}
