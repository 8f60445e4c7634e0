/* Writes the response to a request. */
#include "front/http/http_head.h"
#include "front/s3/s3_connection_private.h"
#include "front/s3/s3_xml.h"
#include "io/clock.h"
#include "proto/base64.h"
#include "proto/timefmt.h"

#define XML_DECLARATION "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

enum { SPACE_INTERVAL_NS = NS_PER_S, HEAD_BYTES_USUAL = 1000, SECONDS_PER_DAY = 24 * 60 * 60 };

/* Headers. */

static void write_two_digits(Buf *out, int64_t number, char after) {
    const char text[] = {(char)('0' + number / 10), (char)('0' + number % 10), after};
    buf_append_bytes(out, text, sizeof text);
}

void s3_write_http_date(Buf *out, int64_t time_ns) {
    const int64_t seconds = time_ns > 0 ? time_ns / NS_PER_S : 0, days = seconds / SECONDS_PER_DAY;
    int64_t year;
    unsigned month, day;
    days_to_date(days, &year, &month, &day);
    buf_append_bytes(out, &"Thu, Fri, Sat, Sun, Mon, Tue, Wed, "[days % 7 * 5], 5);
    write_two_digits(out, day, ' ');
    buf_append_bytes(out,
                     &"Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec "[(size_t)month * 4 - 4], 4);
    buf_append_i64(out, year);
    buf_append_char(out, ' ');
    write_two_digits(out, seconds / 3600 % 24, ':');
    write_two_digits(out, seconds / 60 % 60, ':');
    write_two_digits(out, seconds % 60, ' ');
    buf_append_lit(out, "GMT");
}

static bool is_name_char(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           (c != '\0' && strchr("-_.!#$%&'*+^`|~", c));
}

static bool needs_encoding(Slice name, Slice value) {
    const bool is_metadata = slice_starts_with(name, LIT("x-amz-meta-"));
    if (is_metadata && slice_trim(value).len < value.len) /* HTTP drops spaces at the ends */
        return true;
    for (size_t i = 0; i < value.len; i++) {
        const unsigned char c = (unsigned char)value.ptr[i];
        if ((c < ' ' && c != '\t') || c == 0x7f || (c > 0x7f && is_metadata))
            return true;
    }
    return false;
}

/* The metadata of NATS clients may have any bytes, also in its names. */
static void write_header(Buf *out, Slice name, Slice value) {
    (void)buf_reserve(out, out->cap ? 0 : HEAD_BYTES_USUAL);
    for (size_t i = 0; i < name.len; i++) {
        if (is_name_char(name.ptr[i]))
            buf_append_char(out, name.ptr[i]);
        else
            buf_printf(out, "%%%02X", (unsigned char)name.ptr[i]);
    }
    buf_append_lit(out, ": ");
    if (needs_encoding(name, value)) {
        buf_append_lit(out, "=?UTF-8?B?");
        base64_write(out, value);
        buf_append_lit(out, "?=");
    } else {
        buf_append(out, value);
    }
    buf_append_lit(out, "\r\n");
}

void s3_add_header(S3Request *request, Slice name, Slice value) {
    if (exchange_of(request)->response == RESPONSE_NONE)
        write_header(&exchange_of(request)->headers, name, value);
}

void s3_add_time_header(S3Request *request, Slice name, int64_t time_ns) {
    Buf date = {0};
    s3_write_http_date(&date, time_ns);
    s3_add_header(request, name, buf_slice(&date));
    buf_done(&date);
}

void s3_add_lasting_header(S3Request *request, Slice name, Slice value) {
    write_header(&exchange_of(request)->lasting_headers, name, value);
}

/* Output. */

static void emit(Exchange *exchange, Slice bytes) {
    S3Connection *connection = exchange->request.connection;
    connection->traffic.out_bytes += bytes.len;
    conn_append(&connection->conn, bytes);
}

