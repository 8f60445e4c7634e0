/* The hashes and checksums of an object's bytes. No I/O, so any thread may compute them. */
#pragma once

#include "base/buf.h"

typedef enum DigestKind {
    DIGEST_NONE = 0,
    DIGEST_MD5,
    DIGEST_SHA1,
    DIGEST_SHA256,
    DIGEST_CRC32,
    DIGEST_CRC32C,
    DIGEST_CRC64NVME,
    DIGEST_KINDS,
} DigestKind;

enum { DIGEST_LEN_MAX = 32 };

typedef uint8_t DigestSet;
#define DIGEST_BIT(kind) ((DigestSet)(1u << (kind)))

typedef struct Digests {
    DigestSet kinds;
    uint8_t bytes[DIGEST_KINDS][DIGEST_LEN_MAX]; /* CRCs are big-endian */
} Digests;

size_t digest_len(DigestKind kind);
/* As S3 spells it: "CRC32C". */
Slice digest_name(DigestKind kind);
/* In any case. DIGEST_NONE: unknown. */
DigestKind digest_by_name(Slice name);
static inline Slice digests_get(const Digests *digests, DigestKind kind) {
    return slice_from((const char *)digests->bytes[kind], digest_len(kind));
}
/* In lower case, as in ETags and signatures. */
void digest_write_hex(Buf *out, Slice digest);
void digests_of(Slice bytes, DigestSet kinds, Digests *out);
/* Turns the CRC of some bytes into that of the same bytes followed by len more with CRC next. */
void digest_combine_crc(DigestKind kind, uint8_t *crc, const uint8_t *next, uint64_t len);

typedef struct Hasher Hasher;

Hasher *hasher_new(DigestSet kinds);
void hasher_free(Hasher *hasher);
void hasher_update(Hasher *hasher, Slice bytes);
/* The digests are those of the bytes so far, and the hasher can go on. */
void hasher_result(const Hasher *hasher, Digests *out);
/* The state of its SHA-256, in a form that is the same on all machines and releases. */
void hasher_save_sha256(const Hasher *hasher, Buf *out);
/* False: the state is not understood. */
bool hasher_load_sha256(Hasher *hasher, Slice state);
