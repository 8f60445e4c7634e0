/* Packed (index/packed.h).
 *
 *   in a transaction   id (two numbers) | content | replaced
 *   in a checkpoint    number of the first | of each: as above | sequence | time
 *   their replies      of each receipt: reply (len, bytes)
 *
 * A version follows `replaced`, behind a 0. No sequence is 0. In a transaction a reply follows the
 * version, which may be 0 then, and another receipt may follow the reply. */
#include "stream/write/object/write_receipts.h"

#include "base/vec.h"
#include "io/clock.h"
#include "stream/index/packed.h"
#include "stream/write/object/object_state.h"
#include "stream/write/object/slot_receipts.h"

typedef struct WriteReceipts {
    ObjectState state;
    VEC(WriteReceipt) list; /* oldest first */
    size_t dropped;         /* at the front of list */
    uint64_t base;          /* the number of list.at[0] */
    Map64 by_id;            /* WriteId.low -> number + 1 */
    size_t reply_bytes;     /* of the receipts that have replies, which the list owns */
} WriteReceipts;

static size_t bytes_with_reply(Slice reply) {
    enum { ALLOCATION_BYTES = 16 };
    return sizeof(WriteReceipt) + ALLOCATION_BYTES + reply.len;
}

static void keep_reply(WriteReceipts *all, WriteReceipt *receipt, Slice reply) {
    receipt->reply = slice_from(memcpy(mem_alloc(reply.len), reply.ptr, reply.len), reply.len);
    all->reply_bytes += bytes_with_reply(reply);
}

static void done(ObjectState *state) {
    WriteReceipts *all = CONTAINER_OF(state, WriteReceipts, state);
    for (size_t i = all->dropped; i < all->list.len; i++)
        mem_free((void *)all->list.at[i].reply.ptr);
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

const WriteReceipt *write_receipts_search(const Stream *stream, WriteId id, uint64_t from) {
    const WriteReceipt *receipt;

    for (uint64_t number = write_receipts_end(stream);
         number > from && (receipt = write_receipts_at(stream, number - 1)); number--)
        if (receipt->id.low == id.low && receipt->id.high == id.high)
            return receipt;
    return NULL;
}

static void add(WriteReceipts *all, const WriteReceipt *receipt) {
    vec_push(&all->list, *receipt);
    if (receipt->reply.len)
        keep_reply(all, &all->list.at[all->list.len - 1], receipt->reply);
    else
        map64_put(&all->by_id, receipt->id.low, (void *)(uintptr_t)(all->base + all->list.len));
}

static void drop_old(WriteReceipts *all, int64_t oldest_ns) {
    for (; all->dropped < all->list.len; all->dropped++) {
        const WriteReceipt *oldest = &all->list.at[all->dropped];
        if (all->list.len - all->dropped <= WRITE_RECEIPTS_MAX && oldest->time_ns >= oldest_ns &&
            all->reply_bytes <= WRITE_REPLIES_BYTES_MAX)
            break;
        if (oldest->reply.len) {
            all->reply_bytes -= bytes_with_reply(oldest->reply);
            mem_free((void *)oldest->reply.ptr);
        }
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

static void write_without_reply(Buf *out, const WriteReceipt *receipt) {
    packed_write_u64(out, receipt->id.high);
    packed_write_u64(out, receipt->id.low);
    packed_write_u64(out, receipt->content);
    packed_write_u64(out, receipt->replaced);
    if (receipt->version || receipt->reply.len) {
        packed_write_u64(out, 0);
        packed_write_u64(out, receipt->version);
    }
}

void write_receipt_write(Buf *out, const WriteReceipt *receipt) {
    write_without_reply(out, receipt);
    if (receipt->reply.len)
        packed_write_slice(out, receipt->reply);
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
    bool has_any = false;

    while (read_receipt(&bytes, &receipt) &&
           (!bytes.len || packed_read_slice(&bytes, &receipt.reply))) {
        has_any = true;
        if (receipt.reply.len && receipt.content == RECEIPT_OF_SLOT)
            slot_receipts_add(stream, (SlotReceipt){receipt.id, receipt.reply}, time_ns);
        else
            add(object_state_get(stream, &OPS), &receipt);
    }
    WriteReceipts *all = has_any ? object_state_find(stream, &OPS) : NULL;
    if (all)
        drop_old(all, time_ns - (int64_t)WRITE_RECEIPT_AGE_S_MAX * NS_PER_S);
}

void write_receipts_save(Stream *stream, Buf *out) {
    const WriteReceipts *all = object_state_find(stream, &OPS);
    if (!all || !all->list.len)
        return;
    packed_write_u64(out, write_receipts_first(stream));
    for (size_t i = all->dropped; i < all->list.len; i++) {
        write_without_reply(out, &all->list.at[i]);
        packed_write_u64(out, all->list.at[i].seq);
        packed_write_i64(out, all->list.at[i].time_ns);
    }
}

Status write_receipts_load(Stream *stream, Slice bytes) {
    WriteReceipts *all = object_state_get(stream, &OPS);
    done(&all->state);
    if (!packed_read_u64(&bytes, &all->base))
        return ERR_CORRUPT;
    for (WriteReceipt receipt = {0}; bytes.len; add(all, &receipt))
        if (!read_receipt(&bytes, &receipt) || !packed_read_u64(&bytes, &receipt.seq) ||
            !packed_read_i64(&bytes, &receipt.time_ns))
            return ERR_CORRUPT;
    return OK;
}

void write_receipts_save_replies(Stream *stream, Buf *out) {
    const WriteReceipts *all = object_state_find(stream, &OPS);
    if (!all || !all->reply_bytes)
        return;
    for (size_t i = all->dropped; i < all->list.len; i++)
        packed_write_slice(out, all->list.at[i].reply);
}

Status write_receipts_load_replies(Stream *stream, Slice bytes) {
    WriteReceipts *all = object_state_get(stream, &OPS);
    Slice reply;

    for (size_t i = 0; i < all->list.len; i++) {
        if (!packed_read_slice(&bytes, &reply) || all->list.at[i].reply.len)
            return ERR_CORRUPT;
        if (reply.len) {
            keep_reply(all, &all->list.at[i], reply);
            map64_remove(&all->by_id, all->list.at[i].id.low);
        }
    }
    if (!all->by_id.len)
        map64_done(&all->by_id);
    return bytes.len ? ERR_CORRUPT : OK;
}

void write_receipts_clear(Stream *stream) {
    ObjectState *state = object_state_find(stream, &OPS);
    if (state)
        done(state);
    slot_receipts_clear(stream);
}
