#include "stream/write/stream_cursor.h"

static void on_removed(RemovalWatch *watch, uint64_t seq, const MsgSlot *slot, size_t subject_len) {
    StreamCursor *cursor = CONTAINER_OF(watch, StreamCursor, removals);
    if (seq < cursor->at || seq > cursor->upto || slot->size & MSG_UNSEEN)
        return;
    cursor->is_overrun |= cursor->removed.heap.len == cursor->removed_max;
    if (!cursor->is_overrun)
        (void)removed_msgs_add(&cursor->removed, cursor->stream, seq, slot, subject_len);
}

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
    removed_msgs_init(&cursor->removed, stream->js, wake);
    link_init(&cursor->wait.link);
    list_push_back(&stream->watches, &cursor->removals.link);
}

void stream_cursor_done(StreamCursor *cursor) {
    list_remove(&cursor->removals.link);
    removed_msgs_done(&cursor->removed);
    wait_cancel(&cursor->wait);
}

uint64_t stream_cursor_next(const StreamCursor *cursor) {
    uint64_t live = msg_index_next(cursor->stream->index, cursor->at);
    uint64_t removed = removed_msgs_first(&cursor->removed);
    if (live > cursor->upto)
        live = 0;
    return removed && (!live || removed < live) ? removed : live;
}

Status stream_cursor_read(StreamCursor *cursor, uint64_t seq, StoredMsg *out_msg) {
    if (link_is_listed(&cursor->wait.link) || cursor->removed.fetch)
        return ERR_AGAIN;
    if (removed_msgs_first(&cursor->removed) == seq)
        return removed_msgs_read(&cursor->removed, cursor->stream, out_msg);
    Status status = stream_read(cursor->stream, seq, out_msg);
    if (status == ERR_AGAIN)
        stream_fetch(cursor->stream, seq, &cursor->wait);
    return status;
}

void stream_cursor_pass(StreamCursor *cursor, uint64_t seq) {
    cursor->at = seq + 1;
    removed_msgs_pass(&cursor->removed, seq);
}
