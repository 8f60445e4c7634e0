/* The cluster block, and what the command line says of it. */
#include "config/directive.h"

enum { CLUSTER_PORT_DEFAULT = 6222 };

/* Longer ones are cut, as nats-server does. */
#define PING_INTERVAL_NS_MAX (30 * INT64_C(1000000000))

#define ROW(name, kind, member, field)                                                             \
    {name, DIRECTIVE_##kind, offsetof(ClusterOptions, member), 0, 0, NULL, field, 0}
#define READ(name, handler_, member)                                                               \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(ClusterOptions, member), 0, 0, handler_, NULL, 0}
#define OTHER(name, kind) {name, DIRECTIVE_##kind, 0, 0, 0, NULL, NULL, 0}

static DirectiveHandler read_listen, read_cluster_authorization, read_users, read_token,
    read_routes, read_cluster_permissions, read_old_permissions, read_ping_interval;

static const Directive rows[] = {
    ROW("name", TEXT, name, "Cluster.Name"),
    {"listen", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(ClusterOptions, host), 0, 0, read_listen,
     "Cluster.Host", DIRECTIVE_TEXT},
    ROW("host|net", TEXT, host, "Cluster.Host"),
    {"port", DIRECTIVE_INT, offsetof(ClusterOptions, port), -1, 65535, NULL, "Cluster.Port", 0},
    READ("authorization", read_cluster_authorization, user),
    READ("routes", read_routes, routes),
    READ("permissions", read_cluster_permissions, permissions),
    ROW("cluster_advertise|advertise", TEXT, advertise, NULL),
    ROW("no_advertise", BOOL, no_advertise, NULL),
    ROW("connect_retries", INT, connect_retries, NULL),
    ROW("connect_backoff", BOOL, has_backoff, NULL),
    READ("ping_interval", read_ping_interval, ping_interval_ns),
    ROW("ping_max", INT, ping_max, NULL),
    ROW("write_deadline", DURATION, write_deadline_ns, NULL),
    READ("write_timeout", reader_write_timeout, retries_writes),
    READ("compression", read_cluster_compression, compression),
    /* Accounts are spread over a number of connections that is the same everywhere. */
    OTHER("pool_size", HARMLESS),
    OTHER("accounts", HARMLESS),
    READ("tls", read_link_tls, tls),
};

static const Directive authorization_rows[] = {
    ROW("user|username", USER, user, NULL),
    ROW("password|pass", PASSWORD, password, NULL),
    ROW("prev_password", PASSWORD, prev_password, NULL),
    READ("timeout", read_auth_timeout, auth_timeout_s),
    READ("token", read_token, user),
    READ("users", read_users, user),
    READ("permissions|default_permissions|authorization", read_old_permissions, permissions),
};

DirectiveTable options_cluster_table(void) {
    return DIRECTIVE_TABLE(rows);
}

static void read_listen(OptionsReader *reader, const ConfValue *value, void *target) {
    ClusterOptions *cluster = &reader->options->cluster;
    Slice host;
    int64_t port;
    (void)target;
    if (!reader_address(reader, value, &host, &port))
        return;
    cluster->host = host;
    cluster->port = port;
}

/* ---- authorization ---- */

static void read_cluster_authorization(OptionsReader *reader, const ConfValue *value,
                                       void *target) {
    ClusterOptions *cluster = &reader->options->cluster;
    (void)target;
    if (!reader_want(reader, value, CONF_MAP))
        return;
    directives_read(reader, DIRECTIVE_TABLE(authorization_rows), value, cluster);
    reader_check_prev_password(reader, value, cluster->password, cluster->prev_password);
}

static void read_users(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)target;
    reader_fail(reader, value, "Cluster authorization does not allow multiple users");
}

static void read_token(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)target;
    if (!value_asks_nothing(value))
        reader_fail(reader, value, "Cluster authorization does not support tokens");
}

static void read_cluster_permissions(OptionsReader *reader, const ConfValue *value, void *target) {
    PermissionsOptions *permissions = target;
    read_permissions(reader, value, permissions);
    if (permissions->has_responses)
        reader_fail(reader, value, "Cluster permissions do not support dynamic responses");
}

static void read_old_permissions(OptionsReader *reader, const ConfValue *value, void *target) {
    reader_warn(reader, value,
                "invalid use of field \"authorization\": setting \"permissions\" within cluster "
                "authorization block is deprecated");
    read_cluster_permissions(reader, value, target);
}

/* ---- routes ---- */

static bool is_known(const ClusterUrl *urls, size_t count, const ClusterUrl *url) {
    for (size_t i = 0; i < count; i++)
        if (urls[i].port == url->port && slice_equal_ignoring_case(urls[i].host, url->host))
            return true;
    return false;
}

/* at: NULL, or where it stands in the file. */
static bool add_route(OptionsReader *reader, const ConfValue *at, Slice text, ClusterUrl *urls,
                      size_t *count) {
    ServerUrl parts;
    Slice shown;
    if (!reader_url(reader, text, CLUSTER_PORT_DEFAULT, &parts, &shown)) {
        if (at)
            reader_fail(reader, at, "error parsing route url [\"%.*s\"]%s", SLICE_ARG(shown),
                        parts.hint);
        else
            buf_printf(reader->errors, "error parsing route url [\"%.*s\"]%s\n", SLICE_ARG(shown),
                       parts.hint);
        return false;
    }
    const ClusterUrl url = {parts.host, parts.user, parts.password, parts.port};
    if (!is_known(urls, *count, &url))
        urls[(*count)++] = url;
    else if (at)
        reader_warn(reader, at, "invalid use of field \"%.*s\": Duplicate route entry detected",
                    SLICE_ARG(shown));
    return true;
}

