#include "server/system/varz_settings.h"

#include "config/feature_flags.h"
#include "config/version.h"
#include "io/clock.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/url.h"

static void add_url(Buf *out, size_t position, Slice host, unsigned port) {
    buf_append(out, position ? LIT(",\"") : LIT("\""));
    url_write_address(out, host, port);
    buf_append_char(out, '"');
}

static void write_rules(Buf *out, const TlsOptions *tls) {
    json_add_true_if(out, "tls_required", tls->is_set);
    json_add_true_if(out, "tls_verify", tls->is_set && tls->verify);
}

void varz_write_certificate(Buf *out, const TlsOptions *tls) {
    json_add_true_if(out, "tls_ocsp_peer_verify", tls->ocsp_peer.verify);
    TlsTerm term = tls->context ? tls_context_term(tls->context) : (TlsTerm){0};
    if (term.ends_ns)
        json_add_time(out, "tls_cert_not_after", term.ends_ns);
}

static void write_mqtt(Buf *out, const MqttOptions *options, unsigned port) {
    if (port == 0)
        return;
    json_add_text(out, "host", options->host);
    json_add_u64(out, "port", port);
    json_add_text_unless_empty(out, "no_auth_user", options->login.no_auth_user);
    if (options->login.timeout_s > 0)
        buf_printf(out, ",\"auth_timeout\":%g", options->login.timeout_s);
    json_add_true_if(out, "tls_map", options->tls.map);
    buf_printf(out, ",\"tls_timeout\":%g", options->tls.timeout_s);
    if (options->tls.pinned_count)
        json_add_list(out, "tls_pinned_certs", options->tls.pinned, options->tls.pinned_count);
    json_add_text_unless_empty(out, "js_domain", options->js_domain);
    if (options->ack_wait_ns)
        json_add_u64(out, "ack_wait", (uint64_t)options->ack_wait_ns);
    if (options->max_ack_pending)
        json_add_u64(out, "max_ack_pending", (uint64_t)options->max_ack_pending);
    varz_write_certificate(out, &options->tls);
}

static void write_websocket(Buf *out, const WebSocketServerOptions *options, unsigned port) {
    if (port == 0)
        return;
    json_add_text(out, "host", options->host);
    json_add_u64(out, "port", port);
    json_add_text_unless_empty(out, "advertise", options->advertise);
    json_add_text_unless_empty(out, "no_auth_user", options->login.no_auth_user);
    json_add_text_unless_empty(out, "jwt_cookie", options->cookies.jwt);
    if (options->handshake_timeout_ns)
        json_add_u64(out, "handshake_timeout", (uint64_t)options->handshake_timeout_ns);
    if (options->login.timeout_s > 0)
        buf_printf(out, ",\"auth_timeout\":%g", options->login.timeout_s);
    json_add_true_if(out, "no_tls", options->is_without_tls);
    json_add_true_if(out, "tls_map", options->tls.map);
    if (options->tls.pinned_count)
        json_add_list(out, "tls_pinned_certs", options->tls.pinned, options->tls.pinned_count);
    json_add_true_if(out, "same_origin", options->is_same_origin);
    if (options->allowed_origins.count)
        json_add_list(out, "allowed_origins", options->allowed_origins.at,
                      options->allowed_origins.count);
    json_add_true_if(out, "compression", options->is_compressed);
    varz_write_certificate(out, &options->tls);
}

