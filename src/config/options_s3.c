/* The s3 block. No message shows a secret. */
#include "auth/claims.h"
#include "base/hash.h"
#include "config/directive.h"
#include "io/clock.h"
#include "proto/conf_password.h"
#include "proto/grants/bucket_grants.h"
#include "proto/nkey.h"

enum { HEAD_TIMEOUT_S = 10, IDLE_TIMEOUT_S = 60, STALL_TIMEOUT_S = 30, REPLICAS_MAX = 5 };

#define READ(name, handler, member, ...)                                                           \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(S3Options, member), 0, 0, handler, __VA_ARGS__}

static DirectiveHandler read_listen, read_domain, read_keys, read_buckets, read_name, read_timeout,
    read_cors_origins;

static const Directive rows[] = {
    READ("listen", read_listen, host, "S3.Host", DIRECTIVE_TEXT),
    {"host|net", DIRECTIVE_TEXT, offsetof(S3Options, host), 0, 0, NULL, "S3.Host", 0},
    {"port", DIRECTIVE_INT, offsetof(S3Options, port), -1, 65535, NULL, "S3.Port", 0},
    READ("domain", read_domain, domain, NULL),
    READ("keys", read_keys, keys, NULL),
    READ("tls", read_tls, tls, NULL),
    READ("no_auth_user", read_name, no_auth_user, NULL),
    READ("public_account", read_name, public_account, NULL),
    READ("cors_origins", read_cors_origins, cors_origins, NULL),
    {"replicas", DIRECTIVE_INT, offsetof(S3Options, replicas), 1, REPLICAS_MAX, NULL, NULL, 0},
    READ("head_timeout", read_timeout, head_timeout_ns, NULL),
    READ("idle_timeout", read_timeout, idle_timeout_ns, NULL),
    READ("stall_timeout", read_timeout, stall_timeout_ns, NULL),
};

static const Directive key_rows[] = {
    {"id", DIRECTIVE_USER, offsetof(AccessKey, id)},
    {"secret", DIRECTIVE_USER, offsetof(AccessKey, secret)},
    {"user", DIRECTIVE_USER, offsetof(AccessKey, user)},
    {"jwt", DIRECTIVE_USER, offsetof(AccessKey, jwt)},
    {"buckets", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(AccessKey, buckets), 0, 0, read_buckets},
};

DirectiveTable options_s3_table(void) {
    return DIRECTIVE_TABLE(rows);
}

static void note_origin(OptionsReader *reader, const void *field, const ConfValue *value) {
    (void)map64_put(&reader->origins, (uintptr_t)field, (void *)(uintptr_t)value);
}

static const ConfValue *origin_of(const OptionsReader *reader, const void *field) {
    return map64_get(&reader->origins, (uintptr_t)field);
}

void read_s3(OptionsReader *reader, const ConfValue *value, void *target) {
    if (value->type == CONF_MAP)
        directives_read(reader, DIRECTIVE_TABLE(rows), value, target);
    else if (!value_asks_nothing(value))
        reader_fail(reader, value, "Expected s3 to be a map, got %s", conf_type_name(value->type));
}

static void read_listen(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)reader_address(reader, value, target, &reader->options->s3.port);
}

static void read_domain(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice text;
    if (!reader_text(reader, value, &text))
        return;
    char *name = arena_zalloc(reader->options->arena, text.len + 1);
    for (size_t i = 0; i < text.len; i++)
        name[i] =
            (char)(text.ptr[i] >= 'A' && text.ptr[i] <= 'Z' ? text.ptr[i] | 0x20 : text.ptr[i]);
    const Slice domain = slice_from(name, text.len - slice_ends_with(text, LIT(".")));
    if (strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") < text.len || name[0] == '.' ||
        strstr(name, ".."))
        reader_fail(reader, value,
                    "s3: the domain is not a host name; expected one without scheme, port or "
                    "wildcard, such as \"s3.example.com\"");
    else
        *(Slice *)target = domain;
}

