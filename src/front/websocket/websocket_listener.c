#include "front/websocket/websocket_listener.h"

#include <llhttp.h>
#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "front/websocket/origin.h"
#include "front/websocket/websocket_codec.h"
#include "io/clock.h"
#include "io/conn.h"
#include "io/listener.h"
#include "tls/tls_codec.h"

enum {
    HANDSHAKES_MAX = 4096,
    REQUEST_BYTES_MAX = 16 * 1024,
    STRANGER_MESSAGE_BYTES_MAX = 64 * 1024,
};

/* The headers that matter. */
enum {
    HEADER_HOST,
    HEADER_UPGRADE,
    HEADER_CONNECTION,
    HEADER_VERSION,
    HEADER_KEY,
    HEADER_EXTENSIONS,
    HEADER_ORIGIN,
    HEADER_NO_MASKING,
    HEADER_COOKIE,
    HEADER_FORWARDED_FOR,
    HEADER_COUNT
};
static const char *const HEADER_NAMES[HEADER_COUNT] = {"Host",
                                                       "Upgrade",
                                                       "Connection",
                                                       "Sec-WebSocket-Version",
                                                       "Sec-WebSocket-Key",
                                                       "Sec-WebSocket-Extensions",
                                                       "Origin",
                                                       "Nats-No-Masking",
                                                       "Cookie",
                                                       "X-Forwarded-For"};

struct WebSocketListener {
    Worker *home;
    WebSocketListenerOptions options;
    Listener *acceptor;
    TlsContext *tls; /* a reference, or NULL */
    WebSocketTaker *take;
    void *cookie;
    List handshakes;
    size_t handshake_count;
    bool is_closing; /* freed with the last handshake */
};

typedef struct Handshake {
    Conn conn; /* first */
    WebSocketListener *listener;
    Link link;
    Timer timer;
    llhttp_t parser;
    size_t bytes;
    bool wants_tls; /* its codec lets plain bytes through only to have them refused */
    Buf url, name;
    Buf values[HEADER_COUNT];
    Buf *value; /* where the value being read goes; NULL: nowhere */
} Handshake;

static void on_accept(Listener *acceptor, int fd);
static int on_url(llhttp_t *parser, const char *at, size_t len);
static int on_field(llhttp_t *parser, const char *at, size_t len);
static int on_field_end(llhttp_t *parser);
static int on_value(llhttp_t *parser, const char *at, size_t len);
static int on_message_complete(llhttp_t *parser);
static llhttp_settings_t settings;

Status websocket_listener_open(Worker *main, const WebSocketListenerOptions *options,
                               WebSocketTaker *take, void *cookie,
                               WebSocketListener **out_listener) {
    WebSocketListener *listener = mem_zalloc(sizeof *listener);
    *listener =
        (WebSocketListener){.home = main, .options = *options, .take = take, .cookie = cookie};
    list_init(&listener->handshakes);
    llhttp_settings_init(&settings);
    settings.on_url = on_url;
    settings.on_header_field = on_field;
    settings.on_header_field_complete = on_field_end;
    settings.on_header_value = on_value;
    settings.on_message_complete = on_message_complete;
    Status status =
        listener_open(main, options->host, options->port, on_accept, listener, &listener->acceptor);
    if (status != OK) {
        mem_free(listener);
        return status;
    }
    *out_listener = listener;
    return OK;
}

void websocket_listener_set_tls(WebSocketListener *listener, TlsContext *context) {
    TlsContext *old = listener->tls;
    listener->tls = tls_context_ref(context);
    tls_context_unref(old);
}

static void listener_free(WebSocketListener *listener) {
    tls_context_unref(listener->tls);
    mem_free(listener);
}

uint16_t websocket_listener_port(const WebSocketListener *listener) {
    return listener_port(listener->acceptor);
}

const char *websocket_listener_host(const WebSocketListener *listener) {
    return listener_host(listener->acceptor);
}

void websocket_listener_close(WebSocketListener *listener) {
    if (listener == NULL)
        return;
    listener_close(listener->acceptor);
    LIST_FOR_EACH(link, &listener->handshakes)
    conn_close(&CONTAINER_OF(link, Handshake, link)->conn, CONN_END_OURS);
    listener->is_closing = true;
    if (listener->handshake_count == 0)
        listener_free(listener);
}

/* --- the request --- */

static int on_url(llhttp_t *parser, const char *at, size_t len) {
    buf_append_bytes(&((Handshake *)parser->data)->url, at, len);
    return 0;
}

static int on_field(llhttp_t *parser, const char *at, size_t len) {
    Handshake *handshake = parser->data;
    handshake->value = NULL;
    buf_append_bytes(&handshake->name, at, len);
    return 0;
}

static int on_field_end(llhttp_t *parser) {
    Handshake *handshake = parser->data;
    for (size_t i = 0; i < HEADER_COUNT; i++)
        if (slice_equal_ignoring_case(buf_slice(&handshake->name), slice_of_text(HEADER_NAMES[i])))
            handshake->value = &handshake->values[i];
    if (handshake->value && handshake->value->len) /* said twice: the values are a list */
        buf_append(handshake->value,
                   handshake->value == &handshake->values[HEADER_COOKIE] ? LIT("; ") : LIT(", "));
    buf_clear(&handshake->name);
    return 0;
}

