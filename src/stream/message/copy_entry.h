/* SourceEntry: what RECORD_COPY has before the message's payload, little endian:
 *   u64 sequence in the origin | i64 time in the origin | u64 sequence before it | u64 key |
 *   char identity[8]
 * A restored message has only the first two, the rest is zeros. For mirrors and sources, key names
 * the source (source_key), and "before" is the position that the entry continues: what was copied
 * already, or does not follow, is passed over. */
#pragma once

#include "base/buf.h"
#include "store/format/record.h"

enum { SOURCE_IDENTITY_LEN = 8, COPY_PREFIX_BYTES = 40 };

/* Record.flags; neither of the first two: restored */
enum {
    SOURCE_OF_MIRROR = 1,   /* keeps sequence and time of the origin */
    SOURCE_OF_SOURCE = 2,   /* gets the next sequence, and the time of the record */
    SOURCE_LEASED = 4,      /* of a mirror: it keeps the lease of the headers for its promotion */
    SOURCE_DELETES = 4,     /* without a lease in the headers: it passes the stream's limits */
    SOURCE_NOTHING = 8,     /* has a sequence in the origin, is not stored */
    SOURCE_ROLLS_UP = 0x20, /* as RECORD_ROLLS_UP */
    SOURCE_KEEPS_POSITIONS = 0x40, /* a new position evicts none of a source in the config */
};

typedef struct SourceEntry {
    uint64_t seq, before, key;
    int64_t time_ns;
    char identity[SOURCE_IDENTITY_LEN]; /* of the origin; zeros: it says nothing about it */
    bool is_mirror;
} SourceEntry;

/* Appends the prefix. */
void source_entry_write(Buf *out, const SourceEntry *entry);
/* ERR_CORRUPT when there is no room for the prefix. */
MUST_CHECK Status source_entry_read(const Record *record, SourceEntry *out_entry);

/* Makes of an entry that brings a message that message, as others read it: a copy loses its prefix
 * and gets its own time, and *out_seq is set; where the payload is a blob, its length is right and
 * its ptr NULL. Anything else is left as it is. False: bytes are not understood. */
bool stream_unwrap(Record *record, uint64_t *out_seq);

typedef struct Stream Stream;
/* For a source that asked for that one: the identity that the stream had with nats-server, if it is
 * this. */
void copy_identity_write_for(const Stream *stream, Slice asked, char out[SOURCE_IDENTITY_LEN]);