static void read_name(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice name;
    if (!reader_text(reader, value, &name))
        return;
    *(Slice *)target = name.len ? name : LIT("");
    note_origin(reader, target, value);
}

/* A browser sends a scheme and a host, never a path. A pattern has one "*" at most. */
static bool is_origin_pattern(Slice text) {
    const Slice host = slice_from_at(text, slice_find_slice(text, LIT("://")) + LIT("://").len);
    const Slice after_star = slice_from_at(text, slice_find(text, '*') + 1);

    return slice_equal(text, LIT("*")) ||
           (host.len > 0 && slice_find(host, '/') == host.len &&
            slice_find(text, ' ') == text.len && slice_find(after_star, '*') == after_star.len);
}

static void read_cors_origins(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList origins = {0};

    if (!reader_texts(reader, value, &origins))
        return;
    for (size_t i = 0; i < origins.count; i++)
        if (!is_origin_pattern(origins.at[i]))
            reader_fail(reader, value,
                        "s3: \"%.*s\" in cors_origins is no origin; expected \"*\", or one without "
                        "a path, such as \"https://app.example.com\"",
                        SLICE_ARG(origins.at[i]));
    reader->options->s3.cors_origins = origins.at;
    reader->options->s3.cors_origin_count = origins.count;
}

static void read_timeout(OptionsReader *reader, const ConfValue *value, void *target) {
    int64_t *timeout_ns = target;
    if (reader_duration(reader, value, true, timeout_ns) && *timeout_ns <= 0)
        reader_fail(reader, value, "s3: %.*s must be longer than 0", SLICE_ARG(value->key));
}

/* A signature's credential is "<id>/<date>/...", in a list with commas. */
static bool is_valid_id(Slice id) {
    for (size_t i = 0; i < id.len; i++)
        if (id.ptr[i] <= ' ' || id.ptr[i] > '~' || id.ptr[i] == '/' || id.ptr[i] == ',')
            return false;
    return true;
}

static void read_buckets(OptionsReader *reader, const ConfValue *value, void *target) {
    Buf grants = {0}, why = {0};

    if (value->type != CONF_MAP || value->list.count == 0) {
        reader_fail(reader, value, "s3: expected buckets such as { photos: rw, logs: r }");
        return;
    }
    for (const ConfValue *one = value->list.first; one != NULL && !why.len; one = one->next)
        if (!bucket_grants_add(&grants, one->key, one->type == CONF_STRING ? one->text : LIT(""),
                               &why))
            reader_fail(reader, one, "s3: %s", buf_text(&why));
    *(Slice *)target = arena_copy(reader->options->arena, buf_slice(&grants));
    buf_done(&grants);
    buf_done(&why);
}

static void read_key(OptionsReader *reader, const ConfValue *value, AccessKey *key) {
    const size_t errors_before = reader->errors->len;

    directives_read(reader, DIRECTIVE_TABLE(key_rows), value, key);
    note_origin(reader, key, value);
    if (reader->errors->len > errors_before)
        return;
    if (key->id.len == 0)
        reader_fail(reader, value, "s3: a key needs an id");
    else if (!is_valid_id(key->id))
        reader_fail(reader, value,
                    "s3: the id of a key must be ASCII, without spaces, slashes or commas");
    else if (key->secret.len == 0)
        reader_fail(reader, value, "s3: key \"%.*s\" needs a secret", SLICE_ARG(key->id));
    else if (conf_password_kind(key->secret) == PASSWORD_BCRYPT)
        reader_fail(reader, value,
                    "s3: the secret of key \"%.*s\" is a hash; signatures need the secret itself",
                    SLICE_ARG(key->id));
}

