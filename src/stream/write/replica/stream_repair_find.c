/* Repair: finds damage by reading, behind a damaged message or in the whole stream. */
#include "stream/message/stream_wait.h"
#include "stream/write/replica/stream_repair_private.h"

enum { VERIFIED_PER_TURN = 256, VERIFIED_BYTES_PER_TURN = 1024 * 1024 };

/* Reads one message a turn, which marks it if it is damaged. */
void repair_probe(Wait *wait, WaitEnd end) {
    StreamRepair *repair = CONTAINER_OF(wait, StreamRepair, probe);
    Stream *stream = repair->stream;
    uint64_t seq = msg_index_next(stream->index, repair->probe_seq);
    StoredMsg msg;
    if (end != WAIT_READY || !seq || !repair->probes_left)
        return;
    Status status = stream_read(stream, seq, &msg);
    if (status == OK)
        stored_msg_done(&msg);
    wait_cancel(wait);
    if (status == ERR_AGAIN && !stream_is_damaged(stream, seq)) {
        stream_fetch(stream, seq, wait);
        return;
    }
    repair->probe_seq = seq + 1;
    repair->probes_left--;
    stream_wait_for_turn(stream, wait);
}

/* Reading marks a damaged message, and starts its repair. After a read error the next call of
 * stream_repair_verify tries again, until the message is read or counts as damaged. */
void repair_verify_some(Wait *wait, WaitEnd end) {
    StreamRepair *repair = CONTAINER_OF(wait, StreamRepair, verify);
    Stream *stream = repair->stream;
    size_t bytes = 0;
    if (end != WAIT_READY)
        return;
    for (unsigned n = 0; n < VERIFIED_PER_TURN && bytes < VERIFIED_BYTES_PER_TURN; n++) {
        uint64_t seq = msg_index_next(stream->index, repair->verify_seq);
        StoredMsg msg;
        repair->verify_seq = seq <= repair->verify_last ? seq : 0;
        if (!repair->verify_seq)
            return;
        Status status = stream_read(stream, seq, &msg);
        if (status == OK) {
            bytes += msg.headers.len + msg.payload.len;
            stored_msg_done(&msg);
        } else if (status != ERR_CORRUPT && !stream_is_damaged(stream, seq)) {
            if (status == ERR_AGAIN)
                stream_fetch(stream, seq, wait);
            return;
        }
        repair->verify_seq++;
    }
    stream_wait_for_turn(stream, wait);
}

void stream_repair_set_survivors(Stream *stream, const uint64_t *survivors, size_t count) {
    StreamRepair *repair = repair_of(stream);
    vec_clear(&repair->survivors);
    for (size_t i = 0; i < count; i++)
        vec_push(&repair->survivors, survivors[i]);
}

bool stream_repair_verify(Stream *stream, uint64_t round) {
    StreamRepair *repair = repair_of(stream);
    if (repair->round != round) {
        repair->round = round;
        repair->verify_seq = 1;
        repair->verify_last = stream->state.last_seq;
        stream_repair_start(stream, 0); /* what is known to be damaged */
    }
    if (repair->verify_seq && !link_is_listed(&repair->verify.link))
        stream_wait_for_turn(stream, &repair->verify);
    return !repair->verify_seq && !stream->may_be_repaired;
}
