#include "front/http/http_server.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "front/http/http_head.h"
#include "front/http/http_login.h"
#include "front/http/http_reader.h"
#include "io/clock.h"
#include "io/conn.h"
#include "io/listener.h"
#include "proto/url.h"
#include "tls/tls_codec.h"

enum {
    HTTP_CONNECTIONS = 1024,          /* one more: the one that is idle longest is closed */
    HTTP_CONGESTED_BYTES = 256 << 10, /* unsent: the next request waits */
    HTTP_PIECE_BYTES = 128 << 10,     /* of a page, made ready in one turn */
    HTTP_PENDING_BYTES = 256 << 20,   /* of one connection */
};

/* A request must arrive within this time of its first byte, and the first request within this time
 * of the connect; else the server closes. */
#define HTTP_REQUEST_NS (5 * (uint64_t)NS_PER_S)
#define HTTP_IDLE_NS    (60 * (uint64_t)NS_PER_S) /* between two requests */
#define HTTP_WRITE_NS   (30 * (uint64_t)NS_PER_S) /* the client takes nothing */

struct HttpServer {
    Worker *home;
    Listener *listener;
    TlsContext *tls; /* a reference, or NULL */
    Pages *pages;
    HttpConsole console;
    Slice base_path;
    List conns; /* the one that was used last at the end */
    size_t conn_count;
    bool is_closing;        /* freed with the last connection */
    uint64_t reason_due_ns; /* before then, no further hidden reason is logged */
};

typedef enum HttpLogin { LOGIN_NOT_NEEDED, LOGIN_GIVEN, LOGIN_MISSING } HttpLogin;

typedef struct HttpConn {
    Conn conn; /* first */
    HttpServer *server;
    Link link;
    HttpReader reader;
    Timer deadline;       /* of the next request */
    Page *page;           /* being made */
    VEC(Shared *) pieces; /* of its body, as it is sent */
    JsonIndent indent;    /* how much of the body the pieces cover */
    Task piece_task;
    HttpLogin login; /* of the current request */
    bool is_head, keep_alive, is_closed;
    bool has_begun; /* a request is awaited by its deadline */
} HttpConn;

static void on_accept(Listener *listener, int fd);
static void on_piece_task(Task *task);
static void forget_page(HttpConn *http);
static const ConnOps conn_ops;

Status http_server_open(Worker *main, const char *host, int port, Slice base_path,
                        HttpConsole console, Pages *pages, HttpServer **out_server) {
    HttpServer *server = mem_zalloc(sizeof *server);
    *server =
        (HttpServer){.home = main, .pages = pages, .base_path = base_path, .console = console};
    list_init(&server->conns);
    Status status = listener_open(main, host, port, on_accept, server, &server->listener);
    if (status != OK) {
        mem_free(server);
        return status;
    }
    listener_prefer(server->listener);
    *out_server = server;
    return OK;
}

void http_server_set_tls(HttpServer *server, TlsContext *context) {
    TlsContext *old = server->tls;
    server->tls = tls_context_ref(context);
    tls_context_unref(old);
}

static void server_free(HttpServer *server) {
    tls_context_unref(server->tls);
    mem_free(server);
}

uint16_t http_server_port(const HttpServer *server) {
    return listener_port(server->listener);
}

const char *http_server_host(const HttpServer *server) {
    return listener_host(server->listener);
}

void http_server_close(HttpServer *server) {
    if (server == NULL)
        return;
    listener_close(server->listener);
    LIST_FOR_EACH(link, &server->conns) {
        HttpConn *http = CONTAINER_OF(link, HttpConn, link);
        if (conn_is_open(&http->conn))
            conn_close(&http->conn, CONN_END_OURS);
    }
    server->is_closing = true;
    if (server->conn_count == 0)
        server_free(server);
}

static void await_request(HttpConn *http, uint64_t ns) {
    timer_set(http->server->home, &http->deadline, clock_mono_ns() + ns);
}

static void on_deadline(Timer *deadline) {
    HttpConn *http = CONTAINER_OF(deadline, HttpConn, deadline);
    if (http->conn.pending_bytes) /* the last response is still on its way */
        await_request(http, HTTP_IDLE_NS);
    else
        conn_close(&http->conn, CONN_END_OURS);
}

