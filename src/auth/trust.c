#include "auth/trust.h"

#include "base/map.h"
#include "base/mem.h"
#include "io/clock.h"

typedef struct Known {
    AccountJwt *token;
    size_t index;
} Known;

struct Trust {
    AtomicCount refs;
    Arena *arena;
    ClaimList issuers, strict_issuers;
    Slice sentinel;
    bool is_configured;
    Known *known;
    size_t known_count;
    Map by_key; /* -> Known */
};

Status account_jwt_read(Slice text, Buf *out_error, AccountJwt **out_token) {
    AccountJwt *token = mem_zalloc(sizeof *token);
    token->arena = arena_new_small();
    token->text = arena_copy(token->arena, slice_trim(text));
    token->read_ns = clock_wall_ns();
    atomic_count_set(&token->refs, 1);
    Status status = claims_read_account(token->text, token->arena, out_error, &token->claims);
    if (status == OK)
        *out_token = token;
    else
        account_jwt_unref(token);
    return status;
}

AccountJwt *account_jwt_stand_in(Slice key, Slice issuer) {
    AccountJwt *token = mem_zalloc(sizeof *token);
    token->arena = arena_new_small();
    token->read_ns = clock_wall_ns();
    token->claims =
        (AccountClaims){.subs = -1, .data = -1, .payload = -1, .connections = -1, .leafs = -1};
    token->claims.jwt.subject = arena_copy(token->arena, key);
    token->claims.jwt.issuer = arena_copy(token->arena, issuer);
    atomic_count_set(&token->refs, 1);
    return token;
}

AccountJwt *account_jwt_ref(AccountJwt *token) {
    (void)atomic_count_add(&token->refs, 1);
    return token;
}

void account_jwt_unref(AccountJwt *token) {
    if (!token || atomic_count_sub(&token->refs, 1) > 0)
        return;
    arena_free(token->arena);
    mem_free(token);
}

Trust *trust_new(const TrustOptions *options) {
    Trust *trust = mem_zalloc(sizeof *trust);
    Arena *arena = trust->arena = arena_new_small();
    atomic_count_set(&trust->refs, 1);
    trust->is_configured = options->is_configured;
    trust->sentinel = arena_copy(arena, options->sentinel);
    trust->issuers = claim_list_copy(arena, options->issuers, options->issuer_count);
    trust->strict_issuers =
        claim_list_copy(arena, options->strict_issuers, options->strict_issuer_count);
    trust->known = arena_alloc(arena, (options->account_count + 1) * sizeof *trust->known);
    for (size_t i = 0; i < options->account_count; i++) {
        if (!options->accounts[i])
            continue;
        Known *known = &trust->known[trust->known_count++];
        *known = (Known){account_jwt_ref(options->accounts[i]), i};
        (void)map_put(&trust->by_key, known->token->claims.jwt.subject, known);
    }
    return trust;
}

Trust *trust_ref(Trust *trust) {
    (void)atomic_count_add(&trust->refs, 1);
    return trust;
}

void trust_unref(Trust *trust) {
    if (!trust || atomic_count_sub(&trust->refs, 1) > 0)
        return;
    map_done(&trust->by_key);
    for (size_t i = 0; i < trust->known_count; i++)
        account_jwt_unref(trust->known[i].token);
    arena_free(trust->arena);
    mem_free(trust);
}

bool trust_has_issuer(const Trust *trust, Slice key) {
    return claim_list_has(&trust->issuers, key);
}

bool trust_takes_own_key(const Trust *trust, const AccountJwt *account) {
    return account->text.len == 0 ||
           !claim_list_has(&trust->strict_issuers, account->claims.jwt.issuer);
}

const AccountJwt *trust_find_account(const Trust *trust, Slice key, size_t *out_index) {
    const Known *known = map_get(&trust->by_key, key);
    if (!known)
        return NULL;
    *out_index = known->index;
    return known->token;
}

Slice trust_sentinel(const Trust *trust) {
    return trust->sentinel;
}

bool trust_is_configured(const Trust *trust) {
    return trust->is_configured;
}
