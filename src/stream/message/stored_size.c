/* What a stored message takes: as accounted, in its record, among the live bytes of the log. */
#include "stream/message/blob_read.h"
#include "stream/message/copy_entry.h"
#include "stream/message/frame_entry.h"
#include "stream/message/messages.h"

enum { FILE_OVERHEAD = 22 + 8, FILE_HEADERS_OVERHEAD = 4, MEMORY_OVERHEAD = 16 };

uint64_t stream_accounted_bytes(const Stream *stream, size_t subject_len, uint32_t slot_size) {
    uint64_t bytes = subject_len + (slot_size & MSG_LEN_MASK);
    if (!stream_is_file(stream))
        return bytes + MEMORY_OVERHEAD;
    return bytes + FILE_OVERHEAD + (slot_size & MSG_HAS_HEADERS ? FILE_HEADERS_OVERHEAD : 0);
}

size_t stream_record_bytes(size_t subject_len, uint32_t slot_size) {
    size_t prefix = slot_size & MSG_IS_COPY ? COPY_PREFIX_BYTES : 0;
    return (RECORD_HEADER_BYTES + subject_len + prefix + (slot_size & MSG_LEN_MASK) + 7) &
           ~(size_t)7;
}

size_t stream_live_bytes(size_t subject_len, uint64_t place, uint32_t slot_size) {
    if (place & MSG_REF)
        return blob_msg_bytes(subject_len, 0, slot_size);
    size_t bytes = stream_record_bytes(subject_len, slot_size);
    return place & MSG_FRAME ? frame_share_bytes(bytes, place) : bytes;
}
