#include "stream/write/batch/txn_entry.h"

#include "stream/index/packed.h"

enum { OP_WRITES = 1, OP_EXPECTS = 2, OP_CLEARS = 4 };

void txn_chain_write(Buf *out, const TxnChain *chain) {
    packed_write_u64(out, chain->id);
    packed_write_u64(out, chain->at);
    packed_write_u64(out, chain->asker);
    packed_write_u64(out, chain->count);
    for (const TxnStream *one = chain->streams; one < chain->streams + chain->count; one++) {
        packed_write_slice(out, one->name);
        packed_write_u64(out, one->group);
        packed_write_u64(out, one->serial);
        packed_write_u64(out, one->index);
    }
}

bool txn_chain_read(Slice *from, TxnChain *out_chain) {
    if (!packed_read_u64(from, &out_chain->id) || !packed_read_u64(from, &out_chain->at) ||
        !packed_read_u64(from, &out_chain->asker) || !packed_read_u64(from, &out_chain->count) ||
        out_chain->count > TXN_STREAMS_MAX || out_chain->at >= out_chain->count ||
        out_chain->asker >= out_chain->count)
        return false;
    for (TxnStream *one = out_chain->streams; one < out_chain->streams + out_chain->count; one++)
        if (!packed_read_slice(from, &one->name) || !packed_read_u64(from, &one->group) ||
            !packed_read_u64(from, &one->serial) || !packed_read_u64(from, &one->index))
            return false;
    return true;
}

void txn_op_write(Buf *out, const TxnOp *op) {
    packed_write_u64(out, op->number);
    packed_write_u64(out, (op->is_write ? OP_WRITES : 0) | (op->has_expected ? OP_EXPECTS : 0) |
                              (op->clears ? OP_CLEARS : 0));
    packed_write_u64(out, op->expected);
    packed_write_slice(out, op->subject);
}

bool txn_op_read(Slice *from, TxnOp *out_op) {
    uint64_t number, kind, expected;
    Slice subject;
    if (!packed_read_u64(from, &number) || number >= TXN_OPS_MAX || !packed_read_u64(from, &kind) ||
        !packed_read_u64(from, &expected) || !packed_read_slice(from, &subject))
        return false;
    *out_op = (TxnOp){.number = number,
                      .subject = subject,
                      .is_write = kind & OP_WRITES,
                      .has_expected = kind & OP_EXPECTS,
                      .clears = kind & OP_CLEARS,
                      .expected = expected};
    return true;
}
