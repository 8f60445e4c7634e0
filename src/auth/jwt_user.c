#include "auth/jwt_user.h"

#include "auth/callout.h"
#include "auth/hours.h"
#include "auth/networks.h"
#include "auth/nonce.h"
#include "auth/template.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"

static Status deny(Buf *why, const char *format, ...) __attribute__((format(printf, 2, 3)));
static Status deny(Buf *why, const char *format, ...) {
    va_list args;
    va_start(args, format);
    buf_vprintf(why, format, args);
    va_end(args);
    return ERR_DENIED;
}

static bool is_revoked(const AccountClaims *account, const Jwt *user) {
    for (size_t i = 0; i < account->revocation_count; i++) {
        const Revocation *one = &account->revocations[i];
        bool is_meant = slice_equal(one->key, user->subject) || slice_equal(one->key, LIT("*"));
        if (is_meant && one->until_s >= user->issued_s)
            return true;
    }
    return false;
}

/* As in nats-server, a user may still log in during the second of its expiry; an account ends when
 * that second begins. */
static Status check_time(const Jwt *jwt, bool is_account, int64_t now_s, Buf *why) {
    const char *whose = is_account ? "Account" : "User";
    if (jwt->expires_s && (is_account ? jwt->expires_s <= now_s : jwt->expires_s < now_s))
        return deny(why, "%s JWT is not valid: claim is expired", whose);
    if (jwt->not_before_s > now_s)
        return deny(why, "%s JWT is not valid: claim is not yet valid", whose);
    return OK;
}

/* A scoped key gives rights; a user of that key must have none of its own. */
static bool has_own_grant(const UserGrant *grant) {
    return grant->permissions.is_set || grant->limits.subs || grant->limits.data ||
           grant->limits.payload || grant->sources.count || grant->hour_count || grant->is_bearer ||
           grant->connections || grant->needs_proxy;
}

static Status apply_scope(const SigningKey *key, const AccountClaims *account, JwtUser *user,
                          Buf *why) {
    UserGrant grant = key->scope;
    grant.ignored = (Slice){0}; /* logged once, for the account */
    if (key->has_bad_hours)
        return deny(why, "The scope of the signing key has times that are not like \"08:00:00\"");
    if (has_own_grant(&user->claims.grant))
        return deny(why,
                    "User JWT is not valid: scoped users require no permissions or limits set");
    if (template_fill(&key->scope.permissions, &user->claims, account, user->arena, why,
                      &grant.permissions) != OK)
        return ERR_DENIED;
    user->claims.grant = grant;
    user->scope_text = arena_copy(user->arena, key->scope_text);
    return OK;
}

static Status check_issuer(const Trust *trust, const AccountJwt *token, JwtUser *user, Buf *why) {
    const AccountClaims *account = &token->claims;
    Slice issuer = user->claims.jwt.issuer;
    if (slice_equal(issuer, account->jwt.subject) && trust_takes_own_key(trust, token))
        return OK;
    for (size_t i = 0; i < account->key_count; i++) {
        const SigningKey *key = &account->keys[i];
        if (slice_equal(issuer, key->key))
            return key->has_scope ? apply_scope(key, account, user, why) : OK;
    }
    return deny(why, "User JWT issuer is not known");
}

static Status check_signature(const TokenClaim *claim, const UserClaims *user, Buf *why) {
    bool is_good = nkey_is_public(user->jwt.subject, NKEY_USER) &&
                   nonce_is_signed(claim->nonce, claim->signature, user->jwt.subject);
    return is_good ? OK : deny(why, "Signature not verified");
}

static Status check_source(const ClaimList *sources, Slice address, Buf *why) {
    for (size_t i = 0; i < sources->count; i++)
        if (!network_is_valid(sources->at[i]))
            return deny(why, "User JWT is not valid: src \"%.*s\" is no network like 10.0.0.0/8",
                        SLICE_ARG(slice_first(sources->at[i], 64)));
    for (size_t i = 0; i < sources->count; i++)
        if (network_has(sources->at[i], address))
            return OK;
    return sources->count == 0 ? OK : deny(why, "Bad src Ip %.*s", SLICE_ARG(address));
}

/* Checks how the user connects; out_left_s: how long it may stay. */
static Status check_coming(const TokenClaim *claim, const UserClaims *user, int64_t *out_left_s,
                           Buf *why) {
    const UserGrant *grant = &user->grant;
    if (grant->needs_proxy && !claim->is_proxied) {
        buf_append_lit(why, "Proxy connection required");
        return ERR_UNSUPPORTED;
    }
    if (grant->connections && !(grant->connections & claim->way))
        return deny(why, "Connection type not allowed");
    if (!grant->is_bearer && !claim->is_vouched && !claim->is_configured &&
        check_signature(claim, user, why) != OK)
        return ERR_DENIED;
    if (check_source(&grant->sources, claim->address, why) != OK)
        return ERR_DENIED;
    Status status = hours_check(grant, claim->now_s, out_left_s);
    if (status == ERR_NOT_FOUND)
        return deny(why, "User JWT is not valid: times_location \"%.*s\" is no known time zone",
                    SLICE_ARG(slice_first(grant->time_zone, 64)));
    if (status != OK)
        return deny(why, "Outside connect times");
    if (grant->ignored.len)
        LOG_WARNING("Part of a user JWT has no effect:",
                    "user=%.*s: the permission \"%.*s\" is no valid subject",
                    SLICE_ARG(user->jwt.subject), SLICE_ARG(grant->ignored));
    return OK;
}

