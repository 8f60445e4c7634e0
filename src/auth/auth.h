/* Auth: who may connect, to which account, and what that user may publish and subscribe.
 *
 * A user of the configuration shows a password, or has a key (proto/nkey.h) and signs the nonce
 * of the server's INFO. With operators (trust.h) there are no such users: a client shows a JWT that
 * an account has signed (jwt_user.h).
 *
 * The server hands over plain data (AuthOptions); each worker builds its own immutable Credentials
 * from a copy of it, so nothing is shared. A reload builds new Credentials; a connection that holds
 * an AuthUser of the old ones must look its user up again (auth_same_user) before the old ones are
 * freed. Passwords and the token are plain or bcrypt (proto/conf_password.h). Hashes take
 * 100 ms and more to check: auth_check only says that one is to be checked; run auth_hash_matches
 * on an offload thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "auth/permissions.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/buf.h"
#include "base/slice.h"
#include "tls/tls_names.h"

/* Ways to connect; bits. */
typedef enum AuthConnection {
    AUTH_STANDARD = 1,
    AUTH_WEBSOCKET = 2,
    AUTH_LEAFNODE = 4,
    AUTH_LEAFNODE_WEBSOCKET = 8,
    AUTH_ELSE = 16,
    AUTH_MQTT = 32,
    AUTH_MQTT_WEBSOCKET = 64,
    AUTH_S3 = 128,
    AUTH_REDIS = 256
} AuthConnection;

typedef struct Trust Trust;
typedef struct JwtUser JwtUser;
typedef struct CalloutOptions CalloutOptions;

/* "STANDARD", "WEBSOCKET" ... in any case; 0 = no such way. */
unsigned auth_connection(Slice name);

/* Plain data, borrowed for credentials_new only. */
typedef struct UserOptions {
    Slice name; /* or the public key */
    bool has_key;
    Slice password;         /* plain or bcrypt */
    Slice prev_password;    /* also works; empty = none. With it, both are plain */
    bool needs_certificate; /* its name alone does not let in: see AuthClaim.is_certified */
    bool needs_proxy;       /* proxy_required */
    size_t account;         /* index in the bus */
    unsigned connections;   /* AuthConnection; 0 = all */
    PermissionsOptions permissions;
} UserOptions;

/* The authorization block and no_auth_user of one listener. A user, a token or a no_auth_user here
 * replaces all three of the top level for the clients of that listener. */
typedef struct ListenerLogin {
    Slice user, password, token, no_auth_user;
    double timeout_s; /* 0 = as at the top level */
} ListenerLogin;
typedef enum AuthListener {
    AUTH_LISTENER_WEBSOCKET,
    AUTH_LISTENER_MQTT,
    AUTH_LISTENER_S3,
    AUTH_LISTENER_REDIS,
    AUTH_LISTENERS
} AuthListener;

/* An entry of the S3 port's keys (access_key.h). It stands for a user of the table, or with
 * operators for a JWT. With neither it stands for the clients that need no user name: those of the
 * token, or of a server without logins. */
typedef struct AccessKey {
    Slice id, secret;
    Slice user; /* a name or a public key */
    Slice jwt;
    Slice buckets; /* proto/grants/bucket_grants.h; empty = all that the user may use */
} AccessKey;

typedef struct AuthOptions {
    const UserOptions *users;
    size_t user_count;
    Slice token;        /* empty = none; plain or bcrypt */
    Slice no_auth_user; /* the user of clients without credentials; empty = none */
    PermissionsOptions default_permissions; /* of users without own ones */
    const CalloutOptions *callout;          /* NULL = the table decides who comes in */
    Trust *trust; /* NULL = no operators; referenced. With it, only JWTs count */
    ListenerLogin listeners[AUTH_LISTENERS];
    const AccessKey *access_keys;
    size_t access_key_count;
    const Slice *proxies; /* public keys of trusted proxies */
    size_t proxy_count;
    bool needs_proxy;    /* proxy_required of the token and of the listeners' own logins */
    size_t open_account; /* of those who come in where no login is required */
} AuthOptions;

/* The no_auth_user that the server adds when only the system account has users. */
#define AUTH_IMPLICIT_USER "$G.anonymous"

typedef struct Credentials Credentials;

/* A user of the table. For anonymous clients and tokens there is one too, with an empty name. */
typedef struct AuthUser {
    Slice name; /* or the public key */
    bool has_key;
    bool needs_certificate, needs_proxy;
    Slice password, prev_password;
    size_t account;
    unsigned connections;     /* AuthConnection; 0 = all */
    Permissions *permissions; /* NULL = everything is permitted */
    JwtUser *token;           /* NULL = of the table; else the connection owns it: auth_release */
    struct KeyLogin *key;     /* of a client with a stored key, which owns this user; else NULL */
} AuthUser;

/* Later users of the same name or key replace earlier ones. ERR_NOT_FOUND: no_auth_user is no user,
 * or an access key has none. ERR_SYNTAX: a subject of a permission or the JWT of an access key is
 * invalid. out_error gets "no_auth_user: \"x\" not present as user ..." and the like. */
MUST_CHECK Status credentials_new(const AuthOptions *options, Buf *out_error,
                                  Credentials **out_credentials);
void credentials_free(Credentials *credentials);
/* Not 0, and never that of other Credentials: for those who remember what these have decided. */
uint64_t credentials_id(const Credentials *credentials);

