#include "stream/write/batch/fast_control.h"

#include "stream/call/api_error.h"

enum { FAST_ID_BYTES_MAX = 64, FLOW_DEFAULT = 10 };

/* Cuts the last token off *rest; false when there is no token before it. */
static bool cut_last(Slice *rest, Slice *out_token) {
    for (size_t i = rest->len; i-- > 0;)
        if (rest->ptr[i] == '.') {
            *out_token = slice_from_at(*rest, i + 1);
            *rest = slice_first(*rest, i);
            return true;
        }
    return false;
}

unsigned fast_control_parse(Slice reply, FastControl *out) {
    Slice token, flow, gap, seq, op;
    uint64_t number;
    if (!cut_last(&reply, &token) || !cut_last(&reply, &op) || !cut_last(&reply, &seq) ||
        !cut_last(&reply, &gap) || !cut_last(&reply, &flow) || !cut_last(&reply, &out->id))
        return JSBatchPublishInvalidPatternErr;
    if (slice_parse_u64(op, &number) || number >= FAST_OP_COUNT || slice_parse_u64(seq, &out->seq))
        return JSBatchPublishInvalidPatternErr;
    out->op = (FastOp)number;
    out->allows_gaps = slice_equal(gap, LIT("ok"));
    if (!out->allows_gaps && !slice_equal(gap, LIT("fail")))
        return JSBatchPublishInvalidPatternErr;
    if (slice_parse_u64(flow, &out->flow) || !out->flow)
        out->flow = FLOW_DEFAULT;
    if (!out->id.len || out->id.len > FAST_ID_BYTES_MAX)
        return JSBatchPublishInvalidBatchIDErr;
    bool is_bad = out->seq == 0 || out->seq == UINT64_MAX ||
                  (out->op == FAST_OP_START && out->seq != 1) ||
                  (out->op == FAST_OP_APPEND && out->seq == 1);
    return is_bad ? JSBatchPublishInvalidPatternErr : 0;
}
