#include "front/s3/s3_parser.h"

#include "base/ascii.h"
#include "base/bytes.h"

/* Callbacks of llhttp. They ignore the trailers of a chunked body. */

static int stop(S3Parser *parser, S3Error error, const char *message) {
    parser->refusal = s3_fault(error, message);
    return HPE_USER;
}

static int on_url(llhttp_t *llhttp, const char *at, size_t len) {
    S3Parser *parser = llhttp->data;
    if (parser->text.len + len > S3_URL_BYTES_MAX)
        return stop(parser, S3_InvalidURI, "The URL is longer than 16 KiB.");
    buf_append_bytes(&parser->text, at, len);
    return HPE_OK;
}

static int on_name(llhttp_t *llhttp, const char *at, size_t len) {
    S3Parser *parser = llhttp->data;
    if (parser->state != PARSER_HEAD)
        return HPE_OK;
    if (!parser->is_in_name) {
        if (parser->fields.len == S3_HEADERS_MAX)
            return stop(parser, S3_RequestHeaderSectionTooLarge,
                        "The request has more than 256 headers.");
        vec_push(&parser->fields, (S3ParsedField){.name_at = parser->text.len});
        parser->is_in_name = true;
    }
    /* llhttp 8 allows spaces, and a proxy may read such a name as another header. */
    if (slice_find(slice_from(at, len), ' ') < len)
        return stop(parser, S3_BadRequest, "The name of a header contains a space.");
    char *name = buf_reserve(&parser->text, len);
    for (size_t i = 0; i < len; i++)
        name[i] = ascii_lower(at[i]);
    parser->text.len += len;
    parser->fields.at[parser->fields.len - 1].value_at = parser->text.len;
    return HPE_OK;
}

static int on_name_end(llhttp_t *llhttp) {
    S3Parser *parser = llhttp->data;
    parser->is_in_name = false;
    return HPE_OK;
}

static int on_value(llhttp_t *llhttp, const char *at, size_t len) {
    S3Parser *parser = llhttp->data;
    if (parser->state == PARSER_HEAD)
        buf_append_bytes(&parser->text, at, len);
    return HPE_OK;
}

/* An offer to switch to HTTP/2 is ignored. */
static int on_head_end(llhttp_t *llhttp) {
    llhttp->upgrade = 0;
    return HPE_PAUSED;
}

static int on_chunk_header(llhttp_t *llhttp) {
    S3Parser *parser = llhttp->data;
    parser->payload_left = llhttp->content_length;
    return parser->payload_left > 0 ? HPE_PAUSED : HPE_OK;
}

static int on_message_end(llhttp_t *llhttp) {
    (void)llhttp;
    return HPE_PAUSED;
}

void s3_parser_init(S3Parser *parser) {
    static const llhttp_settings_t settings = {
        .on_url = on_url,
        .on_header_field = on_name,
        .on_header_field_complete = on_name_end,
        .on_header_value = on_value,
        .on_headers_complete = on_head_end,
        .on_chunk_header = on_chunk_header,
        .on_message_complete = on_message_end,
    };
    *parser = (S3Parser){0};
    llhttp_init(&parser->llhttp, HTTP_REQUEST, &settings);
    parser->llhttp.data = parser;
}

void s3_parser_done(S3Parser *parser) {
    buf_done(&parser->text);
    vec_done(&parser->fields);
}

void s3_parser_fail(S3Parser *parser, S3Fault refusal) {
    parser->state = PARSER_FAILED;
    parser->payload_left = 0;
    if (parser->refusal.error == S3_OK)
        parser->refusal = refusal;
}

static void end_message(S3Parser *parser) {
    llhttp_reset(&parser->llhttp);
    parser->state = PARSER_IDLE;
    parser->framing_bytes = 0;
    parser->version = 0;
    parser->has_request_line = false;
}

/* Empty lines may come before it. llhttp also takes RTSP and ICE for the protocol. */
static bool check_request_line(S3Parser *parser, char byte) {
    static const uint64_t HTTP_1 = 0x485454502f312e; /* "HTTP/1." */
    if (byte != '\r' && byte != '\n')
        parser->version = parser->version << 8 | (uint8_t)byte;
    parser->has_request_line = byte == '\n' && parser->version != 0;
    return !parser->has_request_line || parser->version >> 8 == HTTP_1;
}

