/* SourcePositions: how far a stream has copied each of its sources; state, saved with the stream.
 * Sources that were taken away keep theirs for when they come back, the newest
 * SOURCE_POSITIONS_MAX. A mirror keeps those of its origin's sources here, for when it is promoted.
 */
#pragma once

#include "base/map.h"
#include "stream/message/copy_entry.h"

enum { SOURCE_POSITIONS_MAX = 1024 };
/* Under this key a mirror keeps the last message that it has copied. */
enum { MIRROR_POSITION_KEY = 1 };

typedef struct SourcePosition {
    uint64_t key, seq; /* last sequence of the origin that was copied or passed over */
    /* This is that message's time in the origin, or 0 if it is not known. With seq 0 the source
     * resumes after it. */
    int64_t time_ns;
    char identity[SOURCE_IDENTITY_LEN];
} SourcePosition;

/* Zero-initialised is empty. */
typedef struct SourcePositions {
    SourcePosition *at; /* oldest first */
    size_t len, cap;
    Map64 by_key; /* -> its index, plus one */
} SourcePositions;

void source_positions_done(SourcePositions *positions);
/* NULL when nothing was copied yet. */
const SourcePosition *source_positions_find(const SourcePositions *positions, uint64_t key);
/* Adds a position for a key that has none. */
void source_positions_add(SourcePositions *positions, uint64_t key);
void source_positions_remove(SourcePositions *positions, size_t index);
/* With exactly SOURCE_POSITIONS_MAX positions, a new key evicts the oldest, whoever has it. Entries
 * without SOURCE_KEEPS_POSITIONS were applied so, and a replay must come to the same state. */
void source_positions_set(SourcePositions *positions, const SourceEntry *entry);

/* Number, then key (8 bytes, little endian), packed seq and identity of each. Nothing when empty.
 * A time follows its position as a row of its own, which release 0.1 keeps as the position of an
 * unknown source. */
void source_positions_save(const SourcePositions *positions, Buf *out);
MUST_CHECK Status source_positions_load(SourcePositions *positions, Slice bytes);
