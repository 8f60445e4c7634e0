/* The auth_callout block. */
#include "config/directive.h"

typedef struct CalloutBlock {
    CalloutOptions callout;
    Slice account;
    TextList users, allowed;
} CalloutBlock;

static void read_issuer(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)reader_public_key(reader, value, NKEY_ACCOUNT, "an auth callout issuer", target);
}

static void read_xkey(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)reader_public_key(reader, value, NKEY_CURVE, "an auth callout xkey", target);
}

static const Directive rows[] = {
    {"issuer", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(CalloutBlock, callout.issuer), 0, 0,
     read_issuer, NULL, 0},
    {"account|acc", DIRECTIVE_TEXT, offsetof(CalloutBlock, account), 0, 0, NULL, NULL, 0},
    {"auth_users|users", DIRECTIVE_TEXTS, offsetof(CalloutBlock, users), 0, 0, NULL, NULL, 0},
    {"xkey|key", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(CalloutBlock, callout.xkey), 0, 0, read_xkey,
     NULL, 0},
    {"allowed_accounts", DIRECTIVE_TEXTS, offsetof(CalloutBlock, allowed), 0, 0, NULL, NULL, 0},
};

void read_callout(OptionsReader *reader, const ConfValue *value, void *target) {
    CalloutOptions *callout = target;
    CalloutBlock block = {0};
    size_t errors_before = reader->errors->len;
    directives_read(reader, DIRECTIVE_TABLE(rows), value, &block);
    if (reader->errors->len > errors_before)
        return;
    if (block.callout.issuer.len == 0) {
        reader_fail(reader, value, "Authorization callouts require an issuer to be specified");
        return;
    }
    if (block.users.count == 0) {
        reader_fail(reader, value,
                    "Authorization callouts require authorized users to be specified");
        return;
    }
    *callout = block.callout;
    callout->account =
        block.account.len ? reader_account(reader, block.account) : (size_t)ACCOUNT_GLOBAL;
    callout->users = (ClaimList){block.users.at, block.users.count};
    callout->allowed_accounts = (ClaimList){block.allowed.at, block.allowed.count};
}

static bool is_user(const AuthorizationOptions *auth, Slice name) {
    for (size_t i = 0; i < auth->users.len; i++)
        if (slice_equal(auth->users.at[i].name, name))
            return true;
    return false;
}

static bool is_there(const Options *options, size_t account) {
    return account <= ACCOUNT_SYSTEM || options->accounts.at[account].is_configured;
}

static ClaimList account_names(const Options *options) {
    Slice *names = arena_alloc(options->arena, options->accounts.len * sizeof *names);
    for (size_t i = 0; i < options->accounts.len; i++)
        names[i] = is_there(options, i) ? options->accounts.at[i].name : (Slice){0};
    return (ClaimList){names, options->accounts.len};
}

void check_allowed_accounts(OptionsReader *reader) {
    Options *options = reader->options;
    const ClaimList *names = &options->authorization.callout.allowed_accounts;
    for (size_t i = 0; i < names->count; i++) {
        const size_t account = options_find_account(options, names->at[i]);
        if (account == SIZE_MAX || !is_there(options, account))
            reader_fail(reader, NULL,
                        "auth_callout allowed account \"%.*s\" not found in configured accounts",
                        SLICE_ARG(names->at[i]));
        else if (account == ACCOUNT_GLOBAL)
            buf_append_lit(&options->oddities,
                           "auth_callout: nats-server refuses \"$G\" in allowed_accounts\n");
    }
}

void options_resolve_callout(Options *options) {
    CalloutOptions *callout = &options->authorization.callout;
    const ClaimList *names = &callout->allowed_accounts;
    size_t *delegated = arena_alloc(options->arena, (names->count + 1) * sizeof *delegated);
    for (size_t i = 0; i < names->count; i++)
        delegated[i] = options_find_account(options, names->at[i]);
    callout->delegated = delegated;
    callout->delegated_count = names->count;
    callout->accounts = account_names(options);
    for (size_t i = 0; i < callout->users.count; i++) {
        Slice name =
            nkey_looks_secret(callout->users.at[i]) ? LIT("[REDACTED]") : callout->users.at[i];
        if (!is_user(&options->authorization, callout->users.at[i]))
            buf_printf(&options->oddities,
                       "Authorization callout user \"%.*s\" not valid: auth_users names it, but "
                       "there is no such user\n",
                       SLICE_ARG(name));
    }
}

Status options_check_callout(const Options *options, Buf *out_error) {
    const CalloutOptions *callout = &options->authorization.callout;
    if (callout->issuer.len == 0)
        return OK;
    if (operator_is_set(&options->operators))
        buf_append_lit(out_error, "operators do not allow authorization callouts to be configured "
                                  "directly");
    else if (!is_there(options, callout->account))
        buf_printf(out_error, "auth_callout account \"%.*s\" not found in configured accounts",
                   SLICE_ARG(options->accounts.at[callout->account].name));
    return out_error->len > 0 ? ERR_SYNTAX : OK;
}
