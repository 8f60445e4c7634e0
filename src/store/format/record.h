/* Record: one entry of the log: the stored message, or a change of a stream's, consumer's or the
 * catalog's state.
 *
 * On disk, little endian, padded to 8 bytes:
 *   u32 len (header, subject, headers and payload; without padding)
 *   u32 crc32c (of everything else in the record, the length included)
 *   u32 group | u8 type | u8 flags | u16 subject_len | u64 index | u32 term | u32 headers_len
 *   i64 time_ns
 *   subject | headers | payload */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"

enum { RECORD_HEADER_BYTES = 40, RECORD_BYTES_MAX = 48 * 1024 * 1024 };

typedef enum RecordType {
    RECORD_PUBLISH = 1, /* group: stream. subject, headers, payload as published */
    RECORD_EXPIRE = 2,  /* group: stream. time_ns: everything due by then goes, markers are made */
    RECORD_DELETE = 3,  /* payload: u64 seq, u8 erase */
    RECORD_PURGE = 4,   /* subject: filter; payload: u64 seq, u64 keep */
    RECORD_CONSUMER_PUT = 5, /* subject: name; payload: JSON of config and creation facts */
    RECORD_CONSUMER_DELETE = 6,
    RECORD_CONSUMER_STATE = 7, /* subject: name; payload: deltas of deliveries and acks */
    RECORD_STREAM_PUT = 8,     /* group 0 (catalog). subject: "<account> <stream>"; payload: JSON
                                  {group, created, config} */
    RECORD_STREAM_DELETE = 9,
    RECORD_STREAM_CONFIG =
        10, /* group: stream. A change of its config, in order with its messages; payload: JSON */
    RECORD_COPY = 11, /* group: stream. A message of another stream (mirror, source), or a restored
                         one: subject, headers; payload: prefix (stream/message/copy_entry.h),
                         the message's */
    RECORD_SKIP = 12, /* group: stream. Sequences that hold nothing; payload: u64 the last of them,
                         i64 time_ns of that one */
    RECORD_CONSUMER_RESTORE = 13, /* group: stream. One consumer with its state; payload as in a
                                     checkpoint (consumer_state.c) */
    RECORD_OUTCOMES = 14,         /* a note of OUTCOME_GROUP (store/format/outcome_note.h) */
    RECORD_JUMP = 17, /* group: stream. It was restored or rescued (write/stream_jump.c) */
    RECORD_COUNTER_BASE =
        20, /* group: stream. subject; payload: last seq, total and sources of its counter */
    RECORD_BATCH = 30,   /* group: stream. payload: RECORD_PUBLISH records with index 0, one behind
                            the other, stored all or none. Each can be read by its own place */
    RECORD_REFRESH = 21, /* group: stream. Another time to live (stream_refresh.c) */
    RECORD_TRANSACTION =
        31, /* group 0. payload: parts, each u32 group, u32 0, u64 length, and so many bytes of
               RECORD_PUBLISH records as in RECORD_BATCH. Nothing of a part's group lies in flight
               around it. Not applied again where a checkpoint has it: place sees it too */
    RECORD_BLOB = 34,  /* group: the stream that brought or moved it. headers: its id (RecordBlob).
                           What RECORD_PUBLISH entries with RECORD_REF refer to, of any stream of the
                           account */
    RECORD_MOVED = 32, /* group: stream. Records of its messages as they stood elsewhere in the log,
                          one behind the other; headers: which and where
                          (stream/message/moved_entry.h). Each can be read by its own place. Type
                          and group of a record that nobody reads (RECORD_FILLER_GROUP) too */
    RECORD_FRAME = 33, /* group: stream. As RECORD_MOVED, the records compressed
                          (stream/message/frame_entry.h). A place in it has LOG_POSITION_FRAME */
    RECORD_SHARED = 35,        /* a note: messages refer to blobs from now on
                                  (stream/compact/stream_move_share.c) */
    RECORD_SCHEDULE_FIRE = 22, /* group: stream. payload: seq of a schedule, i64 when it is due
                                  next; the next entry is its message (RECORD_FIRED) */
    /* Transactions in a cluster (stream/write/batch/txn_entry.h). group: stream. payload: as of
       RECORD_BATCH. */
    RECORD_TXN = 23,         /* a transaction within the stream */
    RECORD_TXN_PART = 24,    /* the stream's part of a transaction over several streams */
    RECORD_TXN_OUTCOME = 25, /* the end of such a part, or another stream's question about it */
    RECORD_TXN_PRIVATE = 26, /* as RECORD_TXN, also on subjects that the stream does not take */
    RECORD_ROUND = 27,       /* group: stream. Redis commands (stream/write/batch/round_entry.h) */
    /* In the catalog, the streams of the subject's account go to the payload's. */
    RECORD_TRANSFER = 28,
    /* Replicated groups have these (store/format/replica_record.h). */
    RECORD_REPLICA = 40,    /* a note: what this store knows of its replica */
    RECORD_FIRST = 41,      /* the entry that a leader begins with; it does nothing */
    RECORD_MEMBERS = 42,    /* one replica comes, goes, or gets a vote */
    RECORD_SNAPSHOT = 43,   /* a note: a state that another replica has sent */
    RECORD_MEMBER = 45,     /* group 0: a server joins the cluster. subject: its name; payload: u32
                               number, u64 store */
    RECORD_CLUSTER = 44,    /* group 0: this server has promised itself to a cluster
                               (catalog/meta/catalog_cluster.c) */
    RECORD_ASSIGNMENT = 50, /* group 0: the replicas of a stream change. As RECORD_STREAM_PUT */
    RECORD_SERVER = 51,     /* group 0: a member changes (catalog/meta/meta_members.h) */
    RECORD_SERVER_CLUSTER = 52, /* group 0: a member is in that cluster
                                   (catalog/meta/super_cluster.c) */
    RECORD_LEVEL = 53, /* group 0: the cluster has level 8 (catalog/meta/cluster_level.c) */
    RECORD_LEVEL_9 = 54,
    RECORD_LEVEL_10 = 55,
    RECORD_S3_KEY = 56, /* group 0. subject: an access key; payload: JSON, or empty to revoke it */
    RECORD_LEVEL_11 = 57,
    RECORD_LEVEL_12 = 58,
    RECORD_LEVEL_13 = 59,
    RECORD_LEVEL_14 = 60,
} RecordType;

