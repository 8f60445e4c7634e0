/* NatsLive: which messages of a stream's blocks are live, when nats-server was killed and its index
 * is out of date. Everything is read once to know: removals stand behind what they remove. What
 * limits have removed is not known; the same limits remove it again. */
#pragma once

#include "base/arena.h"
#include "base/map.h"
#include "proto/filestore.h"

/* Zero-initialised is empty. */
typedef struct NatsLive {
    bool rolls_up, has_batches; /* set by the owner: headers may ask for it */
    VEC(uint64_t) removed;
    Map rolled_up;      /* subject -> u64: sequences before it are gone */
    uint64_t floor_seq; /* all before are */
    Buf batch; /* of the last message, when it is not the batch's last: the rest never came */
    uint64_t batch_seq;                           /* its first; 0: none */
    uint64_t first_message_seq, last_message_seq; /* live or not; 0: none */
    uint64_t last_seq;
    int64_t last_ns; /* TIME_ZERO: not known */
    Arena *arena;
} NatsLive;

void nats_live_done(NatsLive *live);
/* Each record once, in order. */
void nats_live_note(NatsLive *live, const FilestoreRecord *record);
/* After the last one, before questions. */
void nats_live_close(NatsLive *live);
bool nats_live_has(const NatsLive *live, const FilestoreRecord *message);
