/* The table of the protocols that the server listens for. A start goes through it from the top; a
 * reload and a shutdown from the bottom. */
#include "base/log.h"
#include "server/server_private.h"

/* Only close is required. */
typedef struct Protocol {
    Status (*listen)(Server *server);
    Status (*open_links)(Server *server);
    void (*compare)(const Server *server, Options *now, Buf *out_restart);
    void (*reload)(Server *server, const Reloaded *reloaded);
    void (*close)(Server *server);
    CloseStage close_stage;
} Protocol;

static void on_accept(Listener *listener, int fd) {
    Server *server = listener_cookie(listener);
    clients_accept(server->main->clients, fd);
}

static Status open_nats(Server *server) {
    const Options *options = server->options;
    char reason[128];
    Slice host = arena_copy(server->arena, options->host);

    Status status = listener_open(server->main, host.ptr, (int)options->port, on_accept, server,
                                  &server->listener);
    if (status != OK) {
        FATAL("Error listening on port:", "%s:%lld, \"listen tcp %s:%lld: %s%s\"", host.ptr,
              (long long)options->port, host.ptr, (long long)options->port,
              status == ERR_NOT_FOUND ? "" : "bind: ",
              status == ERR_NOT_FOUND ? "no such host" : server_os_error(reason));
        return status;
    }
    server->facts.port = server->varz.port = listener_port(server->listener);
    server_check_peers(server, options);
    return OK;
}

static void close_nats(Server *server) {
    listener_close(server->listener);
    server->listener = NULL;
}

static void close_monitoring(Server *server) {
    http_server_close(server->http);
    server->http = NULL;
}

static void close_websocket(Server *server) {
    websocket_listener_close(server->websocket);
    server->websocket = NULL;
}

static const Protocol PROTOCOLS[] = {
    {.listen = server_open_monitoring, .close = close_monitoring, .close_stage = CLOSE_AT_SHUTDOWN},
    {.listen = open_nats, .close = close_nats},
    {.listen = server_open_websocket, .close = close_websocket},
    {.listen = server_open_mqtt,
     .reload = server_configure_mqtt,
     .close = server_close_mqtt_listener},
    {.listen = server_open_redis,
     .reload = server_configure_redis,
     .close = server_close_redis_listener},
    {.listen = server_open_s3, .reload = server_configure_s3, .close = server_close_s3_listener},
    {.open_links = server_open_cluster,
     .compare = server_compare_cluster,
     .reload = server_configure_cluster,
     .close = server_close_cluster_listener,
     .close_stage = CLOSE_AT_SHUTDOWN},
    /* A reload configures leafnodes together with the clients, before the old options are freed. */
    {.open_links = server_open_leafnodes,
     .compare = server_compare_leafnodes,
     .close = server_close_leafnode_listener},
};
enum { PROTOCOL_COUNT = sizeof PROTOCOLS / sizeof PROTOCOLS[0] };

Status server_listen(Server *server) {
    Status status = OK;
    for (size_t i = 0; i < PROTOCOL_COUNT && status == OK; i++)
        if (PROTOCOLS[i].listen)
            status = PROTOCOLS[i].listen(server);
    return status;
}

Status server_open_links(Server *server) {
    Status status = OK;
    for (size_t i = 0; i < PROTOCOL_COUNT && status == OK; i++)
        if (PROTOCOLS[i].open_links)
            status = PROTOCOLS[i].open_links(server);
    return status;
}

void server_compare_protocols(const Server *server, Options *now, Buf *out_restart) {
    for (size_t i = PROTOCOL_COUNT; i-- > 0;)
        if (PROTOCOLS[i].compare)
            PROTOCOLS[i].compare(server, now, out_restart);
}

void server_reload_protocols(Server *server, const Reloaded *reloaded) {
    for (size_t i = PROTOCOL_COUNT; i-- > 0;)
        if (PROTOCOLS[i].reload)
            PROTOCOLS[i].reload(server, reloaded);
}

void server_close_listeners(Server *server, CloseStage stage) {
    for (size_t i = PROTOCOL_COUNT; i-- > 0;)
        if (PROTOCOLS[i].close_stage <= stage)
            PROTOCOLS[i].close(server);
}
