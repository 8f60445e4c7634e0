/* A connection reads only while a head or a body is wanted. So a pipelined request waits for the
 * one before it, and a client that has shut down its side still gets its response.
 *
 * Calls of the operations only change the state of the exchange. advance acts on it, from on_data
 * or from a task, so no callback runs inside such a call. */
#include "front/s3/s3_connection.h"

#include "base/arith.h"
#include "base/log.h"
#include "base/mem.h"
#include "front/s3/auth/s3_body.h"
#include "front/s3/auth/s3_login.h"
#include "front/s3/s3_connection_private.h"
#include "front/s3/s3_service.h"
#include "front/s3/s3_target.h"
#include "io/clock.h"
#include "io/conn_progress.h"
#include "object/object_memory.h"
#include "proto/json.h"
#include "tls/tls_codec.h"

enum {
    /* With more output than this, s3_send says false and the next request waits. */
    CONGESTED_BYTES = OBJECT_NARROW_BYTES / 2,
    /* With more output left at its end, a request keeps its admission until all has gone. */
    SENDING_BYTES_MIN = 8 * 1024,
    /* A body with a length is read in pieces of this size, which the operation can keep without a
     * copy. A slow client's piece is handed on incomplete after PIECE_WAIT_NS. */
    PIECE_BYTES = OBJECT_NARROW_BYTES,
    PIECE_WAIT_NS = NS_PER_S,
    /* What is left of a body at its response is read and dropped. Above this size the connection
     * then closes: when the body ends, after LINGER_NS of silence, or after the stall timeout. Many
     * clients read no response before they have sent everything. */
    DISCARD_BYTES_MAX = 256 * 1024,
    LINGER_NS = NS_PER_S,
    PROGRESS_CHECKS_PER_STALL = 8,
    /* The costs are units of the worker's budget. */
    REQUEST_COST = 512,
    PIECE_COST = 16,
};

static Worker *home_of(const Connection *connection) {
    return connection->base.conn.home;
}

static Exchange *current_exchange(const Connection *connection) {
    return connection->base.request ? exchange_of(connection->base.request) : NULL;
}

void connection_wake(Connection *connection) {
    worker_run_this_turn(home_of(connection), &connection->task);
}

/* A client that was not told to continue may or may not send its body, so it has no clear end. */
bool connection_can_continue(const Connection *connection) {
    const S3Parser *parser = &connection->parser;
    if (connection->is_last || parser->state == PARSER_FAILED || parser->state == PARSER_CHUNKED)
        return false;
    return s3_usage_may_stay(&connection->base) && parser->payload_left <= DISCARD_BYTES_MAX &&
           !current_exchange(connection)->expects_continue;
}

/* The life of a request. */

static void write_id(Rand *rand, char *id) {
    uint64_t number = rand_u64(rand);
    for (size_t i = 0; i < S3_REQUEST_ID_LEN; i++, number >>= 4)
        id[i] = "0123456789ABCDEF"[number & 15];
}

static void begin_request(Connection *connection) {
    Worker *home = home_of(connection);
    Arena *arena = arena_new();
    Exchange *exchange = arena_zalloc(arena, sizeof *exchange);
    S3Request *request = connection->base.request = &exchange->request;
    request->home = home;
    request->arena = arena;
    request->connection = &connection->base;
    request->options = s3_options_ref(connection->base.service->options);
    request->access.js = home->jetstream;
    exchange->start_ns = home->now_ns;
    write_id(&home->rand, exchange->id);
    connection->base.traffic.requests++;
    connection->base.last_activity_ns = clock_wall_ns();
    worker_spend(home, REQUEST_COST);
    s3_usage_enter(&connection->base, USAGE_WAITING, false);

    S3Head head;
    S3Fault refusal = s3_parser_end_head(&connection->parser, arena, &head);
    request->method = head.method;
    if (refusal.error == S3_OK)
        refusal = s3_target_parse(request, &head, request->options->domain);
    if (connection->refusal.error != S3_OK)
        refusal = connection->refusal;
    const Slice *expect = s3_header(request, LIT("expect"));
    exchange->is_http_1_0 = head.is_http_1_0;
    exchange->expects_continue =
        expect && !head.is_http_1_0 && slice_equal_ignoring_case(*expect, LIT("100-continue"));
    connection->is_last |= !head.keeps_alive || connection->refusal.error != S3_OK;
    if (refusal.error == S3_OK)
        exchange_dispatch(exchange);
    else
        (void)s3_passes(&exchange->request, refusal);
}

