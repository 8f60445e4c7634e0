#include "front/s3/auth/aws_chunked.h"

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "object/digests.h"

typedef enum Stage { AT_LENGTH, IN_CHUNK, AFTER_CHUNK, IN_TRAILER } Stage;

struct AwsChunked {
    const ChunkSigning *signing;
    Stage stage;
    uint64_t left;       /* of the chunk */
    Buf line;            /* so far; in the trailer, all of it */
    Hasher *hasher;      /* of a signed chunk */
    Buf previous, given; /* signatures: the last verified one, and that of the chunk */
};

AwsChunked *aws_chunked_new(const ChunkSigning *signing) {
    AwsChunked *decoder = mem_zalloc(sizeof *decoder);
    decoder->signing = signing;
    if (signing)
        buf_append(&decoder->previous, signing->request_signature);
    return decoder;
}

void aws_chunked_free(AwsChunked *decoder) {
    if (!decoder)
        return;
    buf_done(&decoder->line);
    buf_done(&decoder->previous);
    buf_done(&decoder->given);
    hasher_free(decoder->hasher);
    mem_free(decoder);
}

static S3Fault malformed(void) {
    return s3_fault(S3_IncompleteBody, "The body does not have valid aws-chunked framing.");
}

static void begin_signed_text(Buf *out, const AwsChunked *decoder, const char *kind) {
    buf_printf(out, "AWS4-HMAC-SHA256-%s\n%.*s\n%.*s\n%.*s\n", kind,
               SLICE_ARG(decoder->signing->time), SLICE_ARG(decoder->signing->scope),
               SLICE_ARG(buf_slice(&decoder->previous)));
}

static S3Fault verify_chunk(AwsChunked *decoder) {
    if (!decoder->signing)
        return S3_NO_FAULT;
    Digests digests;
    Buf text = {0};
    hasher_result(decoder->hasher, &digests);
    hasher_free(decoder->hasher);
    decoder->hasher = NULL;
    begin_signed_text(&text, decoder, "PAYLOAD");
    buf_append_lit(&text, SHA256_OF_NOTHING "\n");
    digest_write_hex(&text, digests_get(&digests, DIGEST_SHA256));
    const bool matches =
        signing_matches_v4(&decoder->signing->key, buf_slice(&text), buf_slice(&decoder->given));
    buf_done(&text);
    buf_clear(&decoder->previous);
    buf_append(&decoder->previous, buf_slice(&decoder->given));
    return matches ? S3_NO_FAULT
                   : s3_fault(S3_SignatureDoesNotMatch, "The signature of a chunk does not match.");
}

static bool parse_length(Slice digits, uint64_t *out_length) {
    uint64_t length = 0;
    for (size_t i = 0; i < digits.len; i++) {
        const int digit = hex_digit_value(digits.ptr[i]);
        if (digit < 0 || length >> 60)
            return false;
        length = length << 4 | (uint64_t)digit;
    }
    *out_length = length;
    return digits.len > 0;
}

static S3Fault begin_chunk(AwsChunked *decoder, Slice line) {
    const Slice prefix = LIT("chunk-signature=");
    Slice digits;
    (void)slice_cut(&line, ';', &digits);
    if (!parse_length(digits, &decoder->left))
        return malformed();
    if (decoder->signing) {
        if (!slice_starts_with(line, prefix))
            return s3_fault(S3_IncompleteBody, "A chunk lacks its chunk-signature.");
        buf_clear(&decoder->given);
        buf_append(&decoder->given, slice_from_at(line, prefix.len));
        decoder->hasher = hasher_new(DIGEST_BIT(DIGEST_SHA256));
    }
    decoder->stage = decoder->left ? IN_CHUNK : IN_TRAILER;
    return decoder->left ? S3_NO_FAULT : verify_chunk(decoder);
}

