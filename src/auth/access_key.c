#include "auth/access_key.h"

#include "auth/credentials_private.h"
#include "auth/jwt_user.h"
#include "auth/secret.h"
#include "io/clock.h"

static KeyHolder unknown(const char *why) {
    return (KeyHolder){.kind = KEY_UNKNOWN, .why_unknown = why};
}

/* The user of all clients if the server needs no login, except perhaps for the system account. */
static const AuthUser *open_user(const Credentials *credentials) {
    const AuthUser *user = credentials->top.no_auth_user;
    if (!credentials->is_required)
        return &credentials->anonymous;
    return user && slice_equal(user->name, LIT(AUTH_IMPLICIT_USER)) ? user : NULL;
}

/* Whoever lists keys or a no_auth_user for the port has decided who may use it. */
static bool is_open(const Credentials *credentials) {
    return open_user(credentials) && credentials->access_keys.len == 0 &&
           !credentials->listeners[AUTH_LISTENER_S3].no_auth_user;
}

static const AuthUser *token_user(const Credentials *credentials) {
    return credentials->top.own.password.len ? &credentials->top.own : NULL;
}

const AuthUser *access_key_user(const Credentials *credentials, const AccessKey *key) {
    if (key->user.len)
        return auth_find(credentials, key->user);
    return token_user(credentials) ? token_user(credentials) : open_user(credentials);
}

static KeyHolder by_password(const Credentials *credentials, const AuthUser *user) {
    if (user->has_key || user->password.len == 0 || secret_is_hash(user->password))
        return unknown("the server has no plain password for it: add an entry to the keys of s3");
    return (KeyHolder){.kind = KEY_SIGNS,
                       .secret = user->password,
                       .prev_secret = user->prev_password,
                       .user = user,
                       .is_unprotected =
                           user == credentials->top.no_auth_user &&
                           user != credentials->listeners[AUTH_LISTENER_S3].no_auth_user &&
                           slice_equal(user->name, user->password)};
}

KeyHolder access_key_find(const Credentials *credentials, Slice id) {
    const AccessKey *key = map_get(&credentials->access_keys, id);
    if (key)
        return (KeyHolder){.kind = KEY_SIGNS,
                           .secret = key->secret,
                           .user = key->jwt.len ? NULL : access_key_user(credentials, key),
                           .jwt = key->jwt,
                           .buckets = key->buckets,
                           .is_of_s3 = true};
    if (credentials->trust)
        return unknown("with an operator it needs an entry in the keys of s3");
    const AuthUser *user = auth_find(credentials, id);
    if (user)
        return by_password(credentials, user);
    if (token_user(credentials))
        return by_password(credentials, token_user(credentials));
    if (is_open(credentials))
        return (KeyHolder){
            .kind = KEY_OPEN, .user = open_user(credentials), .is_unprotected = true};
    return unknown("no such key or user");
}

bool access_key_is_configured(const Credentials *credentials, Slice id) {
    return map_get(&credentials->access_keys, id) || auth_find(credentials, id);
}

bool access_key_may_be_token(const Credentials *credentials) {
    return token_user(credentials) != NULL;
}

KeyHolder access_key_find_anonymous(const Credentials *credentials) {
    if (is_open(credentials))
        return (KeyHolder){
            .kind = KEY_OPEN, .user = open_user(credentials), .is_unprotected = true};
    const AuthUser *user = credentials->trust ? NULL : auth_anonymous(credentials, AUTH_S3);
    if (!user || user == open_user(credentials))
        return unknown("the request is not signed, and there is no no_auth_user");
    const bool is_of_s3 = user == credentials->listeners[AUTH_LISTENER_S3].no_auth_user;
    return (KeyHolder){
        .kind = KEY_SIGNS, .user = user, .is_of_s3 = is_of_s3, .is_unprotected = !is_of_s3};
}

static AuthVerdict deny(Buf *out_why, const char *why) {
    buf_append(out_why, slice_of_text(why));
    return AUTH_DENIED;
}

#define NO_CALLOUT "an auth callout decides about this user, and cannot serve S3"

static AuthVerdict admit_jwt(const Trust *trust, Slice jwt, const AuthClaim *claim,
                             const AuthUser **out_user, Slice *out_account, Buf *out_why) {
    const TokenClaim shown = {.token = jwt,
                              .address = claim->address,
                              .way = AUTH_S3,
                              .now_s = clock_wall_ns() / NS_PER_S,
                              .is_configured = true};
    JwtUser *user;
    const Status status = jwt_user_new(trust, &shown, claim->arena, out_why, out_account, &user);
    if (status == ERR_BUSY)
        return deny(out_why, NO_CALLOUT);
    if (status != OK)
        return status == ERR_NOT_FOUND ? AUTH_ASK_ACCOUNT : AUTH_DENIED;
    if (user->payload_max == 0) { /* other limits do not apply: an object is no message */
        jwt_user_free(user);
        return deny(out_why, "its limit on payloads is 0");
    }
    *out_user = &user->user;
    return AUTH_GRANTED;
}

AuthVerdict access_key_admit(const Credentials *credentials, const KeyHolder *holder,
                             const AuthClaim *claim, const AuthUser **out_user, Slice *out_account,
                             Buf *out_why) {
    const AuthUser *user = holder->user;
    ASSERT(holder->kind != KEY_UNKNOWN);
    if (!user)
        return admit_jwt(credentials->trust, holder->jwt, claim, out_user, out_account, out_why);
    if (auth_needs_callout(credentials, user, AUTH_S3))
        return deny(out_why, NO_CALLOUT);
    if (user->needs_proxy)
        return deny(out_why, "proxy connection required");
    if (user->connections && !(user->connections & AUTH_S3))
        return deny(out_why, "connection type not allowed");
    *out_user = user;
    return AUTH_GRANTED;
}

AuthVerdict access_key_admit_account(const Credentials *credentials, Slice account, Buf *out_why) {
    const AccountJwt *token;
    size_t index;

    if (!credentials->trust)
        return AUTH_GRANTED;
    const Status status = jwt_account_find(credentials->trust, account, clock_wall_ns() / NS_PER_S,
                                           out_why, &token, &index);
    if (status != OK)
        return status == ERR_NOT_FOUND ? AUTH_ASK_ACCOUNT : AUTH_DENIED;
    return token->claims.payload == 0 ? deny(out_why, "its account's limit on payloads is 0")
                                      : AUTH_GRANTED;
}

bool access_key_account(const Credentials *credentials, const KeyHolder *holder, Arena *arena,
                        size_t *out_index) {
    if (holder->kind == KEY_UNKNOWN)
        return false;
    if (holder->user) {
        *out_index = holder->user->account;
        return true;
    }
    UserClaims claims;
    Buf error = {0};
    const Status status = claims_read_user_again(holder->jwt, arena, &error, &claims);
    buf_done(&error);
    return status == OK &&
           trust_find_account(credentials->trust, jwt_user_account_key(&claims), out_index);
}
