/* The gateway block, which joins clusters into a super-cluster. */
#include "config/directive.h"

enum { GATEWAY_PORT_DEFAULT = 7222 };

#define ROW(name, kind, member, field)                                                             \
    {name, DIRECTIVE_##kind, offsetof(GatewayOptions, member), 0, 0, NULL, field, 0}
#define READ(name, handler_, member)                                                               \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(GatewayOptions, member), 0, 0, handler_, NULL, 0}

static DirectiveHandler read_listen, read_login, refuse_users, refuse_token, refuse_callout,
    read_remotes, read_url, read_urls;

#define PING_INTERVAL_MAX_NS INT64_C(15000000000) /* as in nats-server */

static const Directive rows[] = {
    ROW("name", TEXT, link.name, "Gateway.Name"),
    {"listen", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(GatewayOptions, link.host), 0, 0, read_listen,
     "Gateway.Host", DIRECTIVE_TEXT},
    ROW("host|net", TEXT, link.host, "Gateway.Host"),
    {"port", DIRECTIVE_INT, offsetof(GatewayOptions, link.port), -1, 65535, NULL, "Gateway.Port",
     0},
    ROW("advertise", TEXT, link.advertise, NULL),
    READ("authorization", read_login, link),
    READ("tls", read_link_tls, link.tls),
    READ("gateways", read_remotes, remotes),
    ROW("reject_unknown_cluster|reject_unknown", BOOL, rejects_unknown, NULL),
    ROW("connect_retries", INT, link.connect_retries, NULL),
    ROW("connect_backoff", BOOL, link.has_backoff, NULL),
    ROW("ping_interval", DURATION, link.ping_interval_ns, NULL),
    ROW("ping_max", INT, link.ping_max, NULL),
    ROW("write_deadline", DURATION, link.write_deadline_ns, NULL),
    READ("write_timeout", reader_write_timeout, link.retries_writes),
};

static const Directive login_rows[] = {
    ROW("user|username", USER, link.user, NULL),
    ROW("password|pass", PASSWORD, link.password, NULL),
    READ("timeout", read_auth_timeout, link.auth_timeout_s),
    READ("users", refuse_users, link),
    READ("token", refuse_token, link),
    READ("auth_callout|auth_hook", refuse_callout, link),
    ROW("default_permissions|permissions", IGNORED, link, NULL),
};

static const Directive remote_rows[] = {
    {"name", DIRECTIVE_TEXT, offsetof(GatewayRemote, name), 0, 0, NULL, NULL, 0},
    {"url", DIRECTIVE_WHAT_HANDLER_SAYS, 0, 0, 0, read_url, NULL, 0},
    {"urls", DIRECTIVE_WHAT_HANDLER_SAYS, 0, 0, 0, read_urls, NULL, 0},
    {"tls", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(GatewayRemote, tls), 0, 0, read_remote_tls, NULL,
     0},
};

DirectiveTable options_gateway_table(void) {
    return DIRECTIVE_TABLE(rows);
}

static void read_listen(OptionsReader *reader, const ConfValue *value, void *target) {
    ClusterOptions *link = &reader->options->gateway.link;
    Slice host;
    int64_t port;
    (void)target;
    if (!reader_address(reader, value, &host, &port))
        return;
    link->host = host;
    link->port = port;
}

/* ---- authorization ---- */

static void read_login(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)target;
    directives_read(reader, DIRECTIVE_TABLE(login_rows), value, &reader->options->gateway);
}

static void refuse_users(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)target;
    reader_fail(reader, value, "Gateway authorization does not allow multiple users");
}

static void refuse_token(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)target;
    if (!reader_is_left_empty(reader, value) && !value_asks_nothing(value))
        reader_fail(reader, value, "Gateway authorization does not support tokens");
}

static void refuse_callout(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)target;
    reader_fail(reader, value, "Gateway authorization does not support callouts");
}

/* ---- the other clusters ---- */

static bool has_url(const ClusterUrl *urls, size_t count, const ServerUrl *url) {
    for (size_t i = 0; i < count; i++)
        if (urls[i].port == url->port && slice_equal_ignoring_case(urls[i].host, url->host))
            return true;
    return false;
}

static void add_urls(OptionsReader *reader, const ConfValue *at, TextList texts,
                     GatewayRemote *remote) {
    ClusterUrl *urls =
        arena_alloc(reader->options->arena, (remote->url_count + texts.count + 1) * sizeof *urls);
    for (size_t i = 0; i < remote->url_count; i++)
        urls[i] = remote->urls[i];
    remote->urls = urls;
    for (size_t i = 0; i < texts.count; i++) {
        ServerUrl url;
        Slice shown;
        if (!reader_url(reader, texts.at[i], GATEWAY_PORT_DEFAULT, &url, &shown))
            reader_fail(reader, at, "error parsing gateway url [\"%.*s\"]%s", SLICE_ARG(shown),
                        url.hint);
        else if (has_url(urls, remote->url_count, &url))
            reader_warn(reader, at,
                        "invalid use of field \"%.*s\": Duplicate gateway entry detected",
                        SLICE_ARG(shown));
        else
            urls[remote->url_count++] = (ClusterUrl){url.host, url.user, url.password, url.port};
    }
}

static void read_url(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice text;
    if (reader_text(reader, value, &text))
        add_urls(reader, value, (TextList){.at = &text, .count = 1}, target);
}

