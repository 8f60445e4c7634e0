#include "stream/message/removed_msgs.h"

#include "base/mem.h"
#include "stream/message/copy_entry.h"
#include "stream/message/derived_markers.h"
#include "stream/message/frame_read.h"

/* A read of the disk, which may outlive its reader. */
typedef struct RemovedFetch {
    RemovedMsgs *removed; /* NULL: they are gone */
} RemovedFetch;

void removed_msgs_init(RemovedMsgs *removed, JetStream *js, Task *wake) {
    *removed = (RemovedMsgs){.js = js, .wake = wake};
}

static void sift_up(RemovedMsg *heap, size_t i) {
    while (i > 0 && heap[(i - 1) / 2].seq > heap[i].seq) {
        RemovedMsg moved = heap[i];
        heap[i] = heap[(i - 1) / 2];
        heap[(i - 1) / 2] = moved;
        i = (i - 1) / 2;
    }
}

static void sift_down(RemovedMsg *heap, size_t n) {
    for (size_t i = 0;;) {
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

static Shared *held_by(const RemovedMsg *msg) {
    return (Shared *)(uintptr_t)(msg->place & ~MSG_IN_HEAP);
}

static void let_go(RemovedMsgs *removed, const RemovedMsg *msg) {
    if (msg->place & MSG_IN_HEAP) {
        removed->held_bytes -= shared_len(held_by(msg));
        shared_unref(held_by(msg));
    } else {
        log_drop_live(journal_log(removed->js->journal), msg->place, msg->bytes);
    }
    if (msg->use.blob)
        blob_unref(removed->js->blobs, msg->use.blob);
}

void removed_msgs_pass(RemovedMsgs *removed, uint64_t seq) {
    while (removed->heap.len && removed->heap.at[0].seq <= seq) {
        let_go(removed, &removed->heap.at[0]);
        removed->heap.at[0] = removed->heap.at[--removed->heap.len];
        sift_down(removed->heap.at, removed->heap.len);
    }
}

/* Its record and its blob stay. False: the blob is not known. */
static bool keep_ref(Stream *stream, size_t subject_len, uint32_t slot_size, RemovedMsg *msg) {
    const BlobUse *use = stream_blob_use(stream, msg->seq);
    if (!use)
        return false;
    msg->place &= ~MSG_REF;
    msg->bytes = (uint32_t)blob_msg_bytes(subject_len, use->headers_len, slot_size);
    msg->use = *use;
    (void)blob_ref(stream->js->blobs, use->blob);
    return true;
}

bool removed_msgs_add(RemovedMsgs *removed, Stream *stream, uint64_t seq, const MsgSlot *slot,
                      size_t subject_len) {
    RemovedMsg msg = {.seq = seq, .place = slot->place, .time_ns = slot->time_ns};
    if (slot->size & MSG_UNSEEN)
        return false;
    if (slot_is_derived(slot)) {
        Shared *marker =
            marker_derive(stream, seq, subject_index_text(&stream->subjects, slot->subject));
        if (!marker)
            return false;
        msg.place = heap_place(marker);
        removed->held_bytes += shared_len(marker);
    } else if (slot->place & MSG_IN_HEAP) {
        removed->held_bytes += shared_len(shared_ref(slot_heap(slot)));
    } else {
        msg.bytes = (uint32_t)stream_record_bytes(subject_len, slot->size);
        if (slot->place & MSG_REF && !keep_ref(stream, subject_len, slot->size, &msg))
            return false;
        log_add_live(journal_log(stream->js->journal), msg.place, msg.bytes);
    }
    vec_push(&removed->heap, msg);
    sift_up(removed->heap.at, removed->heap.len - 1);
    return true;
}

void removed_msgs_done(RemovedMsgs *removed) {
    for (size_t i = 0; i < removed->heap.len; i++)
        let_go(removed, &removed->heap.at[i]);
    vec_done(&removed->heap);
    if (removed->fetch)
        removed->fetch->removed = NULL;
    removed->fetch = NULL;
}

static void on_fetched(void *cookie, Status status) {
    RemovedFetch *fetch = cookie;
    if (fetch->removed) {
        fetch->removed->fetch_status = status;
        fetch->removed->fetch = NULL;
        worker_run_next_turn(fetch->removed->js->home, fetch->removed->wake);
    }
    mem_free(fetch);
}

static void begin_fetch(RemovedMsgs *removed, Stream *stream, LogPosition place, size_t bytes) {
    removed->fetch = mem_alloc(sizeof *removed->fetch);
    removed->fetch->removed = removed;
    stream_fetch_record(stream, place, bytes, on_fetched, removed->fetch);
}

static Status read_ref(RemovedMsgs *removed, Stream *stream, StoredMsg *out_msg) {
    const RemovedMsg *first = &removed->heap.at[0];
    BlobPart part;
    BlobMsg msg = {.place = first->place,
                   .bytes = first->bytes,
                   .headers_len = first->use.headers_len,
                   .blob = first->use.blob};
    Status status = blob_msg_read(stream, &msg, out_msg, &part);
    if (status == ERR_AGAIN)
        begin_fetch(removed, stream, part.place, part.bytes);
    return status;
}

Status removed_msgs_read(RemovedMsgs *removed, Stream *stream, StoredMsg *out_msg) {
    const RemovedMsg *first = &removed->heap.at[0];
    if (removed->fetch)
        return ERR_AGAIN;
    *out_msg = (StoredMsg){.seq = first->seq, .time_ns = first->time_ns};
    if (first->place & MSG_IN_HEAP) {
        heap_msg_get(shared_ref(held_by(first)), out_msg);
        return OK;
    }
    Status fetched = removed->fetch_status;
    removed->fetch_status = OK;
    if (fetched != OK && fetched != ERR_AGAIN)
        return fetched == ERR_CORRUPT ? ERR_CORRUPT : ERR_IO;
    if (first->use.blob)
        return read_ref(removed, stream, out_msg);
    Record record;
    Shared *owner;
    Status status =
        stream_peek_record(stream, first->seq, first->place, first->bytes, &record, &owner);
    if (status == ERR_AGAIN)
        begin_fetch(removed, stream, first->place, first->bytes);
    if (status != OK)
        return status;
    out_msg->owner = owner;
    if (record.group != stream->group.id || !stream_unwrap(&record, &(uint64_t){0})) {
        stored_msg_done(out_msg);
        return ERR_CORRUPT;
    }
    out_msg->subject = record.subject;
    out_msg->headers = record.headers;
    out_msg->payload = record.payload;
    return OK;
}
