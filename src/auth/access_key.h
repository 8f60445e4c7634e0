/* Access keys: logins that prove a secret by a signature, as S3's do, so the server needs the
 * secret itself. An access key is an entry of AuthOptions.access_keys, or the name of a user with a
 * plain password. With a plain token, every other name is a key whose secret is the token. */
#pragma once

#include "auth/auth.h"

typedef enum KeyKind {
    KEY_UNKNOWN,
    KEY_SIGNS, /* the request must be signed with the secret */
    KEY_OPEN,  /* there is no secret to check: the server has no logins, or a certificate is the
                  login */
} KeyKind;

/* What a key stands for. All is borrowed from the credentials. */
typedef struct KeyHolder {
    KeyKind kind;
    Slice secret, prev_secret; /* the second also works, and may be empty */
    const AuthUser *user;      /* NULL: it has a JWT */
    Slice jwt;
    Slice buckets; /* as in AccessKey */
    bool is_of_s3; /* the s3 block names it, as a key or as its no_auth_user */
    /* A web page could use it, which the s3 block has not asked for: it takes no secret, or it is
     * the server's no_auth_user with its name for a password. */
    bool is_unprotected;
    const char *why_unknown; /* for the log; static */
} KeyHolder;

KeyHolder access_key_find(const Credentials *credentials, Slice id);
/* A key or a user of the configuration has that name. */
bool access_key_is_configured(const Credentials *credentials, Slice id);
/* The server has a token, which a client may give as its key too: keys must not be logged. */
bool access_key_may_be_token(const Credentials *credentials);
/* Who sends requests without a signature: the no_auth_user (KEY_SIGNS, without a secret), anybody
 * (KEY_OPEN) or nobody. */
KeyHolder access_key_find_anonymous(const Credentials *credentials);

/* Decides about a holder who has proven the secret, as auth_check does about a client. claim has
 * the address and the arena. The result is AUTH_GRANTED (release out_user with auth_release),
 * AUTH_ASK_ACCOUNT (with out_account) or AUTH_DENIED; out_why explains the last two for the log.
 * A JWT takes about 0.3 ms. */
AuthVerdict access_key_admit(const Credentials *credentials, const KeyHolder *holder,
                             const AuthClaim *claim, const AuthUser **out_user, Slice *out_account,
                             Buf *out_why);
/* This works like access_key_admit for a key that belongs to an account, and to no user: with an
 * operator, the account needs a valid JWT. */
AuthVerdict access_key_admit_account(const Credentials *credentials, Slice account, Buf *out_why);
/* The index of the holder's account, without any check. False: it is not known here. */
bool access_key_account(const Credentials *credentials, const KeyHolder *holder, Arena *arena,
                        size_t *out_index);