/* Closes the connection that is idle longest, so that idle clients cannot lock others out. */
static void make_room(HttpServer *server) {
    LIST_FOR_EACH(link, &server->conns) {
        HttpConn *http = CONTAINER_OF(link, HttpConn, link);
        if (conn_is_open(&http->conn) && http->page == NULL && http->conn.pending_bytes == 0) {
            conn_close(&http->conn, CONN_END_OURS);
            return;
        }
    }
}

static void on_accept(Listener *listener, int fd) {
    HttpServer *server = listener_cookie(listener);
    HttpConn *http = mem_zalloc(sizeof *http);
    http->server = server;
    http_reader_init(&http->reader);
    task_init(&http->piece_task, on_piece_task);
    timer_init(&http->deadline, on_deadline);
    if (conn_open(&http->conn, server->home, fd, &conn_ops) != OK) {
        mem_free(http);
        return;
    }
    if (server->tls)
        conn_set_codec(&http->conn, tls_codec_accept(server->tls, false));
    http->conn.pending_max = HTTP_PENDING_BYTES;
    http->conn.congested_bytes = HTTP_CONGESTED_BYTES;
    http->conn.write_deadline_ns = HTTP_WRITE_NS;
    http->has_begun = true;
    await_request(http, HTTP_REQUEST_NS);
    list_push_back(&server->conns, &http->link);
    if (++server->conn_count > HTTP_CONNECTIONS)
        make_room(server);
}

static void http_free(HttpConn *http) {
    http_reader_done(&http->reader);
    mem_free(http);
}

static void on_closed(Conn *conn, ConnEnd end) {
    HttpConn *http = CONTAINER_OF(conn, HttpConn, conn);
    HttpServer *server = http->server;
    list_remove(&http->link);
    timer_cancel(server->home, &http->deadline);
    http->is_closed = true;
    if (--server->conn_count == 0 && server->is_closing)
        server_free(server);
    if (task_is_listed(&http->piece_task))
        forget_page(http);
    if (http->page == NULL)
        http_free(http);
}

static void send_head(HttpConn *http, unsigned status, const char *type, Slice headers,
                      size_t body_len) {
    Buf head = {0};
    http_head_write(&head, status, type, headers, body_len, http->keep_alive);
    conn_append(&http->conn, buf_slice(&head));
    buf_done(&head);
}

static void end_response(HttpConn *http) {
    if (!http->keep_alive)
        conn_close_after_flush(&http->conn);
}

static void send_response(HttpConn *http, unsigned status, const char *type, Slice headers,
                          Slice body) {
    send_head(http, status, type, headers, body.len);
    if (!http->is_head)
        conn_append(&http->conn, body);
    end_response(http);
}

static void send_page(HttpConn *http, const Page *page) {
    const char *type = page->is_text      ? "text/plain; charset=utf-8"
                       : page->is_metrics ? "text/plain; version=0.0.4; charset=utf-8"
                                          : "application/json";
    size_t len = 0;
    for (size_t i = 0; i < http->pieces.len; i++)
        len += shared_len(http->pieces.at[i]);
    send_head(http, page->status, type,
              page->is_text || http->login != LOGIN_NOT_NEEDED
                  ? LIT("")
                  : LIT("Access-Control-Allow-Origin: *\r\n"),
              len);
    for (size_t i = 0; i < http->pieces.len && !http->is_head; i++) {
        Shared *piece = http->pieces.at[i];
        conn_append_shared(&http->conn, piece, slice_from(shared_bytes(piece), shared_len(piece)));
    }
    end_response(http);
}

static void forget_page(HttpConn *http) {
    task_cancel(&http->piece_task);
    while (http->pieces.len)
        shared_unref(vec_pop(&http->pieces));
    vec_done(&http->pieces);
    http->indent = (JsonIndent){0};
    buf_done(&http->page->body);
    mem_free(http->page);
    http->page = NULL;
}