static void read_urls(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList texts = {0};
    if (reader_texts(reader, value, &texts))
        add_urls(reader, value, texts, target);
}

static void read_remotes(OptionsReader *reader, const ConfValue *value, void *target) {
    GatewayOptions *gateway = &reader->options->gateway;
    (void)target;
    if (value->type != CONF_ARRAY) {
        reader_fail(reader, value, "Expected gateways field to be an array, got %s",
                    conf_type_name(value->type));
        return;
    }
    GatewayRemote *remotes = arena_zalloc(
        reader->options->arena, (gateway->remote_count + value->list.count + 1) * sizeof *remotes);
    for (size_t i = 0; i < gateway->remote_count; i++) /* the key came in two spellings */
        remotes[i] = gateway->remotes[i];
    gateway->remotes = remotes;
    for (const ConfValue *one = value->list.first; one != NULL; one = one->next) {
        if (one->type == CONF_MAP)
            directives_read(reader, DIRECTIVE_TABLE(remote_rows), one,
                            &remotes[gateway->remote_count++]);
        else
            reader_fail(reader, one, "Expected gateway entry to be a map/struct, got %s",
                        conf_type_name(one->type));
    }
}

/* ---- the block ---- */

void read_gateway(OptionsReader *reader, const ConfValue *value, void *target) {
    GatewayOptions *gateway = target;
    if (reader_is_left_empty(reader, value) || value_asks_nothing(value))
        return;
    if (value->type != CONF_MAP) {
        reader_fail(reader, value, "Expected gateway to be a map, got %s",
                    conf_type_name(value->type));
        return;
    }
    gateway->link.is_configured = true;
    directives_read(reader, DIRECTIVE_TABLE(rows), value, gateway);
    if (slice_find(gateway->link.name, ' ') < gateway->link.name.len)
        reader_fail(reader, value, "gateway name cannot contain spaces");
}

/* It has no port, and no name or only that of its own cluster. */
static bool is_without_effect(const Options *options) {
    const GatewayOptions *gateway = &options->gateway;
    bool is_own = slice_equal(gateway->link.name, options->cluster.name);
    for (size_t i = 0; i < gateway->remote_count; i++)
        is_own = is_own && slice_equal(gateway->remotes[i].name, gateway->link.name);
    return gateway->link.port == 0 && (gateway->link.name.len == 0 || is_own);
}

/* A hub passes a message on to every leafnode that is not of the sender's cluster. Servers with
 * JetStream agree on a name by themselves, unless their level is held back. */
static void note_unnamed_remotes(Options *options) {
    for (size_t i = 0; i < options->leafnodes.remote_count; i++) {
        const LeafRemoteOptions *remote = &options->leafnodes.remotes[i];
        if (remote->cluster_name.len || remote->is_hub || remote->is_disabled)
            continue;
        buf_append_lit(&options->oddities,
                       "a leafnode remote has no cluster_name: if another cluster of this "
                       "super-cluster dials that hub too, messages between the two arrive twice. "
                       "Give all these remotes the same cluster_name\n");
        return;
    }
}

void options_resolve_gateway(Options *options) {
    ClusterOptions *link = &options->gateway.link;

    if (link->ping_interval_ns > PING_INTERVAL_MAX_NS)
        link->ping_interval_ns = PING_INTERVAL_MAX_NS;
    else if (link->ping_interval_ns <= 0)
        link->ping_interval_ns = options->cluster.ping_interval_ns;
    if (link->ping_max <= 0)
        link->ping_max = options->cluster.ping_max;
    link->compression = (Compression){.mode = COMPRESSION_S2_AUTO, .is_configured = true};
    if (link->is_configured && is_without_effect(options))
        vec_push(&options->ignored, LIT("gateway: it has no port"));
    else if (link->port != 0 && options->cluster.name.len == 0)
        options->cluster.name = link->name;
    if (link->port != 0 && (!options->jetstream.is_enabled || options->jetstream.max_cluster_level))
        note_unnamed_remotes(options);
}

Status options_check_gateway(const Options *options, Buf *out_error) {
    const GatewayOptions *gateway = &options->gateway;
    const Slice name = gateway->link.name;

    if (is_without_effect(options))
        return OK;
    if (name.len == 0)
        buf_append_lit(out_error, "gateway has no name");
    else if (gateway->link.port == 0)
        buf_printf(out_error, "gateway \"%.*s\" has no port specified (select -1 for random port)",
                   SLICE_ARG(name));
    else if (!slice_equal(options->cluster.name, name))
        buf_append_lit(out_error, "cluster name conflicts between cluster and gateway definitions");
    for (size_t i = 0; i < gateway->remote_count && out_error->len == 0; i++) {
        const GatewayRemote *remote = &gateway->remotes[i];
        if (remote->name.len == 0)
            buf_printf(out_error, "gateway in the list %zu has no name", i);
        else if (remote->url_count == 0)
            buf_printf(out_error, "gateway \"%.*s\" has no URL", SLICE_ARG(remote->name));
    }
    if (out_error->len == 0 && options->jetstream.is_enabled && options->server_name.len == 0 &&
        gateway_names_others(gateway))
        buf_append_lit(out_error, "jetstream cluster requires `server_name` to be set");
    return out_error->len > 0 ? ERR_SYNTAX : OK;
}
