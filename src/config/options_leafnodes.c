/* The leafnodes block. */
#include "config/directive.h"
#include "proto/subject.h"

enum { LEAF_PORT_DEFAULT = 7422 };

#define ROW(T, name, kind, member, field)                                                          \
    {name, DIRECTIVE_##kind, offsetof(T, member), 0, 0, NULL, field, 0}
#define READ(T, name, handler_, member)                                                            \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(T, member), 0, 0, handler_, NULL, 0}

static DirectiveHandler read_listen, read_leaf_authorization, read_leaf_users, read_remotes,
    read_urls, read_denied, read_min_version, read_proxy, read_migrate;

static const Directive rows[] = {
    {"listen", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(LeafOptions, host), 0, 0, read_listen,
     "LeafNode.Host", DIRECTIVE_TEXT},
    ROW(LeafOptions, "host|net", TEXT, host, "LeafNode.Host"),
    {"port", DIRECTIVE_INT, offsetof(LeafOptions, port), -1, 65535, NULL, "LeafNode.Port", 0},
    READ(LeafOptions, "authorization", read_leaf_authorization, user),
    READ(LeafOptions, "remotes", read_remotes, remotes),
    ROW(LeafOptions, "reconnect|reconnect_delay|reconnect_interval", DURATION, reconnect_ns, NULL),
    ROW(LeafOptions, "dial_timeout", DURATION, dial_timeout_ns, NULL),
    ROW(LeafOptions, "advertise|leafnode_advertise", TEXT, advertise, NULL),
    ROW(LeafOptions, "no_advertise", BOOL, no_advertise, NULL),
    READ(LeafOptions, "min_version|minimum_version", read_min_version, min_version),
    READ(LeafOptions, "compression", read_leaf_compression, compression),
    ROW(LeafOptions, "allow_extensions", BOOL, allows_extensions, NULL),
    ROW(LeafOptions, "isolate_leafnode_interest|isolate", BOOL, is_isolated, NULL),
    ROW(LeafOptions, "ping_interval", DURATION, ping_interval_ns, "LeafNode.PingInterval"),
    ROW(LeafOptions, "ping_max", INT, ping_max, "LeafNode.MaxPingsOut"),
    ROW(LeafOptions, "write_deadline", DURATION, write_deadline_ns, NULL),
    READ(LeafOptions, "write_timeout", reader_write_timeout, retries_writes),
    READ(LeafOptions, "tls", read_tls, tls),
};

typedef struct LeafUser {
    UserOptions user;
    Slice account;
} LeafUser;

static const Directive user_rows[] = {
    ROW(LeafUser, "user|username", USER, user.name, NULL),
    ROW(LeafUser, "password|pass", PASSWORD, user.password, NULL),
    ROW(LeafUser, "account", TEXT, account, NULL),
    READ(LeafUser, "nkey", read_user_key, user.name),
    ROW(LeafUser, "proxy_required", BOOL, user.needs_proxy, NULL),
};

static const Directive authorization_rows[] = {
    ROW(LeafOptions, "user|username", USER, user, NULL),
    ROW(LeafOptions, "password|pass", PASSWORD, password, NULL),
    ROW(LeafOptions, "account", TEXT, account_name, NULL),
    READ(LeafOptions, "timeout", read_auth_timeout, auth_timeout_s),
    READ(LeafOptions, "users", read_leaf_users, users),
    READ(LeafOptions, "nkey", read_leaf_key, key),
    ROW(LeafOptions, "proxy_required", BOOL, needs_proxy, NULL),
};

static const Directive remote_rows[] = {
    READ(LeafRemoteOptions, "url|urls", read_urls, urls),
    ROW(LeafRemoteOptions, "account|local", TEXT, account_name, NULL),
    ROW(LeafRemoteOptions, "credentials|creds", TEXT, credentials, NULL),
    READ(LeafRemoteOptions, "nkey|seed", read_remote_seed, seed),
    READ(LeafRemoteOptions, "tls", read_remote_tls, tls),
    READ(LeafRemoteOptions, "proxy", read_proxy, proxy),
    ROW(LeafRemoteOptions, "cluster_name", TEXT, cluster_name, NULL),
    ROW(LeafRemoteOptions, "hub", BOOL, is_hub, NULL),
    READ(LeafRemoteOptions, "deny_imports|deny_import", read_denied, deny_imports),
    READ(LeafRemoteOptions, "deny_exports|deny_export", read_denied, deny_exports),
    ROW(LeafRemoteOptions, "no_randomize|dont_randomize", BOOL, is_in_order, NULL),
    ROW(LeafRemoteOptions, "disabled", BOOL, is_disabled, NULL),
    ROW(LeafRemoteOptions, "ignore_discovered_servers", BOOL, ignores_discovered, NULL),
    ROW(LeafRemoteOptions, "allow_extensions", BOOL, allows_extensions, NULL),
    ROW(LeafRemoteOptions, "isolate_leafnode_interest|isolate", BOOL, is_isolated, NULL),
    ROW(LeafRemoteOptions, "request_isolation", BOOL, asks_isolation, NULL),
    ROW(LeafRemoteOptions, "dial_timeout", DURATION, dial_timeout_ns, NULL),
    ROW(LeafRemoteOptions, "first_info_timeout", DURATION, first_info_timeout_ns, NULL),
    READ(LeafRemoteOptions, "compression", read_leaf_compression, compression),
    ROW(LeafRemoteOptions, "ws_compression|ws_compress|websocket_compress|websocket_compression",
        BOOL, asks_deflate, NULL),
    ROW(LeafRemoteOptions, "ws_no_masking|websocket_no_masking", BOOL, asks_no_masking, NULL),
    READ(LeafRemoteOptions, "jetstream_cluster_migrate|js_cluster_migrate", read_migrate, migrates),
};

DirectiveTable options_leafnodes_table(void) {
    return DIRECTIVE_TABLE(rows);
}

static void read_listen(OptionsReader *reader, const ConfValue *value, void *target) {
    LeafOptions *leafnodes = &reader->options->leafnodes;
    Slice host;
    int64_t port;
    (void)target;
    if (!reader_address(reader, value, &host, &port))
        return;
    leafnodes->host = host;
    leafnodes->port = port;
}

static size_t account_of(OptionsReader *reader, Slice name) {
    return name.len ? reader_account(reader, name) : ACCOUNT_GLOBAL;
}

static void read_leaf_users(OptionsReader *reader, const ConfValue *value, void *target) {
    LeafOptions *leafnodes = &reader->options->leafnodes;
    (void)target;
    if (!reader_want(reader, value, CONF_ARRAY))
        return;
    UserOptions *users =
        arena_zalloc(reader->options->arena, (value->list.count + 1) * sizeof *users);
    size_t count = 0;
    for (const ConfValue *one = value->list.first; one != NULL; one = one->next) {
        LeafUser user = {0};
        if (!reader_want(reader, one, CONF_MAP))
            continue;
        size_t errors_before = reader->errors->len;
        directives_read(reader, DIRECTIVE_TABLE(user_rows), one, &user);
        if (reader->errors->len > errors_before ||
            (user.user.has_key && !reader_check_key_user(reader, one)))
            continue;
        if (user.user.name.len == 0) {
            reader_fail(reader, one, "User entry requires a user");
            continue;
        }
        for (size_t i = 0; i < count; i++)
            if (slice_equal(users[i].name, user.user.name))
                reader_fail(reader, one,
                            "duplicate user \"%.*s\" detected in leafnode authorization",
                            SLICE_ARG(user.user.name));
        user.user.account = account_of(reader, user.account);
        users[count++] = user.user;
    }
    leafnodes->users = users;
    leafnodes->user_count = count;
}

static void read_leaf_authorization(OptionsReader *reader, const ConfValue *value, void *target) {
    LeafOptions *leafnodes = &reader->options->leafnodes;
    (void)target;
    if (!reader_want(reader, value, CONF_MAP))
        return;
    directives_read(reader, DIRECTIVE_TABLE(authorization_rows), value, leafnodes);
    leafnodes->account = account_of(reader, leafnodes->account_name);
    for (size_t i = 0; i < leafnodes->user_count; i++)
        leafnodes->users[i].needs_proxy |= leafnodes->needs_proxy;
    if (leafnodes->user.len && leafnodes->user_count)
        reader_fail(reader, value, "can not have a single user/pass and a users array");
    if (leafnodes->key.len && leafnodes->user_count)
        reader_fail(reader, value, "can not have a single nkey and a users array");
}

/* "2.8.0" or "v2.8.0" and newer. */
static void read_min_version(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice rest, part;
    uint64_t numbers[3] = {0};
    size_t count = 0;
    if (!reader_want(reader, value, CONF_STRING))
        return;
    rest = value->text;
    if (rest.len && rest.ptr[0] == 'v')
        rest = slice_from_at(rest, 1);
    while (count < 3 && slice_cut(&rest, '.', &part) &&
           slice_parse_u64(slice_first(part, slice_find(part, '-')), &numbers[count]) == OK)
        count++;
    if (count < 3)
        reader_fail(reader, value, "invalid leafnode's minimum version: invalid semver");
    else if (numbers[0] < 2 || (numbers[0] == 2 && numbers[1] < 8))
        reader_fail(reader, value, "the minimum version should be at least 2.8.0");
    else
        *(Slice *)target = value->text;
}

/* ---- remotes ---- */

static void read_url(OptionsReader *reader, const ConfValue *at, Slice text, LeafUrl *url) {
    ServerUrl parts;
    Slice shown;
    bool is_whole = reader_url(reader, text, LEAF_PORT_DEFAULT, &parts, &shown);
    bool is_secure_socket = slice_equal_ignoring_case(parts.scheme, LIT("wss"));
    if (!is_whole || parts.scheme.len == 0)
        reader_fail(reader, at, "error parsing leafnode url [\"%.*s\"]%s", SLICE_ARG(shown),
                    parts.hint);
    *url = (LeafUrl){
        .host = parts.host,
        .user = parts.user,
        .password = parts.password,
        .port = parts.port,
        .has_password = parts.has_password,
        .wants_tls = is_secure_socket || slice_equal_ignoring_case(parts.scheme, LIT("tls")),
        .is_websocket = is_secure_socket || slice_equal_ignoring_case(parts.scheme, LIT("ws")),
        .path = parts.path};
}

static void read_urls(OptionsReader *reader, const ConfValue *value, void *target) {
    LeafRemoteOptions *remote = (void *)((char *)target - offsetof(LeafRemoteOptions, urls));
    TextList texts = {0};
    if (!reader_texts(reader, value, &texts))
        return;
    LeafUrl *urls =
        arena_zalloc(reader->options->arena, (remote->url_count + texts.count + 1) * sizeof *urls);
    for (size_t i = 0; i < remote->url_count; i++) /* url beside urls */
        urls[i] = remote->urls[i];
    for (size_t i = 0; i < texts.count; i++)
        read_url(reader, value, texts.at[i], &urls[remote->url_count++]);
    remote->urls = urls;
}

typedef struct ProxyBlock {
    Slice url, user, password;
    int64_t timeout_ns;
} ProxyBlock;

static const Directive proxy_rows[] = {
    ROW(ProxyBlock, "url", TEXT, url, NULL),
    ROW(ProxyBlock, "username", TEXT, user, NULL),
    ROW(ProxyBlock, "password", TEXT, password, NULL),
    ROW(ProxyBlock, "timeout", DURATION, timeout_ns, NULL),
};

static void read_proxy(OptionsReader *reader, const ConfValue *value, void *target) {
    enum { HTTP_PORT = 80 };
    ProxyBlock block = {0};
    ServerUrl url;
    Slice shown;
    directives_read(reader, DIRECTIVE_TABLE(proxy_rows), value, &block);
    if (block.url.len == 0)
        return;
    bool has_host = reader_url(reader, block.url, HTTP_PORT, &url, &shown);
    if (slice_equal_ignoring_case(url.scheme, LIT("https")))
        buf_printf(&reader->options->oddities,
                   "the proxy %.*s is asked for its tunnel without TLS\n", SLICE_ARG(shown));
    else if (!slice_equal_ignoring_case(url.scheme, LIT("http")))
        reader_fail(reader, value, "proxy URL scheme must be http or https, got: %.*s",
                    SLICE_ARG(url.scheme));
    if (!has_host)
        reader_fail(reader, value, "proxy URL must specify a host%s", url.hint);
    if (block.timeout_ns < 0)
        reader_fail(reader, value, "proxy timeout must be >= 0");
    if ((block.user.len == 0) != (block.password.len == 0))
        reader_fail(reader, value,
                    "proxy username and password must both be specified or both be empty");
    reader->remote->proxy = (LeafUrl){.host = url.host,
                                      .port = url.port,
                                      .user = block.user.len ? block.user : url.user,
                                      .password = block.user.len ? block.password : url.password};
    reader->remote->proxy_timeout_ns = block.timeout_ns;
}

/* A flag, or a block. nats-server passes over what else the block has. */
static void read_migrate(OptionsReader *reader, const ConfValue *value, void *target) {
    bool *migrates = target;
    *migrates = value->type == CONF_MAP;
    if (!*migrates) {
        (void)reader_flag(reader, value, migrates);
        return;
    }
    const ConfValue *delay = conf_get(value, LIT("leader_migrate_delay"));
    if (delay)
        (void)reader_duration(reader, delay, true, &reader->remote->migrate_delay_ns);
}

/* target tells which of the two lists. */
static void read_denied(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList texts = {0};
    if (!reader_texts(reader, value, &texts))
        return;
    for (size_t i = 0; i < texts.count; i++)
        if (!subject_is_valid(texts.at[i]))
            reader_fail(reader, value, "subject \"%.*s\" is not a valid subject",
                        SLICE_ARG(texts.at[i]));
    LeafRemoteOptions *remote = reader->remote;
    if ((void *)target == (void *)&remote->deny_imports) {
        remote->deny_imports = texts.at;
        remote->deny_import_count = texts.count;
    } else {
        remote->deny_exports = texts.at;
        remote->deny_export_count = texts.count;
    }
}

static void read_remotes(OptionsReader *reader, const ConfValue *value, void *target) {
    LeafOptions *leafnodes = &reader->options->leafnodes;
    (void)target;
    if (value->type != CONF_ARRAY) {
        reader_fail(reader, value, "Expected remotes field to be an array, got %s",
                    conf_type_name(value->type));
        return;
    }
    LeafRemoteOptions *remotes =
        arena_zalloc(reader->options->arena, (value->list.count + 1) * sizeof *remotes);
    size_t count = 0;
    for (const ConfValue *one = value->list.first; one != NULL; one = one->next) {
        if (one->type != CONF_MAP) {
            reader_fail(reader, one, "Expected remote leafnode entry to be a map/struct, got %s",
                        conf_type_name(one->type));
            continue;
        }
        LeafRemoteOptions *remote = &remotes[count++];
        reader->remote = remote;
        directives_read(reader, DIRECTIVE_TABLE(remote_rows), one, remote);
        reader->remote = NULL;
        remote->account = account_of(reader, remote->account_name);
        if (remote->seed.len && remote->credentials.len)
            reader_fail(reader, one, "Remote leafnode can not have both creds and nkey defined");
        if (slice_find(remote->cluster_name, ' ') < remote->cluster_name.len)
            reader_fail(reader, one, "cluster_name of a remote cannot contain spaces");
        if (remote->url_count == 0)
            reader_fail(reader, one, "remote leafnode entry has no url");
        else if (remote->proxy.host.len && !remote->urls[0].is_websocket)
            buf_append_lit(&reader->options->oddities,
                           "proxy configuration will be ignored: proxy settings only apply to "
                           "WebSocket connections (ws:// or wss://)\n");
    }
    leafnodes->remotes = remotes;
    leafnodes->remote_count = count;
}

void read_leafnodes(OptionsReader *reader, const ConfValue *value, void *target) {
    if (value->type != CONF_MAP) {
        reader_fail(reader, value, "Expected map to define a leafnode, got %s",
                    conf_type_name(value->type));
        return;
    }
    directives_read(reader, DIRECTIVE_TABLE(rows), value, target);
}

/* ---- what depends on the rest ---- */

static bool is_account_known(const Options *options, size_t account) {
    return account <= ACCOUNT_SYSTEM || operator_is_set(&options->operators) ||
           options->accounts.at[account].is_configured;
}

Status options_check_leafnodes(const Options *options, Buf *out_error) {
    const LeafOptions *leafnodes = &options->leafnodes;
    size_t missing = SIZE_MAX;
    const char *where = "authorization";
    if (!is_account_known(options, leafnodes->account))
        missing = leafnodes->account;
    for (size_t i = 0; i < leafnodes->user_count && missing == SIZE_MAX; i++)
        if (!is_account_known(options, leafnodes->users[i].account))
            missing = leafnodes->users[i].account;
    for (size_t i = 0; i < leafnodes->remote_count && missing == SIZE_MAX; i++)
        if (!is_account_known(options, leafnodes->remotes[i].account)) {
            missing = leafnodes->remotes[i].account;
            where = "remote";
        }
    if (missing == SIZE_MAX)
        return OK;
    buf_printf(out_error, "cannot find local account \"%.*s\" specified in leafnode %s",
               SLICE_ARG(options->accounts.at[missing].name), where);
    return ERR_SYNTAX;
}
