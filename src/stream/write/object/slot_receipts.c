/* In a checkpoint, packed (index/packed.h):
 *
 *   version (1) | first | end | of each, oldest first: id (two numbers) | number | time | reply */
#include "stream/write/object/slot_receipts.h"

#include "io/clock.h"
#include "stream/index/packed.h"
#include "stream/write/object/object_state.h"

constexpr uint64_t VERSION = 1;

typedef struct Kept {
    SlotReceipt receipt;
    Link link;
    uint64_t number;
    int64_t time_ns;
    char reply[];
} Kept;

typedef struct SlotReceipts {
    ObjectState state;
    List by_age;   /* Kept, oldest first */
    Map64 by_slot; /* Kept */
    uint64_t first, end;
    size_t reply_bytes;
} SlotReceipts;

static void init(ObjectState *state) {
    list_init(&CONTAINER_OF(state, SlotReceipts, state)->by_age);
}

static void done(ObjectState *state) {
    SlotReceipts *all = CONTAINER_OF(state, SlotReceipts, state);

    map64_done_with_values(&all->by_slot);
    *all = (SlotReceipts){.state = *state};
    init(state);
}

static const ObjectStateOps OPS = {.size = sizeof(SlotReceipts), .init = init, .done = done};

const SlotReceipt *slot_receipts_find(const Stream *stream, uint64_t slot) {
    const SlotReceipts *all = object_state_find(stream, &OPS);
    const Kept *kept = all ? map64_get(&all->by_slot, slot) : NULL;
    return kept ? &kept->receipt : NULL;
}

uint64_t slot_receipts_first(const Stream *stream) {
    const SlotReceipts *all = object_state_find(stream, &OPS);
    return all ? all->first : 0;
}

uint64_t slot_receipts_end(const Stream *stream) {
    const SlotReceipts *all = object_state_find(stream, &OPS);
    return all ? all->end : 0;
}

size_t slot_receipts_reply_bytes(const Stream *stream) {
    const SlotReceipts *all = object_state_find(stream, &OPS);
    return all ? all->reply_bytes : 0;
}

static void release(SlotReceipts *all, Kept *kept) {
    all->reply_bytes -= kept->receipt.reply.len;
    list_remove(&kept->link);
    mem_free(kept);
}

static void keep(SlotReceipts *all, SlotReceipt receipt, uint64_t number, int64_t time_ns) {
    Kept *kept = mem_alloc(sizeof *kept + receipt.reply.len);

    *kept = (Kept){.receipt = {receipt.id, slice_from(kept->reply, receipt.reply.len)},
                   .number = number,
                   .time_ns = time_ns};
    memcpy(kept->reply, receipt.reply.ptr, receipt.reply.len);
    list_push_back(&all->by_age, &kept->link);
    all->reply_bytes += receipt.reply.len;
    Kept *earlier = map64_put(&all->by_slot, receipt.id.high, kept);
    if (earlier)
        release(all, earlier);
}

static void drop_old(SlotReceipts *all, int64_t oldest_ns) {
    while (!list_is_empty(&all->by_age)) {
        Kept *oldest = CONTAINER_OF(all->by_age.next, Kept, link);
        if (all->by_slot.len <= SLOT_RECEIPTS_MAX && oldest->time_ns >= oldest_ns)
            return;
        all->first = oldest->number + 1;
        map64_remove(&all->by_slot, oldest->receipt.id.high);
        release(all, oldest);
    }
}

void slot_receipts_add(Stream *stream, SlotReceipt receipt, int64_t time_ns) {
    SlotReceipts *all = object_state_get(stream, &OPS);
    const Kept *last = map64_get(&all->by_slot, receipt.id.high);

    if (last && last->receipt.id.low > receipt.id.low)
        return;
    keep(all, receipt, all->end++, time_ns);
    drop_old(all, time_ns - (int64_t)WRITE_RECEIPT_AGE_S_MAX * NS_PER_S);
}

void slot_receipts_save(Stream *stream, Buf *out) {
    SlotReceipts *all = object_state_find(stream, &OPS);

    if (!all || !all->end)
        return;
    packed_write_u64(out, VERSION);
    packed_write_u64(out, all->first);
    packed_write_u64(out, all->end);
    LIST_FOR_EACH(link, &all->by_age) {
        const Kept *kept = CONTAINER_OF(link, Kept, link);
        packed_write_u64(out, kept->receipt.id.high);
        packed_write_u64(out, kept->receipt.id.low);
        packed_write_u64(out, kept->number);
        packed_write_i64(out, kept->time_ns);
        packed_write_slice(out, kept->receipt.reply);
    }
}

Status slot_receipts_load(Stream *stream, Slice bytes) {
    SlotReceipts *all = object_state_get(stream, &OPS);
    uint64_t version, number;
    SlotReceipt receipt;
    int64_t time_ns;

    done(&all->state);
    if (!packed_read_u64(&bytes, &version))
        return ERR_CORRUPT;
    if (version != VERSION)
        return ERR_VERSION;
    if (!packed_read_u64(&bytes, &all->first) || !packed_read_u64(&bytes, &all->end))
        return ERR_CORRUPT;
    while (bytes.len) {
        if (!packed_read_u64(&bytes, &receipt.id.high) ||
            !packed_read_u64(&bytes, &receipt.id.low) || !packed_read_u64(&bytes, &number) ||
            !packed_read_i64(&bytes, &time_ns) || !packed_read_slice(&bytes, &receipt.reply))
            return ERR_CORRUPT;
        keep(all, receipt, number, time_ns);
    }
    return OK;
}

void slot_receipts_clear(Stream *stream) {
    ObjectState *state = object_state_find(stream, &OPS);
    if (state)
        done(state);
}
