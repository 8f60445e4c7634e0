/* Servers of different releases must compute the same values. */
#include "object/write/commit_receipt.h"

#include "base/hash.h"
#include "stream/index/packed.h"

static void write_pairs(Buf *out, ObjectPairs pairs) {
    packed_write_u64(out, pairs.len);
    for (size_t i = 0; i < pairs.len; i++) {
        packed_write_slice(out, pairs.at[i].name);
        packed_write_slice(out, pairs.at[i].value);
    }
}

WriteReceipt commit_receipt_of(const ApiCall *call, const ObjectCommit *commit) {
    const WriteId request = object_call_history(call)->id;
    const ObjectInfo *info = commit->info;
    WriteReceipt receipt = {0};
    Buf text = {0};

    /* A rule's condition holds only once, and its many receipts would displace those of clients. */
    if (!write_id_is_set(request) || commit->origin == FROM_RULE)
        return receipt;
    packed_write_u64(&text, request.high);
    packed_write_u64(&text, request.low);
    packed_write_u64(&text, commit->kind == COMMIT_CHECK ? COMMIT_OBJECT : commit->kind);
    packed_write_slice(&text, info->name);
    packed_write_u64(&text, commit->condition.must_be_absent);
    packed_write_slice(&text, commit->condition.etag);
    if (commit->version)
        packed_write_u64(&text, commit->version);
    receipt.id = object_write_id(buf_slice(&text));

    buf_clear(&text);
    packed_write_slice(&text, info->digest);
    write_pairs(&text, info->attributes.headers);
    write_pairs(&text, info->attributes.metadata);
    write_pairs(&text, info->attributes.tags);
    receipt.content = hash_checksum(text.ptr, text.len);
    buf_done(&text);
    return receipt;
}

void commit_receipt_set_report(WriteReceipt *receipt, const ObjectReport *report) {
    receipt->version = report->version_id << 1 | report->is_marker;
}

ObjectReport commit_receipt_report(const WriteReceipt *receipt) {
    return (ObjectReport){.version_id = receipt->version >> 1, .is_marker = receipt->version & 1};
}
