#include "object/upload/record_walk.h"

#include "base/mem.h"
#include "stream/message/stream_wait.h"

enum { READS_PER_TURN = 256 };

static void go_on(RecordWalk *walk) {
    for (unsigned reads = 0; walk->at < walk->len; walk->at++) {
        const uint64_t seq = walk->seqs[walk->at];
        StoredMsg msg;
        if (reads++ == READS_PER_TURN) {
            stream_wait_for_turn(walk->stream, &walk->wait);
            return;
        }
        const Status status = stream_read(walk->stream, seq, &msg);
        if (status == OK) {
            walk->take(walk, seq, &msg);
            stored_msg_done(&msg);
        } else if (status == ERR_CORRUPT) {
            walk->take(walk, seq, NULL);
        } else if (status == ERR_AGAIN) {
            stream_fetch(walk->stream, seq, &walk->wait);
            return;
        } else if (status != ERR_NOT_FOUND) {
            walk->end(walk, ERR_IO);
            return;
        }
    }
    walk->end(walk, OK);
}

static void on_ready(Wait *wait, WaitEnd end) {
    RecordWalk *walk = CONTAINER_OF(wait, RecordWalk, wait);
    if (end == WAIT_READY)
        go_on(walk);
    else
        walk->end(walk, ERR_NOT_FOUND);
}

void record_walk_begin(RecordWalk *walk, Stream *stream, uint64_t *seqs, size_t len) {
    walk->stream = stream;
    walk->seqs = seqs;
    walk->len = len;
    walk->at = 0;
    walk->wait.done = on_ready;
    link_init(&walk->wait.link);
    go_on(walk);
}

void record_walk_done(RecordWalk *walk) {
    if (walk->stream)
        wait_cancel(&walk->wait);
    mem_free(walk->seqs);
    walk->stream = NULL;
    walk->seqs = NULL;
}
