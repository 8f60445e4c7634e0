#include "config/options.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include <openssl/evp.h>

#include "base/arith.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/sort.h"
#include "bus/import.h"
#include "config/advertise.h"
#include "config/command_line.h"
#include "config/config_dir.h"
#include "config/directive.h"
#include "config/feature_flags.h"
#include "config/import_grants.h"
#include "config/options_elsewhere.h"
#include "io/disk.h"
#include "io/process.h"
#include "io/thread.h"
#include "proto/conf_password.h"
#include "proto/timefmt.h"

enum { CONFIG_FILE_BYTES_MAX = 64 * 1024 * 1024 };

static int64_t default_response_bytes(const Options *options) {
    const uint64_t memory =
        least_nonzero(process_heap_bytes_max(), (uint64_t)options->memory_limit);
    const int64_t least = RESPONSES_BYTES_DEFAULT, most = 8 * least, share = (int64_t)(memory / 16);
    return share < least ? least : share > most ? most : share;
}

static Status read_file(void *cookie, const char *path, Buf *out_text, Buf *out_error) {
    char *text;
    size_t len;
    const uint64_t share =
        ((const ConfSource *)cookie)->bytes_max / 4; /* it is copied on its way to the parser */
    const size_t bytes_max = share < CONFIG_FILE_BYTES_MAX ? (size_t)share : CONFIG_FILE_BYTES_MAX;
    Status status = disk_read_file(path, bytes_max, &text, &len);

    if (status == OK) {
        buf_append_bytes(out_text, text, len);
        explicit_bzero(text, len); /* there may be keys in it */
        mem_free(text);
        return OK;
    }
    if (status == ERR_FULL) {
        buf_printf(out_error, "open %s: larger than %zu bytes", path, bytes_max);
        return status;
    }
    char reason[128];
    const char *known = strerror_r(errno, reason, sizeof reason);
    Buf lower = {0};
    buf_append(&lower, slice_of_text(known));
    if (lower.len > 0 && lower.ptr[0] >= 'A' && lower.ptr[0] <= 'Z')
        lower.ptr[0] = (char)(lower.ptr[0] | 0x20);
    buf_printf(out_error, "open %s: %s", path, buf_text(&lower));
    buf_done(&lower);
    return status;
}

typedef struct FoundFiles {
    const char *pattern; /* of the name */
    VEC(char *) names;
} FoundFiles;

static void note_file(void *cookie, const char *name, bool is_dir) {
    FoundFiles *found = cookie;
    if (!is_dir && fnmatch(found->pattern, name, FNM_PERIOD) == 0)
        vec_push(&found->names, slice_to_text(slice_of_text(name)));
}

static Status find_files(void *cookie, const char *pattern, Buf *out_paths, Buf *out_error) {
    const char *slash = strrchr(pattern, '/');
    Slice folder = slash ? slice_from(pattern, (size_t)(slash - pattern) + 1) : LIT("./");
    FoundFiles found = {.pattern = slash ? slash + 1 : pattern};
    char *path = slice_to_text(folder);
    Status status = disk_list(path, note_file, &found);

    if (status != OK)
        buf_printf(out_error, "open %s: no such directory", path);
    sort_vec(&found.names, compare_text);
    for (size_t i = 0; i < found.names.len; i++) {
        buf_printf(out_paths, "%s%s\n", path, found.names.at[i]);
        mem_free(found.names.at[i]);
    }
    vec_done(&found.names);
    mem_free(path);
    return status;
}

static const char *environment(void *cookie, const char *name) {
    return getenv(name);
}

void options_free(Options *options) {
    if (options == NULL)
        return;
    options_forget_keys(options);
    options_free_tls(options);
    for (size_t i = 0; i < options->accounts.len; i++) {
        vec_done(&options->accounts.at[i].mappings);
        account_options_forget_grants(&options->accounts.at[i]);
    }
    trust_unref(options->trust);
    vec_done(&options->accounts);
    vec_done(&options->authorization.users);
    vec_done(&options->feature_flags);
    vec_done(&options->ignored);
    buf_done(&options->oddities);
    conf_free(options->conf);
    arena_free(options->arena);
    mem_free(options);
}