/* llhttp 8 accepts lines that a proxy may split differently: a CR without LF, an LF without CR
 * between chunks, a header without a name, and a folded one. */
static bool check_lines(S3Parser *parser, Slice bytes) {
    for (size_t i = 0; i < bytes.len; i++) {
        const char before = parser->last_byte, byte = bytes.ptr[i];
        parser->last_byte = byte;
        if (before == '\r' ? byte != '\n' : byte == '\n' && parser->state == PARSER_CHUNKED)
            return false;
        if (before == '\n' && (byte == ':' || byte == ' ' || byte == '\t'))
            return false;
        if (!parser->has_request_line && !check_request_line(parser, byte))
            return false;
    }
    return true;
}

/* Runs llhttp up to its next pause. False: the input ended before that, or the parser has failed.
 */
static bool run(S3Parser *parser, Slice *input) {
    const Slice part = slice_first(*input, S3_HEAD_BYTES_MAX - parser->framing_bytes);
    const llhttp_errno_t result = llhttp_execute(&parser->llhttp, part.ptr, part.len);
    size_t used = part.len;
    if (result == HPE_PAUSED) {
        used = (size_t)(llhttp_get_error_pos(&parser->llhttp) - part.ptr);
        llhttp_resume(&parser->llhttp);
    }
    *input = slice_from_at(*input, used);
    parser->framing_bytes += used;
    const bool is_valid =
        (result == HPE_OK || result == HPE_PAUSED) && check_lines(parser, slice_first(part, used));
    if (is_valid && result == HPE_PAUSED)
        return true;
    if (!is_valid)
        s3_parser_fail(parser, (S3Fault){S3_BadRequest, "The request is not valid HTTP/1."});
    else if (parser->framing_bytes == S3_HEAD_BYTES_MAX)
        s3_parser_fail(parser, (S3Fault){S3_RequestHeaderSectionTooLarge,
                                         "The URL and headers are longer than 32 KiB."});
    return false;
}

/* The head. */

bool s3_parser_take_head(S3Parser *parser, Slice *input) {
    ASSERT(parser->state == PARSER_IDLE || parser->state == PARSER_HEAD);
    parser->state = PARSER_HEAD;
    return run(parser, input) || parser->state == PARSER_FAILED;
}

static Slice join_values(const ObjectPair *pairs, size_t count, Arena *arena) {
    size_t len = 0;
    for (size_t i = 0; i < count; i++)
        len += slice_equal(pairs[i].name, pairs[0].name) ? pairs[i].value.len + 1 : 0;
    char *joined = arena_alloc(arena, len), *at = joined;
    for (size_t i = 0; i < count; i++) {
        if (slice_equal(pairs[i].name, pairs[0].name)) {
            at = bytes_put(at, pairs[i].value);
            *at++ = ',';
        }
    }
    return slice_from(joined, len - 1);
}

static size_t join_repeated(ObjectPair *pairs, size_t count, Arena *arena) {
    for (size_t i = 0; i < count; i++) {
        size_t kept = i + 1;
        while (kept < count && !slice_equal(pairs[kept].name, pairs[i].name))
            kept++;
        if (kept == count)
            continue;
        pairs[i].value = join_values(pairs + i, count - i, arena);
        for (size_t j = kept + 1; j < count; j++)
            if (!slice_equal(pairs[j].name, pairs[i].name))
                pairs[kept++] = pairs[j];
        count = kept;
    }
    return count;
}

static void copy_text(const S3Parser *parser, Arena *arena, S3Head *head) {
    const Slice text = arena_copy(arena, buf_slice(&parser->text));
    const S3ParsedField *fields = parser->fields.at;
    const size_t count = parser->fields.len;
    ObjectPair *pairs = arena_alloc(arena, count * sizeof *pairs);
    for (size_t i = 0; i < count; i++) {
        const size_t end = i + 1 < count ? fields[i + 1].name_at : text.len;
        pairs[i].name = slice_from_at(slice_first(text, fields[i].value_at), fields[i].name_at);
        pairs[i].value = slice_trim(slice_from_at(slice_first(text, end), fields[i].value_at));
    }
    head->url = count ? slice_first(text, fields[0].name_at) : text;
    head->headers = (ObjectPairs){pairs, join_repeated(pairs, count, arena)};
}

