/* Repair: reads the messages that another replica asks for, and replies. */
#include "stream/index/packed.h"
#include "stream/write/replica/stream_repair_private.h"
#include "stream/write/replica/stream_snapshot.h"

static void answer(StreamRepair *repair) {
    Stream *stream = repair->stream;
    size_t max = journal_chunk_bytes(stream->js->journal);
    Slice rest = repair->unread;
    uint64_t seq;
    for (; repair->reply.records.len < max && packed_read_u64(&rest, &seq); repair->unread = rest) {
        StoredMsg msg;
        Status status = stream_read(stream, seq, &msg);
        if (status == OK) {
            stream_snapshot_add(stream, &msg, &repair->reply);
            stored_msg_done(&msg);
        } else if (status == ERR_AGAIN && !stream_is_damaged(stream, seq)) {
            stream_fetch(stream, seq, &repair->fetch);
            return;
        }
        repair->is_reply_unsure |= status == ERR_IO || seq > stream->state.last_seq;
    }
    const Record reply = moved_writer_record(&repair->reply);
    if ((repair->reply.count || !repair->is_reply_unsure) && stream->group.replica)
        journal_tell(&stream->group, repair->asker, &reply);
    moved_writer_clear(&repair->reply);
}

void repair_on_fetched(Wait *wait, WaitEnd end) {
    if (end == WAIT_READY)
        answer(CONTAINER_OF(wait, StreamRepair, fetch));
}

void repair_on_request(StreamRepair *repair, uint64_t from, Slice seqs) {
    if (link_is_listed(&repair->fetch.link))
        return; /* it asks again */
    repair->asker = from;
    repair->is_reply_unsure = false;
    buf_clear(&repair->request);
    buf_append(&repair->request, seqs);
    repair->unread = buf_slice(&repair->request);
    answer(repair);
}