static void write_leaf_remote(Buf *out, const LeafRemoteOptions *remote) {
    buf_append_char(out, '{');
    json_add_text(out, "local_account",
                  remote->account_name.len ? remote->account_name : LIT("$G"));
    if (remote->tls.timeout_s > 0)
        buf_printf(out, ",\"tls_timeout\":%g", remote->tls.timeout_s);
    buf_append_lit(out, ",\"urls\":[");
    for (size_t i = 0; i < remote->url_count; i++)
        add_url(out, i, remote->urls[i].host, remote->urls[i].port);
    buf_append_char(out, ']');
    json_add_true_if(out, "tls_ocsp_peer_verify", remote->tls.ocsp_peer.verify);
    if (remote->deny_import_count || remote->deny_export_count) {
        buf_append_lit(out, ",\"deny\":{");
        if (remote->deny_export_count)
            json_add_list(out, "exports", remote->deny_exports, remote->deny_export_count);
        if (remote->deny_import_count)
            json_add_list(out, "imports", remote->deny_imports, remote->deny_import_count);
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
}

static void write_leafnodes(Buf *out, const LeafOptions *options, unsigned port) {
    if (port) {
        json_add_text(out, "host", options->host);
        buf_printf(out, ",\"port\":%u,\"auth_timeout\":%g,\"tls_timeout\":%g", port,
                   options->auth_timeout_s, options->tls.timeout_s);
        write_rules(out, &options->tls);
    }
    if (options->remote_count == 0) {
        varz_write_certificate(out, &options->tls);
        return;
    }
    buf_append(out, port ? LIT(",\"remotes\":[") : LIT("\"remotes\":["));
    for (size_t i = 0; i < options->remote_count; i++) {
        if (i)
            buf_append_char(out, ',');
        write_leaf_remote(out, &options->remotes[i]);
    }
    buf_append_char(out, ']');
    varz_write_certificate(out, &options->tls);
}

static void write_cluster(Buf *out, const ClusterOptions *options, Slice name, unsigned port) {
    if (!options->is_configured)
        return;
    json_add_text(out, "name", name);
    json_add_text(out, "addr", options->host);
    if (port || options->port > 0)
        json_add_u64(out, "cluster_port", port ? port : (uint64_t)options->port);
    buf_printf(out, ",\"auth_timeout\":%g",
               options->auth_timeout_s > 0 ? options->auth_timeout_s : 2);
    if (options->route_count)
        buf_append_lit(out, ",\"urls\":[");
    for (size_t i = 0; i < options->route_count; i++)
        add_url(out, i, options->routes[i].host, options->routes[i].port);
    if (options->route_count)
        buf_append_char(out, ']');
    buf_printf(out, ",\"tls_timeout\":%g", options->tls.timeout_s);
    write_rules(out, &options->tls);
    json_add_u64(out, "pool_size", CLUSTER_LANES);
    if (options->write_deadline_ns)
        json_add_u64(out, "write_deadline", (uint64_t)options->write_deadline_ns);
    varz_write_certificate(out, &options->tls);
}

typedef struct UrlWriter {
    Buf *out;
    size_t count;
} UrlWriter;

static void add_gateway_url(void *cookie, const ClusterUrl *url) {
    UrlWriter *writer = cookie;
    Buf address = {0};
    url_write_address(&address, url->host, url->port);
    if (writer->count++)
        buf_append_char(writer->out, ',');
    json_write_string(writer->out, buf_slice(&address));
    buf_done(&address);
}

/* Another cluster also has the addresses that gossip has brought. */
static void write_gateway_remote(Buf *out, const GatewayRemote *remote, const Cluster *main) {
    UrlWriter urls = {out, 0};
    buf_append_char(out, '{');
    json_add_text(out, "name", remote->name);
    if (remote->tls.is_set)
        buf_printf(out, ",\"tls_timeout\":%g", remote->tls.timeout_s);
    buf_append_lit(out, ",\"urls\":[");
    if (main)
        cluster_each_gateway_url(main, remote->name, add_gateway_url, &urls);
    for (size_t i = urls.count ? remote->url_count : 0; i < remote->url_count; i++)
        add_gateway_url(&urls, &remote->urls[i]);
    buf_append_lit(out, "]}");
}

static void write_gateway(Buf *out, const VarzFacts *facts, const Cluster *main) {
    const GatewayOptions *options = &facts->options->gateway;
    const ClusterOptions *link = &options->link;
    if (facts->gateway_port == 0)
        return;
    json_add_text(out, "name", link->name);
    json_add_text(out, "host", link->host);
    buf_printf(out, ",\"port\":%u,\"auth_timeout\":%g,\"tls_timeout\":%g", facts->gateway_port,
               link->auth_timeout_s > 0 ? link->auth_timeout_s : 2, link->tls.timeout_s);
    write_rules(out, &link->tls);
    json_add_text_unless_empty(out, "advertise", link->advertise);
    if (link->connect_retries > 0)
        json_add_u64(out, "connect_retries", (uint64_t)link->connect_retries);
    for (size_t i = 0; i < options->remote_count; i++) {
        buf_append(out, i ? LIT(",") : LIT(",\"gateways\":["));
        write_gateway_remote(out, &options->remotes[i], main);
    }
    if (options->remote_count)
        buf_append_char(out, ']');
    json_add_true_if(out, "reject_unknown", options->rejects_unknown);
    if (link->write_deadline_ns > 0)
        json_add_u64(out, "write_deadline", (uint64_t)link->write_deadline_ns);
    varz_write_certificate(out, &link->tls);
}

void varz_write_settings(Buf *out, const VarzFacts *facts, const Cluster *main) {
    const Options *options = facts->options;
    const ClientOptions *clients = facts->clients;
    buf_append_char(out, '{');
    json_add_text(out, "server_id", clients->server_id);
    json_add_text(out, "server_name", clients->server_name);
    json_add_text(out, "version", clients->version);
    json_add_text(out, "hw_release", LIT(VERSION_OURS));
    json_add_text(out, "hw_build", slice_of_text(version_build()));
    json_add_u64(out, "proto", 1);
    json_add_text_unless_empty(out, "git_commit", clients->git_commit);
    json_add_text(out, "go", clients->go);
    json_add_text(out, "host", clients->host);
    json_add_u64(out, "port", clients->port);
    if (clients->connect_url_count)
        json_add_list(out, "connect_urls", clients->connect_urls, clients->connect_url_count);
    if (clients->websocket_url_count)
        json_add_list(out, "ws_connect_urls", clients->websocket_urls,
                      clients->websocket_url_count);
    json_add_true_if(out, "auth_required",
                     options->authorization.is_configured || options->has_accounts);
    json_add_true_if(out, "tls_required", options->tls.is_set && !clients->is_tls_optional);
    json_add_true_if(out, "tls_verify", options->tls.is_set && options->tls.verify);
    json_add_name(out, "max_connections");
    buf_append_i64(out, options->max_connections);
    if (clients->max_subs)
        json_add_u64(out, "max_subscriptions", clients->max_subs);
    json_add_u64(out, "ping_interval", clients->ping_interval_ns);
    json_add_u64(out, "ping_max", clients->ping_max);
    json_add_text(out, "http_host", options->http_host);
    json_add_u64(out, "http_port", options->https_port ? 0 : facts->http_port);
    json_add_text(out, "http_base_path", options->http_base_path);
    json_add_u64(out, "https_port", options->https_port ? facts->http_port : 0);
    buf_printf(out, ",\"auth_timeout\":%g", (double)clients->auth_timeout_ns / NS_PER_S);
    json_add_u64(out, "max_control_line", clients->max_control_line);
    json_add_u64(out, "max_payload", clients->max_payload);
    json_add_u64(out, "max_pending", clients->max_pending);
    buf_append_lit(out, ",\"cluster\":{");
    write_cluster(out, &options->cluster, clients->cluster, facts->cluster_port);
    if (!options->cluster.is_configured && facts->gateway_port)
        json_add_text(out, "name", clients->cluster);
    buf_append_lit(out, "},\"gateway\":{");
    write_gateway(out, facts, main);
    buf_append_lit(out, "},\"leaf\":{");
    write_leafnodes(out, &options->leafnodes, facts->leaf_port);
    buf_append_lit(out, "},\"mqtt\":{");
    write_mqtt(out, &options->mqtt, clients->mqtt_port);
    buf_append_lit(out, "},\"websocket\":{");
    write_websocket(out, &options->websocket, clients->websocket_port);
    buf_append_char(out, '}');
}

void varz_write_labels(Buf *out, const Options *options) {
    if (options->tags.count)
        json_add_list(out, "tags", options->tags.at, options->tags.count);
    if (options->metadata.count)
        json_add_map(out, "metadata", options->metadata.at, options->metadata.count);
    buf_append_lit(out, ",\"feature_flags\":");
    feature_flags_write(out, options);
}

void varz_write_operators(Buf *out, const OperatorOptions *operators) {
    Arena *arena = arena_new_small();
    if (operators->tokens.count) {
        json_add_list(out, "trusted_operators_jwt", operators->tokens.at, operators->tokens.count);
        json_add_name(out, "trusted_operators_claim");
        buf_append_char(out, '[');
    }
    for (size_t i = 0; i < operators->tokens.count; i++) {
        OperatorClaims claims;
        if (i)
            buf_append_char(out, ',');
        Status status = claims_read_operator(operators->tokens.at[i], arena, NULL, &claims);
        buf_append(out, status == OK ? claims.jwt.payload : LIT("null"));
    }
    if (operators->tokens.count)
        buf_append_char(out, ']');
    arena_free(arena);
}

void varz_write_proxies(Buf *out, const TextList *keys) {
    for (size_t i = 0; i < keys->count; i++) {
        buf_append(out, i ? LIT(",{") : LIT(",\"proxies\":{\"trusted\":[{"));
        json_add_text(out, "key", keys->at[i]);
        buf_append(out, i + 1 < keys->count ? LIT("}") : LIT("}]}"));
    }
}
