#include "auth/auth.h"

#include "auth/callout.h"
#include "auth/credentials_private.h"
#include "auth/jwt_user.h"
#include "auth/nonce.h"
#include "auth/secret.h"
#include "auth/user_names.h"
#include "base/map.h"
#include "io/clock.h"
#include "proto/creds.h"

unsigned auth_connection(Slice name) {
    static const struct {
        const char *name;
        AuthConnection way;
    } known[] = {{"STANDARD", AUTH_STANDARD},
                 {"WEBSOCKET", AUTH_WEBSOCKET},
                 {"LEAFNODE", AUTH_LEAFNODE},
                 {"LEAFNODE_WS", AUTH_LEAFNODE_WEBSOCKET},
                 {"MQTT", AUTH_MQTT},
                 {"MQTT_WS", AUTH_MQTT_WEBSOCKET},
                 {"IN_PROCESS", AUTH_ELSE},
                 {"INPROCESS", AUTH_ELSE},
                 {"S3", AUTH_S3},
                 {"REDIS", AUTH_REDIS}};
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (slice_equal_ignoring_case(name, slice_of_text(known[i].name)))
            return known[i].way;
    return 0;
}

static bool has_own(const Login *login) {
    return login->own.name.len > 0 || login->own.password.len > 0;
}

/* Leafnodes over WebSockets take only the no_auth_user of that listener. */
static const Login *login_of(const Credentials *credentials, unsigned way) {
    const Login *listener = NULL;
    if (way & (AUTH_WEBSOCKET | AUTH_LEAFNODE_WEBSOCKET))
        listener = &credentials->listeners[AUTH_LISTENER_WEBSOCKET];
    else if (way & (AUTH_MQTT | AUTH_MQTT_WEBSOCKET))
        listener = &credentials->listeners[AUTH_LISTENER_MQTT];
    else if (way & AUTH_S3)
        listener = &credentials->listeners[AUTH_LISTENER_S3];
    else if (way & AUTH_REDIS)
        listener = &credentials->listeners[AUTH_LISTENER_REDIS];
    bool overrides = listener && (listener->no_auth_user ||
                                  (has_own(listener) && way != AUTH_LEAFNODE_WEBSOCKET));
    return overrides ? listener : &credentials->top;
}

static bool replaces_table(const Credentials *credentials, const Login *login) {
    return login != &credentials->top && has_own(login);
}

bool auth_is_required(const Credentials *credentials, AuthConnection way) {
    return credentials->is_required || has_own(login_of(credentials, way));
}

bool auth_has_operators(const Credentials *credentials) {
    return credentials->trust != NULL;
}

bool auth_has_callout(const Credentials *credentials) {
    return credentials->callout.issuer.len > 0;
}

bool auth_wants_signatures(const Credentials *credentials) {
    return credentials->keys.len > 0 || credentials->trust != NULL ||
           credentials->proxies.count > 0;
}

/* The configuration decides about clients of accounts that allowed_accounts leaves out. */
static bool is_delegated(const CalloutOptions *callout, const AuthUser *user, unsigned way) {
    enum { GLOBAL_ACCOUNT = 0 };
    for (size_t i = 0; i < callout->delegated_count; i++)
        if (callout->delegated[i] == user->account)
            return true;
    return callout->delegated_count == 0 || user->account == GLOBAL_ACCOUNT ||
           (way & (AUTH_LEAFNODE | AUTH_LEAFNODE_WEBSOCKET));
}

bool auth_needs_callout(const Credentials *credentials, const AuthUser *user, AuthConnection way) {
    const CalloutOptions *callout = &credentials->callout;
    return callout->issuer.len > 0 && !callout_spares(callout, user->name) &&
           is_delegated(callout, user, way);
}

const AuthUser *auth_anonymous(const Credentials *credentials, AuthConnection way) {
    const AuthUser *user = login_of(credentials, way)->no_auth_user;
    if (user && !user->needs_proxy && !auth_needs_callout(credentials, user, way))
        return user;
    return auth_is_required(credentials, way) ? NULL : &credentials->anonymous;
}

bool auth_asks_about_anonymous(const Credentials *credentials, AuthConnection way) {
    const AuthUser *user = login_of(credentials, way)->no_auth_user;
    return user && !user->needs_proxy && !auth_anonymous(credentials, way);
}

const AuthUser *auth_find(const Credentials *credentials, Slice name) {
    const AuthUser *user = map_get(&credentials->users, name);
    return user ? user : map_get(&credentials->keys, name);
}

static bool may_come_by(const AuthUser *user, AuthConnection connection) {
    return user && (user->connections == 0 || (user->connections & connection));
}

