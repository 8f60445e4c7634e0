/* The records that a bucket's stream has for a multipart upload (docs/internals/format.md). Codec
 * only. Readers ignore bytes behind the last field that they know. */
#pragma once

#include "object/object.h"
#include "store/format/upload_prefix.h"

enum {
    UPLOAD_ID_LEN = 32,
    UPLOAD_PARTS_MAX = 10000, /* the highest part number */
    UPLOAD_MD5_LEN = 16,
    UPLOAD_STATE_LEN_MAX = 128,
};

#define UPLOAD_PART_BYTES_MIN ((uint64_t)5 << 20) /* but for an object's last part */
#define UPLOAD_PART_BYTES_MAX ((uint64_t)5 << 30)

/* Stored: the values stay. */
typedef enum UploadStage {
    UPLOAD_OPEN = 0,
    UPLOAD_COMPLETED = 1,           /* the object has the chunks of the nuid <id> */
    UPLOAD_COMPLETED_REWRITTEN = 2, /* it has those of <id><attempt> */
    UPLOAD_STAGES,
} UploadStage;

/* On "$HW.U.<id>". The last one counts. */
typedef struct UploadHead {
    UploadStage stage;
    Slice key;
    DigestKind checksum_kind; /* DIGEST_NONE: the client has asked for none */
    bool is_composite;
    ObjectAttributes attributes;
} UploadHead;

typedef struct PartChecksum {
    DigestKind kind;
    uint8_t bytes[DIGEST_LEN_MAX];
} PartChecksum;

/* On "$HW.U.<id>.<number>". */
typedef struct UploadPart {
    uint32_t number;
    uint64_t attempt; /* random, and not 0: names the request that has sent the part */
    uint64_t size, chunks;
    uint64_t first_seq, last_seq; /* of its chunks; 0: it has none */
    uint8_t md5[UPLOAD_MD5_LEN];
    PartChecksum checksum;
    /* A part that is in place has the state of the object's SHA-256 behind it. If the state is
     * empty, the part is staged on the nuid <id>.<attempt>. */
    uint8_t state_len;
    char state[UPLOAD_STATE_LEN_MAX];
    bool follows_deletion; /* chunks before its own may have been deleted from the subject */
    int64_t time_ns;       /* of the message; not in the record */
} UploadPart;

static inline bool upload_part_is_in_place(const UploadPart *part) {
    return part->state_len > 0;
}
static inline Slice upload_part_state(const UploadPart *part) {
    return slice_from(part->state, part->state_len);
}
static inline Slice part_checksum_bytes(const PartChecksum *checksum) {
    return slice_from(checksum->bytes, checksum->kind ? digest_len(checksum->kind) : 0);
}

/* Whether the checksum of a whole object follows from those of its parts. */
static inline bool upload_can_combine(DigestKind kind) {
    return kind == DIGEST_CRC32 || kind == DIGEST_CRC32C || kind == DIGEST_CRC64NVME;
}

/* Ids of one server ascend with their time. */
void upload_id_write(char out[UPLOAD_ID_LEN], int64_t time_ns, Rand *rand);
bool upload_id_is_valid(Slice id);
/* Appends "<id>.<attempt>". */
void upload_staged_nuid_write(Buf *out, Slice id, uint64_t attempt);

/* A SHA-256 that goes on from state; empty: from the start. NULL: state is not understood. */
Hasher *upload_hasher_new(Slice state);
void upload_part_set_state(UploadPart *part, const Hasher *whole);

void upload_head_write(Buf *out, const UploadHead *head);
/* Its texts lie in bytes, its arrays in arena. ERR_CORRUPT, also for an unknown version. */
MUST_CHECK Status upload_head_parse(Slice bytes, Arena *arena, UploadHead *out_head);
void upload_part_write(Buf *out, const UploadPart *part);
MUST_CHECK Status upload_part_parse(Slice bytes, UploadPart *out_part);

/* Fields of those, for the calls too. The readers move *from on. False: not understood. */
void upload_digest_kind_write(Buf *out, DigestKind kind);
bool upload_digest_kind_read(Slice *from, DigestKind *out_kind);
void part_checksum_write(Buf *out, const PartChecksum *checksum);
bool part_checksum_read(Slice *from, PartChecksum *out_checksum);
bool upload_md5_read(Slice *from, uint8_t out_md5[UPLOAD_MD5_LEN]);
bool upload_number_read(Slice *from, uint32_t *out_number);
