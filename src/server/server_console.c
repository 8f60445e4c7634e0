/* Decides what the console may do, and makes clients of its WebSockets. */
#include "config/advertise.h"
#include "config/version.h"
#include "front/websocket/websocket_codec.h"
#include "server/server_private.h"

static bool wants_certificates(const TlsOptions *tls) {
    return tls->is_set && (tls->verify || tls->map || tls->pinned_count > 0);
}

/* Firewalls and proxies often expose the monitoring port more widely than the client port. So it
 * takes clients only when the operator says so, and never with less TLS than the other ports. */
static const char *refusal_of(const Server *server) {
    const Options *options = server->options;
    bool wants_tls =
        (options->tls.is_set && !options->allow_non_tls) || options->websocket.tls.is_set;
    if (wants_certificates(&options->tls) || wants_certificates(&options->websocket.tls))
        return "Clients must show a certificate, and the monitoring port checks none. The console "
               "can only connect through a `websocket` port.";
    if (wants_tls && options->https_port == 0)
        return "Clients must use TLS, and the monitoring port has none. Set `https` instead of "
               "`http`, and `console: on`.";
    if (options->console != CONSOLE_ON)
        return "To read and write data here, start the server with `--console`, or add "
               "`console: on` to its configuration and reload it.";
    return NULL;
}

static ConsoleOptions options_now(void *cookie) {
    const Server *server = cookie;
    const Options *options = server->options;
    Advertised websocket = {.port = server->facts.websocket_port}, advertised;
    Buf error = {0};
    if (websocket.port && options->websocket.advertise.len &&
        advertise_parse(options->websocket.advertise, websocket.port, &error, &advertised) == OK)
        websocket = advertised;
    buf_done(&error);
    return (ConsoleOptions){.is_off = options->console == CONSOLE_OFF,
                            .is_lame_duck = server->is_lame_duck,
                            .needs_login = clients_websocket_needs_login(server->main->clients),
                            .hosts = options->console_hosts.at,
                            .host_count = options->console_hosts.count,
                            .refusal = refusal_of(server),
                            .token = options->monitor_token,
                            .websocket_port = websocket.port,
                            .websocket_host = websocket.host,
                            .is_websocket_secure = options->websocket.tls.is_set,
                            .version = LIT(VERSION_PROTOCOL)};
}

static void take_socket(void *cookie, int fd, ConnCodec *tls, Slice response) {
    Server *server = cookie;
    ConnCodec *frames = websocket_codec_new(&(WebSocketOptions){0}, response, (Slice){0});
    clients_accept_websocket(server->main->clients, fd, conn_codec_stack(frames, tls), NULL);
}

HttpConsole server_console(Server *server) {
    return (HttpConsole){.options = options_now, .take_socket = take_socket, .cookie = server};
}