static void read_routes(OptionsReader *reader, const ConfValue *value, void *target) {
    ClusterOptions *cluster = &reader->options->cluster;
    TextList texts = {0};
    (void)target;
    if (!reader_texts(reader, value, &texts))
        return;
    ClusterUrl *urls = arena_zalloc(reader->options->arena, (texts.count + 1) * sizeof *urls);
    size_t count = 0;
    for (size_t i = 0; i < texts.count; i++)
        (void)add_route(reader, value, texts.at[i], urls, &count);
    cluster->routes = urls;
    cluster->route_count = count;
}

static void read_ping_interval(OptionsReader *reader, const ConfValue *value, void *target) {
    int64_t *interval_ns = target;
    if (!reader_duration(reader, value, true, interval_ns) || *interval_ns <= PING_INTERVAL_NS_MAX)
        return;
    reader_warn(reader, value,
                "Cluster 'ping_interval' will reset to 30s which is the max for routes");
    *interval_ns = PING_INTERVAL_NS_MAX;
}

void read_cluster(OptionsReader *reader, const ConfValue *value, void *target) {
    ClusterOptions *cluster = target;
    size_t errors_before = reader->errors->len;
    if (value->type != CONF_MAP) {
        reader_fail(reader, value, "Expected map to define cluster, got %s",
                    conf_type_name(value->type));
        return;
    }
    cluster->is_configured = true;
    directives_read(reader, DIRECTIVE_TABLE(rows), value, cluster);
    if (reader->errors->len == errors_before && slice_find(cluster->name, ' ') < cluster->name.len)
        reader_fail(reader, value, "cluster name cannot contain spaces");
}

/* ---- command line ---- */

static Status refuse(Buf *errors, const char *text) {
    buf_printf(errors, "%s\n", text);
    return ERR_SYNTAX;
}

/* "nats://user:password@host:port"; port -1 = any. */
static Status apply_listen(OptionsReader *reader, Slice text) {
    ClusterOptions *cluster = &reader->options->cluster;
    ServerUrl url;
    Slice address;
    (void)reader_url(reader, text, 0, &url, &address); /* for the user: it knows no port -1 */
    if (url.hint[0]) { /* else the port would open without its password */
        buf_printf(reader->errors, "--cluster: error parsing url%s\n", url.hint);
        return ERR_SYNTAX;
    }
    size_t scheme = slice_find_slice(address, LIT("://")), colon = address.len;
    if (scheme < address.len)
        address = slice_from_at(address, scheme + 3);
    for (colon = address.len; colon > 0 && address.ptr[colon - 1] != ':';)
        colon--;
    if (colon == 0)
        return refuse(reader->errors, "--cluster: missing port in address");
    Slice host = slice_first(address, colon - 1);
    if (slice_parse_i64(slice_from_at(address, colon), &cluster->port) != OK ||
        cluster->port < -1 || cluster->port > UINT16_MAX)
        return refuse(reader->errors, "--cluster: the port is no number from -1 to 65535");
    if (url.user.len && !url.has_password)
        return refuse(reader->errors, "expected cluster password to be set");
    if (host.len > 2 && host.ptr[0] == '[' && host.ptr[host.len - 1] == ']')
        host = slice_from(host.ptr + 1, host.len - 2);
    cluster->host = host;
    if (url.user.len) {
        cluster->user = url.user;
        cluster->password = url.password;
    }
    return OK;
}

Status options_apply_cluster_flags(OptionsReader *reader) {
    Options *options = reader->options;
    ClusterOptions *cluster = &options->cluster;
    Slice rest = options->cluster_routes, one;
    if (slice_find(cluster->name, ' ') < cluster->name.len)
        return refuse(reader->errors, "cluster name cannot contain spaces");
    if (options->cluster_listen.len) {
        Status status = apply_listen(reader, options->cluster_listen);
        if (status != OK)
            return status;
    }
    cluster->is_configured = cluster->is_configured || options->cluster_listen.len > 0;
    if (rest.len == 0)
        return OK;
    ClusterUrl *urls = arena_zalloc(options->arena, (rest.len + 1) * sizeof *urls);
    size_t count = 0;
    while (slice_cut(&rest, ',', &one))
        if (slice_trim(one).len && !add_route(reader, NULL, one, urls, &count))
            return ERR_SYNTAX;
    cluster->routes = urls;
    cluster->route_count = count;
    return OK;
}

/* ---- what depends on the rest ---- */

Status options_check_cluster(const Options *options, Buf *out_error) {
    const ClusterOptions *cluster = &options->cluster;
    if (cluster->route_count == 0)
        return OK;
    if (cluster->port == 0)
        buf_append_lit(out_error, "solicited routes require cluster capabilities, e.g. --cluster");
    else if (options->jetstream.is_enabled && options->server_name.len == 0)
        buf_append_lit(out_error, "jetstream cluster requires `server_name` to be set");
    else if (options->jetstream.is_enabled && cluster->name.len == 0)
        buf_append_lit(out_error, "jetstream cluster requires `cluster.name` to be set");
    return out_error->len > 0 ? ERR_SYNTAX : OK;
}