static void read_keys(OptionsReader *reader, const ConfValue *value, void *target) {
    static const char expected[] =
        "s3: expected keys such as [{ id: BACKUP, secret: $SECRET, user: backup }]";
    S3Options *s3 = &reader->options->s3;

    if (value->type != CONF_ARRAY) {
        reader_fail(reader, value, "%s", expected);
        return;
    }
    s3->keys = arena_zalloc(reader->options->arena, (value->list.count + 1) * sizeof *s3->keys);
    s3->key_count = 0;
    for (const ConfValue *one = value->list.first; one != NULL; one = one->next) {
        if (one->type == CONF_MAP)
            read_key(reader, one, &s3->keys[s3->key_count++]);
        else
            reader_fail(reader, one, "%s", expected);
    }
}

static bool has_user(const OptionsReader *reader, Slice name) {
    return map_get(&reader->users, name) || map_get(&reader->keys, name) ||
           slice_equal(name, reader->options->authorization.user);
}

/* Without any, a key may stand for the clients of the token, or of a server without logins. */
static bool has_application_users(const Options *options) {
    const AuthorizationOptions *auth = &options->authorization;
    for (size_t i = 0; i < auth->users.len; i++)
        if (auth->users.at[i].account != ACCOUNT_SYSTEM)
            return true;
    return auth->user.len > 0;
}

static void check_jwt_key(OptionsReader *reader, const AccessKey *key) {
    const ConfValue *at = origin_of(reader, key);
    UserClaims claims;
    Buf why = {0};

    if (key->jwt.len == 0 || key->user.len > 0)
        reader_fail(reader, at, "s3: with an operator, key \"%.*s\" needs a jwt instead of a user",
                    SLICE_ARG(key->id));
    else if (claims_read_user(slice_trim(key->jwt), reader->options->arena, &why, &claims) != OK)
        reader_fail(reader, at, "s3: the jwt of key \"%.*s\" is not the JWT of a user: %s",
                    SLICE_ARG(key->id), buf_text(&why));
    buf_done(&why);
}

static void check_user_key(OptionsReader *reader, const AccessKey *key) {
    const ConfValue *at = origin_of(reader, key);

    if (key->jwt.len > 0)
        reader_fail(reader, at, "s3: key \"%.*s\" has a jwt, which needs an operator",
                    SLICE_ARG(key->id));
    else if (key->user.len == 0 && has_application_users(reader->options))
        reader_fail(reader, at, "s3: key \"%.*s\" needs a user", SLICE_ARG(key->id));
    else if (nkey_looks_secret(key->user))
        reader_fail(reader, at, "s3: the user of key \"%.*s\" is a seed, not a public key",
                    SLICE_ARG(key->id));
    else if (key->user.len > 0 && !has_user(reader, key->user))
        reader_fail(reader, at, "s3: key \"%.*s\" names the unknown user \"%.*s\"",
                    SLICE_ARG(key->id), SLICE_ARG(key->user));
    else if (has_user(reader, key->id))
        reader_fail(reader, at, "s3: the id of key \"%.*s\" is also the name of a user",
                    SLICE_ARG(key->id));
}

/* With an operator, the account may come from the resolver later. */
static void check_public_account(OptionsReader *reader) {
    const Options *options = reader->options;
    const Slice *name = &options->s3.public_account;
    const bool has_operator = operator_is_set(&options->operators);

    if (name->len == 0 || (has_operator && nkey_is_public(*name, NKEY_ACCOUNT)))
        return;
    for (size_t i = 0; i < options->accounts.len; i++)
        if (slice_equal(options->accounts.at[i].name, *name))
            return;
    reader_fail(reader, origin_of(reader, name), "s3: public_account must be %s",
                has_operator ? "the public key of an account" : "the name of a configured account");
}

