/* Any bytes may be a chunk of messages from another replica. What is read is written the same. */
#include "base/assert.h"
#include "stream/message/moved_entry.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void copy(const Record *entry, bool is_checking, MovedWriter *writer) {
    MovedScan scan;
    MovedMember member;
    moved_scan(&scan, entry, 0);
    while (moved_next(&scan, is_checking, &member)) {
        ASSERT(member.place + member.bytes <= record_bytes(entry));
        moved_writer_add_new(writer, member.seq, &member.record);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    MovedWriter first = {0}, second = {0};
    if (len == 0)
        return 0;
    Slice rest = slice_from(bytes + 1, len - 1), heads = slice_first(rest, bytes[0]);
    copy(&(Record){.headers = heads, .payload = slice_from_at(rest, heads.len)}, false, &first);
    const Record written = moved_writer_record(&first);
    copy(&written, true, &second);
    ASSERT(slice_equal(written.headers, buf_slice(&second.heads)));
    ASSERT(slice_equal(written.payload, buf_slice(&second.records)));
    moved_writer_done(&first);
    moved_writer_done(&second);
    return 0;
}
