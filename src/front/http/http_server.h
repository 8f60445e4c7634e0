/* HttpServer: serves monitoring pages and the console over HTTP/1.x on the main worker. GET,
 * HEAD, and OPTIONS as GET; keep-alive and pipelining as HTTP has them. */
#pragma once

#include <stdint.h>

#include "front/http/console.h"
#include "io/conn_codec.h"
#include "io/worker.h"
#include "monitor/page.h"
#include "tls/tls_context.h"

typedef struct HttpServer HttpServer;

typedef struct HttpConsole {
    ConsoleOptions (*options)(void *cookie); /* of now; borrowed for one request */
    /* Takes fd and tls (NULL: none) of a WebSocket, and sends response before the first frame. */
    void (*take_socket)(void *cookie, int fd, ConnCodec *tls, Slice response);
    void *cookie;
} HttpConsole;

/* base_path: "" or "/x", cut off the front of each path. pages must live on. ERR_IO: errno says
 * why. */
MUST_CHECK Status http_server_open(Worker *main, const char *host, int port, Slice base_path,
                                   HttpConsole console, Pages *pages, HttpServer **out_server);
/* Only connections to come are affected. It takes a reference of context, and NULL means no TLS. */
void http_server_set_tls(HttpServer *server, TlsContext *context);
uint16_t http_server_port(const HttpServer *server);
const char *http_server_host(const HttpServer *server);
/* Takes server: stops listening and closes connections, in this turn and the next. In set-up or on
 * the main worker. NULL-safe. */
void http_server_close(HttpServer *server);
