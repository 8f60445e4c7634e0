#include "jetstream/extension/txn_step.h"

#include "stream/index/packed.h"

#define CLIENT_NUMBERS(client)                                                                     \
    {&(client)->op_count,  &(client)->error_code,      &(client)->error_http,                      \
     &(client)->failed_op, &(client)->has_current_seq, &(client)->current_seq}
#define CLIENT_SLICES(client)                                                                      \
    {&(client)->error_text, &(client)->results, &(client)->server, &(client)->identity,            \
     &(client)->request}

void txn_step_write(Buf *out, const TxnStep *step) {
    const uint64_t *const numbers[] = CLIENT_NUMBERS(&step->client);
    const Slice *const slices[] = CLIENT_SLICES(&step->client);

    packed_write_u64(out, step->phase);
    txn_chain_write(out, &step->chain);
    packed_write_u64(out, step->outcome);
    packed_write_i64(out, step->time_ns);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        packed_write_u64(out, *numbers[i]);
    for (size_t i = 0; i < sizeof slices / sizeof slices[0]; i++)
        packed_write_slice(out, *slices[i]);
    if (step->phase == PHASE_WRITE)
        buf_append(out, step->operations);
}

bool txn_step_read(Slice bytes, TxnStep *out_step) {
    uint64_t *const numbers[] = CLIENT_NUMBERS(&out_step->client);
    Slice *const slices[] = CLIENT_SLICES(&out_step->client);
    uint64_t phase, outcome;

    if (!packed_read_u64(&bytes, &phase) || phase >= TXN_PHASES ||
        !txn_chain_read(&bytes, &out_step->chain) || !packed_read_u64(&bytes, &outcome) ||
        outcome >= TXN_OUTCOMES || !packed_read_i64(&bytes, &out_step->time_ns))
        return false;
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        if (!packed_read_u64(&bytes, numbers[i]))
            return false;
    for (size_t i = 0; i < sizeof slices / sizeof slices[0]; i++)
        if (!packed_read_slice(&bytes, slices[i]))
            return false;
    out_step->phase = (TxnPhase)phase;
    out_step->outcome = (TxnOutcome)outcome;
    out_step->operations = bytes;
    return out_step->client.op_count <= TXN_OPS_MAX;
}

void txn_step_write_operations(Buf *out, const TxnRequest *request, Slice stream) {
    Buf ops = {0};
    size_t count = 0;

    for (size_t i = 0; i < request->count; i++)
        count += slice_equal(request->streams[i], stream);
    packed_write_u64(&ops, count);
    for (size_t i = 0; i < request->count; i++) {
        if (!slice_equal(request->streams[i], stream))
            continue;
        txn_op_write(&ops, &request->ops[i]);
        packed_write_slice(&ops, request->ops[i].headers);
        packed_write_slice(&ops, request->ops[i].payload);
    }
    packed_write_slice(out, buf_slice(&ops));
    buf_done(&ops);
}

bool txn_step_read_op(Slice *from, TxnOp *out_op) {
    return txn_op_read(from, out_op) && packed_read_slice(from, &out_op->headers) &&
           packed_read_slice(from, &out_op->payload);
}

static void answer_committed(ApiCall *call, const TxnStep *step) {
    const size_t count = step->client.op_count;
    TxnRequest request = {.ops = arena_alloc(api_arena(call), count * sizeof(TxnOp)),
                          .streams = arena_alloc(api_arena(call), count * sizeof(Slice)),
                          .count = count,
                          .ignored = txn_ignored_fields(step->client.request, api_arena(call))};
    Slice results = step->client.results, seqs;
    uint64_t number, seq;

    for (size_t i = 0; i < count; i++) {
        request.ops[i].seq = 0;
        request.streams[i] = (Slice){0};
    }
    for (size_t i = 0; i < step->chain.count && packed_read_slice(&results, &seqs); i++)
        while (packed_read_u64(&seqs, &number) && packed_read_u64(&seqs, &seq) && number < count) {
            request.ops[number].seq = seq;
            request.streams[number] = step->chain.streams[i].name;
        }
    txn_answer(call, &request);
}

void txn_step_answer(ApiCall *call, const TxnStep *step) {
    const TxnClient *client = &step->client;
    const ApiError error = {.http = (uint16_t)client->error_http,
                            .code = (uint16_t)client->error_code,
                            .text = client->error_text};

    call->subject = TXN_SUBJECT;
    call->client = client->identity;
    call->body = client->request;
    if (step->outcome == TXN_COMMITTED)
        answer_committed(call, step);
    else
        txn_refuse(call, client->failed_op, error,
                   client->has_current_seq ? &client->current_seq : NULL);
}