static int64_t lower_limit(int64_t a, int64_t b) {
    return a < 0 ? b : b < 0 || a < b ? a : b;
}

/* Callout services leave out the limits that they do not mean to set, which reads as 0. */
static void lift_unset_limits(UserLimits *limits) {
    limits->subs = limits->subs ? limits->subs : -1;
    limits->payload = limits->payload ? limits->payload : -1;
}

static void set_end(JwtUser *user, int64_t end_s, bool is_account) {
    if (end_s > 0 && (user->until_s == 0 || end_s < user->until_s)) {
        user->until_s = end_s;
        user->is_account_ending = is_account;
    }
}

static Status fill_user(JwtUser *user, const AccountJwt *account, size_t index, Buf *why) {
    const AccountClaims *claims = &account->claims;
    const UserGrant *grant = &user->claims.grant;
    const PermissionsOptions *permissions =
        grant->permissions.is_set ? &grant->permissions : &claims->default_permissions;

    user->user.name = user->claims.jwt.subject;
    user->user.has_key = true;
    user->user.account = index;
    user->user.connections = grant->connections;
    user->user.token = user;
    user->account_name = arena_copy(user->arena, claims->jwt.name);
    user->payload_max = lower_limit(grant->limits.payload, claims->payload);
    user->subs_max = lower_limit(grant->limits.subs, claims->subs);
    set_end(user, user->claims.jwt.expires_s, false);
    set_end(user, claims->jwt.expires_s, true);
    if (!permissions->is_set)
        return OK;
    Status status = permissions_new(permissions, why, &user->user.permissions);
    return status == OK ? OK : ERR_DENIED;
}

/* Each change of any account checks all connections again, which cannot wait for signatures. */
static Status read_claims(const TokenClaim *claim, JwtUser *user, Buf *why) {
    if (claim->before && slice_equal(claim->before->text, user->text))
        return claims_read_user_again(user->text, user->arena, why, &user->claims);
    return claims_read_user(user->text, user->arena, why, &user->claims);
}

Slice jwt_user_account_key(const UserClaims *claims) {
    return claims->issuer_account.len ? claims->issuer_account : claims->jwt.issuer;
}

Status jwt_account_find(const Trust *trust, Slice key, int64_t now_s, Buf *out_why,
                        const AccountJwt **out_account, size_t *out_index) {
    const AccountJwt *account = trust_find_account(trust, key, out_index);
    if (!account)
        buf_append_lit(out_why, "Account is not known: push its JWT, or check the resolver");
    if (!account || check_time(&account->claims.jwt, true, now_s, out_why) != OK)
        return ERR_NOT_FOUND;
    if (!trust_has_issuer(trust, account->claims.jwt.issuer)) {
        buf_append_lit(out_why, "Account JWT not signed by trusted operator");
        return ERR_DENIED;
    }
    *out_account = account;
    return OK;
}

/* In steps, each of which may refuse. */
static Status make(const Trust *trust, const TokenClaim *claim, Arena *arena, Buf *why,
                   Slice *out_account, JwtUser *user) {
    size_t index;
    int64_t left_s = INT64_MAX;
    Status status = read_claims(claim, user, why);
    if (status != OK)
        return status;
    const UserClaims *claims = &user->claims;
    Slice key = jwt_user_account_key(claims);
    if (!nkey_is_public(key, NKEY_ACCOUNT))
        return deny(why, "User JWT was issued by no account");
    if (claim->before && trust_is_configured(trust) && !trust_find_account(trust, key, &index))
        return deny(why, "Account was removed from the configuration");
    const AccountJwt *account;
    status = jwt_account_find(trust, key, claim->now_s, why, &account, &index);
    if (status == ERR_NOT_FOUND)
        *out_account = arena_copy(arena, key);
    if (status != OK)
        return status;
    if (check_issuer(trust, account, user, why) != OK ||
        check_time(&claims->jwt, false, claim->now_s, why) != OK)
        return ERR_DENIED;
    if (is_revoked(&account->claims, &claims->jwt)) {
        buf_append_lit(why, "User authentication revoked");
        return ERR_CLOSED;
    }
    if (claim->before && !slice_equal(claim->before->scope_text, user->scope_text))
        return ERR_EXISTS; /* only a new login shows whether it may come from where it is */
    if (claims->grant.is_bearer && account->claims.no_bearers)
        return deny(why, "Account does not allow bearer tokens");
    if (claim->before)
        user->hours_end_s = claim->before->hours_end_s;
    else if ((status = check_coming(claim, claims, &left_s, why)) != OK)
        return status;
    else if (left_s < INT64_MAX)
        user->hours_end_s = claim->now_s + left_s;
    set_end(user, user->hours_end_s, false);
    if (account->claims.auth_users.count && !claim->is_vouched && !claim->before &&
        !claim_list_has(&account->claims.auth_users, claims->jwt.subject)) {
        *out_account = arena_copy(arena, key);
        return ERR_BUSY;
    }
    if (claim->is_vouched)
        lift_unset_limits(&user->claims.grant.limits);
    status = fill_user(user, account, index, why);
    if (status == OK && claim_list_has(&account->claims.auth_users, claims->jwt.subject))
        callout_guard(&user->user.permissions, false);
    return status;
}

