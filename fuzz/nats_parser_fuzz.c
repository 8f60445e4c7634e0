/* Bytes must give the same sequence of operations whether they come at once or one by one. */
#include "proto/nats_parser.h"

#include "fuzz_parse.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static FuzzParse step(void *parser, char *bytes, size_t len, Buf *out, size_t *out_used) {
    NatsOp op = {0};
    NatsParse parse = nats_parse(parser, bytes, len, &op, out_used);
    if (parse == NATS_PARSE_MORE)
        return FUZZ_PARSE_MORE;
    if (parse != NATS_PARSE_OP) {
        buf_append_char(out, (char)(parse + 100));
        return FUZZ_PARSE_BAD;
    }
    buf_append_char(out, (char)op.verb);
    buf_append_bytes(out, &op.max, sizeof op.max);
    fuzz_note(out, op.args);
    fuzz_note(out, op.subject);
    fuzz_note(out, op.reply);
    fuzz_note(out, op.queue);
    fuzz_note(out, op.sid);
    fuzz_note(out, op.header);
    fuzz_note(out, op.payload);
    return FUZZ_PARSE_OP;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    const NatsParser parser = {.control_line_max = 128, .payload_max = 1000};
    fuzz_parse_ways(&parser, sizeof parser, step, bytes, len);
    return 0;
}
