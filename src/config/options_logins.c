/* The logins of single listeners, and trusted proxies. */
#include "auth/nonce.h"
#include "config/directive.h"
#include "proto/conf_password.h"

static const Directive login_rows[] = {
    {"user|username", DIRECTIVE_USER, offsetof(ListenerLogin, user)},
    {"password|pass", DIRECTIVE_PASSWORD, offsetof(ListenerLogin, password)},
    {"token", DIRECTIVE_PASSWORD, offsetof(ListenerLogin, token)},
    {"timeout", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(ListenerLogin, timeout_s), 0, 0,
     read_auth_timeout},
};

void read_listener_login(OptionsReader *reader, const ConfValue *value, void *target) {
    const ListenerLogin *login = target;
    size_t errors_before = reader->errors->len;
    directives_read(reader, DIRECTIVE_TABLE(login_rows), value, target);
    if (reader->errors->len == errors_before && login->password.len && !login->user.len &&
        !login->token.len)
        reader_fail(reader, value,
                    "a password without a user would let everybody in: add a user, or write token "
                    "in place of password");
}

Status options_check_listener_login(const Options *options, const ListenerLogin *login,
                                    const char *listener, Buf *out_error) {
    const AuthorizationOptions *auth = &options->authorization;
    const bool has_users = auth->users.len > 0 && auth->user.len == 0;
    bool is_known = login->no_auth_user.len == 0;
    for (size_t i = 0; i < auth->users.len; i++)
        is_known = is_known || slice_equal(auth->users.at[i].name, login->no_auth_user);
    if (!is_known && operator_is_set(&options->operators))
        buf_append_lit(out_error, "no_auth_user not compatible with Trusted Operator");
    else if (!is_known)
        buf_printf(
            out_error, "no_auth_user: \"%.*s\" %s", SLICE_ARG(login->no_auth_user),
            has_users
                ? "not present as user or nkey in authorization block or account configuration"
                : "present, but users/nkeys are not defined");
    else if (has_users && (login->user.len || login->token.len))
        buf_printf(out_error, "%s authentication %s not compatible with presence of users/nkeys",
                   listener, login->user.len ? "username" : "token");
    return out_error->len ? ERR_SYNTAX : OK;
}

static void note_lone_password(Options *options, const char *block, Slice user, Slice password) {
    if (password.len > 0 && user.len == 0)
        buf_printf(&options->oddities,
                   "%s has a password but no user: nobody is asked for that password%s\n", block,
                   strcmp(block, "authorization") == 0
                       ? ". Add a user, or write token in place of password"
                       : "");
}

/* Servers prove that they know the hash, so that the password is never sent. */
static void note_hashed_password(Options *options, const char *block, Slice password) {
    if (conf_password_kind(password) == PASSWORD_BCRYPT)
        buf_printf(&options->oddities,
                   "the %s password is a bcrypt hash, which is enough to join: keep it as safe "
                   "as the password\n",
                   block);
}

void options_note_odd_logins(Options *options) {
    const AuthorizationOptions *auth = &options->authorization;
    note_lone_password(options, "authorization", auth->user, auth->password);
    note_lone_password(options, "cluster", options->cluster.user, options->cluster.password);
    note_lone_password(options, "leafnodes", options->leafnodes.user, options->leafnodes.password);
    note_hashed_password(options, "cluster", options->cluster.password);
    note_hashed_password(options, "gateway", options->gateway.link.password);
    if (auth->default_permissions.is_set && (auth->user.len > 0 || auth->token.len > 0))
        buf_append_lit(&options->oddities,
                       "permissions have no effect on a single user or a "
                       "token: write users: [ { user: ..., permissions: ... } ]\n");
}

static const Directive proxy_rows[] = {{"key|public_key", DIRECTIVE_TEXT, 0}};

static void read_trusted(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList *keys = target;
    if (!reader_want(reader, value, CONF_ARRAY))
        return;
    *keys =
        (TextList){arena_alloc(reader->options->arena, (value->list.count + 1) * sizeof(Slice))};
    for (const ConfValue *one = value->list.first; one != NULL; one = one->next) {
        Slice key = {0};
        directives_read(reader, DIRECTIVE_TABLE(proxy_rows), one, &key);
        if (nonce_is_signing_key(key))
            keys->at[keys->count++] = key;
        else if (nkey_looks_secret(key))
            reader_fail(reader, one, "invalid proxy key: this is a seed, not a public key");
        else
            reader_fail(reader, one, "invalid proxy key \"%.*s\"", SLICE_ARG(key));
    }
}

static const Directive proxies_rows[] = {
    {"trusted", DIRECTIVE_WHAT_HANDLER_SAYS, 0, 0, 0, read_trusted}};

void read_proxies(OptionsReader *reader, const ConfValue *value, void *target) {
    directives_read(reader, DIRECTIVE_TABLE(proxies_rows), value, target);
}

void reader_check_prev_password(OptionsReader *reader, const ConfValue *block, Slice password,
                                Slice prev_password) {
    if (prev_password.len && (!password.len || conf_password_kind(password) != PASSWORD_PLAIN ||
                              conf_password_kind(prev_password) != PASSWORD_PLAIN))
        reader_fail(reader, block, "prev_password needs a password, and neither may be a hash");
}
