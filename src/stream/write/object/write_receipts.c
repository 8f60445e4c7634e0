/* Packed (index/packed.h).
 *
 *   in a transaction   id (two numbers) | content | replaced
 *   in a checkpoint    number of the first | of each: as above | sequence | time
 *
 * A version follows `replaced`, behind a 0. No sequence is 0. */
#include "stream/write/object/write_receipts.h"

#include "base/vec.h"
#include "io/clock.h"
#include "stream/index/packed.h"
#include "stream/write/object/object_state.h"

typedef struct WriteReceipts {
    ObjectState state;
    VEC(WriteReceipt) list; /* oldest first */
    size_t dropped;         /* at the front of list */
    uint64_t base;          /* the number of list.at[0] */
    Map64 by_id;            /* WriteId.low -> number + 1 */
} WriteReceipts;

static void done(ObjectState *state) {
    WriteReceipts *all = CONTAINER_OF(state, WriteReceipts, state);
    vec_done(&all->list);
    map64_done(&all->by_id);
    *all = (WriteReceipts){.state = *state};
}

static const ObjectStateOps OPS = {.size = sizeof(WriteReceipts), .done = done};

uint64_t write_receipts_first(const Stream *stream) {
    const WriteReceipts *all = object_state_find(stream, &OPS);
    return all ? all->base + all->dropped : 0;
}

uint64_t write_receipts_end(const Stream *stream) {
    const WriteReceipts *all = object_state_find(stream, &OPS);
    return all ? all->base + all->list.len : 0;
}

const WriteReceipt *write_receipts_at(const Stream *stream, uint64_t number) {
    const WriteReceipts *all = object_state_find(stream, &OPS);
    if (!all || number < all->base + all->dropped || number - all->base >= all->list.len)
        return NULL;
    return &all->list.at[number - all->base];
}

const WriteReceipt *write_receipts_find(const Stream *stream, WriteId id) {
    const WriteReceipts *all = object_state_find(stream, &OPS);
    const uintptr_t next = all ? (uintptr_t)map64_get(&all->by_id, id.low) : 0;
    const WriteReceipt *found = next ? write_receipts_at(stream, next - 1) : NULL;
    return found && found->id.high == id.high ? found : NULL;
}

static void add(WriteReceipts *all, const WriteReceipt *receipt) {
    vec_push(&all->list, *receipt);
    map64_put(&all->by_id, receipt->id.low, (void *)(uintptr_t)(all->base + all->list.len));
}

static void drop_old(WriteReceipts *all, int64_t oldest_ns) {
    for (; all->dropped < all->list.len; all->dropped++) {
        const WriteReceipt *oldest = &all->list.at[all->dropped];
        if (all->list.len - all->dropped <= WRITE_RECEIPTS_MAX && oldest->time_ns >= oldest_ns)
            break;
        if (write_receipts_find(all->state.stream, oldest->id) == oldest)
            map64_remove(&all->by_id, oldest->id.low);
    }
    if (all->dropped <= all->list.len / 8)
        return;
    all->list.len -= all->dropped;
    memmove(all->list.at, all->list.at + all->dropped, all->list.len * sizeof(WriteReceipt));
    all->base += all->dropped;
    all->dropped = 0;
}

void write_receipt_write(Buf *out, const WriteReceipt *receipt) {
    packed_write_u64(out, receipt->id.high);
    packed_write_u64(out, receipt->id.low);
    packed_write_u64(out, receipt->content);
    packed_write_u64(out, receipt->replaced);
    if (receipt->version) {
        packed_write_u64(out, 0);
        packed_write_u64(out, receipt->version);
    }
}

static bool read_version(Slice *from, WriteReceipt *receipt) {
    receipt->version = 0;
    if (from->len == 0 || from->ptr[0] != 0)
        return true;
    *from = slice_from_at(*from, 1);
    return packed_read_u64(from, &receipt->version);
}

static bool read_receipt(Slice *from, WriteReceipt *receipt) {
    return packed_read_u64(from, &receipt->id.high) && packed_read_u64(from, &receipt->id.low) &&
           packed_read_u64(from, &receipt->content) && packed_read_u64(from, &receipt->replaced) &&
           read_version(from, receipt);
}

void write_receipts_apply(Stream *stream, Slice bytes, int64_t time_ns) {
    WriteReceipt receipt = {.seq = stream->state.last_seq, .time_ns = time_ns};
    if (!read_receipt(&bytes, &receipt))
        return;
    WriteReceipts *all = object_state_get(stream, &OPS);
    add(all, &receipt);
    drop_old(all, time_ns - (int64_t)WRITE_RECEIPT_AGE_S_MAX * NS_PER_S);
}

void write_receipts_save(Stream *stream, Buf *out) {
    const WriteReceipts *all = object_state_find(stream, &OPS);
    if (!all || !all->list.len)
        return;
    packed_write_u64(out, write_receipts_first(stream));
    for (size_t i = all->dropped; i < all->list.len; i++) {
        write_receipt_write(out, &all->list.at[i]);
        packed_write_u64(out, all->list.at[i].seq);
        packed_write_i64(out, all->list.at[i].time_ns);
    }
}

Status write_receipts_load(Stream *stream, Slice bytes) {
    WriteReceipts *all = object_state_get(stream, &OPS);
    done(&all->state);
    if (!packed_read_u64(&bytes, &all->base))
        return ERR_CORRUPT;
    for (WriteReceipt receipt; bytes.len; add(all, &receipt))
        if (!read_receipt(&bytes, &receipt) || !packed_read_u64(&bytes, &receipt.seq) ||
            !packed_read_i64(&bytes, &receipt.time_ns))
            return ERR_CORRUPT;
    return OK;
}

void write_receipts_clear(Stream *stream) {
    ObjectState *state = object_state_find(stream, &OPS);
    if (state)
        done(state);
}