static bool find_method(unsigned method, S3Method *out) {
    static const unsigned METHODS[] = {
        [S3_GET] = HTTP_GET,   [S3_HEAD] = HTTP_HEAD,     [S3_PUT] = HTTP_PUT,
        [S3_POST] = HTTP_POST, [S3_DELETE] = HTTP_DELETE, [S3_OPTIONS] = HTTP_OPTIONS,
    };
    for (size_t i = 0; i < sizeof METHODS / sizeof METHODS[0]; i++) {
        if (METHODS[i] == method) {
            *out = (S3Method)i;
            return true;
        }
    }
    return false;
}

/* Where the body ends must be beyond doubt, or a proxy could see other requests than we do. */
static void begin_body(S3Parser *parser, const S3Head *head) {
    const Slice *coding = s3_find_pair(head->headers, LIT("transfer-encoding"));
    if (parser->llhttp.http_major != 1 || (coding && (head->has_length || head->is_http_1_0))) {
        s3_parser_fail(parser, (S3Fault){S3_BadRequest, "The request is not valid HTTP/1."});
    } else if (coding == NULL) {
        end_message(parser);
        parser->payload_left = head->length;
        parser->state = head->length > 0 ? PARSER_BODY : PARSER_IDLE;
    } else if (slice_equal_ignoring_case(*coding, LIT("chunked")) &&
               (parser->llhttp.flags & F_CHUNKED)) {
        parser->state = PARSER_CHUNKED;
        parser->framing_bytes = 0;
    } else {
        s3_parser_fail(parser,
                       (S3Fault){S3_NotImplemented, "A Transfer-Encoding other than chunked"});
    }
}

S3Fault s3_parser_end_head(S3Parser *parser, Arena *arena, S3Head *out_head) {
    const llhttp_t *llhttp = &parser->llhttp;
    const bool has_length = (llhttp->flags & F_CONTENT_LENGTH) != 0;
    *out_head = (S3Head){
        .is_http_1_0 = llhttp->http_major == 1 && llhttp->http_minor == 0,
        .keeps_alive = llhttp_should_keep_alive(llhttp) != 0,
        .has_length = has_length,
        .length = has_length ? llhttp->content_length : 0,
    };
    out_head->has_method = parser->text.len > 0 && find_method(llhttp->method, &out_head->method);
    if (parser->state != PARSER_FAILED) {
        copy_text(parser, arena, out_head);
        begin_body(parser, out_head);
    }
    buf_clear(&parser->text);
    parser->fields.len = 0;
    return parser->refusal;
}

/* The body. */

bool s3_parser_take_framing(S3Parser *parser, Slice *input) {
    ASSERT(parser->state == PARSER_CHUNKED && parser->payload_left == 0);
    /* llhttp 8 skips any two bytes behind a chunk. */
    const Slice line_end = slice_first(parser->line_end, input->len);
    parser->line_end = slice_from_at(parser->line_end, line_end.len);
    if (!slice_starts_with(*input, line_end))
        s3_parser_fail(parser, (S3Fault){.error = S3_BadRequest});
    else if (run(parser, input) && parser->payload_left == 0)
        end_message(parser);
    return parser->state != PARSER_FAILED;
}

void s3_parser_take_payload(S3Parser *parser, Slice *input, size_t len) {
    ASSERT(len <= parser->payload_left && len <= input->len);
    parser->payload_left -= len;
    if (parser->state == PARSER_CHUNKED) {
        const llhttp_errno_t result = llhttp_execute(&parser->llhttp, input->ptr, len);
        ASSERT(result == HPE_OK);
        parser->framing_bytes = 0;
        parser->line_end = LIT("\r\n");
    } else if (parser->payload_left == 0) {
        parser->state = PARSER_IDLE;
    }
    *input = slice_from_at(*input, len);
}
