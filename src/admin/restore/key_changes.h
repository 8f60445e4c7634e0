/* KeyChanges: how the keys of a live bucket differ from those in a backup. It takes memory for each
 * key that matches the filter, and for the old values that differ. With only_absent, a key that
 * still has its old value, or is new, takes two hashes. */
#pragma once

#include <openssl/sha.h>

#include "admin/restore/backup_reader.h"
#include "admin/side.h"
#include "base/map.h"
#include "base/vec.h"
#include "proto/redis/collection_json.h"

enum { VALUE_SHOWN_BYTES = 48 };

typedef enum KeyAction { KEY_SAME, KEY_PUT, KEY_DELETE, KEY_SKIP } KeyAction;

typedef enum KeyResult {
    KEY_NOT_SENT,
    KEY_UNKNOWN, /* sent, and not answered */
    KEY_DONE,
    KEY_CHANGED, /* by someone else, since it was read */
    KEY_REFUSED,
} KeyResult;

typedef struct KeyValue {
    bool exists, is_lease;
    uint64_t type_hash;     /* of HW-Type */
    CollectionType type;    /* COLLECTION_TYPES: it is no Redis collection */
    uint64_t tree_revision; /* of a large collection, whose elements are elsewhere; else 0 */
    size_t bytes;
    char start[VALUE_SHOWN_BYTES];
    unsigned char digest[SHA256_DIGEST_LENGTH];
    int64_t expires_ms; /* as the Redis port has set it; else 0 */
} KeyValue;

typedef struct KeyChange {
    KeyValue live, old;
    uint64_t revision;    /* of the live value or marker; 0: there is none */
    Buf headers, payload; /* of the old value, for KEY_PUT */
    int64_t expires_ns;   /* by the old value's own TTL; 0: it has none; INT64_MAX: "never" */
    KeyAction action;
    KeyResult result; /* KEY_REFUSED from the start if the old value cannot be put */
    Buf reason;       /* for KEY_SKIP and KEY_REFUSED */
    char subject[];
} KeyChange;

typedef struct KeyChanges {
    Side *to;
    const char *stream, *filter; /* the filter is a whole subject */
    bool only_absent;            /* keys that have a value stay as they are */
    VEC(KeyChange *) differing;  /* sorted by key */
    VEC(KeyChange *) rewritten;  /* with only_absent: keys with another value, for lost_keys.h */
    size_t same;                 /* keys with a value */
    bool has_later_write;        /* a key was written after the backup's time */
    uint64_t last_revision;      /* private, as are the next */
    Map64 present;               /* with only_absent: key's hash -> hash of its value */
    Map all;                     /* owns the changes */
} KeyChanges;

/* Reads the bucket, then the rest of the backup. False: the side's error is set. */
bool key_changes_find(KeyChanges *changes, BackupReader *reader);
void key_changes_sort(KeyChanges *changes);
/* Another backup can be read afterwards. */
void key_changes_done(KeyChanges *changes);

/* Reads the key again. False: that has failed. */
bool key_changes_is_restored(const KeyChanges *changes, const KeyChange *change, bool *out_is);