Status check_s3_logins(OptionsReader *reader) {
    const S3Options *s3 = &reader->options->s3;
    const bool has_operator = operator_is_set(&reader->options->operators);
    const size_t errors_before = reader->errors->len;
    Map ids = {0};

    for (size_t i = 0; i < s3->key_count; i++) {
        AccessKey *key = &s3->keys[i];
        if (map_put(&ids, key->id, key))
            reader_fail(reader, origin_of(reader, key), "s3: duplicate key \"%.*s\"",
                        SLICE_ARG(key->id));
        else if (has_operator)
            check_jwt_key(reader, key);
        else
            check_user_key(reader, key);
    }
    map_done(&ids);
    check_public_account(reader);
    if (s3->no_auth_user.len > 0 && has_operator)
        reader_fail(reader, origin_of(reader, &s3->no_auth_user),
                    "s3: no_auth_user does not work with an operator");
    else if (s3->no_auth_user.len > 0 && !has_user(reader, s3->no_auth_user))
        reader_fail(reader, origin_of(reader, &s3->no_auth_user),
                    "s3: no_auth_user names the unknown user \"%.*s\"",
                    SLICE_ARG(s3->no_auth_user));
    return reader->errors->len > errors_before ? ERR_SYNTAX : OK;
}

/* NULL: the file has none. */
static const ConfValue *block_of(const Options *options) {
    const ConfValue *value = options->conf ? conf_root(options->conf)->list.first : NULL;
    while (value != NULL && !(key_is(value, "s3") && !value_asks_nothing(value)))
        value = value->next;
    return value;
}

static int64_t timeout_or(int64_t timeout_ns, int64_t default_s) {
    return timeout_ns ? timeout_ns : default_s * NS_PER_S;
}

static bool clients_need_tls(const Options *options) {
    return options->tls.is_set && !options->allow_non_tls;
}

static bool clients_need_certificates(const Options *options) {
    const TlsOptions *tls = &options->tls;
    return tls->map || (clients_need_tls(options) && (tls->verify || tls->pinned_count > 0));
}

static bool has_own_logins(const S3Options *s3) {
    return s3->key_count > 0 || s3->no_auth_user.len > 0;
}

/* A block with logins of its own has chosen plain HTTP, perhaps behind a proxy. That still does not
 * spare other users their certificates. */
static bool refuses_client_logins(const Options *options) {
    return !options->s3.tls.is_set &&
           (clients_need_certificates(options) ||
            (clients_need_tls(options) && !has_own_logins(&options->s3)));
}

static bool inherits_no_auth_user(const Options *options) {
    const AuthorizationOptions *auth = &options->authorization;

    for (size_t i = 0; i < auth->users.len; i++) {
        const UserOptions *user = &auth->users.at[i];
        if (slice_equal(user->name, options->no_auth_user) && user->connections &&
            !(user->connections & AUTH_S3))
            return false;
    }
    return options->no_auth_user.len > 0 && options->s3.no_auth_user.len == 0 &&
           !options->s3.tls.map;
}

static const char *warning_of(const Options *options) {
    const S3Options *s3 = &options->s3;
    const TlsOptions *tls = &options->tls;

    if (s3->refuses_client_logins)
        return has_own_logins(s3) ? NULL
                                  : "The S3 port refuses all requests without a stored key, "
                                    "because the client port "
                                    "requires TLS. Give the s3 block tls or keys.";
    if (inherits_no_auth_user(options))
        return "Unsigned S3 requests read and write with all rights of the server's no_auth_user, "
               "even if there are keys. To limit them, name a no_auth_user in the s3 block.";
    if (clients_need_certificates(options) &&
        (!s3->tls.verify || (tls->map && !s3->tls.map) ||
         (tls->pinned_count > 0 && s3->tls.pinned_count == 0)))
        return "The S3 port admits clients without the certificate that the client port requires. "
               "Give the tls of the s3 block the same verify, verify_and_map and pinned_certs.";
    return NULL;
}

static bool is_open(const Options *options) {
    const AuthorizationOptions *auth = &options->authorization;
    const S3Options *s3 = &options->s3;

    if (s3->port == 0 || s3->refuses_client_logins || s3->tls.verify ||
        operator_is_set(&options->operators))
        return false;
    if (slice_equal(options->no_auth_user, LIT(AUTH_IMPLICIT_USER)) ||
        (auth->users.len == 0 && auth->token.len == 0))
        return !has_own_logins(s3);
    return inherits_no_auth_user(options);
}

