#include "front/http/http_reader.h"

enum {
    HTTP_URL_BYTES = 8192,    /* longer: ERR_RANGE */
    HTTP_HEADER_BYTES = 1024, /* of a name or value; the rest is dropped */
};

static const char *const HEADER_NAMES[HTTP_HEADER_COUNT] = {
    [HTTP_HEADER_HOST] = "Host",
    [HTTP_HEADER_ORIGIN] = "Origin",
    [HTTP_HEADER_AUTHORIZATION] = "Authorization",
    [HTTP_HEADER_ACCEPT] = "Accept",
    [HTTP_HEADER_ACCEPT_ENCODING] = "Accept-Encoding",
    [HTTP_HEADER_UPGRADE] = "Upgrade",
    [HTTP_HEADER_WEBSOCKET_KEY] = "Sec-WebSocket-Key",
    [HTTP_HEADER_WEBSOCKET_VERSION] = "Sec-WebSocket-Version",
};

static int on_message_begin(llhttp_t *parser) {
    HttpReader *reader = parser->data;
    buf_clear(&reader->url);
    for (size_t i = 0; i < HTTP_HEADER_COUNT; i++)
        buf_clear(&reader->headers[i]);
    reader->is_url_too_long = false;
    return 0;
}

static int on_url(llhttp_t *parser, const char *at, size_t len) {
    HttpReader *reader = parser->data;
    if (reader->url.len + len > HTTP_URL_BYTES)
        reader->is_url_too_long = true;
    else
        buf_append_bytes(&reader->url, at, len);
    return 0;
}

static void append_bounded(Buf *buf, Slice bytes) {
    buf_append(buf, slice_first(bytes, HTTP_HEADER_BYTES - buf->len));
}

static int on_header_field(llhttp_t *parser, const char *at, size_t len) {
    HttpReader *reader = parser->data;
    append_bounded(&reader->header_name, slice_from(at, len));
    return 0;
}

static int on_header_field_complete(llhttp_t *parser) {
    HttpReader *reader = parser->data;
    reader->header = NULL;
    for (size_t i = 0; i < HTTP_HEADER_COUNT; i++)
        if (slice_equal_ignoring_case(buf_slice(&reader->header_name),
                                      slice_of_text(HEADER_NAMES[i])))
            reader->header = &reader->headers[i];
    if (reader->header && reader->header->len)
        append_bounded(reader->header, LIT(","));
    buf_clear(&reader->header_name);
    return 0;
}

static int on_header_value(llhttp_t *parser, const char *at, size_t len) {
    HttpReader *reader = parser->data;
    if (reader->header)
        append_bounded(reader->header, slice_from(at, len));
    return 0;
}

/* Another protocol that the client would rather speak, HTTP/2 mostly, is not taken up: the
 * connection goes on as it is. */
static int on_headers_complete(llhttp_t *parser) {
    parser->upgrade = 0;
    return 0;
}

/* One request at a time: the parser stops here and goes on when the response was made. */
static int on_message_complete(llhttp_t *parser) {
    (void)parser;
    return HPE_PAUSED;
}

void http_reader_init(HttpReader *reader) {
    static const llhttp_settings_t settings = {
        .on_message_begin = on_message_begin,
        .on_url = on_url,
        .on_header_field = on_header_field,
        .on_header_field_complete = on_header_field_complete,
        .on_header_value = on_header_value,
        .on_headers_complete = on_headers_complete,
        .on_message_complete = on_message_complete,
    };
    *reader = (HttpReader){0};
    llhttp_init(&reader->parser, HTTP_REQUEST, &settings);
    reader->parser.data = reader;
}

void http_reader_done(HttpReader *reader) {
    buf_done(&reader->url);
    buf_done(&reader->header_name);
    for (size_t i = 0; i < HTTP_HEADER_COUNT; i++)
        buf_done(&reader->headers[i]);
}

Status http_reader_take(HttpReader *reader, Slice bytes, size_t *out_used) {
    llhttp_errno_t result = llhttp_execute(&reader->parser, bytes.ptr, bytes.len);
    *out_used = bytes.len;
    if (result != HPE_PAUSED)
        return result == HPE_OK ? ERR_AGAIN : ERR_SYNTAX;
    size_t used = (size_t)(llhttp_get_error_pos(&reader->parser) - bytes.ptr);
    *out_used = used < bytes.len ? used : bytes.len;
    llhttp_resume(&reader->parser);
    return reader->is_url_too_long ? ERR_RANGE : OK;
}
