/* JwtUser: a user that no configuration names: an account has signed what it may do, and an
 * operator has vouched for the account. Made for one connection, which owns it. */
#pragma once

#include "auth/auth.h"
#include "auth/trust.h"

typedef struct JwtUser {
    AuthUser user; /* first; its name is his public key */
    Arena *arena;
    UserClaims claims; /* the grant as it holds: a scope's, if there is one */
    Slice text;        /* the JWT */
    Slice scope_text;  /* of its signing key; empty = that has no scope */
    Slice account_name;
    int64_t payload_max, subs_max; /* -1 = none of its own */
    int64_t until_s;               /* the connection ends then; 0 = never */
    int64_t hours_end_s;           /* the same, because of the time of day */
    bool is_account_ending;        /* because its account does */
    bool is_vouched;               /* a callout has answered with its JWT */
    bool is_beside_callout;        /* the user is in the callout's account */
} JwtUser;

/* What a connection shows, and how it came. */
typedef struct TokenClaim {
    Slice token, signature, nonce;
    Slice address;         /* of the other side */
    unsigned way;          /* AuthConnection */
    int64_t now_s;         /* Unix time */
    bool is_proxied;       /* it came through a trusted proxy */
    bool is_vouched;       /* a callout has answered with it: nothing is to be signed */
    bool is_configured;    /* an access key has it, whose secret was proven: likewise */
    const JwtUser *before; /* NULL, or who it is since it was let in: then only what accounts and
                                operators may have changed is checked */
} TokenClaim;

/* ERR_BUSY: its account has signed the user, but asks a callout; out_account as below.
 * ERR_NOT_FOUND: its account is not known, or not valid any more; out_account has its key, in
 * arena. ERR_CLOSED: it was revoked. ERR_EXISTS: the scope of its key has changed.
 * ERR_UNSUPPORTED: it needs a trusted proxy. ERR_SYNTAX, ERR_DENIED: it may not connect. out_why
 * says why, for the log; it shows no secret. About 0.3 ms.
 */
MUST_CHECK Status jwt_user_new(const Trust *trust, const TokenClaim *claim, Arena *arena,
                               Buf *out_why, Slice *out_account, JwtUser **out_user);
/* This serves a callout of the configuration, whose answers key signs. The account is the one that
 * the user's JWT names as its audience; its index is not set yet. */
MUST_CHECK Status jwt_user_vouched(const TokenClaim *claim, Slice key, Buf *out_why,
                                   JwtUser **out_user);
/* A callout has answered with this JWT. The user goes by the JWT's name, else by the one that
 * it claimed. In the callout's own account it can neither ask nor listen. */
void jwt_user_vouch(JwtUser *user, Slice claimed, bool is_beside_callout);
/* The public key of the account that the claims name. */
Slice jwt_user_account_key(const UserClaims *claims);
/* The account of that public key, if its users may log in now. ERR_NOT_FOUND: the resolver may have
 * a JWT for it, or a newer one. ERR_DENIED. */
MUST_CHECK Status jwt_account_find(const Trust *trust, Slice key, int64_t now_s, Buf *out_why,
                                   const AccountJwt **out_account, size_t *out_index);
/* When to compare until_s with the clock again, which may be set meanwhile. Its hours end on time.
 * For an expiry it counts whole seconds, as nats-server does, so that clients with the same one do
 * not all come back at one instant. */
uint64_t jwt_user_wait_ns(const JwtUser *user);
/* NULL-safe. */
void jwt_user_free(JwtUser *user);
