/* Options of operator mode: the trusted operators and the account resolver. */
#include "auth/claims.h"
#include "config/directive.h"
#include "config/version.h"
#include "proto/creds.h"

#define ROW(name, kind, member)                                                                    \
    {name, DIRECTIVE_##kind, offsetof(ResolverOptions, member), 0, 0, NULL, NULL, 0}

static void add_text(OptionsReader *reader, TextList *list, Slice text) {
    Slice *all = arena_alloc(reader->options->arena, (list->count + 1) * sizeof *all);
    if (list->count)
        memcpy(all, list->at, list->count * sizeof *all);
    all[list->count++] = text;
    list->at = all;
}

/* A token, or the name of a file with one. */
static bool read_token_text(OptionsReader *reader, Slice text, Buf *why, Slice *out_token) {
    Buf file = {0};
    Creds creds;
    if (creds_is_token(text)) {
        *out_token = text;
        return true;
    }
    Slice path = arena_copy(reader->options->arena, text); /* with a zero behind it */
    Status status = reader->source && reader->source->read
                        ? reader->source->read(reader->source->cookie, path.ptr, &file, why)
                        : ERR_IO;
    if (status == OK) {
        status = creds_read(buf_slice(&file), &creds);
        if (status == OK)
            *out_token = arena_copy(reader->options->arena, creds.token);
        else
            buf_printf(why, "there is no token in %s", path.ptr);
    }
    buf_done(&file);
    return status == OK;
}

static void check_version(OptionsReader *reader, const ConfValue *at,
                          const OperatorClaims *claims) {
    static const char *const names[] = {"major", "minor", "update"};
    Slice wanted = claims->server_version, ours = LIT(VERSION_PROTOCOL), part;
    uint64_t want = 0, have = 0;
    for (size_t i = 0; i < 3 && claims->server_version.len && want == have; i++) {
        if (!slice_cut(&wanted, '.', &part) || slice_parse_u64(part, &want) != OK ||
            !slice_cut(&ours, '.', &part) || slice_parse_u64(part, &have) != OK) {
            reader_fail(reader, at,
                        "asserted server version must be of the form <major>.<minor>.<update>");
            return;
        }
        if (want > have)
            reader_fail(reader, at,
                        "operator %.*s expected %s version %llu > server %s version %llu",
                        SLICE_ARG(claims->jwt.subject), names[i], (unsigned long long)want,
                        names[i], (unsigned long long)have);
    }
}

static void read_operator(OptionsReader *reader, const ConfValue *at, Slice text) {
    OperatorOptions *operators = &reader->options->operators;
    OperatorClaims claims = {0};
    Slice token = {0};
    Buf why = {0};
    if (!read_token_text(reader, text, &why, &token) ||
        claims_read_operator(token, reader->options->arena, &why, &claims) != OK) {
        reader_fail(reader, at, "error parsing operator JWT: %s", buf_text(&why));
        buf_done(&why);
        return;
    }
    buf_done(&why);
    add_text(reader, &operators->tokens, token);
    if (!claims.is_strict)
        add_text(reader, &operators->keys, claims.jwt.subject);
    for (size_t i = 0; i < claims.signing_keys.count; i++) {
        add_text(reader, &operators->keys, claims.signing_keys.at[i]);
        if (claims.is_strict)
            add_text(reader, &operators->strict_keys, claims.signing_keys.at[i]);
    }
    check_version(reader, at, &claims);
    if (claims.system_account.len)
        reader->options->system_account = operators->system_account = claims.system_account;
    if (claims.account_server_url.len)
        operators->account_server_url = claims.account_server_url;
}

static bool is_operator_key(const ConfValue *value) {
    const Directive *row = directive_find(options_top_table(), value->key);
    return row && row->handler == read_operator_again;
}

void reader_operators(OptionsReader *reader) {
    const Conf *conf = reader->options->conf;
    for (const ConfValue *value = conf ? conf_root(conf)->list.first : NULL; value != NULL;
         value = value->next) {
        TextList texts = {0};
        if (!is_operator_key(value) || reader_is_left_empty(reader, value) ||
            value_asks_nothing(value))
            continue;
        if (value->type != CONF_STRING && value->type != CONF_ARRAY) {
            reader_fail(reader, value,
                        "error parsing operators: expected a token, a file or a "
                        "list of them, got %s",
                        conf_type_name(value->type));
            continue;
        }
        if (!reader_texts(reader, value, &texts))
            continue;
        for (size_t i = 0; i < texts.count; i++)
            read_operator(reader, value, texts.at[i]);
    }
}

void read_operator_again(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)reader, (void)value, (void)target;
}