/* True: it was the last one. */
static bool add_piece(HttpConn *http) {
    const Page *page = http->page;
    Slice body = buf_slice(&page->body), text = slice_from_at(body, http->indent.at);
    Buf indented = {0};
    if (page->is_text || page->is_compact || page->is_metrics) {
        text.len = text.len < HTTP_PIECE_BYTES ? text.len : HTTP_PIECE_BYTES;
        http->indent.at += text.len;
    } else {
        json_indent_some(&http->indent, &indented, body, HTTP_PIECE_BYTES);
        text = buf_slice(&indented);
    }
    if (text.len) {
        Shared *piece = shared_new(text.len);
        memcpy(shared_bytes(piece), text.ptr, text.len);
        vec_push(&http->pieces, piece);
    }
    buf_done(&indented);
    return http->indent.at == body.len;
}

/* The main worker also sends the peer heartbeats of a cluster, so a large page gets one piece a
 * turn. */
static void on_piece_task(Task *task) {
    HttpConn *http = CONTAINER_OF(task, HttpConn, piece_task);
    if (!add_piece(http)) {
        worker_run_next_turn(http->page->home, task);
        return;
    }
    if (conn_is_open(&http->conn))
        send_page(http, http->page);
    forget_page(http);
    if (!conn_is_open(&http->conn))
        return;
    await_request(http, HTTP_IDLE_NS);
    if (http->keep_alive)
        conn_resume_reading(&http->conn, PAUSE_REQUEST);
}

/* The reasons in /healthz name accounts, streams and servers. */
static void keep_only_status(Page *page) {
    buf_clear(&page->body);
    buf_printf(&page->body, "{\"status\":\"%s\"}",
               page->status == 200   ? "ok"
               : page->status == 503 ? "unavailable"
                                     : "error");
}

/* Whoever looks at a probe that fails needs its reason from somewhere. */
static void log_hidden_reason(HttpServer *server, const Page *page) {
    enum { PAUSE_S = 30 };

    if (page->status < 500 || server->home->now_ns < server->reason_due_ns)
        return;
    server->reason_due_ns = server->home->now_ns + (uint64_t)PAUSE_S * NS_PER_S;
    LOG_INFO("a health check has failed:", "%.*s", SLICE_ARG(slice_trim(buf_slice(&page->body))));
}

static void page_done(Page *page) {
    HttpConn *http = page->listener;
    if (http->is_closed) {
        forget_page(http);
        http_free(http);
        return;
    }
    if (http->login == LOGIN_MISSING) {
        log_hidden_reason(http->server, page);
        keep_only_status(page);
    }
    on_piece_task(&http->piece_task);
}

static void refuse(HttpConn *http, unsigned status) {
    http->keep_alive = false;
    send_response(http, status, "text/plain; charset=utf-8", LIT(""),
                  slice_of_text(http_reason(status)));
}

static void serve_page(HttpConn *http, Slice path, Slice query) {
    HttpServer *server = http->server;
    Page *page = mem_zalloc(sizeof *page);
    *page = (Page){.home = server->home, .query = query, .done = page_done, .listener = http};
    http->page = page;
    timer_cancel(server->home, &http->deadline);
    conn_pause_reading(&http->conn, PAUSE_REQUEST);
    if (!pages_serve(server->pages, path, page))
        page_fail(page, 404, "404 page not found\n");
}

/* Only the socket changes hands, so no bytes may wait in either direction. */
static void switch_protocols(HttpConn *http, Slice headers, bool has_more_input) {
    const HttpConsole *console = &http->server->console;
    if (has_more_input || http->conn.pending_bytes || http->is_head)
        return refuse(http, 400);
    Buf response = {0};
    ConnCodec *tls;
    buf_printf(&response, "HTTP/1.1 101 Switching Protocols\r\n%.*s\r\n", SLICE_ARG(headers));
    int fd = conn_detach(&http->conn, &tls);
    console->take_socket(console->cookie, fd, tls, buf_slice(&response));
    buf_done(&response);
}

static HttpRequest request_of(const HttpConn *http, Slice path) {
    HttpRequest request = {.path = path, .is_secure = http->server->tls != NULL};
    if (slice_starts_with(path, http->server->base_path)) {
        request.base_path = http->server->base_path;
        request.path = slice_from_at(path, request.base_path.len);
    }
    for (size_t i = 0; i < HTTP_HEADER_COUNT; i++)
        request.headers[i] = buf_slice(&http->reader.headers[i]);
    return request;
}