/* Without the query, which may hold a signature. */
static void log_request(const Exchange *exchange, const char *operation) {
    const S3Request *request = &exchange->request;
    Buf path = {0};
    json_go_quote(&path, request->raw_path);
    LOG_DEBUG("S3 request", "cid=%llu id=%.*s operation=%s path=%s status=%u",
              (unsigned long long)request->connection->id, S3_REQUEST_ID_LEN, exchange->id,
              operation ? operation : "none", buf_text(&path), exchange->status);
    buf_done(&path);
}

static void end_admission(S3Connection *connection) {
    Conn *conn = &connection->conn;
    const S3Usage *usage = &connection->usage;
    const bool is_sending =
        usage->state == USAGE_ADMITTED &&
        (conn->pending_bytes > SENDING_BYTES_MIN || usage->shared_bytes > OBJECT_NARROW_BYTES) &&
        conn->pending_bytes > 0;
    s3_usage_enter(connection, is_sending ? USAGE_SENDING : USAGE_WAITING, usage->has_login);
    if (is_sending) { /* on_drained then comes when no output is left */
        conn->congested_bytes = 1;
        conn->is_congested = true;
    }
    s3_service_on_idle(connection);
}

static void end_request(Connection *connection) {
    Exchange *exchange = current_exchange(connection);
    S3Request *request = &exchange->request;
    const char *operation = request->operation ? request->operation->name : NULL;
    exchange->response = RESPONSE_COMPLETE;
    exchange->body = BODY_DONE;
    exchange_end_dispatch(exchange);
    connection->since_ns = clock_mono_ns();
    s3_service_count(connection->base.service, operation, exchange->status,
                     connection->since_ns - exchange->start_ns);
    if (log_wants(LOG_DEBUG_LEVEL))
        log_request(exchange, operation);
    connection->base.request = NULL;
    end_admission(&connection->base);
    buf_done(&exchange->collected);
    object_memory_give(exchange->document_pool, exchange->document_bytes);
    buf_done(&exchange->headers);
    buf_done(&exchange->lasting_headers);
    buf_done(&exchange->error_xml);
    s3_options_unref(request->options);
    arena_free(request->arena);
}

/* The body. */

void s3_read_body(S3Request *request) {
    Exchange *exchange = exchange_of(request);
    if (exchange->body != BODY_UNASKED)
        return;
    exchange_send_continue(exchange);
    exchange->body = BODY_PAUSED;
    s3_resume_body(request);
}

void s3_resume_body(S3Request *request) {
    Exchange *exchange = exchange_of(request);
    if (exchange->body != BODY_PAUSED)
        return;
    exchange->body = BODY_READING;
    exchange->body_ns = request->home->now_ns;
    connection_wake(connection_of(request));
}

static const S3RequestOps *receiver_of(const Exchange *exchange) {
    static const S3RequestOps NOBODY = {0};
    if (exchange->collector)
        return exchange->collector;
    return exchange->request.ops ? exchange->request.ops : &NOBODY;
}

/* Returns how much of piece it has used. The body counts as paused during on_body, so that an
 * s3_resume_body inside that call is not lost. */
static size_t hand_on(Exchange *exchange, Slice piece) {
    S3Request *request = &exchange->request;
    Slice rest = piece, payload = piece;
    if (request->body == NULL)
        rest.len = 0;
    else if (!s3_body_decode(request, &rest, &payload))
        return piece.len;
    const S3RequestOps *receiver = receiver_of(exchange);
    if (payload.len > 0 && receiver->on_body) {
        const ObjectChunk chunk = {payload, conn_share_input(&request->connection->conn, payload)};
        exchange->body = BODY_PAUSED;
        if (receiver->on_body(request, chunk) && exchange->body == BODY_PAUSED)
            exchange->body = BODY_READING;
    }
    return piece.len - rest.len;
}