void read_trusted_keys(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList *keys = target, texts = {0};
    if (reader_is_left_empty(reader, value) || !reader_texts(reader, value, &texts))
        return;
    for (size_t i = 0; i < texts.count; i++) {
        if (nkey_is_public(texts.at[i], NKEY_OPERATOR))
            add_text(reader, keys, texts.at[i]);
        else if (nkey_looks_secret(texts.at[i]))
            reader_fail(reader, value,
                        "a trust key is a seed, which is to stay secret; the public "
                        "key belongs here");
        else
            reader_fail(reader, value,
                        "trust key \"%.*s\" required to be a valid public operator nkey",
                        SLICE_ARG(texts.at[i]));
    }
    reader->options->operators.has_trusted_keys = texts.count > 0;
}

/* ---- resolver ---- */

static void read_type(OptionsReader *reader, const ConfValue *value, void *target) {
    ResolverKind *kind = target;
    if (!reader_want(reader, value, CONF_STRING))
        return;
    if (slice_equal_ignoring_case(value->text, LIT("full")))
        *kind = RESOLVER_FULL;
    else if (slice_equal_ignoring_case(value->text, LIT("cache")))
        *kind = RESOLVER_CACHE;
    else if (slice_equal_ignoring_case(value->text, LIT("mem")) ||
             slice_equal_ignoring_case(value->text, LIT("memory")))
        *kind = RESOLVER_MEMORY;
    else
        reader_fail(reader, value, "type of a resolver must be \"full\" or \"cache\"");
}

static const Directive resolver_rows[] = {
    {"type", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(ResolverOptions, kind), 0, 0, read_type, NULL,
     0},
    ROW("dir", TEXT, dir),
    ROW("allow_delete", BOOL, allow_delete),
    ROW("hard_delete", BOOL, hard_delete),
    ROW("limit", INT, limit),
    ROW("ttl", DURATION_TEXT, ttl_ns),
    ROW("interval", DURATION_TEXT, interval_ns),
    ROW("timeout", DURATION_TEXT, timeout_ns),
};

/* URL(http://host/path), with quotes or without. */
static bool read_resolver_url(Slice text, Slice *out_url) {
    if (text.len < 5 || !slice_equal_ignoring_case(slice_first(text, 4), LIT("URL(")) ||
        text.ptr[text.len - 1] != ')')
        return false;
    Slice url = slice_trim(slice_from(text.ptr + 4, text.len - 5));
    if (url.len >= 2 && url.ptr[0] == '"' && url.ptr[url.len - 1] == '"')
        url = slice_from(url.ptr + 1, url.len - 2);
    *out_url = url;
    return slice_starts_with(url, LIT("http://")) || slice_starts_with(url, LIT("https://"));
}

static void read_folder(OptionsReader *reader, const ConfValue *value, ResolverOptions *resolver) {
    size_t errors_before = reader->errors->len;
    directives_read(reader, DIRECTIVE_TABLE(resolver_rows), value, resolver);
    if (reader->errors->len > errors_before || resolver->kind == RESOLVER_MEMORY)
        return;
    bool is_full = resolver->kind == RESOLVER_FULL;
    if (resolver->dir.len == 0)
        reader_fail(reader, value, "dir has no value and needs to point to a directory");
    else if (resolver->kind == RESOLVER_NONE)
        reader_fail(reader, value, "a resolver with a dir wants type: full or type: cache");
    else if (is_full && resolver->ttl_ns != 0)
        reader_fail(reader, value, "FULL does not accept ttl");
    else if (!is_full && (resolver->allow_delete || resolver->hard_delete))
        reader_fail(reader, value, "CACHE does not accept allow_delete");
    else if (!is_full && resolver->interval_ns != 0)
        reader_fail(reader, value, "CACHE does not accept sync");
    else if (resolver->limit < 0 || resolver->ttl_ns < 0 || resolver->interval_ns < 0 ||
             resolver->timeout_ns < 0)
        reader_fail(reader, value, "limit, ttl, interval and timeout can not be negative");
}

void read_resolver(OptionsReader *reader, const ConfValue *value, void *target) {
    ResolverOptions *resolver = target;
    bool is_text = value->type == CONF_STRING;
    if (reader_is_left_empty(reader, value))
        return;
    if (value->type == CONF_MAP)
        read_folder(reader, value, resolver);
    else if (is_text && (slice_equal_ignoring_case(value->text, LIT("MEMORY")) ||
                         slice_equal_ignoring_case(value->text, LIT("MEM"))))
        resolver->kind = RESOLVER_MEMORY;
    else if (is_text && read_resolver_url(value->text, &resolver->url))
        resolver->kind = RESOLVER_URL;
    else if (!value_asks_nothing(value))
        reader_fail(reader, value,
                    "error parsing account resolver, should be MEM or  URL(\"url\") or a map "
                    "containing dir and type state=[FULL|CACHE])");
}

void read_preload(OptionsReader *reader, const ConfValue *value, void *target) {
    TextPairs *pairs = target;
    if (!reader_want(reader, value, CONF_MAP) || !reader_pairs(reader, value, pairs))
        return;
    const ConfValue *at = value->list.first;
    for (size_t i = 0; i + 1 < pairs->count; i += 2, at = at->next)
        if (!nkey_is_public(pairs->at[i], NKEY_ACCOUNT) || !creds_is_token(pairs->at[i + 1]))
            reader_fail(reader, at, "invalid account JWT");
}

