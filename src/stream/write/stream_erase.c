#include "stream/write/stream_erase.h"

#include "journal/maintenance/erase.h"
#include "stream/write/stream_parts.h"

void stream_erase_bytes(Stream *stream, uint64_t seq) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (slot->place == 0 || slot->place & MSG_IN_HEAP)
        return;
    journal_erase(&stream->group, slot->place, log_trace_of(slot->time_ns));
    const BlobUse *use = slot->place & MSG_REF ? stream_blob_use(stream, seq) : NULL;
    LogPosition blob = use ? blob_state(stream->js->blobs, use->blob).place : 0;
    if (blob)
        journal_erase(&stream->group, blob, LOG_TRACE_BLOB);
}