/* length NULL: the response has no Content-Length. */
static void emit_head(Exchange *exchange, const uint64_t *length) {
    Connection *connection = connection_of(&exchange->request);
    Buf *out = &exchange->headers;
    const size_t added = out->len;
    connection->is_last = !connection_can_continue(connection);
    connection->awaits_refused_body = exchange->status == s3_error_status(S3_SlowDown) &&
                                      !exchange->expects_continue &&
                                      s3_usage_may_stay(&connection->base);
    connection->base.last_activity_ns = clock_wall_ns();
    connection->base.traffic.responses++;
    exchange->expects_continue = false;

    /* What is written here goes out before the headers that were added. */
    buf_append_lit(out, "HTTP/1.1 ");
    buf_append_u64(out, exchange->status);
    buf_append_char(out, ' ');
    buf_append(out, slice_of_text(http_reason(exchange->status)));
    buf_append_lit(out, "\r\nServer: Holdwater\r\nDate: ");
    s3_write_http_date(out, connection->base.last_activity_ns);
    buf_append_lit(out, "\r\nx-amz-request-id: ");
    buf_append_bytes(out, exchange->id, sizeof exchange->id);
    if (length) {
        buf_append_lit(out, "\r\nContent-Length: ");
        buf_append_u64(out, *length);
    }
    if (connection->is_last)
        buf_append_lit(out, "\r\nConnection: close");
    else if (exchange->is_http_1_0)
        buf_append_lit(out, "\r\nConnection: keep-alive");
    buf_append_lit(out, "\r\n");
    emit(exchange, slice_from_at(buf_slice(out), added));
    emit(exchange, slice_first(buf_slice(out), added));
    emit(exchange, buf_slice(&exchange->lasting_headers));
    emit(exchange, LIT("\r\n"));
}

/* A part of the body that s3_keep_waiting has begun; an empty one ends it. */
static void emit_chunk(Exchange *exchange, Slice bytes) {
    if (exchange->is_http_1_0)
        return emit(exchange, bytes);
    Buf size = {0};
    buf_printf(&size, "%zx\r\n", bytes.len);
    emit(exchange, buf_slice(&size));
    emit(exchange, bytes);
    emit(exchange, LIT("\r\n"));
    buf_done(&size);
}

static void enter(Exchange *exchange, ResponseState state) {
    exchange->response = state;
    exchange->body = BODY_DONE;
    connection_wake(connection_of(&exchange->request));
}

static void emit_xml(Exchange *exchange, Slice xml) {
    if (exchange->early_head == EARLY_HEAD_SENT) {
        if (xml.len > 0)
            emit_chunk(exchange, xml);
        emit_chunk(exchange, LIT(""));
    } else {
        const uint64_t length = LIT(XML_DECLARATION).len + xml.len;
        write_header(&exchange->headers, LIT("Content-Type"), LIT("application/xml"));
        emit_head(exchange, &length);
        if (exchange->request.method != S3_HEAD) {
            emit(exchange, LIT(XML_DECLARATION));
            emit(exchange, xml);
        }
    }
    enter(exchange, RESPONSE_COMPLETE);
}

/* Responses. */

void exchange_send_continue(Exchange *exchange) {
    if (exchange->expects_continue)
        emit(exchange, LIT("HTTP/1.1 100 Continue\r\n\r\n"));
    exchange->expects_continue = false;
}

void s3_respond(S3Request *request, unsigned status) {
    if (exchange_of(request)->response == RESPONSE_WAITING)
        s3_respond_xml(request, LIT(""));
    else
        s3_respond_stream(request, status, 0);
}

void s3_respond_xml(S3Request *request, Slice xml) {
    Exchange *exchange = exchange_of(request);
    if (!exchange_is_open(exchange) ||
        (request->method == S3_GET && !s3_reserve(request, 2 * xml.len)))
        return;
    exchange->status = 200;
    emit_xml(exchange, xml);
}

