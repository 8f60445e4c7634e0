#include "stream/message/copy_entry.h"

#include <assert.h>
#include <string.h>

#include "base/bytes.h"

static_assert(COPY_PREFIX_BYTES == 4 * sizeof(uint64_t) + SOURCE_IDENTITY_LEN, "nothing between");

void source_entry_write(Buf *out, const SourceEntry *entry) {
    char *to = buf_reserve(out, COPY_PREFIX_BYTES);
    const uint64_t numbers[] = {entry->seq, (uint64_t)entry->time_ns, entry->before, entry->key};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++, to += sizeof numbers[0])
        bytes_put_u64(to, numbers[i]);
    memcpy(to, entry->identity, SOURCE_IDENTITY_LEN);
    out->len += COPY_PREFIX_BYTES;
}

Status source_entry_read(const Record *record, SourceEntry *out_entry) {
    if (record->payload.len < COPY_PREFIX_BYTES)
        return ERR_CORRUPT;
    const char *at = record->payload.ptr;
    out_entry->seq = bytes_get_u64(at);
    out_entry->time_ns = (int64_t)bytes_get_u64(at + 8);
    out_entry->before = bytes_get_u64(at + 16);
    out_entry->key = bytes_get_u64(at + 24);
    memcpy(out_entry->identity, at + 32, SOURCE_IDENTITY_LEN);
    out_entry->is_mirror = record->flags & SOURCE_OF_MIRROR;
    return OK;
}

bool stream_unwrap(Record *record, uint64_t *out_seq) {
    bool is_copy = record->type == RECORD_COPY, is_ref = record_refers(record);
    size_t prefix = is_copy ? COPY_PREFIX_BYTES : 0;
    RecordRef ref;
    if (!is_copy && !is_ref)
        return true;
    if (record->payload.len < prefix ||
        (is_ref &&
         (record->payload.len != prefix + RECORD_REF_BYTES || !record_ref_read(record, &ref))))
        return false;
    if (is_copy) {
        *out_seq = bytes_get_u64(record->payload.ptr);
        if (!(record->flags & SOURCE_OF_SOURCE))
            record->time_ns = (int64_t)bytes_get_u64(record->payload.ptr + 8);
    }
    record->payload = is_ref ? slice_from(NULL, ref.len) : slice_from_at(record->payload, prefix);
    return true;
}
