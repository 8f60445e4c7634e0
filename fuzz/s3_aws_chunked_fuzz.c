/* Any body gives the same payload and the same result, whole or in pieces. */
#include <assert.h>
#include <stddef.h>

#include "front/s3/auth/aws_chunked.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static S3Error decode(Slice body, size_t step, const ChunkSigning *signing, Buf *out) {
    AwsChunked *decoder = aws_chunked_new(signing);
    S3Fault fault = S3_NO_FAULT;
    Slice payload, name, value;
    for (; body.len && !fault.error; body = slice_from_at(body, step)) {
        for (Slice piece = slice_first(body, step); piece.len && !fault.error;) {
            const size_t before = piece.len;
            fault = aws_chunked_decode(decoder, &piece, &payload);
            assert(fault.error || piece.len < before);
            buf_append(out, payload);
        }
    }
    if (!fault.error)
        fault = aws_chunked_end(decoder, &name, &value);
    aws_chunked_free(decoder);
    return fault.error;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const ChunkSigning signing = {
        .time = LIT("t"), .scope = LIT("s"), .request_signature = LIT("0")};
    const Slice body = slice_from(data, size);
    Buf whole = {0}, pieces = {0};

    const S3Error of_whole = decode(body, size, NULL, &whole);
    const S3Error of_pieces = decode(body, 1 + size % 7, NULL, &pieces);
    assert(of_whole == of_pieces && slice_equal(buf_slice(&whole), buf_slice(&pieces)));
    const S3Error of_signed = decode(body, size, &signing, &whole);
    assert(of_signed != S3_OK);
    buf_done(&whole);
    buf_done(&pieces);
    return 0;
}
