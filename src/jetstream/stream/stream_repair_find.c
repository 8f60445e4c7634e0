/* Repair: finds damage by reading, behind a damaged message or in the whole stream. */
#include "jetstream/message/stream_wait.h"
#include "jetstream/stream/stream_repair_private.h"

enum { VERIFIED_PER_TURN = 256 };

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

/* Reading marks a damaged message, and starts its repair. */
void repair_verify_some(Wait *wait, WaitEnd end) {
    StreamRepair *repair = CONTAINER_OF(wait, StreamRepair, verify);
    Stream *stream = repair->stream;
    for (unsigned n = 0; end == WAIT_READY && n < VERIFIED_PER_TURN; n++) {
        uint64_t seq = repair->verify_seq = msg_index_next(stream->index, repair->verify_seq);
        StoredMsg msg;
        if (!seq)
            return;
        Status status = stream_read(stream, seq, &msg);
        if (status == OK)
            stored_msg_done(&msg);
        if (status == ERR_AGAIN && !stream_is_damaged(stream, seq)) {
            stream_fetch(stream, seq, wait);
            return;
        }
        repair->verify_seq++;
    }
    if (end == WAIT_READY)
        stream_wait_for_turn(stream, wait);
}

bool stream_repair_verify(Stream *stream, uint32_t rescue, const uint64_t *survivors,
                          size_t count) {
    StreamRepair *repair = repair_of(stream);
    vec_clear(&repair->survivors);
    for (size_t i = 0; i < count; i++)
        vec_push(&repair->survivors, survivors[i]);
    if (count && repair->rescue != rescue) {
        repair->rescue = rescue;
        repair->verify_seq = 1;
        stream_repair_start(stream, 0); /* what is known to be damaged */
    }
    if (count && repair->verify_seq && !link_is_listed(&repair->verify.link))
        stream_wait_for_turn(stream, &repair->verify);
    if (count && (repair->verify_seq || stream->is_repairing))
        return false;
    wait_cancel(&repair->verify);
    vec_clear(&repair->survivors);
    return true;
}
