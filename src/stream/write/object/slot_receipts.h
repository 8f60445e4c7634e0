/* Receipts of Redis calls, from SECOND_REDIS_LEVEL on. A sender gives each open call one of its
 * slots, and uses that slot again when the call has ended. A bucket keeps the last receipt of each
 * slot, so no other call pushes out a receipt that its sender still needs.
 *
 * WriteId.high names the slot, and WriteId.low rises with each of its calls. Like those of
 * write_receipts.h, these receipts are the same on all replicas. */
#pragma once

#include "stream/write/object/write_receipts.h"

/* Beyond it the oldest go, as they do after WRITE_RECEIPT_AGE_S_MAX. */
constexpr size_t SLOT_RECEIPTS_MAX = 200'000;

typedef struct SlotReceipt {
    WriteId id;
    Slice reply;
} SlotReceipt;

/* Copies the reply. A call that is older than its slot's receipt leaves none. */
void slot_receipts_add(Stream *stream, SlotReceipt receipt, int64_t time_ns);
/* The last receipt of that slot, borrowed until the next entry is applied, or NULL. */
const SlotReceipt *slot_receipts_find(const Stream *stream, uint64_t slot);

/* Receipts are numbered from 0. Each one from first up to, but without, end is still there, unless
 * a later call of its slot has replaced it. */
uint64_t slot_receipts_first(const Stream *stream);
uint64_t slot_receipts_end(const Stream *stream);
/* The sum of their replies. The leader keeps it near WRITE_REPLIES_BYTES_MAX. */
size_t slot_receipts_reply_bytes(const Stream *stream);

void slot_receipts_save(Stream *stream, Buf *out);
MUST_CHECK Status slot_receipts_load(Stream *stream, Slice bytes);
void slot_receipts_clear(Stream *stream);