/* False: it waits for the rest of a piece. */
static bool take_body(Connection *connection, Slice *input) {
    S3Parser *parser = &connection->parser;
    Exchange *exchange = current_exchange(connection);
    Worker *home = home_of(connection);
    worker_spend(home, PIECE_COST);
    if (parser->payload_left == 0) {
        if (!s3_parser_take_framing(parser, input) && exchange)
            s3_fail(&exchange->request, S3_IncompleteBody, "The body's chunks are malformed.");
        return true;
    }
    size_t len = parser->payload_left < input->len ? (size_t)parser->payload_left : input->len;
    if (exchange && parser->state == PARSER_BODY) {
        const size_t piece_left = (size_t)least_nonzero(
            parser->payload_left, PIECE_BYTES - exchange->body_bytes % PIECE_BYTES);
        if (len < piece_left && connection->base.usage.state == USAGE_ADMITTED &&
            home->now_ns < exchange->body_ns + PIECE_WAIT_NS) {
            conn_want(&connection->base.conn, piece_left);
            return false;
        }
        len = len < piece_left ? len : piece_left;
    }
    if (exchange) {
        len = hand_on(exchange, slice_first(*input, len));
        exchange->body_bytes += len;
    }
    s3_parser_take_payload(parser, input, len);
    if (exchange && (input->len == 0 || exchange->body_bytes % PIECE_BYTES == 0))
        exchange->body_ns = home->now_ns;
    return true;
}

static void end_body(Exchange *exchange) {
    S3Request *request = &exchange->request;
    exchange->body = BODY_DONE;
    if (request->body && !s3_body_end(request))
        return;
    if (receiver_of(exchange)->on_body_end)
        receiver_of(exchange)->on_body_end(request);
}

static void give_up_request(Connection *connection, S3Error error) {
    const S3Fault refusal = {.error = error};
    s3_parser_fail(&connection->parser, refusal);
    if (current_exchange(connection))
        (void)s3_passes(&current_exchange(connection)->request, refusal);
    else
        begin_request(connection);
}

/* The state of the connection. */

/* Writes do not renew the deadline for the output that is left, so it grows with the size. */
static void close_after_output(Connection *connection) {
    Conn *conn = &connection->base.conn;
    if (!conn_is_open(conn))
        return;
    conn->write_deadline_ns *= 1 + conn->pending_bytes / CONGESTED_BYTES;
    conn_close_after_flush(conn);
}

static void advance(Connection *connection) {
    const S3Parser *parser = &connection->parser;
    Exchange *exchange = current_exchange(connection);
    if (exchange && exchange->body == BODY_READING) {
        if (parser->state == PARSER_IDLE)
            end_body(exchange);
        else if (connection->has_input_ended)
            give_up_request(connection, S3_IncompleteBody);
    }
    if (exchange && exchange->response == RESPONSE_FAILED && !exchange->is_dispatching)
        exchange_send_error(exchange);
    if (exchange && exchange->response == RESPONSE_COMPLETE)
        end_request(connection);
    if (connection->base.request == NULL &&
        (connection->has_input_ended || parser->state == PARSER_FAILED ||
         (connection->is_last && parser->state == PARSER_IDLE)))
        close_after_output(connection);
}

static bool wants_input(const Connection *connection) {
    const Conn *conn = &connection->base.conn;
    const Exchange *exchange = current_exchange(connection);
    if (!conn_is_open(conn))
        return false;
    if (exchange)
        return exchange->body == BODY_READING && s3_parser_is_in_body(&connection->parser);
    return connection->parser.state != PARSER_IDLE || !conn_is_congested(conn);
}

/* When the client has been silent for too long. 0: it is not waited for. */
static uint64_t input_deadline(const Connection *connection) {
    const S3Options *options = connection->base.service->options;
    const Exchange *exchange = current_exchange(connection);
    const uint64_t input_ns = connection->base.conn.last_input_ns, since_ns = connection->since_ns;
    const uint64_t stall_ns = (uint64_t)options->stall_timeout_ns;
    if (exchange && exchange->body != BODY_READING)
        return 0;
    if (exchange && connection->base.usage.state == USAGE_WAITING) /* no login yet */
        return exchange->start_ns + stall_ns;
    if (exchange)
        return (input_ns > exchange->body_ns ? input_ns : exchange->body_ns) + stall_ns;
    if (s3_parser_is_in_body(&connection->parser)) {
        const uint64_t heard_ns = input_ns > since_ns ? input_ns : since_ns;
        if (connection->awaits_refused_body)
            return heard_ns + stall_ns;
        return least_nonzero(since_ns + stall_ns, connection->is_last ? heard_ns + LINGER_NS : 0);
    }
    if (connection->parser.state == PARSER_HEAD || connection->base.traffic.requests == 0)
        return since_ns + (uint64_t)options->head_timeout_ns;
    return since_ns + (uint64_t)options->idle_timeout_ns;
}

