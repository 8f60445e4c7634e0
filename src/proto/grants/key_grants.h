/* Key grants: what a stored key may use besides object buckets (bucket_grants.h), as text:
 * "kv=flags:r stream=ORDERS:rw pub=orders.> sub=events.>". */
#pragma once

#include "base/buf.h"

enum { KEY_GRANTS_BYTES_MAX = 4096 };

typedef enum KeyGrantKind {
    KEY_GRANT_KV,
    KEY_GRANT_STREAM,
    KEY_GRANT_PUB,
    KEY_GRANT_SUB,
    KEY_GRANT_KINDS
} KeyGrantKind;

typedef struct KeyGrant {
    KeyGrantKind kind;
    Slice text;      /* "flags:r" or "orders.>" */
    Slice name;      /* of the bucket or stream, or the subject */
    unsigned access; /* bits of BucketAccess; 0 for a subject */
} KeyGrant;

/* "kv", "stream", "pub" or "sub": its name in the text, in JSON and as a flag. */
const char *key_grant_word(KeyGrantKind kind);

/* False for subjects of the server and of inboxes, and for patterns that cover some of those. */
bool key_grants_may_name(Slice subject);

/* text: as in KeyGrant. False: grants is unchanged, and the reason is appended to out_why. */
bool key_grants_add(Buf *grants, KeyGrantKind kind, Slice text, Buf *out_why);
/* Takes the first grant off *grants, and skips invalid ones. False: there is none. */
bool key_grants_cut(Slice *grants, KeyGrant *out_grant);
