#include "stream/message/blob_entry.h"

#include "base/hash.h"
#include "proto/lz4_block.h"

bool blob_packer_make(BlobPacker *packer, const Record *plain, Record *out_draft) {
    RecordBlob blob;
    if (!record_blob_read(plain, &blob) || blob.is_packed)
        return false;
    size_t entry_max = record_bytes(plain) / 8 * (8 - BLOB_SAVED_EIGHTHS);
    size_t around = RECORD_HEADER_BYTES + RECORD_BLOB_HEAD_BYTES;
    if (entry_max <= around)
        return false;
    buf_clear(&packer->block);
    char *to = buf_reserve(&packer->block, entry_max - around);
    packer->block.len = lz4_block_write(plain->payload, to, entry_max - around);
    if (!packer->block.len)
        return false;
    blob.checksum = hash_checksum(plain->payload.ptr, plain->payload.len);
    record_blob_write_head(&blob, packer->head);
    *out_draft = (Record){.type = RECORD_BLOB,
                          .flags = RECORD_BLOB_PACKED,
                          .headers = slice_from(packer->head, sizeof packer->head),
                          .payload = buf_slice(&packer->block)};
    return true;
}

void blob_packer_done(BlobPacker *packer) {
    buf_done(&packer->block);
}

Status blob_unpack(const Record *entry, Shared **out_payload) {
    RecordBlob blob;
    if (!record_blob_read(entry, &blob) || !blob.is_packed)
        return ERR_CORRUPT;
    Shared *plain = shared_try_new(blob.len);
    if (plain == NULL)
        return ERR_MEMORY;
    if (!lz4_block_read(entry->payload, shared_bytes(plain), blob.len) ||
        hash_checksum(shared_bytes(plain), blob.len) != blob.checksum) {
        shared_unref(plain);
        return ERR_CORRUPT;
    }
    *out_payload = plain;
    return OK;
}
