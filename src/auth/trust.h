/* Trust: the trusted operators, and the accounts that they have signed. Both are
 * immutable and counted, so that all workers have the same ones; another account, or other claims
 * of one, make another Trust. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "auth/claims.h"
#include "io/atomic_count.h"

/* The JWT of an account, read. */
typedef struct AccountJwt {
    AtomicCount refs;
    Arena *arena;
    AccountClaims claims;
    Slice text;
    int64_t read_ns; /* wall */
} AccountJwt;

/* Count 1. ERR_SYNTAX, ERR_DENIED: as claims_read_account. Who signed it is not asked. */
MUST_CHECK Status account_jwt_read(Slice text, Buf *out_error, AccountJwt **out_token);
/* Count 1. It stands for a system account whose JWT has not come yet, and has no text: users that
 * the account's own key has signed come in, without limits, and can push the JWT. */
AccountJwt *account_jwt_stand_in(Slice key, Slice issuer);
AccountJwt *account_jwt_ref(AccountJwt *token);
/* NULL-safe. */
void account_jwt_unref(AccountJwt *token);

/* Plain data, borrowed for trust_new. */
typedef struct TrustOptions {
    const Slice *issuers; /* public keys of operators that vouch for accounts */
    size_t issuer_count;
    const Slice *strict_issuers; /* those of operators with strict_signing_key_usage */
    size_t strict_issuer_count;
    AccountJwt *const *accounts; /* by index in the bus; NULL = not known by a JWT */
    size_t account_count;
    bool is_configured; /* the configuration has all accounts; no resolver deletes one */
    Slice sentinel;     /* the JWT of those who show none; empty = they are refused */
} TrustOptions;

typedef struct Trust Trust;
/* Count 1; references all it needs. O(accounts). */
Trust *trust_new(const TrustOptions *options);
Trust *trust_ref(Trust *trust);
/* NULL-safe. */
void trust_unref(Trust *trust);

bool trust_has_issuer(const Trust *trust, Slice key);
/* False: only the account's signing keys may sign users, because its operator is strict. */
bool trust_takes_own_key(const Trust *trust, const AccountJwt *account);
/* By public key; NULL when it is not known. Borrowed. */
const AccountJwt *trust_find_account(const Trust *trust, Slice key, size_t *out_index);
Slice trust_sentinel(const Trust *trust);
bool trust_is_configured(const Trust *trust);