static void watch_output(Connection *connection) {
    Conn *conn = &connection->base.conn;
    const uint64_t stall_ns = (uint64_t)connection->base.service->options->stall_timeout_ns;
    if (!timer_is_set(&connection->output_timer) &&
        (connection->base.request || conn->pending_bytes > 0 || conn->blocked_since_ns != 0))
        timer_set(conn->home, &connection->output_timer,
                  conn->home->now_ns + NS_PER_MS + stall_ns / PROGRESS_CHECKS_PER_STALL);
}

static void on_output_timer(Timer *timer) {
    Connection *connection = CONTAINER_OF(timer, Connection, output_timer);
    conn_check_progress(&connection->base.conn, &connection->queued_bytes);
    watch_output(connection);
}

/* Pauses or resumes reading, and sets the timer. A timer that fires early does no harm, so it is
 * not moved to a later time. */
static void await_events(Connection *connection) {
    Conn *conn = &connection->base.conn;
    const Exchange *exchange = current_exchange(connection);
    task_cancel(&connection->task);
    watch_output(connection);
    if (!conn_is_open(conn))
        return;
    if (wants_input(connection))
        conn_resume_reading(conn, PAUSE_REQUEST);
    else
        conn_pause_reading(conn, PAUSE_REQUEST);
    uint64_t due_ns = input_deadline(connection);
    if (exchange && exchange_is_open(exchange))
        due_ns = least_nonzero(due_ns, exchange->space_ns);
    if (exchange && conn->want != 0)
        due_ns = least_nonzero(due_ns, exchange->body_ns + PIECE_WAIT_NS);
    if (due_ns != 0 && (!timer_is_set(&connection->timer) || due_ns < connection->timer.due_ns))
        timer_set(conn->home, &connection->timer, due_ns);
}

/* Events. */

/* Outside on_data. The beginning of a piece is offered again, as the rest may not be awaited now.
 */
static void step(Connection *connection) {
    Conn *conn = &connection->base.conn;
    advance(connection);
    if (conn->want != 0 && conn_is_open(conn)) {
        conn_want(conn, 0);
        conn_unread(conn, (Slice){0});
    }
    await_events(connection);
    s3_usage_update(&connection->base, conn->kept.cap);
}

static void on_task(Task *task) {
    step(CONTAINER_OF(task, Connection, task));
}

static void on_silence(Connection *connection) {
    const S3Parser *parser = &connection->parser;
    if (connection->base.request || (parser->state == PARSER_HEAD && parser->text.len > 0))
        give_up_request(connection, S3_RequestTimeout);
    else if (parser->state == PARSER_IDLE && connection->base.conn.pending_bytes > 0)
        connection->since_ns = home_of(connection)->now_ns; /* it still reads a response */
    else
        close_after_output(connection);
}

static void on_timer(Timer *timer) {
    Connection *connection = CONTAINER_OF(timer, Connection, timer);
    Exchange *exchange = current_exchange(connection);
    const uint64_t now_ns = home_of(connection)->now_ns, deadline_ns = input_deadline(connection);
    if (!conn_is_open(&connection->base.conn))
        return;
    if (deadline_ns != 0 && deadline_ns <= now_ns)
        on_silence(connection);
    else if (exchange && exchange_is_open(exchange) && exchange->space_ns != 0 &&
             exchange->space_ns <= now_ns)
        exchange_send_space(exchange);
    step(connection);
}

static void take_head(Connection *connection, Slice *input) {
    if (connection->parser.state == PARSER_IDLE && connection->base.traffic.requests > 0)
        connection->since_ns = home_of(connection)->now_ns;
    if (s3_parser_take_head(&connection->parser, input))
        begin_request(connection);
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    Connection *connection = CONTAINER_OF(conn, Connection, base.conn);
    Slice input = slice_from(data, len);
    advance(connection);
    while (input.len > 0 && wants_input(connection) && !conn_yields(conn)) {
        if (!s3_parser_is_in_body(&connection->parser))
            take_head(connection, &input);
        else if (!take_body(connection, &input))
            break;
        advance(connection);
    }
    connection->base.traffic.in_bytes += len - input.len;
    await_events(connection);
    s3_usage_update(&connection->base,
                    input.len > 0 && conn->kept.cap > input.len ? conn->kept.cap : input.len);
    return len - input.len;
}

