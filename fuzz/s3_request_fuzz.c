/* Any bytes as the input of an S3 connection, in pieces whose size the first byte gives: heads are
 * parsed, and their targets routed. Only a request without a subresource, a part or a version gets
 * the plain PUT. */
#include <assert.h>
#include <stddef.h>

#include "base/utf8.h"
#include "front/s3/s3_route.h"
#include "front/s3/s3_target.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const S3Operation ROWS[] = {
    {.name = "PutObject", .method = S3_PUT, .target = S3_OBJECT, .headers = "x-amz-meta-*"},
    {.name = "CopyObject",
     .method = S3_PUT,
     .target = S3_OBJECT,
     .selector_header = "x-amz-copy-source"},
    {.name = "ListParts", .method = S3_GET, .target = S3_OBJECT, .selector = "uploadId"},
    {.name = "ListObjects", .method = S3_GET, .target = S3_BUCKET, .parameters = "marker prefix"},
    {0},
};

static const char NOT_PLAIN[] =
#define S3_SUBRESOURCE(parameter, ...) parameter " "
#include "front/s3/s3_subresources.def"
#undef S3_SUBRESOURCE
    "partNumber uploadId versionId";

static void route(const S3Head *head, Arena *arena) {
    static const S3Operation *const tables[] = {ROWS, NULL};
    S3Request request = {.arena = arena};
    if (s3_target_parse(&request, head, LIT("s3.test")).error != S3_OK)
        return;
    assert(request.key.len <= S3_KEY_BYTES_MAX && utf8_is_valid(request.key));
    if (request.bucket.len > 0) {
        const Slice name = request.access.bucket;
        Slice again;
        assert(s3_bucket_name(s3_bucket_spelling(arena, name), arena, &again));
        assert(slice_equal(again, name) && slice_find(name, '.') == name.len);
    }
    const S3Route found = s3_route(&request, tables);
    assert(found.operation || found.refusal.error != S3_OK);
    if (found.operation == &ROWS[0] && found.refusal.error == S3_OK)
        for (size_t i = 0; i < request.parameters.len; i++)
            assert(!s3_list_has(NOT_PLAIN, request.parameters.at[i].name));
}

static void take(S3Parser *parser, Slice *input) {
    if (parser->payload_left > 0) {
        s3_parser_take_payload(parser, input, slice_first(*input, parser->payload_left).len);
    } else if (s3_parser_is_in_body(parser)) {
        const bool is_framed = s3_parser_take_framing(parser, input);
        assert(is_framed == (parser->state != PARSER_FAILED));
    } else if (s3_parser_take_head(parser, input)) {
        Arena *arena = arena_new();
        S3Head head;
        if (s3_parser_end_head(parser, arena, &head).error == S3_OK)
            route(&head, arena);
        arena_free(arena);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    S3Parser parser;
    s3_parser_init(&parser);
    Slice rest = slice_from_at(slice_from(data, size), 1);
    while (rest.len > 0 && parser.state != PARSER_FAILED) {
        Slice piece = slice_first(rest, data[0] ? data[0] : size);
        rest = slice_from_at(rest, piece.len);
        while (piece.len > 0 && parser.state != PARSER_FAILED)
            take(&parser, &piece);
    }
    s3_parser_done(&parser);
    return 0;
}
