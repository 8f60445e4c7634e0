/* TLS of the listeners that the main worker has; clients and leafnodes get theirs with their
 * options.
 */
#include "server/server_private.h"

Status server_renew_certificates(Server *server, const Options *options, Buf *out_error) {
    if (server->http && options->https_port != 0) { /* whoever may connect may look */
        TlsContext *open;
        Status status = tls_context_without_verify(&options->tls, out_error, &open);
        if (status != OK)
            return status;
        http_server_set_tls(server->http, open);
        tls_context_unref(open);
    }
    if (server->websocket)
        websocket_listener_set_tls(server->websocket, options->websocket.tls.context);
    return OK;
}

static void advise(void *cookie, Slice subject, const char *type, Slice members) {
    const Server *server = cookie;
    if (server->events)
        events_advise(server->events, subject, type, members);
}

void server_check_peers(Server *server, const Options *options) {
    if (!server->ocsp_peers)
        server->varz.ocsp_peers = server->ocsp_peers = ocsp_peers_new(server->main, advise, server);
    ocsp_peers_configure(server->ocsp_peers, options);
}