static int on_value(llhttp_t *parser, const char *at, size_t len) {
    Handshake *handshake = parser->data;
    if (handshake->value)
        buf_append_bytes(handshake->value, at, len);
    return 0;
}

static int on_message_complete(llhttp_t *parser) {
    (void)parser;
    return HPE_PAUSED;
}

static Slice header(const Handshake *handshake, unsigned which) {
    return buf_slice(&handshake->values[which]);
}

/* One of the values of a list, without regard to case; parameters behind ';' do not count. */
static bool has_token(Slice list, const char *token) {
    Slice piece;
    while (slice_cut(&list, ',', &piece))
        if (slice_equal_ignoring_case(slice_trim(slice_first(piece, slice_find(piece, ';'))),
                                      slice_of_text(token)))
            return true;
    return false;
}

/* --- the answer --- */

/* Others may not set what the handshake itself says. */
static void append_more_headers(const WebSocketListenerOptions *options, Buf *out) {
    for (size_t i = 0; i + 1 < options->header_count; i += 2)
        buf_printf(out, "%.*s: %.*s\r\n", SLICE_ARG(options->headers[i]),
                   SLICE_ARG(options->headers[i + 1]));
}

static void refuse(Handshake *handshake, unsigned status, const char *text, const char *why) {
    char ip[46] = "";
    uint16_t port = 0;
    (void)(conn_peer(&handshake->conn, ip, &port) == OK);
    char peer[64];
    (void)snprintf(peer, sizeof peer, strchr(ip, ':') ? "[%s]:%u" : "%s:%u", ip, port);
    LOG_ERR(peer, "- websocket handshake error: %s", why);
    Buf answer = {0};
    buf_printf(&answer,
               "HTTP/1.1 %u %s\r\nContent-Type: text/plain; charset=utf-8\r\n"
               "Sec-Websocket-Version: 13\r\nX-Content-Type-Options: nosniff\r\n"
               "Content-Length: %zu\r\nConnection: close\r\n\r\n%s\n",
               status, text, strlen(text) + 1, text);
    conn_append(&handshake->conn, buf_slice(&answer));
    buf_done(&answer);
    conn_close_after_flush(&handshake->conn);
}

static Slice path_of(const Handshake *handshake) {
    const Slice url = buf_slice(&handshake->url);
    return slice_first(url, slice_find(url, '?'));
}

static bool is_leafnode(const Handshake *handshake) {
    return slice_ends_with(path_of(handshake), LIT("/leafnode"));
}

static bool is_mqtt(const Handshake *handshake) {
    return slice_ends_with(path_of(handshake), LIT("/mqtt"));
}

static void hand_over(Handshake *handshake, Slice accept) {
    WebSocketListener *listener = handshake->listener;
    WebSocketOptions agreed = {
        .is_compressed = listener->options.is_compressed &&
                         has_token(header(handshake, HEADER_EXTENSIONS), "permessage-deflate"),
        .takes_unmasked =
            slice_equal_ignoring_case(header(handshake, HEADER_NO_MASKING), LIT("true")),
        .inflated_max = STRANGER_MESSAGE_BYTES_MAX,
    };
    Buf answer = {0};
    buf_printf(&answer,
               "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
               "Connection: Upgrade\r\nSec-WebSocket-Accept: %.*s\r\n",
               SLICE_ARG(accept));
    if (agreed.is_compressed)
        buf_append_lit(&answer,
                       "Sec-WebSocket-Extensions: permessage-deflate; server_no_context_takeover; "
                       "client_no_context_takeover\r\n");
    if (agreed.takes_unmasked)
        buf_append_lit(&answer, "Nats-No-Masking: true\r\n");
    if (is_mqtt(handshake))
        buf_append_lit(&answer, "Sec-Websocket-Protocol: mqtt\r\n");
    append_more_headers(&listener->options, &answer);
    buf_append_lit(&answer, "\r\n");
    ConnCodec *codec =
        websocket_codec_new(&agreed, buf_slice(&answer), header(handshake, HEADER_FORWARDED_FOR));
    buf_done(&answer);
    const WebSocketRequest request = {.is_leafnode = is_leafnode(handshake),
                                      .is_mqtt = is_mqtt(handshake),
                                      .is_compressed = agreed.is_compressed,
                                      .cookies = header(handshake, HEADER_COOKIE)};
    ConnCodec *under;
    int fd = conn_detach(&handshake->conn, &under);
    listener->take(listener->cookie, fd, conn_codec_stack(codec, under), &request);
}

