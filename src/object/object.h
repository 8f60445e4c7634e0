/* Typed operations on object buckets, for front ends. They run on the caller's worker, check the
 * user's permissions, and reach the bucket's leader on any server by object_call.h.
 *
 * An operation reports through a callback, never inside the call that began it. Its owner may end
 * it at any time, also inside that callback. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "bus/bus.h"
#include "object/digests.h"
#include "stream/config/bucket_policy.h"
#include "stream/config/lifecycle_rules.h"

/* Sent between servers: the values stay. */
typedef enum ObjectStatus {
    OBJECT_OK = 0,
    OBJECT_DENIED,
    OBJECT_READ_ONLY,   /* a mirror, or sealed */
    OBJECT_UNSUPPORTED, /* by the stream's config, the account or the cluster's level */
    OBJECT_NO_BUCKET,
    OBJECT_NOT_FOUND,
    OBJECT_BUCKET_EXISTS,
    OBJECT_BUCKET_NOT_EMPTY,
    OBJECT_CONDITION_FAILED,
    OBJECT_CONFLICT, /* others kept changing it, or its chunks were removed before the commit */
    OBJECT_BAD_RANGE,
    OBJECT_INVALID,
    OBJECT_TOO_LARGE, /* its description */
    OBJECT_FULL,      /* the bucket, the account or the disk */
    OBJECT_CHANGED,   /* during a read */
    OBJECT_CORRUPT,
    OBJECT_NO_UPLOAD,
    OBJECT_INVALID_PART,
    OBJECT_PART_TOO_SMALL,
    OBJECT_NOT_DONE,        /* no leader in time, or too busy: nothing has changed */
    OBJECT_OUTCOME_UNKNOWN, /* it has happened, or never will */
    OBJECT_STATUSES,
} ObjectStatus;

typedef struct ObjectResult {
    ObjectStatus status;
    Slice reason; /* for the user; may be empty. Borrowed for the callback */
} ObjectResult;

/* The settings of a bucket that decide about access (object_access.h). */
typedef struct BucketRules {
    Slice bucket;               /* that they belong to; empty: none were fetched */
    const BucketPolicy *policy; /* or NULL */
    bool allows_direct;
    bool keeps_versions; /* versioning is enabled, and not suspended */
} BucketRules;

/* The id of a version that was written without versioning. Others are higher, and 0 is none. */
enum { VERSION_NULL = 1 };

/* What a bucket's settings add to the answer about an object. Zeroed: nothing. */
typedef struct ObjectReport {
    uint64_t version_id;
    bool is_marker; /* that version is a delete marker */
    Expiry expiry;
} ObjectReport;

/* Who asks, and of which bucket. It outlives the operations that point to it. */
typedef struct ObjectAccess {
    struct JetStream *js; /* of the caller's worker */
    Account *account;
    Port *user;   /* whose Rights apply */
    Slice grants; /* of the user's key (proto/grants/bucket_grants.h); empty: it is not limited */
    Slice bucket; /* the stream is OBJ_<bucket> */
    uint64_t version; /* the id of the version that is read, tagged or deleted; 0: none is named */
    /* May be empty. Writes with the same id, name, condition and content take effect once. */
    Slice request_id;
    Principal principal;
    Slice author;      /* of its writes, as author_text gives it; empty: the server */
    Slice ip;          /* of the client, for the log */
    bool is_anonymous; /* only a policy gives it rights */
    BucketRules rules;
} ObjectAccess;

/* Either the key's grants and the user's permissions both allow it, or the policy in access->rules
 * does. name: of the object, or the prefix of a listing. A missing permission is logged. */
bool object_is_permitted(const ObjectAccess *access, ObjectRight right, Slice name);
/* This decides in the same way, and logs nothing. */
bool object_would_be_permitted(const ObjectAccess *access, ObjectRight right, Slice name);

/* The results of these three lie in arena. */
Slice object_new_nuid(Worker *worker, Arena *arena);
Slice object_chunk_subject(Arena *arena, Slice bucket, Slice nuid);
Slice object_description_subject(Arena *arena, Slice bucket, Slice name);

/* How clients spell a name in the subject of its description. The newest description counts. */
typedef enum NameForm {
    NAME_USUAL,        /* UTF-8 in URL-safe base64 */
    NAME_LATIN1,       /* of the JavaScript client */
    NAME_PLAIN_BASE64, /* of the Java client: with "+" and "/" */
    NAME_FORMS,
} NameForm;

/* In arena. Empty: the form is another one than NAME_USUAL, and its subject is the usual one of
 * this name or of another. */
Slice object_form_subject(Arena *arena, Slice bucket, Slice name, NameForm form);

typedef struct ObjectPair {
    Slice name, value;
} ObjectPair;

typedef struct ObjectPairs {
    const ObjectPair *at;
    size_t len;
} ObjectPairs;

/* What a writer says about an object. */
typedef struct ObjectAttributes {
    ObjectPairs headers; /* Content-Type and its kin */
    ObjectPairs metadata, tags;
    bool is_encrypted; /* the writer has asked for encryption at rest */
} ObjectAttributes;

typedef struct ObjectChecksum {
    DigestKind kind;   /* DIGEST_NONE: there is none */
    bool is_composite; /* a checksum of the parts' checksums */
    Slice text;        /* base64; a composite one ends in "-<parts>" */
} ObjectChecksum;

enum { OBJECT_PART_NUMBER_MAX = 10000 };

typedef struct ObjectPartInfo {
    uint32_t number;
    uint64_t size;
    Slice checksum; /* base64, or empty */
} ObjectPartInfo;

/* An object's description. */
typedef struct ObjectInfo {
    Slice name, nuid;
    Slice digest; /* "SHA-256=<base64>" */
    Slice etag;   /* without quotes; made from the digest if a NATS client wrote the object */
    uint64_t size, chunks;
    ObjectAttributes attributes;
    ObjectChecksum checksum;
    const ObjectPartInfo *parts; /* of a multipart upload */
    size_t part_count;
    bool is_deleted;
    Slice link_bucket, link_name; /* empty: it is no link */
    Slice comment;                /* the field "description" of NATS clients */
    uint64_t max_chunk_size;      /* 0: the usual 128 KiB */
    int64_t modified_ns;          /* 0, or the time_ns of an earlier description of these bytes */
    uint64_t seq;                 /* of the message */
    int64_t time_ns;              /* modified_ns, or else that of the message */
    /* Its number, and that of the last null version up to it (version/versions.h). */
    uint64_t version, null_version;
    ObjectReport report; /* of a write; its text is borrowed for the callback */
} ObjectInfo;

static inline void object_info_set_message(ObjectInfo *info, uint64_t seq, int64_t time_ns) {
    info->seq = seq;
    info->time_ns = info->modified_ns ? info->modified_ns : time_ns;
}

/* Its texts lie in json or in arena. object_info_set_message completes it. A header with several
 * values gives several pairs. ERR_CORRUPT: no client writes such a description. */
MUST_CHECK Status object_info_parse(Slice json, Arena *arena, ObjectInfo *out_info);
/* This leaves out attributes and parts, which may take 300 KB. Listings and conditions use it. */
MUST_CHECK Status object_info_parse_brief(Slice json, Arena *arena, ObjectInfo *out_info);
/* "mtime" is info->time_ns, or now if that is 0. Parts ascend by number. */
void object_info_write(Buf *out, Slice bucket, const ObjectInfo *info);

/* What a write demands of the current object. Zeroed: nothing. */
typedef struct ObjectCondition {
    bool must_be_absent;
    Slice etag; /* without quotes; "*": any */
} ObjectCondition;
