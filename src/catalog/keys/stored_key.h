/* StoredKey: a login that the catalog holds. It is immutable and counted, so workers share it.
 * KeyTable: a set of them. */
#pragma once

#include "base/map.h"
#include "base/shared.h"
#include "store/format/record.h"

enum { STORED_KEYS_MAX = 10000, STORED_KEY_ID_LEN = 20, STORED_KEY_SECRET_LEN = 40 };
/* Old secrets that work at one time. A rotation that would keep another is refused. */
enum { STORED_KEY_OLD_SECRETS_MAX = 8 };

/* Set in the version of the catalog's state if that has keys. */
enum { STATE_HAS_KEYS = 0x100 };
/* Set by a single server with keys that release 0.3 would misread. A cluster has level 11. */
enum { STATE_HAS_GRANTS = 0x400 };

typedef struct StoredKey {
    Slice id, secret;
    Slice name, account;
    Slice buckets;    /* proto/grants/bucket_grants.h; never empty */
    Slice grants;     /* proto/grants/key_grants.h */
    bool is_login;    /* on all ports. False: only for S3, as all keys from below level 11 */
    Slice recipient;  /* the public xkey of the request that made the secret */
    Slice old_secret; /* the one before the last rotation; may be empty */
    int64_t old_expires_ns;
    /* Those before it that still had time then, the newest first: "SECRET:EXPIRES_NS ...". Release
     * 0.4 ignores them. */
    Slice older_secrets;
    int64_t created_ns;
    int64_t expires_ns; /* 0: never */
    Shared *owner;      /* has this struct and its texts; NULL in a draft */
} StoredKey;

/* The id has the form that only stored keys use. */
bool stored_key_is_id(Slice id);
void stored_key_generate(char out_id[STORED_KEY_ID_LEN], char out_secret[STORED_KEY_SECRET_LEN]);

static inline bool stored_key_is_expired(const StoredKey *key, int64_t now_ns) {
    return key->expires_ns && key->expires_ns <= now_ns;
}

typedef struct OldSecret {
    Slice text; /* lies in the key */
    int64_t expires_ns;
} OldSecret;

typedef struct OldSecrets {
    OldSecret at[STORED_KEY_OLD_SECRETS_MAX];
    size_t len;
} OldSecrets;

/* Those that still work, the newest first. */
OldSecrets stored_key_old_secrets(const StoredKey *key, int64_t now_ns);
/* Appends them in the form of older_secrets. */
void old_secrets_write(Buf *out, const OldSecrets *secrets);

/* Release 0.3 reads any other key, as one for S3. */
static inline bool stored_key_needs_level_11(const StoredKey *key) {
    return key->grants.len || key->old_secret.len;
}

/* The payload of RECORD_S3_KEY. It has the secret. */
void stored_key_write(Buf *out, const StoredKey *key);
/* Count 1. ERR_CORRUPT. */
MUST_CHECK Status stored_key_parse(Slice json, const StoredKey **out_key);
/* Both are NULL-safe. */
const StoredKey *stored_key_ref(const StoredKey *key);
void stored_key_unref(const StoredKey *key);

/* Zeroed, it is empty. */
typedef struct KeyTable {
    Map by_id, by_name; /* -> StoredKey */
} KeyTable;

void key_table_done(KeyTable *table);
/* Takes a reference of its own, and replaces keys with the same id or name. */
void key_table_put(KeyTable *table, const StoredKey *key);
void key_table_remove(KeyTable *table, Slice id);
/* for (size_t at = 0; (key = key_table_next(table, &at));) */
const StoredKey *key_table_next(const KeyTable *table, size_t *at);
bool key_table_has_account(const KeyTable *table, Slice account);
bool key_table_needs_level_11(const KeyTable *table);
/* Gives the keys of one account to another. */
void key_table_transfer(KeyTable *table, Slice from, Slice to);
/* Applies a RECORD_S3_KEY. ERR_CORRUPT. */
MUST_CHECK Status key_table_apply(KeyTable *table, const Record *record);

/* In the catalog's state: u32 count | count x (u32 length | as stored_key_write). */
void key_table_save(const KeyTable *table, Buf *out);
/* Adds the keys at the front of *from, and takes them off it. ERR_CORRUPT. */
MUST_CHECK Status key_table_load(KeyTable *table, Slice *from);