static void on_input_end(Conn *conn) {
    Connection *connection = CONTAINER_OF(conn, Connection, base.conn);
    connection->has_input_ended = true;
    step(connection);
}

static void on_drained(Conn *conn) {
    Connection *connection = CONTAINER_OF(conn, Connection, base.conn);
    Exchange *exchange = current_exchange(connection);
    if (connection->base.usage.state == USAGE_SENDING) {
        conn->congested_bytes = CONGESTED_BYTES;
        s3_usage_enter(&connection->base, USAGE_WAITING, connection->base.usage.has_login);
    }
    if (exchange && exchange->awaits_drain && exchange->response == RESPONSE_STREAMING) {
        const S3RequestOps *ops = exchange->request.ops;
        exchange->awaits_drain = false;
        if (ops && ops->on_drained)
            ops->on_drained(&exchange->request);
    }
    connection_wake(connection);
}

static void on_handshake(Conn *conn, const char *why) {
    if (why == NULL) /* it holds less memory now */
        return connection_wake(CONTAINER_OF(conn, Connection, base.conn));
    char ip[46] = "";
    uint16_t port = 0;
    if (conn_peer(conn, ip, &port) != OK)
        ip[0] = '\0';
    LOG_AT(strcmp(why, TLS_NO_HANDSHAKE) == 0 ? LOG_DEBUG_LEVEL : LOG_ERROR,
           "TLS handshake error on the S3 port", "ip=%s port=%u error=%s", ip, port, why);
}

static void on_closed(Conn *conn, ConnEnd end) {
    Connection *connection = CONTAINER_OF(conn, Connection, base.conn);
    if (connection->base.request)
        end_request(connection);
    if (end == CONN_END_PENDING_BYTES || end == CONN_END_WRITE_DEADLINE)
        object_overload_report(OVERLOAD_SLOW_READER);
    s3_usage_enter(&connection->base, USAGE_NONE, false);
    s3_service_on_closed(connection->base.service, &connection->base, end);
    s3_login_free(connection->base.login);
    s3_parser_done(&connection->parser);
    timer_cancel(conn->home, &connection->timer);
    timer_cancel(conn->home, &connection->output_timer);
    task_cancel(&connection->task);
    mem_free(connection);
}

/* For the service. */

S3Connection *s3_connection_open(S3Service *service, int fd, ConnCodec *codec) {
    static const ConnOps OPS = {.on_data = on_data,
                                .on_drained = on_drained,
                                .on_closed = on_closed,
                                .on_handshake = on_handshake,
                                .on_input_end = on_input_end};
    Connection *connection = mem_zalloc(sizeof *connection);
    Conn *conn = &connection->base.conn;
    if (conn_open(conn, service->home, fd, &OPS) != OK) {
        conn_codec_free(codec);
        mem_free(connection);
        return NULL;
    }
    if (codec)
        conn_set_codec(conn, codec);
    conn->congested_bytes = CONGESTED_BYTES;
    conn->write_deadline_ns = (uint64_t)service->options->stall_timeout_ns;
    conn->retries_writes = true;
    connection->base.service = service;
    connection->base.start_ns = connection->base.last_activity_ns = clock_wall_ns();
    connection->since_ns = clock_mono_ns();
    link_init(&connection->base.link);
    s3_parser_init(&connection->parser);
    timer_init(&connection->timer, on_timer);
    timer_init(&connection->output_timer, on_output_timer);
    task_init(&connection->task, on_task);
    s3_usage_enter(&connection->base, USAGE_WAITING, false);
    await_events(connection);
    s3_usage_update(&connection->base, 0);
    return &connection->base;
}

void s3_connection_close_when_idle(S3Connection *connection) {
    Connection *whole = CONTAINER_OF(connection, Connection, base);
    whole->is_last = true;
    connection_wake(whole);
}

void s3_connection_refuse(S3Connection *connection, S3Error error, const char *message) {
    CONTAINER_OF(connection, Connection, base)->refusal = s3_fault(error, message);
}

void s3_connection_close(S3Connection *connection) {
    conn_close(&connection->conn, CONN_END_OURS);
}

void s3_connection_free(S3Connection *connection) {
    conn_done(&connection->conn);
    on_closed(&connection->conn, CONN_END_OURS);
}