/* Texts are nats-server's. */
static void answer(Handshake *handshake, bool has_more) {
    const WebSocketListenerOptions *options = &handshake->listener->options;
    Slice same_host = options->is_same_origin ? header(handshake, HEADER_HOST) : (Slice){0};
    Buf accept = {0};
    if (handshake->parser.method != HTTP_GET)
        refuse(handshake, 405, "Method Not Allowed", "request method must be GET");
    else if (header(handshake, HEADER_HOST).len == 0)
        refuse(handshake, 400, "Bad Request", "'Host' missing in request");
    else if (!has_token(header(handshake, HEADER_UPGRADE), "websocket"))
        refuse(handshake, 400, "Bad Request", "invalid value for header 'Upgrade'");
    else if (!has_token(header(handshake, HEADER_CONNECTION), "Upgrade"))
        refuse(handshake, 400, "Bad Request", "invalid value for header 'Connection'");
    else if (!has_token(header(handshake, HEADER_VERSION), "13"))
        refuse(handshake, 400, "Bad Request", "invalid version");
    else if (websocket_accept(header(handshake, HEADER_KEY), &accept) != OK)
        refuse(handshake, 400, "Bad Request", "invalid websocket key");
    else if (!origin_is_allowed(header(handshake, HEADER_ORIGIN), same_host,
                                handshake->conn.codec != NULL, options->allowed_origins,
                                options->allowed_origin_count))
        refuse(handshake, 403, "Forbidden", "origin not allowed");
    else if (is_leafnode(handshake) && !options->takes_leafnodes)
        refuse(handshake, 404, "Not Found", "not configured to accept leaf node connections");
    else if (is_mqtt(handshake) && !options->takes_mqtt)
        refuse(handshake, 404, "Not Found", "mqtt websocket endpoint not enabled");
    else if (has_more)
        refuse(handshake, 400, "Bad Request", "client sent data before handshake is complete");
    else
        hand_over(handshake, buf_slice(&accept));
    buf_done(&accept);
}

/* --- the connection --- */

static size_t on_data(Conn *conn, char *data, size_t len) {
    Handshake *handshake = CONTAINER_OF(conn, Handshake, conn);
    TlsSession session;
    if (handshake->wants_tls && !tls_session(conn->codec, &session)) {
        refuse(handshake, 400, "Bad Request",
               "tls: first record does not look like a TLS handshake");
        return len;
    }
    handshake->bytes += len;
    llhttp_errno_t result = llhttp_execute(&handshake->parser, data, len);
    if (result == HPE_OK && handshake->bytes <= REQUEST_BYTES_MAX)
        return len;
    if (result != HPE_PAUSED && result != HPE_PAUSED_UPGRADE) {
        refuse(handshake, 400, "Bad Request", "malformed request");
        return len;
    }
    answer(handshake, llhttp_get_error_pos(&handshake->parser) < data + len);
    return len;
}

static void on_drained(Conn *conn) {
    (void)conn;
}

static void on_closed(Conn *conn, ConnEnd end) {
    Handshake *handshake = CONTAINER_OF(conn, Handshake, conn);
    WebSocketListener *listener = handshake->listener;
    (void)end;
    timer_cancel(listener->home, &handshake->timer);
    list_remove(&handshake->link);
    buf_done(&handshake->url);
    buf_done(&handshake->name);
    for (size_t i = 0; i < HEADER_COUNT; i++)
        buf_done(&handshake->values[i]);
    mem_free(handshake);
    if (--listener->handshake_count == 0 && listener->is_closing)
        listener_free(listener);
}

static void on_tls_handshake(Conn *conn, const char *why) {
    char ip[46] = "";
    uint16_t port = 0;
    if (why && conn_peer(conn, ip, &port) == OK)
        LOG_ERR("TLS websocket handshake error:", "%s:%u - %s", ip, port, why);
}

static void on_timeout(Timer *timer) {
    Conn *conn = &CONTAINER_OF(timer, Handshake, timer)->conn;
    char ip[46] = "";
    uint16_t port = 0;
    if (conn_peer(conn, ip, &port) == OK)
        LOG_ERR("websocket:", "%s:%u - no request within the handshake timeout", ip, port);
    conn_close(conn, CONN_END_OURS);
}

static void on_accept(Listener *acceptor, int fd) {
    static const ConnOps ops = {on_data, on_drained, on_closed, NULL, on_tls_handshake};
    WebSocketListener *listener = listener_cookie(acceptor);
    Handshake *handshake = mem_zalloc(sizeof *handshake);
    handshake->listener = listener;
    llhttp_init(&handshake->parser, HTTP_REQUEST, &settings);
    handshake->parser.data = handshake;
    if (conn_open(&handshake->conn, listener->home, fd, &ops) != OK) {
        mem_free(handshake);
        return;
    }
    handshake->wants_tls = listener->tls != NULL;
    if (listener->tls)
        conn_set_codec(&handshake->conn, tls_codec_accept(listener->tls, true));
    timer_init(&handshake->timer, on_timeout);
    timer_set(listener->home, &handshake->timer,
              listener->home->now_ns + listener->options.handshake_timeout_ns);
    list_push_back(&listener->handshakes, &handshake->link);
    if (++listener->handshake_count > HANDSHAKES_MAX)
        conn_close(&handshake->conn, CONN_END_OURS);
}
