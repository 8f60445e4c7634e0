/* A step that is read can be written, and reads the same again. */
#include "jetstream/extension/txn_step.h"

#include "base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    Buf first = {0}, second = {0};
    TxnStep step;
    TxnOp op;
    if (!txn_step_read(slice_from(bytes, len), &step))
        return 0;
    ASSERT(step.chain.at < step.chain.count);
    for (Slice ops = step.operations; txn_step_read_op(&ops, &op);)
        ASSERT(op.number < TXN_OPS_MAX);
    txn_step_write(&first, &step);
    const bool is_read = txn_step_read(buf_slice(&first), &step);
    ASSERT(is_read);
    txn_step_write(&second, &step);
    ASSERT(slice_equal(buf_slice(&first), buf_slice(&second)));
    buf_done(&first);
    buf_done(&second);
    return 0;
}