/* A type that this version knows. */
bool record_type_is_known(uint8_t type);

/* Its payload is a batch of new messages. */
static inline bool record_type_is_batch(RecordType type) {
    return type == RECORD_BATCH || type == RECORD_TXN || type == RECORD_TXN_PART ||
           type == RECORD_TXN_PRIVATE || type == RECORD_ROUND;
}

/* Other streams act on such an entry, so it is synced even with sync_interval. */
static inline bool record_type_needs_sync(RecordType type) {
    return type == RECORD_TXN_PART || type == RECORD_TXN_OUTCOME;
}

/* Record.flags of RECORD_PUBLISH. */
enum {
    RECORD_FAST = 0x01,      /* of a fast batch: Nats-Batch-* headers mean nothing */
    RECORD_ROLLS_UP = 0x02,  /* its rollup acts on a full subject too, and if nobody wants it */
    RECORD_COUNTED = 0x10,   /* a counter's increment; the payload is the total */
    RECORD_SCHEDULED = 0x20, /* its schedule was checked */
    RECORD_FIRED = 0x40,     /* what a schedule makes */
    RECORD_REF = 0x80,       /* the payload is a blob; here stands which one (RecordRef). Of
                                RECORD_COPY too */
};

/* Record.flags of RECORD_STREAM_CONFIG. */
enum {
    RECORD_DROPS_CONSUMED = 0x01, /* a change to interest retention removes what was acknowledged */
};

/* Record.flags of RECORD_EXPIRE. */
enum {
    RECORD_KEEPS_TIMES = 0x01, /* if the clock goes back by it, that may be undone (clock_step.h) */
    RECORD_FORGETS_IDS = 0x02, /* message ids outside the duplicate window go; LIMITS_LEVEL */
    /* Where expiry makes markers, from CAPACITY_LEVEL on (expiry_entry.c): */
    RECORD_EXPIRES_SOME = 0x08, /* no more messages go than the headers say */
    RECORD_EXPIRES_ONE = 0x10,  /* only the message goes that the headers name */
};

/* Record.flags of RECORD_BLOB. */
enum {
    RECORD_BLOB_INSTEAD = 0x01, /* of one that lies elsewhere: it moves */
    RECORD_BLOB_PACKED = 0x02,  /* compressed (stream/message/blob_entry.h) */
};
/* No group has this id. */
#define RECORD_FILLER_GROUP UINT32_MAX

typedef struct Record {
    RecordType type;
    uint8_t flags;
    uint32_t group, term;
    uint64_t index;
    int64_t time_ns;
    Slice subject, headers, payload;
} Record;

/* LogPosition: where a record lies: log segment number and offset, 0 = nowhere. Ordered like the
 * log. */
typedef uint64_t LogPosition;
enum { LOG_POSITION_OFFSET_BITS = 28 };

/* A LogPosition in an index with this bit: the record is in the RECORD_FRAME entry that lies there,
 * found by its sequence. Entries lie at multiples of 8: the lowest bits say what it counts as
 * (stream/message/frame_entry.h). */
