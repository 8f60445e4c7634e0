/* Filestore: the files in which nats-server keeps a stream, as they lie in its store directory and
 * in archives of its versions up to 2.14. Little endian.
 *
 * msgs/<n>.blk, a block: records
 *   u32 length of all (bit 31: has headers) | u64 sequence | i64 time | u16 subject length |
 *   subject | [u32 headers length | headers] | payload | u64 checksum
 *   sequence: bit 63: an erased slot, bit 62: says that the message of that sequence was removed.
 *   checksum: HighwayHash-64 with key SHA-256("<stream>-<n>") over sequence and time, subject,
 *   headers and payload.
 * A block may be compressed as a whole: "cmp" | u8 1 | uvarint plain length | S2 stream of all but
 * the last checksum | that checksum.
 *
 * msgs/index.db: which messages of the blocks are live (filestore_index.c draws it).
 *
 * obs/<name>/o.dat, the state of a consumer: u8 22 | u8 version | uvarints: floor dseq, sseq,
 *   delivered dseq, sseq, pending; if any: varint time in s, then each uvarint sseq - floor,
 *   (version 2: uvarint dseq - floor,) varint by how much it was delivered later (version 2:
 *   earlier) than that; uvarint redelivered, each uvarint sseq - floor, uvarint count.
 *
 * sources.db, how far sources were copied: u8 1 | u64 sources | u64 last sequence of the stream +
 * 1, for each: uvarint length | "<origin> <filters> <destinations>" | uvarint last sequence of the
 *   origin | uvarint length | identity
 *
 * meta.sum: 16 hex digits of meta.inf's HighwayHash-64, key SHA-256("<stream>" or
 *   "<stream>/<consumer>"). */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "proto/archive.h"

enum {
    FILESTORE_KEY_BYTES = 32,
    FILESTORE_SUM_BYTES = 8,
    FILESTORE_RECORD_BYTES_MIN = 30,
};

/* What the checksums are made with: SHA-256 of text. */
void filestore_key(Slice text, uint8_t key[FILESTORE_KEY_BYTES]);
/* HighwayHash-64. */
uint64_t filestore_sum(const uint8_t key[FILESTORE_KEY_BYTES], Slice bytes);
/* hex: what meta.sum holds of meta.inf. */
bool filestore_is_meta_whole(Slice meta, Slice hex, const uint8_t key[FILESTORE_KEY_BYTES]);

typedef enum FilestoreKind {
    FILESTORE_MESSAGE,
    FILESTORE_ERASED,  /* nothing but its sequence is left; 0: not even that */
    FILESTORE_REMOVED, /* the message of that sequence, in this block or an earlier one, is gone */
} FilestoreKind;

typedef struct FilestoreRecord {
    FilestoreKind kind;
    uint64_t seq;
    int64_t time_ns;
    Slice subject, headers, payload; /* borrowed */
} FilestoreRecord;

/* Length of the record that begins with these 4 bytes; 0 when no record has it. */
size_t filestore_record_len(const char *head);
/* record: all of it. ERR_CORRUPT: its lengths contradict each other; ERR_RANGE: they do not, and
 * the checksum does not match. */
MUST_CHECK Status filestore_parse_record(Slice record, const uint8_t key[FILESTORE_KEY_BYTES],
                                         FilestoreRecord *out_record);

/* What a message takes, as stream info counts it. */
static inline uint64_t filestore_message_bytes(const FilestoreRecord *message) {
    enum { HEADERS_LEN_BYTES = 4 };
    return FILESTORE_RECORD_BYTES_MIN + message->subject.len + message->payload.len +
           (message->headers.len ? HEADERS_LEN_BYTES + message->headers.len : 0);
}

/* The block's first bytes say that it is compressed. */
bool filestore_is_packed(Slice block);
/* Replaces what out_plain holds. ERR_CORRUPT. */
MUST_CHECK Status filestore_unpack(Slice block, Buf *out_plain);

/* One after the other; *at: 0 at first. False: there is none, or none that can be read. */
typedef struct FilestoreSource {
    Slice name, identity;
    uint64_t seq;
} FilestoreSource;
bool filestore_next_source(Slice bytes, size_t *at, FilestoreSource *out_source);
/* Up to which sequence of the stream they are known, + 1. */
uint64_t filestore_sources_seq(Slice bytes);

/* o.dat. Fills pending, which out_state then borrows. ERR_CORRUPT. */
MUST_CHECK Status filestore_parse_consumer(Slice bytes, ArchivePendings *pending,
                                           ArchiveConsumer *out_state);