/* The user whose name is the certificate's subject, however that is spelled. */
static const AuthUser *find_by_subject(const Credentials *credentials,
                                       const TlsDistinguishedName *subject,
                                       AuthConnection connection, Arena *arena) {
    const AuthUser *in_other_order = NULL;
    Slice text;
    void *value;
    for (size_t i = 0; map_next(&credentials->users, &i, &text, &value);) {
        TlsDistinguishedName name;
        if (!may_come_by(value, connection) || !tls_parse_name(text, arena, &name))
            continue;
        if (tls_name_equal(&name, subject, false))
            return value;
        if (tls_name_equal(&name, subject, true))
            in_other_order = value;
    }
    return in_other_order;
}

const AuthUser *auth_find_certified(const Credentials *credentials, const TlsNames *names,
                                    AuthConnection connection, Arena *arena) {
    const AuthUser *user = NULL;
    for (size_t i = 0; i < names->name_count; i++)
        if (may_come_by(user = auth_find(credentials, names->names[i]), connection))
            return user;
    if (names->has_subject &&
        (user = find_by_subject(credentials, &names->subject, connection, arena)))
        return user;
    for (size_t i = 0; i < names->subject_text_count; i++)
        if (may_come_by(user = auth_find(credentials, names->subject_texts[i]), connection))
            return user;
    return NULL;
}

static bool has_password(const AuthUser *user, Slice secret) {
    return secret_equal(user->password, secret) ||
           (user->prev_password.len && secret_equal(user->prev_password, secret));
}

static AuthVerdict check_secret(const AuthUser *user, Slice secret, const AuthUser **out_user,
                                Slice *out_secret) {
    if (secret_is_hash(user->password)) {
        *out_user = user;
        *out_secret = secret;
        return AUTH_CHECK_HASH;
    }
    if (!has_password(user, secret))
        return AUTH_DENIED;
    *out_user = user;
    return AUTH_GRANTED;
}

Status auth_find_proxy(const Credentials *credentials, Slice nonce, Slice signature,
                       Slice *out_key) {
    if (signature.len == 0 || credentials->proxies.count == 0) {
        *out_key = (Slice){0};
        return OK;
    }
    for (size_t i = 0; i < credentials->proxies.count; i++)
        if (nonce_is_signed(nonce, signature, credentials->proxies.at[i])) {
            *out_key = credentials->proxies.at[i];
            return OK;
        }
    return ERR_DENIED;
}

bool auth_trusts_proxy(const Credentials *credentials, Slice key) {
    for (size_t i = 0; i < credentials->proxies.count; i++)
        if (slice_equal(credentials->proxies.at[i], key))
            return true;
    return false;
}

static bool goes_by_key(const Credentials *credentials, const AuthClaim *claim) {
    return claim->key.len > 0 && credentials->keys.len > 0;
}

bool auth_goes_by_name(const Credentials *credentials, const AuthClaim *claim) {
    return !credentials->trust && credentials->users.len > 0 && !goes_by_key(credentials, claim);
}

/* The user of the table that the claim names, or NULL. Both the exemption from the callout and the
 * login go by it. */
static const AuthUser *find_claimed(const Credentials *credentials, const AuthClaim *claim) {
    const Login *login = login_of(credentials, claim->way);
    if (claim->is_unmapped)
        return NULL;
    if (replaces_table(credentials, login))
        return login->own.name.len == 0 || slice_equal(login->own.name, claim->user) ? &login->own
                                                                                     : NULL;
    if (goes_by_key(credentials, claim))
        return map_get(&credentials->keys, claim->key);
    if (claim->user.len && credentials->users.len > 0)
        return map_get(&credentials->users, claim->user);
    if (login->no_auth_user && claim->user.len == 0 && claim->password.len == 0 &&
        claim->token.len == 0)
        return login->no_auth_user;
    return has_own(login) ? &login->own : NULL;
}

bool auth_has_user(const Credentials *credentials, AuthConnection way, Slice name) {
    const AuthUser *user = find_claimed(credentials, &(AuthClaim){.user = name, .way = way});
    return user && slice_equal(user->name, name);
}

AuthClaim auth_with_defaults(const Credentials *credentials, const AuthClaim *claim) {
    const AuthUser *user = login_of(credentials, claim->way)->no_auth_user;
    AuthClaim whole = *claim;
    if (credentials->trust && !creds_is_token(slice_trim(claim->user_jwt)))
        whole.user_jwt = trust_sentinel(credentials->trust);
    if (user && claim->user.len == 0 && find_claimed(credentials, claim) == user) {
        *(user->has_key ? &whole.key : &whole.user) = user->name;
        whole.password = user->password;
    }
    return whole;
}

