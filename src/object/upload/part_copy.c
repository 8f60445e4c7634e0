#include "object/upload/part_copy.h"

#include "base/mem.h"
#include "object/write/chunk_writer.h"
#include "stream/message/stream_wait.h"
#include "stream/write/object/chunk_walk.h"
#include "stream/write/object/open_puts.h"
#include "stream/write/object/upload.h"

struct PartCopy {
    UploadSession *session;
    ObjectAccess access;
    Buf bucket;
    Buf nuid;
    bool appends;
    uint64_t chunks_before;
    ChunkWriter *writer;
    ChunkWalk walk; /* of numbers[next - 1] */
    Wait wait;
    UploadCall record;
    bool is_writer_full, is_done;
    size_t count, next;
    uint32_t numbers[];
};

static bool is_placing(const PartCopy *copy) {
    return copy->session->line.claim.number != 0;
}

/* Frees the copy. */
static void fail(PartCopy *copy, ObjectResult result) {
    UploadLine *line = &copy->session->line;
    line->failure = result.status;
    buf_clear(&line->failure_reason);
    buf_append(&line->failure_reason, result.reason);
    upload_line_release(copy->session);
}

static void fail_for_part(PartCopy *copy) {
    Buf reason = {0};
    buf_printf(&reason, "Part %u is damaged or has been removed. Upload it again.",
               copy->numbers[copy->next - 1]);
    fail(copy, (ObjectResult){OBJECT_INVALID_PART, buf_slice(&reason)});
    buf_done(&reason);
}

/* ---- reading ---- */

static bool take(ChunkWalk *walk, Slice bytes, Shared *owner) {
    PartCopy *copy = CONTAINER_OF(walk, PartCopy, walk);
    copy->is_writer_full = !chunk_writer_add(copy->writer, (ObjectChunk){bytes, owner});
    return !copy->is_writer_full;
}

static bool begin_next_part(PartCopy *copy) {
    const UploadSession *session = copy->session;
    const UploadPart *part = upload_session_part(session, copy->numbers[copy->next++]);
    if (!upload_part_is_whole(session->stream, session->id, part))
        return false;
    chunk_walk_done(&copy->walk);
    chunk_walk_init(&copy->walk, session->stream, copy->access.bucket,
                    upload_part_nuid(session->stream, session->id, part), 0, part->size);
    copy->walk.cursor.seq = part->first_seq;
    return true;
}

static void go_on(PartCopy *copy) {
    if (copy->walk.left == 0 && copy->next == copy->count) {
        chunk_writer_finish(copy->writer);
        return;
    }
    const WalkEnd end = copy->walk.left || begin_next_part(copy)
                            ? chunk_walk_run(&copy->walk, take, &copy->wait)
                            : WALK_CHANGED;
    if (end == WALK_CHANGED || end == WALK_DAMAGED)
        fail_for_part(copy);
    else if (end != WALK_FETCHING && !copy->is_writer_full)
        stream_wait_for_turn(copy->session->stream, &copy->wait);
}

static void on_ready(Wait *wait, WaitEnd end) {
    PartCopy *copy = CONTAINER_OF(wait, PartCopy, wait);
    if (end == WAIT_READY)
        go_on(copy);
    else
        fail(copy, (ObjectResult){OBJECT_NOT_DONE});
}

/* ---- writing ---- */

static void on_drained(void *cookie) {
    PartCopy *copy = cookie;
    copy->is_writer_full = false;
    go_on(copy);
}

/* A record that is stored has freed the copy before its answer comes. */
static void on_refused(UploadCall *call, ObjectResult result, UploadReply reply, Slice body) {
    fail(CONTAINER_OF(call, PartCopy, record), result);
}

static void record(PartCopy *copy) {
    const UploadSession *session = copy->session;
    UploadPart part = *upload_session_part(session, copy->numbers[0]);
    part.attempt = session->line.claim.attempt;
    part.chunks = chunk_writer_chunks(copy->writer);
    upload_part_set_state(&part, chunk_writer_hasher(copy->writer, 0));
    copy->record.done = on_refused;
    upload_call_begin(&copy->record, (UploadName){session->head.key, session->id});
    upload_part_write(&copy->record.request, &part);
    upload_call_send(&copy->record, &copy->access, &UPLOAD_RECORD_VERB);
}

static void on_written(void *cookie, ObjectResult result) {
    PartCopy *copy = cookie;
    UploadSession *session = copy->session;
    if (result.status != OBJECT_OK) {
        fail(copy, result);
    } else if (is_placing(copy)) {
        record(copy);
    } else {
        copy->is_done = true;
        session->line.claim.heard_ns = session->stream->group.home->now_ns;
        upload_session_wake(session);
    }
}