void s3_respond_stream(S3Request *request, unsigned status, uint64_t length) {
    Exchange *exchange = exchange_of(request);
    ASSERT(exchange->response != RESPONSE_WAITING);
    if (exchange->response != RESPONSE_NONE)
        return;
    const bool is_bare = status == 204 || status == 304;
    exchange->status = status;
    exchange->unsent_bytes = is_bare || request->method == S3_HEAD ? 0 : length;
    emit_head(exchange, is_bare ? NULL : &length);
    enter(exchange, exchange->unsent_bytes > 0 ? RESPONSE_STREAMING : RESPONSE_COMPLETE);
}

bool s3_send(S3Request *request, ObjectChunk bytes) {
    Exchange *exchange = exchange_of(request);
    Conn *conn = &request->connection->conn;
    if (bytes.bytes.len > exchange->unsent_bytes)
        s3_fail(request, S3_InternalError, NULL);
    if (exchange->response != RESPONSE_STREAMING)
        return false;
    request->connection->traffic.out_bytes += bytes.bytes.len;
    request->connection->usage.shared_bytes = bytes.owner ? shared_len(bytes.owner) : 0;
    if (bytes.owner)
        conn_append_shared(conn, bytes.owner, bytes.bytes);
    else
        conn_append(conn, bytes.bytes);
    exchange->unsent_bytes -= bytes.bytes.len;
    if (exchange->unsent_bytes == 0)
        enter(exchange, RESPONSE_COMPLETE);
    exchange->awaits_drain |= conn_is_congested(conn) || !conn_is_open(conn);
    return !exchange->awaits_drain;
}

void s3_keep_waiting(S3Request *request) {
    Exchange *exchange = exchange_of(request);
    if (exchange->space_ns != 0)
        return;
    exchange->space_ns = request->home->now_ns + SPACE_INTERVAL_NS;
    connection_wake(connection_of(request));
}

/* XML allows nothing before its declaration, so that comes first. */
void exchange_send_space(Exchange *exchange) {
    if (exchange->early_head == EARLY_HEAD_NONE)
        return exchange_schedule_early_head(exchange);
    if (exchange->response == RESPONSE_NONE) {
        exchange->response = RESPONSE_WAITING;
        exchange->early_head = EARLY_HEAD_SENT;
        exchange->status = 200;
        write_header(&exchange->headers, LIT("Content-Type"), LIT("application/xml"));
        if (exchange->is_http_1_0)
            connection_of(&exchange->request)->is_last = true; /* the close ends the body */
        else
            write_header(&exchange->headers, LIT("Transfer-Encoding"), LIT("chunked"));
        emit_head(exchange, NULL);
        emit_chunk(exchange, LIT(XML_DECLARATION));
    }
    emit_chunk(exchange, LIT(" "));
    exchange->space_ns = exchange->request.home->now_ns + SPACE_INTERVAL_NS;
}

/* Errors. */

void s3_add_error_detail(S3Request *request, const char *name, Slice text) {
    if (exchange_is_open(exchange_of(request)))
        xml_add_text(&exchange_of(request)->error_xml, name, text);
}

static void write_error(Buf *out, const Exchange *exchange, S3Error error, Slice message) {
    const S3Request *request = &exchange->request;
    const Slice details = buf_slice(&exchange->error_xml);
    buf_append(out, exchange->is_other_service ? LIT("<ErrorResponse><Error>") : LIT("<Error>"));
    xml_add_text(out, "Code", slice_of_text(s3_error_code(error)));
    xml_add_text(out, "Message", message.len ? message : slice_of_text(s3_error_message(error)));
    buf_append(out, details);
    if (details.len == 0 && error == S3_NoSuchKey)
        xml_add_text(out, "Key", request->key);
    if (details.len == 0 && (error == S3_NoSuchBucket || error == S3_InvalidBucketName))
        xml_add_text(out, "BucketName", request->bucket);
    xml_add_text(out, "Resource", request->raw_path);
    xml_add_text(out, "RequestId", slice_from(exchange->id, sizeof exchange->id));
    buf_append(out, exchange->is_other_service ? LIT("</Error></ErrorResponse>") : LIT("</Error>"));
}