/* user: find_claimed. */
static AuthVerdict check_claimed(const Credentials *credentials, const AuthClaim *claim,
                                 const AuthUser *user, const AuthUser **out_user,
                                 Slice *out_secret) {
    const Login *login = login_of(credentials, claim->way);
    if (user == &login->own)
        return check_secret(user, user->name.len ? claim->password : claim->token, out_user,
                            out_secret);
    if (claim->user.len && !goes_by_key(credentials, claim)) {
        if (user->needs_certificate && !claim->is_certified)
            return AUTH_DENIED;
        return check_secret(user, claim->password, out_user, out_secret);
    }
    /* The no_auth_user signs no nonce. */
    if (user != login->no_auth_user && !nonce_is_signed(claim->nonce, claim->signature, user->name))
        return AUTH_DENIED;
    *out_user = user;
    return AUTH_GRANTED;
}

static bool lacks_proxy(const AuthUser *user, const AuthClaim *claim) {
    return user && user->needs_proxy && !claim->is_proxied;
}

bool auth_callout(const Credentials *credentials, Slice issuer, CalloutOptions *out) {
    if (!credentials->trust) {
        *out = credentials->callout;
        return out->issuer.len > 0;
    }
    size_t index;
    const AccountJwt *account = trust_find_account(credentials->trust, issuer, &index);
    if (!account || account->claims.auth_users.count == 0)
        return false;
    const AccountClaims *claims = &account->claims;
    *out = (CalloutOptions){.issuer = claims->jwt.subject,
                            .signing_keys = claims->plain_keys,
                            .account = index,
                            .users = claims->auth_users,
                            .xkey = claims->xkey,
                            .allowed_accounts = claims->allowed_accounts};
    return true;
}

/* With operators, a callout may assign its own account or one of its allowed_accounts. */
static bool may_assign(const CalloutOptions *callout, const UserClaims *user) {
    Slice account = user->issuer_account.len ? user->issuer_account : user->jwt.issuer;
    return slice_equal(account, callout->issuer) || callout_may_assign(callout, account);
}

/* The index of a configured account; SIZE_MAX: there is none. */
static size_t find_account(const CalloutOptions *callout, Slice name) {
    for (size_t i = 0; name.len && i < callout->accounts.count; i++)
        if (slice_equal(callout->accounts.at[i], name))
            return i;
    return SIZE_MAX;
}

const AuthUser *auth_vouched(const Credentials *credentials, const CalloutOptions *callout,
                             const AuthClaim *claim, Slice user_key, Slice *out_missing,
                             Buf *out_why) {
    const TokenClaim shown = {.token = claim->user_jwt,
                              .address = claim->address,
                              .way = claim->way,
                              .is_proxied = claim->is_proxied,
                              .now_s = clock_wall_ns() / NS_PER_S,
                              .is_vouched = true};
    JwtUser *user = NULL;
    Slice account = {0};
    Status status = credentials->trust ? jwt_user_new(credentials->trust, &shown, claim->arena,
                                                      out_why, &account, &user)
                                       : jwt_user_vouched(&shown, callout->issuer, out_why, &user);
    if (status == ERR_NOT_FOUND && callout_may_assign(callout, account))
        *out_missing = account;
    if (status != OK)
        return NULL;
    const char *why = NULL;
    if (!slice_equal(user->claims.jwt.subject, user_key))
        why = "Auth callout violation: the user is not the expected one";
    else if (credentials->trust && !may_assign(callout, &user->claims))
        why = "Auth callout violation: the user's account is not allowed";
    else if (!credentials->trust && lacks_proxy(find_claimed(credentials, claim), claim))
        why = "Proxy connection required";
    else if (!credentials->trust && user->claims.issuer_account.len)
        why = "Error non operator mode account: attempted to use issuer_account";
    if (!credentials->trust && !why) {
        user->user.account = find_account(callout, user->account_name);
        if (user->user.account == SIZE_MAX)
            why = "No valid account for auth callout response";
    }
    if (!why) {
        jwt_user_vouch(user, callout_claimed_name(claim, (Slice){0}),
                       user->user.account == callout->account);
        return &user->user;
    }
    buf_printf(out_why, "%s", why);
    jwt_user_free(user);
    return NULL;
}

static AuthVerdict check_token(const Credentials *credentials, const AuthClaim *claim,
                               const AuthUser **out_user, Slice *out_secret, Buf *out_why) {
    TokenClaim shown = {.token = auth_with_defaults(credentials, claim).user_jwt,
                        .signature = claim->signature,
                        .nonce = claim->nonce,
                        .address = claim->address,
                        .way = claim->way,
                        .is_proxied = claim->is_proxied,
                        .now_s = clock_wall_ns() / NS_PER_S};
    JwtUser *user = NULL;
    Buf why = {0};
    if (shown.token.len == 0)
        return AUTH_DENIED;
    Status status = jwt_user_new(credentials->trust, &shown, claim->arena, &why, out_secret, &user);
    if (status == OK)
        *out_user = &user->user;
    else if (out_why)
        buf_append(out_why, buf_slice(&why));
    buf_done(&why);
    return status == OK                ? AUTH_GRANTED
           : status == ERR_NOT_FOUND   ? AUTH_ASK_ACCOUNT
           : status == ERR_BUSY        ? AUTH_ASK_CALLOUT
           : status == ERR_UNSUPPORTED ? AUTH_PROXY_REQUIRED
                                       : AUTH_DENIED;
}

