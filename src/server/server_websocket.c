/* The listener for WebSockets. */
#include <errno.h>

#include "base/log.h"
#include "front/websocket/origin.h"
#include "io/clock.h"
#include "server/server_check.h"
#include "server/server_private.h"

#define HANDSHAKE_TIMEOUT_NS (2 * (uint64_t)NS_PER_S)

static void take(void *cookie, int fd, ConnCodec *codec, const WebSocketRequest *request) {
    Server *server = cookie;
    if (request->is_leafnode)
        leafnodes_accept(server->main->leafnodes, fd, codec, request->is_compressed);
    else if (request->is_mqtt)
        server_accept_mqtt(server, fd, codec);
    else
        clients_accept_websocket(
            server->main->clients, fd, codec,
            client_cookies_new(request->cookies, &server->options->websocket.cookies));
}

/* A reload frees the options; the listener stays. */
static const Slice *keep_texts(Server *server, const TextList *list) {
    Slice *kept = arena_alloc(server->arena, (list->count + 1) * sizeof *kept);
    for (size_t i = 0; i < list->count; i++)
        kept[i] = arena_copy(server->arena, list->at[i]);
    return kept;
}

Status server_check_websocket(const Options *options, Buf *out_error) {
    const TextList *origins = &options->websocket.allowed_origins;
    Origin origin;
    for (size_t i = 0; options->websocket.port != 0 && i < origins->count; i++)
        if (origin_parse(origins->at[i], &origin) != OK) {
            buf_printf(out_error, "unable to parse allowed origin: \"%.*s\"",
                       SLICE_ARG(origins->at[i]));
            return ERR_SYNTAX;
        }
    return OK;
}

Status server_open_websocket(Server *server) {
    const WebSocketServerOptions *options = &server->options->websocket;
    char reason[128];
    if (options->port == 0)
        return OK;
    WebSocketListenerOptions listener = {
        .host = arena_copy(server->arena, options->host).ptr,
        .port = (int)options->port,
        .is_compressed = options->is_compressed,
        .is_same_origin = options->is_same_origin,
        .takes_leafnodes = server->options->leafnodes.port != 0,
        .takes_mqtt = server->options->mqtt.port != 0,
        .allowed_origins = keep_texts(server, &options->allowed_origins),
        .allowed_origin_count = options->allowed_origins.count,
        .headers = keep_texts(server, &options->headers),
        .header_count = options->headers.count,
        .handshake_timeout_ns = options->handshake_timeout_ns > 0
                                    ? (uint64_t)options->handshake_timeout_ns
                                    : HANDSHAKE_TIMEOUT_NS,
    };
    Status status =
        websocket_listener_open(server->main, &listener, take, server, &server->websocket);
    if (status != OK) {
        LOG_AT(LOG_FATAL, "Unable to listen for websocket connections:", "listen tcp %s:%d: %s",
               listener.host, listener.port,
               status == ERR_NOT_FOUND ? "no such host" : strerror_r(errno, reason, sizeof reason));
        return status;
    }
    websocket_listener_set_tls(server->websocket, options->tls.context);
    server->facts.websocket_port = websocket_listener_port(server->websocket);
    LOG_INFO("Listening for websocket clients on", "%s://%s:%u", options->tls.is_set ? "wss" : "ws",
             listener.host, server->facts.websocket_port);
    if (!options->tls.is_set)
        LOG_WARNING("Websocket not configured with TLS. DO NOT USE IN PRODUCTION!", "%s", "");
    return OK;
}
