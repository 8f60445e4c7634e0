/* The lines that begin a log. Scripts read them: their order and words are nats-server's. */
#include <openssl/evp.h>

#include "base/log.h"
#include "config/version.h"
#include "io/clock.h"
#include "proto/timefmt.h"
#include "server/server_private.h"

static void log_labels(const Options *options) {
    Buf text = {0};

    for (size_t i = 0; i < options->tags.count; i++)
        buf_printf(&text, "%s%.*s", i ? " " : "", SLICE_ARG(options->tags.at[i]));
    if (options->tags.count > 0)
        LOG_INFO("  Tags:    ", "[%s]", buf_text(&text));
    buf_clear(&text);
    for (size_t i = 0; i + 1 < options->metadata.count; i += 2)
        buf_printf(&text, "%s%.*s: %.*s", i ? ", " : "", SLICE_ARG(options->metadata.at[i]),
                   SLICE_ARG(options->metadata.at[i + 1]));
    if (options->metadata.count > 0)
        LOG_INFO("  Metadata:", "%s", buf_text(&text));
    buf_done(&text);
}

static void log_operators(const OperatorOptions *operators) {
    Arena *arena = arena_new_small();
    for (size_t i = 0; i < operators->tokens.count; i++) {
        OperatorClaims claims;
        Buf expires = {0};
        if (claims_read_operator(operators->tokens.at[i], arena, NULL, &claims) != OK)
            continue;
        if (i == 0)
            LOG_INFO("Trusted Operators", "%s", "");
        if (claims.jwt.expires_s)
            time_write(&expires, claims.jwt.expires_s * NS_PER_S);
        else
            buf_append_lit(&expires, "Never");
        LOG_INFO("  System  :", "\"%.*s\"", SLICE_ARG(claims.system_account));
        LOG_INFO("  Operator:", "\"%.*s\"", SLICE_ARG(claims.jwt.name));
        LOG_INFO("  Expires :", "%s", buf_text(&expires));
        buf_done(&expires);
    }
    arena_free(arena);
}

static void warn_of_insecure(const char *links) {
    LOG_WARNING("TLS certificate chain and hostname of solicited",
                "%s will not be verified. DO NOT USE IN PRODUCTION!", links);
}

void server_log_insecure(const Options *options) {
    bool to_hubs = options->leafnodes.tls.is_insecure;
    bool to_gateways = options->gateway.link.tls.is_insecure;

    for (size_t i = 0; i < options->leafnodes.remote_count; i++)
        to_hubs |= options->leafnodes.remotes[i].tls.is_insecure;
    for (size_t i = 0; i < options->gateway.remote_count; i++)
        to_gateways |= options->gateway.remotes[i].tls.is_insecure;
    if (options->cluster.tls.is_insecure)
        warn_of_insecure("routes");
    if (to_gateways)
        warn_of_insecure("gateways");
    if (to_hubs)
        warn_of_insecure("leafnodes");
}

void server_log_ignored(const Options *options) {
    Buf lines = {0};

    options_write_ignored(options, &lines);
    for (Slice rest = buf_slice(&lines), line; rest.len && slice_cut(&rest, '\n', &line);)
        LOG_WARNING("Configuration:", "%.*s", SLICE_ARG(line));
    buf_done(&lines);
}

void server_log_start(const Server *server) {
    const Options *options = server->options;
    char node[SERVER_ID_LEN + 1];

    if (server->line->is_nats_server) {
        LOG_INFO("Starting nats-server", "%s", "");
        LOG_INFO("  Version: ", "%s", VERSION_PROTOCOL);
    } else {
        LOG_INFO("Starting holdwater", "%s", "");
        LOG_INFO("  Version: ", "%s (NATS protocol %s)", VERSION_OURS, VERSION_PROTOCOL);
    }
    LOG_INFO("  Git:     ", "[%s]", version_build());
    if (options->cluster.name.len)
        LOG_INFO("  Cluster: ", "%.*s", SLICE_ARG(options->cluster.name));
    LOG_INFO("  Name:    ", "%.*s", SLICE_ARG(server->facts.name));
    if (options->jetstream.is_enabled) {
        server_peer_id(server->facts.name, node);
        LOG_INFO("  Node:    ", "%s", node);
    }
    LOG_INFO("  ID:      ", "%s", server->keys.id);
    log_labels(options);
    if (options->has_plain_passwords)
        LOG_WARNING("Plaintext passwords detected, use nkeys or bcrypt", "%s", "");
    server_log_insecure(options);
    server_log_ignored(options);
    if (options->config_file.len > 0)
        LOG_INFO("Using configuration file:", "%.*s (%s)", SLICE_ARG(options->config_file),
                 options->digest);
    log_operators(&options->operators);
    if (options->max_payload > 8 * 1024 * 1024)
        LOG_WARNING("Maximum payloads over 8.00 MB are generally discouraged and could lead to "
                    "poor performance",
                    "%s", "");
}

static void log_size(const char *event, int64_t bytes) {
    static const char *const units[] = {"B", "KB", "MB", "GB", "TB", "PB"};
    double shown = (double)bytes;
    size_t unit = 0;

    if (bytes < 0) {
        LOG_INFO(event, "%s", "unlimited");
        return;
    }
    while (shown >= 1024 && unit + 1 < sizeof units / sizeof units[0]) {
        shown /= 1024;
        unit++;
    }
    LOG_INFO(event, "%.2f %s", shown, units[unit]);
}

void server_log_jetstream(const Server *server) {
    const JetStreamOptions *js = &server->jetstream_options;

    LOG_INFO("---------------- JETSTREAM ----------------", "%s", "");
    LOG_INFO("  Strict:         ", "%s", js->limits.is_strict ? "true" : "false");
    log_size("  Max Memory:     ", js->max_memory);
    log_size("  Max Storage:    ", js->max_file);
    LOG_INFO("  Store Directory:", "\"%s\"", js->journal.log.dir);
    if (server->options->jetstream.key.len > 0)
        LOG_INFO("  Encryption:     ", "%.*s", SLICE_ARG(server->options->jetstream.cipher));
    if (js->domain.len > 0)
        LOG_INFO("  Domain:         ", "%.*s", SLICE_ARG(js->domain));
    LOG_INFO("  API Level:      ", "%d", VERSION_API_LEVEL);
    LOG_INFO("-------------------------------------------", "%s", "");
}

void server_log_tls(const Server *server) {
    const Options *options = server->options;
    if (!options->tls.is_set)
        return;
    if (server->client_options.is_tls_optional)
        LOG_INFO("TLS available for client connections", "%s", "");
    else
        LOG_INFO("TLS required for client connections", "%s", "");
    if (options->tls.is_first && options->tls.fallback_ns == 0)
        LOG_WARNING(
            "Clients that are not using \"TLS Handshake First\" option will fail to connect", "%s",
            "");
}