static AuthVerdict decide(const Credentials *credentials, const AuthClaim *claim,
                          const AuthUser **out_user, Slice *out_secret, Buf *out_why) {
    if (credentials->trust)
        return check_token(credentials, claim, out_user, out_secret, out_why);
    if (!auth_is_required(credentials, claim->way)) {
        *out_user = &credentials->anonymous;
        return AUTH_GRANTED;
    }
    const AuthUser *user = find_claimed(credentials, claim);
    const CalloutOptions *callout = &credentials->callout;
    const bool is_spared =
        callout->issuer.len == 0 || (user && callout_spares(callout, user->name));
    const bool is_local = is_spared || (user && !is_delegated(callout, user, claim->way));
    if (is_local && lacks_proxy(user, claim))
        return AUTH_PROXY_REQUIRED; /* auth_vouched checks this for the callout's users */
    if (is_spared)
        return user ? check_claimed(credentials, claim, user, out_user, out_secret) : AUTH_DENIED;
    if (is_local) {
        AuthVerdict verdict = check_claimed(credentials, claim, user, out_user, out_secret);
        if (verdict != AUTH_DENIED)
            return verdict;
    }
    *out_secret = callout->issuer;
    return AUTH_ASK_CALLOUT;
}

/* Why a claim is denied that has no JWT to blame. */
static const char *explain(const Credentials *credentials, const AuthClaim *claim) {
    if (!claim->user.len && !claim->password.len && !claim->token.len && !claim->key.len &&
        !claim->user_jwt.len)
        return "no credentials were given";
    if (credentials->trust)
        return "no user JWT was given, which an operator requires";
    const AuthUser *user = find_claimed(credentials, claim);
    if (!user)
        return claim->user.len || claim->key.len ? "no such user" : "no user name was given";
    if (user->has_key)
        return "the signature is missing or wrong";
    if (user->needs_certificate && !claim->is_certified)
        return "the user needs its certificate";
    return user->name.len ? "wrong password" : "wrong token";
}

AuthVerdict auth_check(const Credentials *credentials, const AuthClaim *claim,
                       const AuthUser **out_user, Slice *out_secret, Buf *out_why) {
    const AuthVerdict verdict = decide(credentials, claim, out_user, out_secret, out_why);
    if (verdict == AUTH_DENIED && out_why && out_why->len == 0)
        buf_append(out_why, slice_of_text(explain(credentials, claim)));
    return verdict;
}

void auth_release(const AuthUser *user) {
    if (user)
        jwt_user_free(user->token);
}

static const AuthUser *renew(const Credentials *now, const JwtUser *old, Status *out_why) {
    const TokenClaim shown = {.token = old->text,
                              .is_vouched = old->is_vouched,
                              .now_s = clock_wall_ns() / NS_PER_S,
                              .before = old};
    JwtUser *user = NULL;
    Slice account;
    Arena *arena = arena_new_small();
    Buf why = {0};
    if (now->trust)
        *out_why = jwt_user_new(now->trust, &shown, arena, &why, &account, &user);
    else if (old->is_vouched && find_account(&now->callout, old->account_name) != SIZE_MAX)
        *out_why = jwt_user_vouched(&shown, now->callout.issuer, &why, &user);
    if (user && old->is_vouched) {
        user->user.account = old->user.account;
        jwt_user_vouch(user, old->user.name, old->is_beside_callout);
    }
    arena_free(arena);
    buf_done(&why);
    return user ? &user->user : NULL;
}

const AuthUser *auth_same_user(const Credentials *now, const AuthUser *old, AuthConnection way,
                               Status *out_why) {
    const Login *login = login_of(now, way);
    const AuthUser *found = NULL;
    *out_why = ERR_DENIED;
    if (old->token)
        return renew(now, old->token, out_why);
    if (now->trust)
        return NULL;
    if (replaces_table(now, login))
        found = slice_equal(old->name, login->own.name) ? &login->own : NULL;
    else if (old->name.len)
        found = map_get(old->has_key ? &now->keys : &now->users, old->name);
    else if (old->password.len)
        found = has_own(login) ? &login->own : NULL;
    else if (!now->is_required)
        found = &now->anonymous;
    /* A connection does not remember which of two passwords it has shown. */
    bool is_same = may_come_by(found, way) && found->account == old->account &&
                   (old->needs_certificate || !found->needs_certificate) &&
                   has_password(found, old->password) &&
                   (!old->prev_password.len || has_password(found, old->prev_password));
    return is_same ? found : NULL;
}
