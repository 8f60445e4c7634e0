/* The users and logins of one configuration: credentials.c builds them, auth.c checks clients
 * against them. */
#pragma once

#include "auth/auth.h"
#include "auth/callout.h"
#include "base/map.h"

/* What a listener accepts beside the table of users, or in its place. */
typedef struct Login {
    AuthUser own; /* a user, or without a name a token; all empty = the table decides */
    const AuthUser *no_auth_user;
} Login;

struct Credentials {
    Map users;       /* name -> AuthUser, each owned with its texts */
    Map keys;        /* public key -> AuthUser, the same */
    Map access_keys; /* id -> AccessKey, in arena */
    AuthUser anonymous;
    Login top, listeners[AUTH_LISTENERS];
    ClaimList proxies;      /* in arena */
    Trust *trust;           /* NULL = no operators */
    CalloutOptions callout; /* with an issuer, if there is one; texts in arena */
    Arena *arena;
    uint64_t id;
    bool is_required;
};

/* The callout of the configuration decides about clients that claim to be this user. */
bool auth_needs_callout(const Credentials *credentials, const AuthUser *user, AuthConnection way);
/* The key has no JWT. The result is NULL if it has no user. */
const AuthUser *access_key_user(const Credentials *credentials, const AccessKey *key);