#define LOG_POSITION_FRAME (1ull << 61)
enum { LOG_POSITION_SHARE_MASK = 7 };
static inline LogPosition log_position_of(uint64_t segment, uint64_t offset) {
    return segment << LOG_POSITION_OFFSET_BITS | offset;
}
static inline uint64_t log_position_segment(LogPosition place) {
    return (place & (LOG_POSITION_FRAME - 1)) >> LOG_POSITION_OFFSET_BITS;
}
static inline uint64_t log_position_offset(LogPosition place) {
    return place & ((1u << LOG_POSITION_OFFSET_BITS) - 1);
}

/* Where the frame lies. */
static inline LogPosition log_position_of_frame(LogPosition place) {
    return place & ~(LOG_POSITION_FRAME | LOG_POSITION_SHARE_MASK);
}

/* A LogPosition in an index with this bit: its record has RECORD_REF. */
#define LOG_POSITION_REF (1ull << 62)

/* What a blob is known by: u8 hash[16], which says where to look for a payload's like, and a
 * random u64, as two payloads may have the same hash. */
enum { RECORD_FINGERPRINT_BYTES = 16, RECORD_BLOB_ID_BYTES = RECORD_FINGERPRINT_BYTES + 8 };

/* Headers of a blob: u8 id[24]; with RECORD_BLOB_PACKED behind it u64 length of the payload as it
 * was published | u64 XXH3-64 of that. */
enum { RECORD_BLOB_HEAD_BYTES = RECORD_BLOB_ID_BYTES + 16 };
typedef struct RecordBlob {
    const uint8_t *id; /* borrowed from the record */
    uint32_t len;
    bool is_packed;
    uint64_t checksum; /* if it is */
} RecordBlob;
/* False: it is none that this version understands. */
bool record_blob_read(const Record *record, RecordBlob *out_blob);
/* Writes RECORD_BLOB_HEAD_BYTES, of one that is packed. */
void record_blob_write_head(const RecordBlob *blob, char *to);

/* Payload of a record with RECORD_REF, behind a copy's prefix: u8 id[24] | u32 length | u32 bytes
 * of the blob's record, if it is packed; else 0 | u64 place of that record; 0: it is the group's
 * entry before. */
enum { RECORD_REF_BYTES = RECORD_BLOB_ID_BYTES + 16 };
typedef struct RecordRef {
    uint8_t id[RECORD_BLOB_ID_BYTES];
    uint32_t len;
    uint32_t bytes; /* of the blob's record */
    LogPosition place;
} RecordRef;
void record_ref_write(const RecordRef *ref, char *to);
static inline bool record_refers(const Record *record) {
    return (record->type == RECORD_PUBLISH || record->type == RECORD_COPY) &&
           record->flags & RECORD_REF;
}
/* False: it is not one. */
bool record_ref_read(const Record *record, RecordRef *out_ref);
/* Bytes of a blob's record in the log, unless it is packed: then it has less. */
static inline size_t record_blob_bytes(size_t len) {
    return (RECORD_HEADER_BYTES + RECORD_BLOB_ID_BYTES + len + 7) & ~(size_t)7;
}
/* Whether the record of a packed blob can have so many. */
static inline bool record_blob_may_have(size_t len, uint64_t bytes) {
    return bytes > RECORD_HEADER_BYTES + RECORD_BLOB_HEAD_BYTES && bytes < record_blob_bytes(len) &&
           bytes % 8 == 0;
}

/* Bytes in the log, padding included. */
static inline size_t record_bytes(const Record *record) {
    size_t len =
        RECORD_HEADER_BYTES + record->subject.len + record->headers.len + record->payload.len;
    return (len + 7) & ~(size_t)7;
}

/* A note of a replicated group has what this store alone knows, such as where records lie. The
 * others do not have it, so nothing else may follow from it. */
static inline bool record_is_note(const Record *record) {
    return record->index == 0;
}

/* A record that was parsed, as it lies there. */
static inline Slice record_raw(const Record *parsed) {
    return (Slice){parsed->subject.ptr - RECORD_HEADER_BYTES, record_bytes(parsed)};
}

/* Writes record_bytes(record) to `to`. */
void record_write(const Record *record, char *to);
void record_append(Buf *out, const Record *record);

/* bytes begins with a record; *out_record borrows from it; *out_used includes padding.
 * ERR_CORRUPT when a length or the checksum does not fit, ERR_RANGE when bytes end before it does.
 */
MUST_CHECK Status record_parse(Slice bytes, Record *out_record, size_t *out_used);
/* This skips the checksum, for bytes that were written or checked by this process. */
MUST_CHECK Status record_parse_trusted(Slice bytes, Record *out_record, size_t *out_used);

/* records: whole ones, back to back, in which one bit may have been flipped. True: this one, a bit
 * of *out_mask at *out_at, would explain what is wrong with the first bad one; whether the others
 * are good is for the caller to see. O(bytes). */
bool records_find_flip(Slice records, size_t *out_at, char *out_mask);
