/* proxy_protocol: a load balancer names the client's address ahead of TLS and CONNECT. */
#include "front/client/client_private.h"
#include "proto/proxy_header.h"

#define HEADER_WAIT_NS ((uint64_t)5 * NS_PER_S)

static uint64_t fallback_ns(const Client *client) {
    return client->is_info_due ? client->clients->options->tls_fallback_ns : 0;
}

static void refuse(Client *client, const char *why) {
    CLIENT_LOG(client, LOG_WARN, "Error reading PROXY protocol header: %s", why);
    client_close(client, CLOSE_PROTOCOL_VIOLATION, NULL);
}

void client_await_proxy_header(Client *client) {
    Worker *home = client->clients->home;
    timer_set(home, &client->timer,
              home->now_ns + (fallback_ns(client) ? fallback_ns(client) : HEADER_WAIT_NS));
}

void client_on_proxy_header_timer(Client *client) {
    if (fallback_ns(client) == 0) {
        refuse(client, "timeout");
        return;
    }
    client_fall_back(client);
    client_await_proxy_header(client);
}

size_t client_read_proxy_header(Client *client, Slice bytes) {
    ProxyHeader header;
    const char *why = "";
    Status status = proxy_header_parse(bytes, &why, &header);
    if (status == ERR_AGAIN)
        return 0;
    if (status != OK) {
        refuse(client, why);
        return bytes.len;
    }
    client->awaits_proxy_header = false;
    if (header.ip[0])
        client_set_peer(client, header.ip, header.port);
    return client_start(client, slice_from_at(bytes, header.len)) ? header.len : bytes.len;
}