static S3Fault take_bytes(AwsChunked *decoder, Slice *from, Slice *out_payload) {
    *out_payload =
        slice_first(*from, decoder->left < from->len ? (size_t)decoder->left : from->len);
    *from = slice_from_at(*from, out_payload->len);
    decoder->left -= out_payload->len;
    if (decoder->hasher)
        hasher_update(decoder->hasher, *out_payload);
    if (decoder->left > 0)
        return S3_NO_FAULT;
    decoder->stage = AFTER_CHUNK;
    return verify_chunk(decoder);
}

static S3Fault take_line(AwsChunked *decoder, Slice *from) {
    const Slice part = slice_first(*from, slice_find(*from, '\n') + 1);
    if (part.len > AWS_CHUNKED_LINE_BYTES_MAX - decoder->line.len)
        return decoder->stage == IN_TRAILER ? s3_fault(S3_MalformedTrailerError, NULL)
                                            : malformed();
    buf_append(&decoder->line, part);
    *from = slice_from_at(*from, part.len);
    if (decoder->stage == IN_TRAILER || !slice_ends_with(part, LIT("\n")))
        return S3_NO_FAULT;
    const Slice line = buf_slice(&decoder->line);
    buf_clear(&decoder->line);
    if (!slice_ends_with(line, LIT("\r\n")))
        return malformed();
    if (decoder->stage == AT_LENGTH)
        return begin_chunk(decoder, slice_first(line, line.len - 2));
    decoder->stage = AT_LENGTH;
    return line.len == 2 ? S3_NO_FAULT : malformed();
}

S3Fault aws_chunked_decode(AwsChunked *decoder, Slice *from, Slice *out_payload) {
    *out_payload = (Slice){0};
    if (from->len == 0)
        return S3_NO_FAULT;
    return decoder->stage == IN_CHUNK ? take_bytes(decoder, from, out_payload)
                                      : take_line(decoder, from);
}

static S3Fault verify_trailer(const AwsChunked *decoder, Slice name, Slice value, Slice signature) {
    Buf trailer = {0}, text = {0};
    for (size_t i = 0; i < name.len; i++)
        buf_append_char(&trailer, ascii_lower(name.ptr[i]));
    buf_append_char(&trailer, ':');
    buf_append(&trailer, value);
    buf_append_char(&trailer, '\n');
    begin_signed_text(&text, decoder, "TRAILER");
    signing_write_sha256(&text, buf_slice(&trailer));
    const bool matches = signing_matches_v4(&decoder->signing->key, buf_slice(&text), signature);
    buf_done(&trailer);
    buf_done(&text);
    return matches
               ? S3_NO_FAULT
               : s3_fault(S3_SignatureDoesNotMatch, "The signature of the trailer does not match.");
}

/* minio-go ends the lines of a trailer with LF CRLF, so empty lines mean nothing. */
S3Fault aws_chunked_end(AwsChunked *decoder, Slice *out_trailer_name, Slice *out_trailer_value) {
    Slice rest = buf_slice(&decoder->line), line, name = {0}, value = {0}, signature = {0};
    if (decoder->stage != IN_TRAILER)
        return s3_fault(S3_IncompleteBody, "The body ends before its last chunk.");
    while (slice_cut(&rest, '\n', &line)) {
        Slice field;
        line = slice_trim(line);
        if (line.len == 0)
            continue;
        (void)slice_cut(&line, ':', &field);
        const bool is_signature = slice_equal_ignoring_case(field, LIT("x-amz-trailer-signature"));
        if (!line.ptr || field.len == 0 || signature.len || (name.len && !is_signature))
            return s3_fault(S3_MalformedTrailerError, NULL);
        if (!is_signature)
            name = field;
        *(is_signature ? &signature : &value) = slice_trim(line);
    }
    *out_trailer_name = name;
    *out_trailer_value = value;
    return decoder->signing && name.len ? verify_trailer(decoder, name, value, signature)
                                        : S3_NO_FAULT;
}
