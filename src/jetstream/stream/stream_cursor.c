#include "jetstream/stream/stream_cursor.h"

#include "base/mem.h"
#include "jetstream/stream/stream_write.h"

/* A read of the disk for a removed message; outlives the cursor when that goes first. */
typedef struct RemovedFetch {
    StreamCursor *cursor; /* NULL: it is gone */
} RemovedFetch;

/* ---- removed ones ---- */

static void sift_up(StreamCursor *cursor, size_t i) {
    RemovedMsg *heap = cursor->removed.at;
    while (i > 0 && heap[(i - 1) / 2].seq > heap[i].seq) {
        RemovedMsg moved = heap[i];
        heap[i] = heap[(i - 1) / 2];
        heap[(i - 1) / 2] = moved;
        i = (i - 1) / 2;
    }
}

static void sift_down(StreamCursor *cursor) {
    RemovedMsg *heap = cursor->removed.at;
    size_t i = 0, n = cursor->removed.len;
    for (;;) {
        size_t least = i;
        for (size_t child = 2 * i + 1; child <= 2 * i + 2 && child < n; child++)
            if (heap[child].seq < heap[least].seq)
                least = child;
        if (least == i)
            return;
        RemovedMsg moved = heap[i];
        heap[i] = heap[least];
        heap[least] = moved;
        i = least;
    }
}

static void let_go(StreamCursor *cursor, const RemovedMsg *removed) {
    JetStream *js = cursor->stream->js;
    if (removed->place & MSG_IN_HEAP)
        shared_unref((Shared *)(uintptr_t)(removed->place & ~MSG_IN_HEAP));
    else
        log_drop_live(journal_log(js->journal), removed->place, removed->bytes);
    if (removed->use.blob)
        blob_unref(js->blobs, removed->use.blob);
}

static void pop_removed(StreamCursor *cursor) {
    let_go(cursor, &cursor->removed.at[0]);
    cursor->removed.at[0] = cursor->removed.at[--cursor->removed.len];
    sift_down(cursor);
}

/* Its record and its blob stay. False: the blob is not known. */
static bool keep_ref(Stream *stream, uint64_t seq, size_t subject_len, uint32_t slot_size,
                     RemovedMsg *removed) {
    const BlobUse *use = stream_blob_use(stream, seq);
    if (!use)
        return false;
    removed->place &= ~MSG_REF;
    removed->bytes = (uint32_t)blob_msg_bytes(subject_len, use->headers_len, slot_size);
    removed->use = *use;
    (void)blob_ref(stream->js->blobs, use->blob);
    return true;
}

static void on_removed(RemovalWatch *watch, uint64_t seq, const MsgSlot *slot, size_t subject_len) {
    StreamCursor *cursor = CONTAINER_OF(watch, StreamCursor, removals);
    Stream *stream = cursor->stream;
    if (seq < cursor->at || seq > cursor->upto || slot->size & MSG_UNSEEN)
        return;
    cursor->is_overrun |= cursor->removed.len == cursor->removed_max;
    if (cursor->is_overrun)
        return;
    RemovedMsg removed = {.seq = seq, .place = slot->place, .time_ns = slot->time_ns};
    if (slot->place & MSG_IN_HEAP) {
        (void)shared_ref(slot_heap(slot));
    } else {
        removed.bytes = (uint32_t)stream_record_bytes(subject_len, slot->size);
        if (slot->place & MSG_REF && !keep_ref(stream, seq, subject_len, slot->size, &removed))
            return;
        log_add_live(journal_log(stream->js->journal), removed.place, removed.bytes);
    }
    vec_push(&cursor->removed, removed);
    sift_up(cursor, cursor->removed.len - 1);
}

void stream_cursor_done(StreamCursor *cursor) {
    list_remove(&cursor->removals.link);
    for (size_t i = 0; i < cursor->removed.len; i++)
        let_go(cursor, &cursor->removed.at[i]);
    vec_done(&cursor->removed);
    wait_cancel(&cursor->wait);
    if (cursor->fetch)
        cursor->fetch->cursor = NULL;
    cursor->fetch = NULL;
}

static void on_fetched(void *cookie, Status status) {
    RemovedFetch *fetch = cookie;
    if (fetch->cursor) {
        fetch->cursor->fetch_status = status;
        fetch->cursor->fetch = NULL;
        worker_run_next_turn(fetch->cursor->stream->group.home, fetch->cursor->wake);
    }
    mem_free(fetch);
}

