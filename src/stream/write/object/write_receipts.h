/* Receipts of the latest S3 commits of a bucket, and of Redis calls without a slot
 * (slot_receipts.h). They let any leader recognise a repeated write, even if the key has been
 * written again since.
 *
 * A receipt is part of its commit's transaction, so all replicas have the same ones, and
 * checkpoints and snapshots include them. A new one drops those that are too old or too many. */
#pragma once

#include "stream/message/stream_read.h"

enum {
    WRITE_RECEIPTS_MAX = 50000,
    WRITE_RECEIPT_AGE_S_MAX = 300,
    /* The receipts that have replies take no more memory in one bucket. */
    WRITE_REPLIES_BYTES_MAX = 4 * 1024 * 1024,
};

/* Zeroed: none. */
typedef struct WriteId {
    uint64_t high, low;
} WriteId;

static inline bool write_id_is_set(WriteId id) {
    return id.high || id.low;
}

constexpr uint64_t RECEIPT_OF_SLOT = 1;

typedef struct WriteReceipt {
    WriteId id;
    uint64_t content;  /* a hash of what was written; with a reply, RECEIPT_OF_SLOT or 0 */
    uint64_t replaced; /* hash_checksum of the nuid whose chunks the write has released, or 0 */
    uint64_t seq;      /* the stream's last one after the transaction */
    int64_t time_ns;
    uint64_t version; /* 0, or twice the id that it has reported, plus 1 for a delete marker */
    Slice reply;      /* Only a Redis call has one, and it is never empty. */
} WriteReceipt;

/* The form in a transaction, which lacks seq and time_ns. */
void write_receipt_write(Buf *out, const WriteReceipt *receipt);
/* A transaction is committed. bytes has its receipts, also those of slots, and may be empty. */
void write_receipts_apply(Stream *stream, Slice bytes, int64_t time_ns);

/* Receipts are numbered from 0. The stream has those from first up to, but without, end. */
uint64_t write_receipts_first(const Stream *stream);
uint64_t write_receipts_end(const Stream *stream);
/* Both are borrowed until the next entry is applied. NULL: the stream has no such receipt. */
const WriteReceipt *write_receipts_at(const Stream *stream, uint64_t number);
const WriteReceipt *write_receipts_find(const Stream *stream, WriteId id);
/* Receipts with replies are many and rarely wanted, so they are not indexed. This looks at each one
 * from that number on. */
const WriteReceipt *write_receipts_search(const Stream *stream, WriteId id, uint64_t from);

void write_receipts_save(Stream *stream, Buf *out);
MUST_CHECK Status write_receipts_load(Stream *stream, Slice bytes);
/* The replies are a section of their own, which follows that of the receipts. */
void write_receipts_save_replies(Stream *stream, Buf *out);
MUST_CHECK Status write_receipts_load_replies(Stream *stream, Slice bytes);
/* Clears those of slots too. */
void write_receipts_clear(Stream *stream);
