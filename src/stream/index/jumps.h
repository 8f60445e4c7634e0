/* Jumps: the restores and rescues of a stream, and the sequences that it skips after each, because
 * lost writes may have had them. Look-ups are O(jumps). */
#pragma once

#include "base/buf.h"
#include "base/status.h"
#include "base/vec.h"

/* Beyond so many the oldest is forgotten, and its sequences count as deleted. */
enum { JUMPS_MAX = 256 };

typedef struct Jump {
    int64_t event_ns; /* identifies the restore or rescue */
    int64_t time_ns;  /* when the stream went on */
    /* It skips the sequences above from, up to and including to. A dense stream skips none. */
    uint64_t from, to;
} Jump;

/* Zero-initialised is empty. */
typedef struct Jumps {
    uint64_t floor; /* `to` of the newest: new messages get sequences above it */
    VEC(Jump) all;  /* ascending */
} Jumps;

void jumps_done(Jumps *jumps);
/* False: it begins below the floor or ends before it begins, and is not added. */
bool jumps_add(Jumps *jumps, Jump jump);

bool jumps_have_event(const Jumps *jumps, int64_t event_ns);
/* NULL: there is none. */
const Jump *jumps_newest(const Jumps *jumps);
/* The jump that skips seq; NULL: none does. */
const Jump *jumps_over(const Jumps *jumps, uint64_t seq);
/* Whoever has got to seq has seen lost writes. A jump's last sequence does not count: that is the
 * position before the first new message. */
bool jumps_is_lost(const Jumps *jumps, uint64_t seq);

/* How many sequences above from, up to and including to, are not skipped. from <= to. */
uint64_t jumps_distance(const Jumps *jumps, uint64_t from, uint64_t to);
/* The sequence at that distance above from. */
uint64_t jumps_advance(const Jumps *jumps, uint64_t from, uint64_t distance);

/* As in entries and checkpoints: the four fields, packed. */
void jump_write(Buf *out, const Jump *jump);
MUST_CHECK Status jump_parse(Slice *bytes, Jump *out_jump);