size_t options_find_account(const Options *options, Slice name) {
    for (size_t i = 0; i < options->accounts.len; i++)
        if (slice_equal(options->accounts.at[i].name, name))
            return i;
    return SIZE_MAX;
}

TextList options_account_names(const Options *options, Arena *arena) {
    Slice *names = arena_alloc(arena, options->accounts.len * sizeof *names);
    for (size_t i = 0; i < options->accounts.len; i++)
        names[i] = options->accounts.at[i].name;
    return (TextList){.at = names, .count = options->accounts.len};
}

/* "sha256:" of the values' JSON and a newline. */
static void make_digest(Options *options, size_t text_len) {
    unsigned char hash[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    Buf json = {0};

    (void)buf_reserve(&json, text_len * 2 + 4096); /* so that it need not move: keys are in it */
    conf_write_json(&json, conf_root(options->conf));
    buf_append_char(&json, '\n');
    if (EVP_Digest(json.ptr, json.len, hash, &len, EVP_sha256(), NULL) == 1) {
        char *to = options->digest;
        to += snprintf(to, sizeof options->digest, "sha256:");
        for (unsigned i = 0; i < len && i < 32; i++)
            to += snprintf(to, 3, "%02x", hash[i]);
    }
    explicit_bzero(json.ptr, json.len);
    buf_done(&json);
}

static Options *options_new(void) {
    Options *options = mem_zalloc(sizeof *options);
    options->arena = arena_new();
    options->logtime = true;
    options->leafnodes.retries_writes = true;
    options->jetstream.max_memory = options->jetstream.max_file = -1;
    options->jetstream.heal_after_ns = 15 * INT64_C(60000000000);
    options->jetstream.scrub_interval_ns = 7 * 24 * INT64_C(3600000000000);
    options->jetstream.cipher = CIPHER_NAME_CHACHA;
    options->jetstream.is_strict = true;
    options->jetstream.dedup = true;
    options->jetstream.clean = true;
    options->jetstream.index_check_bytes = 128 * INT64_C(1024) * 1024;
    options->jetstream.scrub_rate = 20 * 1024 * 1024;
    return options;
}

/* The name of the system account decides what accounts[1] is, wherever it stands in the file. */
static void add_fixed_accounts(OptionsReader *reader, const TextList *known) {
    Options *options = reader->options;

    if (options->system_account.len == 0)
        options->system_account = LIT("$SYS");
    for (const ConfValue *value = options->conf ? conf_root(options->conf)->list.first : NULL;
         value != NULL; value = value->next)
        if ((key_is(value, "system_account") || key_is(value, "system")) &&
            value->type == CONF_STRING && value->text.len > 0)
            options->system_account = value->text;
    (void)reader_account(reader, LIT("$G"));
    /* If a reload has another name, options_compare tells that it waits for a restart. */
    Slice system =
        known ? arena_copy(options->arena, known->at[ACCOUNT_SYSTEM]) : options->system_account;
    /* $G has its index already, and no account of the file may get the one of the system. */
    (void)reader_account(reader, slice_equal(system, LIT("$G")) ? LIT("$SYS") : system);
    for (size_t i = ACCOUNT_SYSTEM + 1; known != NULL && i < known->count; i++)
        (void)reader_account(reader, arena_copy(options->arena, known->at[i]));
}

static void set_default(int64_t *value, int64_t to) {
    if (*value == 0)
        *value = to;
}

/* With TLS, a client gets time for the handshake too. */
static void set_timeouts(Options *options) {
    const double default_s = 2;
    TlsOptions *all[] = {&options->tls,         &options->websocket.tls,
                         &options->mqtt.tls,    &options->leafnodes.tls,
                         &options->cluster.tls, &options->gateway.link.tls,
                         &options->redis.tls};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        if (all[i]->timeout_s == 0)
            all[i]->timeout_s = default_s;
    for (size_t i = 0; i < options->gateway.remote_count; i++)
        if (options->gateway.remotes[i].tls.timeout_s == 0)
            options->gateway.remotes[i].tls.timeout_s = options->gateway.link.tls.timeout_s;
    if (options->authorization.timeout_s == 0)
        options->authorization.timeout_s =
            options->tls.is_set ? options->tls.timeout_s + 1 : default_s;
    if (options->leafnodes.auth_timeout_s == 0)
        options->leafnodes.auth_timeout_s =
            options->leafnodes.tls.is_set ? options->leafnodes.tls.timeout_s + 1 : default_s;
}

static void fill_defaults(Options *options) {
    if (options->host.len == 0)
        options->host = LIT("0.0.0.0");
    if (options->http_host.len == 0)
        options->http_host = options->host;
    if (options->websocket.host.len == 0)
        options->websocket.host = LIT("0.0.0.0");
    if (options->mqtt.host.len == 0)
        options->mqtt.host = LIT("0.0.0.0");
    if (options->leafnodes.host.len == 0)
        options->leafnodes.host = LIT("0.0.0.0");
    if (options->cluster.host.len == 0)
        options->cluster.host = LIT("0.0.0.0");
    if (options->gateway.link.host.len == 0)
        options->gateway.link.host = LIT("0.0.0.0");
    set_default(&options->port, 4222);
    set_default(&options->workers,
                thread_cpu_count() < LIMIT_WORKERS ? thread_cpu_count() : LIMIT_WORKERS);
    set_default(&options->max_connections, 65536);
    set_default(&options->max_control_line, LIMIT_CONTROL_LINE_BYTES);
    set_default(&options->max_payload, 1024 * 1024);
    set_default(&options->max_pending, 64 * 1024 * 1024);
    set_default(&options->max_closed_clients, 10000);
    set_default(&options->max_pending_responses, default_response_bytes(options));
    set_default(&options->ping_interval_ns, 120 * INT64_C(1000000000));
    set_default(&options->ping_max, 2);
    set_default(&options->write_deadline_ns, 10 * INT64_C(1000000000));
    set_default(&options->lame_duck_duration_ns, 120 * INT64_C(1000000000));
    set_default(&options->lame_duck_grace_ns, 10 * INT64_C(1000000000));
    set_timeouts(options);
    options_finish_redis(options);
}

static bool is_plain(Slice secret) {
    return secret.len > 0 && conf_password_kind(secret) == PASSWORD_PLAIN;
}

/* The ways to connect by which a certificate names a user. Over a WebSocket there is a certificate
 * only if that listener asks for one. */
static unsigned mapped_ways(const Options *options) {
    const LeafOptions *leafnodes = &options->leafnodes;
    const TlsOptions *web = &options->websocket.tls;
    bool has_own_users = leafnodes->user.len || leafnodes->key.len || leafnodes->user_count;
    unsigned ways = (options->tls.map ? AUTH_STANDARD : 0) | (web->map ? AUTH_WEBSOCKET : 0);
    if (options->mqtt.port != 0 && options->mqtt.tls.map)
        ways |= AUTH_MQTT | AUTH_MQTT_WEBSOCKET;
    if (options->redis.port != 0 && options->redis.tls.map)
        ways |= AUTH_REDIS;
    if (options->s3.port != 0 && options->s3.tls.map)
        ways |= AUTH_S3;
    if (leafnodes->port != 0 && leafnodes->tls.map && !has_own_users)
        ways |= AUTH_LEAFNODE | AUTH_LEAFNODE_WEBSOCKET;
    if (options->websocket.port == 0 || !(web->verify || web->map))
        ways &= AUTH_STANDARD | AUTH_MQTT | AUTH_REDIS | AUTH_S3 | AUTH_LEAFNODE;
    return ways;
}

/* A user without a password needs a certificate at every listener, as soon as one listener that it
 * may use asks for it. */
static void want_certificates(Options *options) {
    const unsigned mapped = mapped_ways(options);
    for (size_t i = 0; i < options->authorization.users.len; i++) {
        UserOptions *user = &options->authorization.users.at[i];
        bool maps = user->connections ? user->connections & mapped : mapped;
        user->needs_certificate = maps && !user->has_key && user->password.len == 0;
    }
}

/* Users as the credentials know them, JetStream of the global account, what the log should warn of.
 */
static void resolve(Options *options) {
    AuthorizationOptions *auth = &options->authorization;
    size_t system_users = 0, configured = 0;
    bool has_single = auth->user.len > 0;

    for (size_t i = 0; i < auth->users.len; i++) {
        options->has_plain_passwords =
            options->has_plain_passwords || is_plain(auth->users.at[i].password);
        system_users += auth->users.at[i].account == ACCOUNT_SYSTEM;
    }
    options->has_plain_passwords =
        options->has_plain_passwords || is_plain(auth->token) || is_plain(auth->password);
    for (size_t i = 0; i < options->accounts.len; i++)
        configured += i > ACCOUNT_SYSTEM && options->accounts.at[i].is_configured;
    if (configured == 0)
        options->accounts.at[ACCOUNT_GLOBAL].has_jetstream = true;

    if (has_single) {
        UserOptions user = {.name = auth->user,
                            .password = auth->password,
                            .needs_proxy = auth->needs_proxy,
                            .account = ACCOUNT_GLOBAL};
        vec_push(&auth->users, user);
    }
    if (configured == 0 && system_users > 0 && system_users == auth->users.len &&
        !auth->is_configured && auth->token.len == 0 && options->no_auth_user.len == 0) {
        UserOptions user = {.name = LIT(AUTH_IMPLICIT_USER), .account = ACCOUNT_GLOBAL};
        vec_push(&auth->users, user);
        options->no_auth_user = user.name;
    }
    want_certificates(options);
    options_note_s3_logins(options);
    options_note_redis_logins(options);
    options_resolve_callout(options);
    options_note_odd_operator(options);
    options_note_odd_ocsp(options);
    options_note_odd_backup(options);
}

static Status parse_conf(Options *options, Slice file_name, Slice text, const ConfSource *source,
                         Buf *errors, Buf *warnings) {
    options->config_file = arena_copy(options->arena, file_name);
    Status status = conf_parse(file_name, text, source, errors, &options->conf);
    if (status != OK) {
        buf_append_char(errors, '\n');
        return status;
    }
    make_digest(options, text.len);
    config_dir_expand(conf_root(options->conf), options->arena);
    if (conf_root(options->conf)->list.count == 0)
        buf_printf(warnings, "%.*s: config has no values or is empty\n", SLICE_ARG(file_name));
    return OK;
}

/* reader has only its source and its buffers yet. Without a source there is no file. */
static Status build(const CommandLine *line, const TextList *known, Slice file_name, Slice text,
                    OptionsReader reader, Options **out_options) {
    Options *options = reader.options = options_new();
    const ConfSource *source = reader.source;
    Buf *errors = reader.errors;
    size_t errors_before = errors->len;
    Status status =
        source ? parse_conf(options, file_name, text, source, errors, reader.warnings) : OK;

    if (status == OK) {
        reader_operators(&reader);
        add_fixed_accounts(&reader, known);
        if (options->conf != NULL) {
            options_note_odd_texts(options, conf_root(options->conf));
            reader_refuse_account_functions(&reader, conf_root(options->conf));
            directives_read(&reader, options_top_table(), conf_root(options->conf), options);
        }
        check_authorization(&reader);
        check_allowed_accounts(&reader);
        if (errors->len == errors_before)
            check_exports(&reader);
        if (errors->len > errors_before)
            status = ERR_SYNTAX;
    }
    if (status == OK && line != NULL) {
        command_line_apply(line, options);
        status = options_apply_cluster_flags(&reader);
        if (status == OK)
            status = options_apply_tls_flags(options, errors);
    }
    if (status == OK)
        status = check_s3_logins(&reader);
    map_done(&reader.accounts);
    map_done(&reader.users);
    map_done(&reader.keys);
    map64_done(&reader.origins);
    if (status != OK) {
        options_free(options);
        return status;
    }
    fill_defaults(options);
    options_resolve_gateway(options);
    options_resolve_s3(options);
    options_note_odd_logins(options);
    resolve(options);
    options_map_domains(options);
    options_hide_keys(options);
    ConfSource of_process = {&of_process, read_file, environment};
    if (options_read_buckets(&reader, source ? source : &of_process) != OK) {
        options_free(options);
        return ERR_SYNTAX;
    }
    *out_options = options;
    return OK;
}

void options_write_ignored(const Options *options, Buf *out) {
    for (size_t i = 0; i < options->ignored.len; i++)
        buf_printf(out, "Option without effect here: %.*s\n", SLICE_ARG(options->ignored.at[i]));
    for (size_t i = 0; i < options->feature_flags.len; i++)
        if (!feature_flag_is_known(options->feature_flags.at[i].name))
            buf_printf(out, "Unknown feature flag, without effect: %.*s\n",
                       SLICE_ARG(options->feature_flags.at[i].name));
}

Status options_parse(const CommandLine *line, const TextList *known, Slice file_name, Slice text,
                     const ConfSource *source, Buf *out_errors, Buf *out_warnings,
                     Options **out_options) {
    const OptionsReader reader = {.source = source, .errors = out_errors, .warnings = out_warnings};
    return build(line, known, file_name, text, reader, out_options);
}

Status options_parse_for_other_host(Slice file_name, Slice text, const ConfSource *source,
                                    Buf *out_errors, Buf *out_warnings, Options **out_options) {
    const OptionsReader reader = {.source = source,
                                  .errors = out_errors,
                                  .warnings = out_warnings,
                                  .is_for_other_host = true};
    return build(NULL, NULL, file_name, text, reader, out_options);
}

Status options_load(const CommandLine *line, const TextList *known, Buf *out_errors,
                    Buf *out_warnings, Options **out_options) {
    ConfSource source = {&source, read_file, environment, find_files, process_heap_bytes_max() / 2};
    Buf text = {0};

    if (line->config_file.len == 0)
        return options_parse(line, known, (Slice){0}, (Slice){0}, NULL, out_errors, out_warnings,
                             out_options);
    char *path = slice_to_text(line->config_file);
    Status status = read_file(&source, path, &text, out_errors);
    if (status != OK)
        buf_append_char(out_errors, '\n');
    else
        status = options_parse(line, known, line->config_file, buf_slice(&text), &source,
                               out_errors, out_warnings, out_options);
    mem_free(path);
    if (text.len)
        explicit_bzero(text.ptr, text.len);
    buf_done(&text);
    return status;
}

static Status check_names(const Options *options, Buf *error) {
    Slice domain = options->jetstream.domain;
    bool has_user = options->no_auth_user.len == 0;

    for (size_t i = 0; i < options->authorization.users.len; i++)
        has_user =
            has_user || slice_equal(options->authorization.users.at[i].name, options->no_auth_user);
    if (!has_user)
        buf_printf(error,
                   "no_auth_user: \"%.*s\" not present as user or nkey in authorization block or "
                   "account configuration",
                   SLICE_ARG(options->no_auth_user));
    else if (!operator_is_set(&options->operators) &&
             !slice_equal(options->system_account, LIT("$SYS")) &&
             !slice_equal(options->system_account, LIT("$G")) &&
             !options->accounts.at[ACCOUNT_SYSTEM].is_configured)
        buf_printf(error, "error resolving system account: account missing");
    else if (slice_find(options->server_name, ' ') < options->server_name.len)
        buf_printf(error, "server name cannot contain spaces");
    else if (options->jetstream.is_enabled && options->accounts.at[ACCOUNT_SYSTEM].has_jetstream)
        buf_printf(error, "jetstream can not be enabled on the system account");
    if (domain.len > LIMIT_DOMAIN_BYTES && error->len == 0)
        buf_printf(error, "invalid domain name: longer than %d bytes", LIMIT_DOMAIN_BYTES);
    for (size_t i = 0; i < domain.len && error->len == 0; i++)
        if (strchr(" .*>\t", domain.ptr[i]) != NULL)
            buf_printf(error, "invalid domain name: may not contain \".\", \"*\", \">\" or blanks");
    return error->len > 0 ? ERR_SYNTAX : OK;
}

/* How others are to reach this server: known when its ports are, but its form is checked before. */
static Status check_advertised(const Options *options, Buf *out_error) {
    const struct {
        const char *what;
        Slice text;
    } all[] = {
        {"Error setting server INFO with ClientAdvertise value of", options->client_advertise},
        {"Unable to get websocket connect URLs:", options->websocket.advertise},
        {"Error setting server INFO with LeafNode.Advertise value of",
         options->leafnodes.advertise},
        {"Error setting route INFO with Cluster.Advertise value of", options->cluster.advertise},
        {"Error setting gateway INFO with Gateway.Advertise value of",
         options->gateway.link.advertise}};
    Advertised address;
    Buf why = {0};
    for (size_t i = 0; i < sizeof all / sizeof all[0] && out_error->len == 0; i++)
        if (all[i].text.len > 0 && advertise_parse(all[i].text, 0, &why, &address) != OK)
            buf_printf(out_error, "%s %.*s, err=%s", all[i].what, SLICE_ARG(all[i].text),
                       buf_text(&why));
    buf_done(&why);
    return out_error->len > 0 ? ERR_SYNTAX : OK;
}

Status options_check_start(const Options *options, Buf *out_error) {
    if (options->max_payload > options->max_pending)
        buf_printf(out_error, "max_payload (%lld) cannot be higher than max_pending (%lld)",
                   (long long)options->max_payload, (long long)options->max_pending);
    else if (options->max_payload > LIMIT_PAYLOAD_BYTES)
        buf_printf(out_error, "max_payload (%lld) cannot be higher than %d",
                   (long long)options->max_payload, LIMIT_PAYLOAD_BYTES);
    else if (options->port < -1 || options->port > 65535)
        buf_printf(out_error, "port %lld is out of range", (long long)options->port);
    else if (options->http_port < -1 || options->http_port > 65535)
        buf_printf(out_error, "http_port %lld is out of range", (long long)options->http_port);
    else if (options->https_port < -1 || options->https_port > 65535)
        buf_printf(out_error, "https_port %lld is out of range", (long long)options->https_port);
    else if (options->http_port != 0 && options->https_port != 0)
        buf_printf(out_error, "can't specify both HTTP (%lld) and HTTPs (%lld) ports",
                   (long long)options->http_port, (long long)options->https_port);
    else if (options->https_port != 0 && !options->tls.is_set)
        buf_append_lit(out_error, "TLS cert and key required for HTTPS");
    else if (options->accounts.len >= UINT16_MAX)
        buf_printf(out_error, "a server can have %d accounts at most", UINT16_MAX - 1);
    else if (options->workers < 0 || options->workers > LIMIT_WORKERS)
        buf_printf(out_error, "workers must be 1 to %d", LIMIT_WORKERS);
    else if (options->lame_duck_grace_ns >= options->lame_duck_duration_ns) {
        buf_append_lit(out_error, "lame duck grace period (");
        duration_write(out_error, options->lame_duck_grace_ns);
        buf_append_lit(out_error, ") should be strictly lower than lame duck duration (");
        duration_write(out_error, options->lame_duck_duration_ns);
        buf_append_char(out_error, ')');
    } else if (options->ping_interval_ns < 0 || options->websocket.ping_interval_ns < 0) {
        buf_append_lit(out_error, "ping_interval can not be negative");
    } else if (options->write_deadline_ns < 0) {
        buf_append_lit(out_error, "write_deadline can not be negative");
    } else if (check_advertised(options, out_error) == OK &&
               options_check_operator(options, out_error) == OK &&
               options_check_callout(options, out_error) == OK &&
               options_check_websocket(options, out_error) == OK &&
               options_check_mqtt(options, out_error) == OK &&
               options_check_redis(options, out_error) == OK &&
               options_check_s3(options, out_error) == OK &&
               options_check_leafnodes(options, out_error) == OK &&
               options_check_cluster(options, out_error) == OK &&
               options_check_gateway(options, out_error) == OK &&
               options_check_domains(options, out_error) == OK) {
        return check_names(options, out_error);
    }
    return ERR_SYNTAX;
}