static Status vouch(const TokenClaim *claim, Slice key, Buf *why, JwtUser *user) {
    int64_t left_s = INT64_MAX;
    Status status = read_claims(claim, user, why);
    if (status != OK)
        return status;
    const UserClaims *claims = &user->claims;
    if (!slice_equal(claims->jwt.issuer, key))
        return deny(why, "User JWT issuer is not known");
    if (check_time(&claims->jwt, false, claim->now_s, why) != OK)
        return ERR_DENIED;
    if (claim->before)
        user->hours_end_s = claim->before->hours_end_s;
    else if (check_coming(claim, claims, &left_s, why) != OK)
        return ERR_DENIED;
    else if (left_s < INT64_MAX)
        user->hours_end_s = claim->now_s + left_s;
    set_end(user, claims->jwt.expires_s, false);
    set_end(user, user->hours_end_s, false);
    lift_unset_limits(&user->claims.grant.limits);
    user->user.token = user;
    user->user.connections = claims->grant.connections;
    user->account_name = claims->jwt.audience;
    user->payload_max = claims->grant.limits.payload;
    user->subs_max = claims->grant.limits.subs;
    if (!claims->grant.permissions.is_set)
        return OK;
    status = permissions_new(&claims->grant.permissions, why, &user->user.permissions);
    return status == OK ? OK : ERR_DENIED;
}

static JwtUser *user_of(const TokenClaim *claim) {
    JwtUser *user = mem_zalloc(sizeof *user);
    user->arena = arena_new_small();
    user->text = arena_copy(user->arena, slice_trim(claim->token));
    return user;
}

static Status give(Status status, JwtUser *user, JwtUser **out_user) {
    if (status == OK)
        *out_user = user;
    else
        jwt_user_free(user);
    return status;
}

Status jwt_user_new(const Trust *trust, const TokenClaim *claim, Arena *arena, Buf *out_why,
                    Slice *out_account, JwtUser **out_user) {
    JwtUser *user = user_of(claim);
    const Status status = make(trust, claim, arena, out_why, out_account, user);
    const UserClaims *claims = &user->claims;
    if (status != OK && out_why->len && nkey_is_public(jwt_user_account_key(claims), NKEY_ACCOUNT))
        buf_printf(out_why, " (user \"%.*s\" %.*s, account %.*s)",
                   SLICE_ARG(slice_first(claims->jwt.name, 64)), SLICE_ARG(claims->jwt.subject),
                   SLICE_ARG(jwt_user_account_key(claims)));
    return give(status, user, out_user);
}

Status jwt_user_vouched(const TokenClaim *claim, Slice key, Buf *out_why, JwtUser **out_user) {
    JwtUser *user = user_of(claim);
    return give(vouch(claim, key, out_why, user), user, out_user);
}

void jwt_user_vouch(JwtUser *user, Slice claimed, bool is_beside_callout) {
    const Jwt *jwt = &user->claims.jwt;
    user->is_vouched = true;
    user->is_beside_callout = is_beside_callout;
    user->user.name = jwt->name.len ? jwt->name
                      : claimed.len ? arena_copy(user->arena, claimed)
                                    : jwt->subject;
    user->user.has_key = false;
    if (is_beside_callout)
        callout_guard(&user->user.permissions, true);
}

uint64_t jwt_user_wait_ns(const JwtUser *user) {
    enum { LOOK_AGAIN_S = 3600 };
    const int64_t now_ns = clock_wall_ns(), left_s = user->until_s - now_ns / NS_PER_S;
    if (left_s <= 0)
        return 0;
    if (left_s > LOOK_AGAIN_S)
        return (uint64_t)LOOK_AGAIN_S * NS_PER_S;
    return (uint64_t)(left_s * NS_PER_S -
                      (user->until_s == user->hours_end_s ? now_ns % NS_PER_S : 0));
}

void jwt_user_free(JwtUser *user) {
    if (!user)
        return;
    permissions_free(user->user.permissions);
    arena_free(user->arena);
    mem_free(user);
}