void read_pinned(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList *keys = target;
    if (!reader_texts(reader, value, keys))
        return;
    for (size_t i = 0; i < keys->count; i++)
        if (!nkey_is_public(keys->at[i], NKEY_ACCOUNT))
            reader_fail(reader, value, "pinned account key is not a valid public account nkey");
    if (keys->count > 0) /* without the system account there is no server */
        add_text(reader, keys, reader->options->system_account);
}

/* ---- what depends on the rest ---- */

/* A user of a signing key may be a bearer by the key's scope, which only its account knows. */
static const char *check_sentinel(const Options *options) {
    UserClaims user;
    if (options->operators.sentinel.len == 0)
        return NULL;
    if (!operator_is_set(&options->operators))
        return "default sentinel requires operators and accounts";
    if (claims_read_user(options->operators.sentinel, options->arena, NULL, &user) != OK)
        return "default sentinel JWT not valid";
    bool may_be_scoped = user.issuer_account.len > 0 && !user.grant.permissions.is_set;
    return user.grant.is_bearer || may_be_scoped ? NULL : "default sentinel must be a bearer token";
}

static void note_leaf_accounts(Options *options) {
    const LeafOptions *leafnodes = &options->leafnodes;
    for (size_t i = 0; i < leafnodes->remote_count; i++)
        if (!nkey_is_public(leafnodes->remotes[i].account_name, NKEY_ACCOUNT))
            buf_printf(&options->oddities,
                       "operator mode requires account nkeys in remotes: no user's messages cross "
                       "leafnode remote %zu until its `account` is the public key of an account\n",
                       i + 1);
    if (leafnodes->account_name.len && !nkey_is_public(leafnodes->account_name, NKEY_ACCOUNT))
        buf_append_lit(&options->oddities,
                       "operator mode requires account nkeys in the authorization of leafnodes: "
                       "set its `account` to the public key of an account\n");
}

void options_note_odd_operator(Options *options) {
    if (options->operators.tls.is_set &&
        slice_equal_ignoring_case(slice_first(options->operators.resolver.url, 5), LIT("http:")))
        buf_append_lit(&options->oddities,
                       "resolver_tls has no effect, and accounts are fetched without TLS: the "
                       "resolver's URL begins with http://, not https://\n");
    if (!operator_is_set(&options->operators))
        return;
    note_leaf_accounts(options);
    if (options->operators.resolver.dir.len &&
        !nkey_is_public(options->system_account, NKEY_ACCOUNT))
        buf_append_lit(&options->oddities,
                       "a full or cache resolver needs a system account, or nobody can push "
                       "accounts: set system_account, here or in the operator's JWT\n");
}

Status options_check_operator(const Options *options, Buf *out_error) {
    const OperatorOptions *operators = &options->operators;
    const char *wrong_sentinel = check_sentinel(options);
    if (wrong_sentinel) {
        buf_printf(out_error, "%s", wrong_sentinel);
        return ERR_SYNTAX;
    }
    if (!operator_is_set(operators)) {
        if (operators->preload.count > 0 || operators->resolver.kind > RESOLVER_MEMORY)
            buf_append_lit(out_error, "accounts of a resolver want an operator that vouches for "
                                      "them: operator or trusted_keys");
        return out_error->len > 0 ? ERR_SYNTAX : OK;
    }
    if (operators->tokens.count > 0 && operators->has_trusted_keys)
        buf_append_lit(out_error, "conflicting options for 'TrustedKeys' and 'TrustedOperators'");
    else if (options->has_accounts)
        buf_append_lit(out_error, "operators do not allow Accounts to be configured directly");
    else if (options->authorization.users.len > 0 && options->authorization.user.len == 0)
        buf_append_lit(out_error, "operators do not allow users to be configured directly");
    else if (options->leafnodes.user_count > 0)
        buf_append_lit(out_error,
                       "operator mode does not allow specifying users in leafnode config: they "
                       "would come in without a JWT. Give each leafnode a credentials file");
    else if (options->no_auth_user.len > 0)
        buf_append_lit(out_error, "no_auth_user not compatible with Trusted Operator");
    else if (operators->tokens.count == 1 && operators->system_account.len > 0 &&
             !slice_equal(operators->system_account, options->system_account))
        buf_append_lit(out_error, "system_account in config and operator JWT must be identical");
    else if (operators->resolver.kind == RESOLVER_NONE && operators->account_server_url.len == 0)
        buf_append_lit(out_error, "operators want a resolver, which says where accounts are: "
                                  "MEMORY, URL(...) or a block with a dir");
    return out_error->len > 0 ? ERR_SYNTAX : OK;
}
