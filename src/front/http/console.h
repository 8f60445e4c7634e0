/* Console: the web page at "/" of the monitoring port, its files below "/console/", and the checks
 * that a request for its WebSocket must pass. The page's sources are in console/. */
#pragma once

#include <stdint.h>

#include "front/http/http_message.h"

typedef struct ConsoleOptions {
    bool is_off, is_lame_duck;
    bool needs_login; /* the page does not try without one, which the log would show as a failure */
    const Slice *hosts; /* names that it answers to, besides addresses and localhost */
    size_t host_count;
    const char *refusal; /* why this port takes no WebSocket; NULL: it takes them */
    /* The server's port for WebSockets, which the page uses after a refusal. */
    uint16_t websocket_port; /* 0 = none */
    Slice websocket_host;    /* empty = the page's own */
    bool is_websocket_secure;
    Slice version;
    Slice token; /* that the whole port asks for; empty = none */
} ConsoleOptions;

/* False: the path is not the console's. Status 101: the caller switches to WebSocket frames. The
 * caller frees the response's buffers. */
bool console_answer(const ConsoleOptions *options, const HttpRequest *request, HttpResponse *out);