/* The order of the keys does not matter. */
static uint64_t digest_keys(const S3Options *s3) {
    uint64_t digest = 0;
    Buf text = {0};

    for (size_t i = 0; i < s3->key_count; i++) {
        const AccessKey *key = &s3->keys[i];
        const Slice fields[] = {key->id, key->secret, key->user, key->jwt, key->buckets};
        buf_clear(&text);
        for (size_t k = 0; k < sizeof fields / sizeof fields[0]; k++) {
            buf_append(&text, fields[k]);
            buf_append_char(&text, '\n');
        }
        digest ^= hash_checksum(text.ptr, text.len);
    }
    buf_done(&text);
    return digest;
}

void options_resolve_s3(Options *options) {
    S3Options *s3 = &options->s3;

    if (s3->port != 0 && s3->host.len == 0)
        s3->host = options->host;
    if (s3->port == 0 && block_of(options))
        buf_append_lit(&options->oddities,
                       "the s3 block has no port, so it has no effect without --s3_port\n");
    s3->head_timeout_ns = timeout_or(s3->head_timeout_ns, HEAD_TIMEOUT_S);
    s3->idle_timeout_ns = timeout_or(s3->idle_timeout_ns, IDLE_TIMEOUT_S);
    s3->stall_timeout_ns = timeout_or(s3->stall_timeout_ns, STALL_TIMEOUT_S);
    s3->hosts = options->console_hosts.at;
    s3->host_count = options->console_hosts.count;
    s3->refuses_client_logins = refuses_client_logins(options);
    s3->warning = warning_of(options);
}

/* That of the no_auth_user, else the only one with JetStream. An operator's accounts are loaded on
 * demand, so none of them is the only one. */
static Slice default_public_account(const Options *options) {
    const AuthorizationOptions *auth = &options->authorization;
    const Slice user =
        options->s3.no_auth_user.len ? options->s3.no_auth_user : options->no_auth_user;
    Slice only = {0};
    size_t count = 0;

    if (operator_is_set(&options->operators))
        return LIT("");
    for (size_t i = 0; user.len && i < auth->users.len; i++)
        if (slice_equal(auth->users.at[i].name, user))
            return options->accounts.at[auth->users.at[i].account].name;
    for (size_t i = 0; i < options->accounts.len; i++) {
        if (options->accounts.at[i].has_jetstream) {
            only = options->accounts.at[i].name;
            count++;
        }
    }
    return count == 1 ? only : LIT("");
}

void options_note_s3_logins(Options *options) {
    if (!options->s3.public_account.ptr)
        options->s3.public_account = default_public_account(options);
    options->s3.is_open = is_open(options);
    options->s3.keys_digest = digest_keys(&options->s3);
}

Status options_check_s3(const Options *options, Buf *out_error) {
    const S3Options *s3 = &options->s3;
    const ConfValue *block = block_of(options);
    const char *fault = NULL;

    if (s3->port == 0)
        return OK;
    if (s3->port < -1 || s3->port > 65535) {
        buf_printf(out_error, "s3_port %lld is out of range", (long long)s3->port);
        return ERR_SYNTAX;
    }
    if (!options->jetstream.is_enabled)
        fault = "the S3 port needs JetStream on this server: add -js, or a jetstream block";
    else if (s3->replicas > 1 && options->cluster.port == 0 && options->gateway.link.port == 0)
        fault = "s3: replicas above 1 need a cluster";
    if (!fault)
        return OK;
    if (block)
        buf_printf(out_error, "%.*s:%u:%u: ", SLICE_ARG(block->file), block->line, block->column);
    buf_append(out_error, slice_of_text(fault));
    return ERR_SYNTAX;
}
