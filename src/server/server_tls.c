/* TLS of the doors that the main worker has; clients and leafnodes get theirs with their options.
 */
#include "base/log.h"
#include "server/server_private.h"

Status server_renew_certificates(Server *server, const Options *options) {
    TlsContext *open = NULL;
    Buf why = {0};
    Status status = OK;
    if (server->websocket)
        websocket_door_set_tls(server->websocket, options->websocket.tls.context);
    if (server->http && options->https_port != 0) { /* whoever may connect may look */
        status = tls_context_without_verify(&options->tls, &why, &open);
        if (status == OK)
            http_server_set_tls(server->http, open);
        else
            LOG_ERR("Monitoring keeps its certificate:", "%s", buf_text(&why));
        tls_context_unref(open);
    }
    buf_done(&why);
    return status;
}

static void advise(void *cookie, Slice subject, const char *type, Slice members) {
    const Server *server = cookie;
    if (server->events)
        events_advise(server->events, subject, type, members);
}

Status server_check_peers(Server *server, const Options *options) {
    if (!server->ocsp_peers)
        server->varz.ocsp_peers = server->ocsp_peers = ocsp_peers_new(server->main, advise, server);
    Status status = ocsp_peers_configure(server->ocsp_peers, options);
    if (status != OK)
        LOG_ERR("Could not make threads for", "%s", "ocsp_peer");
    return status;
}
