/* Callout: another program decides who may connect. The server sends it a JWT with all that the
 * connection has shown, in an account of its own. The program answers with a JWT in which it signs
 * what the user may do. This file writes and reads these; callout_call.h sends them. */
#pragma once

#include "auth/auth.h"
#include "auth/claims.h"

/* Secrets of this server, made when it starts. Lives as long as the server. */
typedef struct ServerKeys {
    uint8_t seed[NKEY_BYTES], curve_secret[NKEY_BYTES];
    char id[NKEY_TEXT_LEN + 1], curve_id[NKEY_TEXT_LEN + 1]; /* N..., X... */
} ServerKeys;
/* ERR_UNSUPPORTED when the crypto library refuses. */
MUST_CHECK Status server_keys_new(ServerKeys *out);

/* The callout that the server asks. */
struct CalloutOptions {
    Slice issuer;               /* public key of an account, which signs the answers */
    ClaimList signing_keys;     /* that may do so in its name */
    size_t account;             /* where it is asked; index */
    ClaimList users;            /* names and keys of those who come in without it, such as itself */
    Slice xkey;                 /* its X25519 key: then all is sealed; empty = none */
    ClaimList allowed_accounts; /* with operators: where its users may be; "*": everywhere */
    const size_t *delegated; /* without: the accounts whose users it is asked about; none = all */
    size_t delegated_count;
    ClaimList accounts; /* without operators: their names, by index; empty = it was removed */
};

/* What a connection has shown. All may be empty. */
typedef struct CalloutAsk {
    const ServerKeys *keys;
    Slice server_name, server_host, server_version, server_cluster;
    const Slice *server_tags;
    size_t server_tag_count;
    AuthClaim claim; /* its credentials, address and way */
    Slice name, lang, version, mqtt_id;
    int64_t protocol;
    const ConnCodec *codec; /* for its TLS session and certificates; may be NULL */
    uint64_t connection;
    /* The rest is set by callout_call_new. */
    bool has_verified_jwt; /* an operator vouches for claim.user_jwt */
    int64_t now_s, expires_s;
    Slice id;                      /* of the request: unique */
    uint8_t user_seed[NKEY_BYTES]; /* random: the answer has to name its key */
    uint8_t nonce_of_box[24];      /* random */
} CalloutAsk;

/* Appends the request; out_user_key gets what the answer has to name. ERR_SYNTAX, ERR_UNSUPPORTED.
 */
MUST_CHECK Status callout_write(const CalloutOptions *callout, const CalloutAsk *ask, Arena *arena,
                                Buf *out, char out_user_key[NKEY_TEXT_LEN + 1]);

/* The JWT of the user in an answer; text in arena. ERR_SYNTAX, ERR_DENIED: out_why says why. */
MUST_CHECK Status callout_read(const CalloutOptions *callout, const ServerKeys *keys, Slice answer,
                               Slice user_key, Arena *arena, Buf *out_why, Slice *out_token);

/* Whether that user logs in without the callout. */
bool callout_spares(const CalloutOptions *callout, Slice user);
/* Whether allowed_accounts name that one. */
bool callout_may_assign(const CalloutOptions *callout, Slice account);

/* Who a client says it is. subject: that of its verified JWT, or empty. */
Slice callout_claimed_name(const AuthClaim *claim, Slice subject);

/* Replaces the permissions (NULL = all) of a user in the callout's account by ones with which it
 * cannot ask the service. is_deaf: it also hears neither requests nor answers; that adds
 * CALLOUT_DEAF_DENIALS subjects at the end of its denied subscriptions. */
void callout_guard(Permissions **permissions, bool is_deaf);
enum { CALLOUT_DEAF_DENIALS = 2 };