static void fetch_removed(StreamCursor *cursor, LogPosition place, size_t bytes) {
    cursor->fetch = mem_alloc(sizeof *cursor->fetch);
    cursor->fetch->cursor = cursor;
    stream_fetch_record(cursor->stream, place, bytes, on_fetched, cursor->fetch);
}

static Status read_removed_ref(StreamCursor *cursor, const RemovedMsg *removed,
                               StoredMsg *out_msg) {
    BlobPart part;
    BlobMsg msg = {.place = removed->place,
                   .bytes = removed->bytes,
                   .headers_len = removed->use.headers_len,
                   .blob = removed->use.blob};
    Status status = blob_msg_read(cursor->stream, &msg, out_msg, &part);
    if (status == ERR_AGAIN)
        fetch_removed(cursor, part.place, part.bytes);
    return status;
}

static Status read_removed(StreamCursor *cursor, const RemovedMsg *removed, StoredMsg *out_msg) {
    *out_msg = (StoredMsg){.seq = removed->seq, .time_ns = removed->time_ns};
    if (removed->place & MSG_IN_HEAP) {
        heap_msg_get(shared_ref((Shared *)(uintptr_t)(removed->place & ~MSG_IN_HEAP)), out_msg);
        return OK;
    }
    Status fetched = cursor->fetch_status;
    cursor->fetch_status = OK;
    if (fetched != OK && fetched != ERR_AGAIN)
        return fetched == ERR_CORRUPT ? ERR_CORRUPT : ERR_IO;
    if (removed->use.blob)
        return read_removed_ref(cursor, removed, out_msg);
    Record record;
    Shared *owner;
    Status status = stream_peek_record(cursor->stream, removed->seq, removed->place, removed->bytes,
                                       &record, &owner);
    if (status == ERR_AGAIN)
        fetch_removed(cursor, removed->place, removed->bytes);
    if (status != OK)
        return status;
    out_msg->owner = owner;
    if (record.group != cursor->stream->group.id || !stream_unwrap(&record, &(uint64_t){0})) {
        stored_msg_done(out_msg);
        return ERR_CORRUPT;
    }
    out_msg->subject = record.subject;
    out_msg->headers = record.headers;
    out_msg->payload = record.payload;
    return OK;
}

/* ---- reading ---- */

static void on_ready(Wait *wait, WaitEnd end) {
    const StreamCursor *cursor = CONTAINER_OF(wait, StreamCursor, wait);
    if (end == WAIT_READY)
        worker_run_next_turn(cursor->stream->group.home, cursor->wake);
}

void stream_cursor_init(StreamCursor *cursor, Stream *stream, Task *wake, size_t removed_max) {
    *cursor = (StreamCursor){.removals.removed = on_removed,
                             .stream = stream,
                             .wake = wake,
                             .upto = stream->state.last_seq,
                             .removed_max = removed_max,
                             .wait.done = on_ready};
    link_init(&cursor->wait.link);
    list_push_back(&stream->watches, &cursor->removals.link);
}

uint64_t stream_cursor_next(const StreamCursor *cursor) {
    uint64_t live = msg_index_next(cursor->stream->index, cursor->at);
    uint64_t removed = cursor->removed.len ? cursor->removed.at[0].seq : 0;
    if (live > cursor->upto)
        live = 0;
    return removed && (!live || removed < live) ? removed : live;
}

Status stream_cursor_read(StreamCursor *cursor, uint64_t seq, StoredMsg *out_msg) {
    if (link_is_listed(&cursor->wait.link) || cursor->fetch)
        return ERR_AGAIN;
    if (cursor->removed.len && cursor->removed.at[0].seq == seq)
        return read_removed(cursor, &cursor->removed.at[0], out_msg);
    Status status = stream_read(cursor->stream, seq, out_msg);
    if (status == ERR_AGAIN)
        stream_fetch(cursor->stream, seq, &cursor->wait);
    return status;
}

void stream_cursor_pass(StreamCursor *cursor, uint64_t seq) {
    cursor->at = seq + 1;
    while (cursor->removed.len && cursor->removed.at[0].seq <= seq)
        pop_removed(cursor);
}
