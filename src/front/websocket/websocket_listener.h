/* WebSocketListener: takes connections that begin as HTTP, makes WebSockets of them, and hands
 * their sockets on with a codec. Until its owner allows more, a compressed message may become 64
 * KiB. On the main worker. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "io/conn_codec.h"
#include "io/worker.h"
#include "tls/tls_context.h"

typedef struct WebSocketListener WebSocketListener;

typedef struct WebSocketListenerOptions {
    const char *host;
    int port; /* -1 = any */
    bool is_compressed, is_same_origin;
    bool takes_leafnodes;         /* else who asks for "/leafnode" is refused */
    bool takes_mqtt;              /* the same for "/mqtt" */
    const Slice *allowed_origins; /* URLs; none = all */
    size_t allowed_origin_count;
    const Slice *headers; /* of the response: name, value, name, value */
    size_t header_count;  /* slices, twice the pairs */
    uint64_t handshake_timeout_ns;
} WebSocketListenerOptions;

/* What the HTTP request asked for and brought along. */
typedef struct WebSocketRequest {
    bool is_leafnode; /* another server, by the path */
    bool is_mqtt;     /* by the path too */
    bool is_compressed;
    Slice cookies; /* the Cookie header */
} WebSocketRequest;

/* Takes fd and codec. */
typedef void WebSocketTaker(void *cookie, int fd, ConnCodec *codec,
                            const WebSocketRequest *request);

/* What options point to must live on. ERR_IO: errno says why; ERR_NOT_FOUND: no such host. */
MUST_CHECK Status websocket_listener_open(Worker *main, const WebSocketListenerOptions *options,
                                          WebSocketTaker *take, void *cookie,
                                          WebSocketListener **out_listener);
/* Only connections to come are affected. It takes a reference of context, and NULL means no TLS. */
void websocket_listener_set_tls(WebSocketListener *listener, TlsContext *context);
uint16_t websocket_listener_port(const WebSocketListener *listener);
const char *websocket_listener_host(const WebSocketListener *listener);
/* Stops listening and ends unfinished handshakes, in this turn and the next. In set-up, after
 * workers_join or on the main worker. NULL-safe. */
void websocket_listener_close(WebSocketListener *listener);
