/* The websocket block. */
#include <stdckdint.h>

#include "config/directive.h"

#define ROW(name, kind, member, field)                                                             \
    {name, DIRECTIVE_##kind, offsetof(WebSocketServerOptions, member), 0, 0, NULL, field, 0}

static DirectiveHandler read_listen, read_headers, read_seconds;

static const Directive rows[] = {
    {"listen", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(WebSocketServerOptions, host), 0, 0,
     read_listen, "Websocket.Host", DIRECTIVE_TEXT},
    ROW("host|net", TEXT, host, "Websocket.Host"),
    {"port", DIRECTIVE_INT, offsetof(WebSocketServerOptions, port), -1, 65535, NULL,
     "Websocket.Port", 0},
    ROW("advertise", TEXT, advertise, "Websocket.Advertise"),
    ROW("no_tls", BOOL, is_without_tls, "Websocket.NoTLS"),
    ROW("same_origin", BOOL, is_same_origin, "Websocket.SameOrigin"),
    ROW("allowed_origins|allowed_origin|allow_origins|allow_origin|origins|origin", TEXTS,
        allowed_origins, "Websocket.AllowedOrigins"),
    {"handshake_timeout", DIRECTIVE_WHAT_HANDLER_SAYS,
     offsetof(WebSocketServerOptions, handshake_timeout_ns), 0, 0, read_seconds,
     "Websocket.HandshakeTimeout", DIRECTIVE_DURATION},
    ROW("compress|compression", BOOL, is_compressed, "Websocket.Compression"),
    {"headers", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(WebSocketServerOptions, headers), 0, 0,
     read_headers, "Websocket.Headers", DIRECTIVE_TEXTS},
    ROW("ping_interval", DURATION, ping_interval_ns, "Websocket.PingInterval"),
    {"tls", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(WebSocketServerOptions, tls), 0, 0, read_tls,
     NULL, 0},
    {"authorization|authentication", DIRECTIVE_WHAT_HANDLER_SAYS,
     offsetof(WebSocketServerOptions, login), 0, 0, read_listener_login, NULL, 0},
    ROW("no_auth_user", TEXT, login.no_auth_user, NULL),
    ROW("jwt_cookie", TEXT, cookies.jwt, NULL),
    ROW("user_cookie", TEXT, cookies.user, NULL),
    ROW("pass_cookie", TEXT, cookies.password, NULL),
    ROW("token_cookie", TEXT, cookies.token, NULL),
};

DirectiveTable options_websocket_table(void) {
    return DIRECTIVE_TABLE(rows);
}

/* A duration, or a number of seconds without the warning that other durations get for it. */
static void read_seconds(OptionsReader *reader, const ConfValue *value, void *target) {
    if (value->type != CONF_INT || value->factored.len ||
        ckd_mul((int64_t *)target, value->integer, INT64_C(1000000000)))
        (void)reader_duration(reader, value, true, target);
}

static void read_listen(OptionsReader *reader, const ConfValue *value, void *target) {
    WebSocketServerOptions *websocket = &reader->options->websocket;
    Slice host;
    int64_t port;
    (void)target;
    if (!reader_address(reader, value, &host, &port))
        return;
    websocket->host = host;
    websocket->port = port;
}

/* What the handshake says itself cannot be set. */
static void read_headers(OptionsReader *reader, const ConfValue *value, void *target) {
    static const char *const own[] = {"Upgrade", "Connection", "Host", "Content-Length",
                                      "Nats-No-Masking"};
    TextPairs *pairs = target;
    if (!reader_pairs(reader, value, pairs))
        return;
    for (size_t i = 0; i < pairs->count; i += 2) {
        Slice name = pairs->at[i];
        bool is_own = slice_equal_ignoring_case(slice_first(name, 14), LIT("Sec-WebSocket-"));
        if (is_own)
            reader_fail(reader, value,
                        "websocket: invalid header \"%.*s\", \"Sec-WebSocket-\" prefix not allowed",
                        SLICE_ARG(name));
        for (size_t k = 0; k < sizeof own / sizeof own[0]; k++)
            if (slice_equal_ignoring_case(name, slice_of_text(own[k])))
                reader_fail(reader, value, "websocket: invalid header \"%.*s\" not allowed",
                            SLICE_ARG(name));
        for (size_t k = i; k < i + 2; k++)
            if (slice_find(pairs->at[k], '\r') < pairs->at[k].len ||
                slice_find(pairs->at[k], '\n') < pairs->at[k].len)
                reader_fail(reader, value, "websocket: header \"%.*s\" has a line break",
                            SLICE_ARG(name));
    }
}

void read_websocket(OptionsReader *reader, const ConfValue *value, void *target) {
    WebSocketServerOptions *websocket = target;
    if (value->type != CONF_MAP) {
        reader_fail(reader, value, "Expected websocket to be a map, got %s",
                    conf_type_name(value->type));
        return;
    }
    directives_read(reader, DIRECTIVE_TABLE(rows), value, websocket);
}

Status options_check_websocket(const Options *options, Buf *out_error) {
    const WebSocketServerOptions *websocket = &options->websocket;
    if (websocket->port == 0)
        return OK;
    if (!websocket->is_without_tls && !websocket->tls.is_set)
        buf_append_lit(out_error, "websocket requires TLS configuration");
    else if (websocket->cookies.jwt.len && !operator_is_set(&options->operators))
        buf_printf(out_error,
                   "trusted operators or trusted keys configuration is required for JWT "
                   "authentication via cookie \"%.*s\"",
                   SLICE_ARG(websocket->cookies.jwt));
    else
        return options_check_listener_login(options, &websocket->login, "websocket", out_error);
    return ERR_SYNTAX;
}
