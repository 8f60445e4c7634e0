/* Key grants: what a stored key may use besides object buckets (bucket_grants.h), as text:
 * "kv=flags:r stream=ORDERS:rw pub=orders.> sub=events.> redis=cache".
 *
 * A release skips the kinds of grant that it does not know, so a new kind may only add rights. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

enum { KEY_GRANTS_BYTES_MAX = 4096 };

typedef enum KeyGrantKind {
    KEY_GRANT_KV,
    KEY_GRANT_STREAM,
    KEY_GRANT_PUB,
    KEY_GRANT_SUB,
    KEY_GRANT_REDIS, /* The bucket is the key's next Redis database, with the access rwo. */
    KEY_GRANT_KINDS
} KeyGrantKind;

typedef struct KeyGrant {
    KeyGrantKind kind;
    Slice text;      /* "flags:r" or "orders.>" */
    Slice name;      /* of the bucket or stream, or the subject */
    unsigned access; /* bits of BucketAccess; 0 for a subject */
} KeyGrant;

/* "kv", "stream", "pub", "sub" or "redis": its name in the text, in JSON and as a flag. */
const char *key_grant_word(KeyGrantKind kind);

/* False for subjects of the server and of inboxes, and for patterns that cover some of those. */
bool key_grants_may_name(Slice subject);

/* text: as in KeyGrant. False: grants is unchanged, and the reason is appended to out_why. */
bool key_grants_add(Buf *grants, KeyGrantKind kind, Slice text, Buf *out_why);
/* Takes the first grant off *grants, and skips invalid ones. False: there is none. */
bool key_grants_cut(Slice *grants, KeyGrant *out_grant);

size_t key_grants_count_databases(Slice grants);
/* The bucket lies in grants. It is empty if they have no such Redis database. */
Slice key_grants_database(Slice grants, size_t number);
/* The pattern covers the Redis channels of database 0, and lies in arena. It is empty if the grants
 * have no database. */
Slice key_grants_channels(Slice grants, Arena *arena);