/* ---- the copy ---- */

static PartCopy *copy_new(UploadSession *session, size_t count, bool appends) {
    Stream *stream = session->stream;
    PartCopy *copy = mem_zalloc(sizeof *copy + count * sizeof copy->numbers[0]);
    copy->session = session;
    copy->count = count;
    copy->appends = appends;
    copy->wait.done = on_ready;
    link_init(&copy->wait.link);
    buf_append(&copy->bucket, object_store_bucket(stream));
    copy->access = (ObjectAccess){
        .js = stream->js, .account = stream->account, .bucket = buf_slice(&copy->bucket)};
    return copy;
}

static void begin(PartCopy *copy, uint32_t claimed_number) {
    static const ChunkWriterOps ops = {.on_drained = on_drained, .on_end = on_written};
    UploadSession *session = copy->session;
    Stream *stream = session->stream;
    UploadLine *line = &session->line;
    const bool appends = copy->appends;

    upload_line_claim(session, rand_u64(&stream->group.home->rand) | 1, claimed_number);
    line->copy = copy;
    line->failure = OBJECT_OK;
    line->is_copy_awaited = false;
    Hasher *whole = upload_hasher_new(appends ? upload_line_state(session) : (Slice){0});
    ASSERT(whole); /* the parser of records has tried each state */
    copy->chunks_before = appends ? line->chunks : 0;

    /* Never the nuid of an earlier rewrite: a mirror may still have its chunks. If this leader
     * is lost, the prefix lets the next one sweep them. */
    buf_append(&copy->nuid, session->id);
    if (!appends)
        buf_printf(&copy->nuid, OPEN_PUT_PREFIX "%016llx", (unsigned long long)line->claim.attempt);
    Buf prefix = {0};
    upload_write_prefix_write(&prefix, session->id, line->claim.attempt, true);
    const ChunkTarget target = {.nuid = buf_slice(&copy->nuid),
                                .start.count = copy->chunks_before,
                                .verb = &UPLOAD_WRITE_VERB,
                                .verb_prefix = buf_slice(&prefix),
                                .hashers = {whole}};
    copy->writer = chunk_writer_new(&copy->access, &target, &ops, copy);
    buf_done(&prefix);
    stream_wait_for_turn(stream, &copy->wait);
}

void part_copy_place(UploadSession *session) {
    PartCopy *copy = copy_new(session, 1, true);
    copy->numbers[0] = session->line.placed + 1;
    begin(copy, copy->numbers[0]);
}

void part_copy_assemble(UploadSession *session, const Completion *list, bool appends) {
    PartCopy *copy = copy_new(session, list->part_count, appends);
    for (size_t i = 0; i < list->part_count; i++)
        copy->numbers[i] = list->parts[i].number;
    copy->next = appends ? session->line.placed : 0;
    begin(copy, 0);
}

void part_copy_discard(const PartCopy *copy) {
    Stream *stream = copy->session->stream;
    if (copy->appends)
        return;
    upload_discard(stream, upload_chunk_subject(stream, buf_slice(&copy->nuid)));
    open_put_end(stream, buf_slice(&copy->nuid));
}

void part_copy_free(PartCopy *copy) {
    if (!copy)
        return;
    wait_cancel(&copy->wait);
    chunk_walk_done(&copy->walk);
    chunk_writer_free(copy->writer);
    upload_call_done(&copy->record);
    buf_done(&copy->bucket);
    buf_done(&copy->nuid);
    mem_free(copy);
}

bool part_copy_is_done(const PartCopy *copy) {
    return copy->is_done;
}

bool part_copy_depends_on(const PartCopy *copy, uint32_t number) {
    if (is_placing(copy))
        return number <= copy->numbers[0];
    for (size_t i = 0; i < copy->count; i++)
        if (copy->numbers[i] == number)
            return true;
    return false;
}

bool part_copy_assembles(const PartCopy *copy, const Completion *list) {
    if (is_placing(copy) || copy->count != list->part_count)
        return false;
    for (size_t i = 0; i < copy->count; i++)
        if (copy->numbers[i] != list->parts[i].number)
            return false;
    return true;
}

void part_copy_result(const PartCopy *copy, Assembly *out) {
    ASSERT(copy->is_done);
    out->nuid = buf_slice(&copy->nuid);
    out->chunks = copy->chunks_before + chunk_writer_chunks(copy->writer);
    hasher_result(chunk_writer_hasher(copy->writer, 0), &out->digests);
}