static void fail(Exchange *exchange, S3Error error, Slice message) {
    if (exchange->response == RESPONSE_STREAMING) {
        connection_of(&exchange->request)->is_last = true;
        exchange->status = s3_error_status(error);
        enter(exchange, RESPONSE_COMPLETE);
    } else if (exchange_is_open(exchange)) {
        Buf xml = {0};
        write_error(&xml, exchange, error, message);
        buf_done(&exchange->error_xml);
        exchange->error_xml = xml;
        exchange->status = s3_error_status(error);
        enter(exchange, RESPONSE_FAILED);
    }
}

void exchange_send_error(Exchange *exchange) {
    buf_clear(&exchange->headers);
    emit_xml(exchange, buf_slice(&exchange->error_xml));
}

void s3_fail(S3Request *request, S3Error error, const char *format, ...) {
    Buf message = {0};
    if (format) {
        va_list args;
        va_start(args, format);
        buf_vprintf(&message, format, args);
        va_end(args);
    }
    fail(exchange_of(request), error, buf_slice(&message));
    buf_done(&message);
}

void s3_fail_with(S3Request *request, ObjectResult result) {
    static const S3Fault REFUSALS[OBJECT_STATUSES] = {
        [OBJECT_DENIED] = {.error = S3_AccessDenied},
        [OBJECT_READ_ONLY] = {S3_AccessDenied, "The bucket is sealed, or a mirror."},
        [OBJECT_UNSUPPORTED] = {.error = S3_NotImplemented},
        [OBJECT_NO_BUCKET] = {.error = S3_NoSuchBucket},
        [OBJECT_NOT_FOUND] = {.error = S3_NoSuchKey},
        [OBJECT_BUCKET_EXISTS] = {.error = S3_BucketAlreadyOwnedByYou},
        [OBJECT_BUCKET_NOT_EMPTY] = {.error = S3_BucketNotEmpty},
        [OBJECT_CONDITION_FAILED] = {.error = S3_PreconditionFailed},
        [OBJECT_CONFLICT] = {.error = S3_ConditionalRequestConflict},
        [OBJECT_BAD_RANGE] = {.error = S3_InvalidRange},
        [OBJECT_INVALID] = {.error = S3_InvalidRequest},
        [OBJECT_TOO_LARGE] = {.error = S3_MetadataTooLarge},
        [OBJECT_FULL] = {.error = S3_InsufficientStorage},
        [OBJECT_CHANGED] = {S3_SlowDown, "The object changed while it was read. Try again."},
        [OBJECT_CORRUPT] = {S3_InternalError, "The object is corrupt."},
        [OBJECT_NO_UPLOAD] = {.error = S3_NoSuchUpload},
        [OBJECT_INVALID_PART] = {.error = S3_InvalidPart},
        [OBJECT_PART_TOO_SMALL] = {.error = S3_EntityTooSmall},
        [OBJECT_NOT_DONE] = {.error = S3_SlowDown},
    };
    S3Fault refusal = {.error = S3_InternalError};
    if (result.status < OBJECT_STATUSES && REFUSALS[result.status].error != S3_OK)
        refusal = REFUSALS[result.status];
    const Slice usual = slice_of_text(refusal.message ? refusal.message : "");
    fail(exchange_of(request), refusal.error, result.reason.len ? result.reason : usual);
}

void s3_refuse(S3Request *request, Slice what) {
    s3_fail(request, S3_NotImplemented, "%.*s is not implemented.", SLICE_ARG(what));
}

bool s3_passes(S3Request *request, S3Fault fault) {
    if (fault.error == S3_OK)
        return true;
    if (fault.error == S3_NotImplemented)
        s3_refuse(request, fault.message ? slice_of_text(fault.message) : fault.about);
    else if (!fault.message)
        s3_fail(request, fault.error, NULL);
    else if (fault.about.len)
        s3_fail(request, fault.error, "%s: %.*s", fault.message, SLICE_ARG(fault.about));
    else
        s3_fail(request, fault.error, "%s", fault.message);
    return false;
}