/* INFO auth_required; with it a client must authenticate before it does anything else. */
bool auth_is_required(const Credentials *credentials, AuthConnection way);

bool auth_has_operators(const Credentials *credentials);
/* The configuration has an auth_callout. */
bool auth_has_callout(const Credentials *credentials);

/* Whether INFO has a nonce: some user may sign it. */
bool auth_wants_signatures(const Credentials *credentials);

/* The user of clients that give no credentials; NULL when they are refused. Borrowed. */
const AuthUser *auth_anonymous(const Credentials *credentials, AuthConnection way);

/* The callout decides about clients without credentials, which claim to be the no_auth_user. */
bool auth_asks_about_anonymous(const Credentials *credentials, AuthConnection way);

/* By name, else by public key; NULL when there is none. Borrowed. */
const AuthUser *auth_find(const Credentials *credentials, Slice name);

/* The user that a certificate's names mean, among those who may come by connection; NULL when there
 * is none. Borrowed. */
const AuthUser *auth_find_certified(const Credentials *credentials, const TlsNames *names,
                                    AuthConnection connection, Arena *arena);

/* The credentials that a client shows. All may be empty. */
typedef struct AuthClaim {
    Slice user, password, token;
    bool is_certified; /* user is who a certificate says: auth_find_certified */
    bool is_unmapped;  /* its certificate had to name a user, and names none: only a callout admits
                          it */
    Slice key, signature; /* a public key; of the nonce, in base64 */
    Slice nonce;          /* of the INFO that it got */
    Slice user_jwt;       /* a JWT */
    Slice address;        /* where it comes from */
    bool is_proxied;      /* a trusted proxy has signed the nonce: auth_find_proxy */
    unsigned way;         /* AuthConnection */
    Arena *arena;         /* for what is said of it; only looked at with trust */
} AuthClaim;

typedef enum AuthVerdict {
    AUTH_DENIED,
    AUTH_PROXY_REQUIRED, /* denied: the user has to connect through a trusted proxy */
    AUTH_GRANTED,
    AUTH_CHECK_HASH,  /* granted when auth_hash_matches(out_user->password, secret) */
    AUTH_ASK_CALLOUT, /* another program decides: that of out_secret, see auth_callout */
    AUTH_ASK_ACCOUNT, /* the account, whose key is out_secret, is not known here: it may be found */
} AuthVerdict;

/* out_key: the trusted proxy that signed nonce; empty without a signature or trusted proxies.
 * Borrowed from credentials. ERR_DENIED: none of them made the signature. */
MUST_CHECK Status auth_find_proxy(const Credentials *credentials, Slice nonce, Slice signature,
                                  Slice *out_key);
bool auth_trusts_proxy(const Credentials *credentials, Slice key);

/* Whether auth_check goes by the name of a user, so that a certificate can say who that is: not
 * with operators, and not for a client that shows a key where keys are known. */
bool auth_goes_by_name(const Credentials *credentials, const AuthClaim *claim);

/* out_user is set when granted or to be checked; borrowed from credentials unless it has a token.
 * out_why (may be NULL) says why it is denied, for the log. out_secret (borrowed from claim) is
 * what must fit the hash. Plain secrets are compared in constant time. Checking a signature takes
 * about 0.1 ms. */
AuthVerdict auth_check(const Credentials *credentials, const AuthClaim *claim,
                       const AuthUser **out_user, Slice *out_secret, Buf *out_why);

/* The callout to ask after AUTH_ASK_CALLOUT; borrowed from credentials. issuer: the out_secret of
 * auth_check. False: there is none any more. */
bool auth_callout(const Credentials *credentials, Slice issuer, CalloutOptions *out);
/* The claim as the callout gets it: with default_sentinel or no_auth_user where it shows nothing.
 */
AuthClaim auth_with_defaults(const Credentials *credentials, const AuthClaim *claim);
/* Checks the callout's answer. claim has the user's JWT, whose key must be user_key, beside the
 * name that the client gave. A result other than NULL is as that of auth_check with AUTH_GRANTED.
 * out_missing is set to the key of an allowed account that the resolver has to find first. */
const AuthUser *auth_vouched(const Credentials *credentials, const CalloutOptions *callout,
                             const AuthClaim *claim, Slice user_key, Slice *out_missing,
                             Buf *out_why);
/* Frees a user that came with a JWT; others belong to the table. NULL-safe. */
void auth_release(const AuthUser *user);

/* Any thread. Slow by design: 100 ms and more. */
bool auth_hash_matches(Slice hash, Slice secret);
/* Any thread may call this, and it is as slow. It appends the hash of secret, with the kind, cost
 * and salt that setting begins with. ERR_SYNTAX means that setting has none. */
MUST_CHECK Status auth_hash(Slice secret, Slice setting, Buf *out_hash);

/* The user of `now` that has the same name, secret and account as `old`: it may stay connected
 * after a reload. One with a token is made anew, for the same owner.
 *
 * NULL = none; out_why is then ERR_NOT_FOUND when the account of its token is gone, ERR_CLOSED when
 * it was revoked, ERR_EXISTS when it has to log in anew, else ERR_DENIED. */
const AuthUser *auth_same_user(const Credentials *now, const AuthUser *old, AuthConnection way,
                               Status *out_why);

DEFINE_CLEANUP(Credentials, credentials_free)