static HttpLogin login_of(const HttpRequest *request, Slice token) {
    if (token.len == 0)
        return LOGIN_NOT_NEEDED;
    return http_login_has_token(request->headers[HTTP_HEADER_AUTHORIZATION], token) ? LOGIN_GIVEN
                                                                                    : LOGIN_MISSING;
}

/* A check of one account would tell which names exist. */
static bool is_probe(const HttpServer *server, Slice path, Slice query) {
    Page page = {.home = server->home, .query = query};
    Slice account;
    return slice_equal(path, LIT("/healthz")) && !page_text(&page, LIT("account"), &account);
}

static void serve(HttpConn *http, bool has_more_input) {
    HttpServer *server = http->server;
    UrlTarget target = url_target_parse(buf_slice(&http->reader.url), server->home->turn);
    HttpRequest request = request_of(http, target.path);
    ConsoleOptions console = server->console.options(server->console.cookie);
    HttpResponse response = {0};
    http->login = login_of(&request, console.token);
    if (target.location.len) {
        response = (HttpResponse){.status = 307, .type = "text/plain; charset=utf-8"};
        buf_printf(&response.headers, "Location: %.*s\r\n", SLICE_ARG(target.location));
        buf_append_lit(&response.body, "Temporary Redirect\n");
    } else if (http->login == LOGIN_MISSING && !is_probe(server, request.path, target.query)) {
        response = (HttpResponse){.status = 401, .type = "text/plain; charset=utf-8"};
        buf_append_lit(&response.headers, HTTP_LOGIN_CHALLENGE);
        buf_append_lit(&response.body, "Send the token of monitor_auth as a bearer token, or as "
                                       "the password with any user name.\n");
    } else if (!console_answer(&console, &request, &response)) {
        return serve_page(http, request.path, target.query);
    }
    await_request(http, HTTP_IDLE_NS);
    if (response.status == 101)
        switch_protocols(http, buf_slice(&response.headers), has_more_input);
    else
        send_response(http, response.status, response.type, buf_slice(&response.headers),
                      buf_slice(&response.body));
    buf_done(&response.headers);
    buf_done(&response.body);
}

static void begin_request(HttpConn *http) {
    http->has_begun = true;
    await_request(http, HTTP_REQUEST_NS);
    list_remove(&http->link);
    list_push_back(&http->server->conns, &http->link);
}

/* HAProxy's health checks ask with OPTIONS unless they are told otherwise. */
static bool is_served(unsigned method) {
    return method == HTTP_GET || method == HTTP_HEAD || method == HTTP_OPTIONS;
}

/* Reads up to the end of one request, and answers it. Returns how many bytes it used. */
static size_t take_request(HttpConn *http, const char *data, size_t len) {
    if (!http->has_begun)
        begin_request(http);
    size_t used;
    Status status = http_reader_take(&http->reader, slice_from(data, len), &used);
    if (status == ERR_AGAIN)
        return used;
    const llhttp_t *parser = &http->reader.parser;
    http->has_begun = false;
    http->keep_alive = llhttp_should_keep_alive(parser) != 0;
    http->is_head = status != ERR_SYNTAX && parser->method == HTTP_HEAD;
    if (status != OK)
        refuse(http, status == ERR_RANGE ? 414 : 400);
    else if (!is_served(parser->method))
        refuse(http, 405);
    else
        serve(http, used < len);
    return used;
}

/* One request after the other. Reading pauses while a page is made, and while the client is behind
 * with the responses. */
static size_t on_data(Conn *conn, char *data, size_t len) {
    HttpConn *http = CONTAINER_OF(conn, HttpConn, conn);
    size_t used = 0;
    while (used < len && http->page == NULL && conn_is_open(conn)) {
        if (conn_is_congested(conn)) {
            conn_pause_reading(conn, PAUSE_OUTPUT);
            break;
        }
        used += take_request(http, data + used, len - used);
    }
    return used;
}

static void on_drained(Conn *conn) {
    conn_resume_reading(conn, PAUSE_OUTPUT);
}

static const ConnOps conn_ops = {
    .on_data = on_data, .on_drained = on_drained, .on_closed = on_closed};
