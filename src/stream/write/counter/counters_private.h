/* What counters*.c share: totals, increments in flight, publishes that wait. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "stream/write/counter/counters.h"
#include "stream/write/stream_parts.h"

/* LOST: the total is known, but the disk lost later increments. */
typedef enum CounterKind {
    COUNTER_KNOWN,
    COUNTER_BROKEN,
    COUNTER_UNKNOWN,
    COUNTER_LOST
} CounterKind;

/* The increments of one subject that wait for their sync. They form a chain: each adds to the total
 * of the one before. A refusal breaks the rest of the chain, and a new one begins. */
typedef struct Flight {
    uint64_t chain_from; /* index of the entry the chain begins with */
    uint64_t entries;    /* increments */
    bool is_broken;
    Buf total, sources; /* the value after the whole chain */
    uint16_t subject_len;
    char subject[];
} Flight;

struct Counters {
    Map totals;    /* by subject */
    Buf unsettled; /* recovery: loaded totals whose records have not been replayed yet */
    Map flights;   /* by subject */
    List waitings; /* of counters_publish.c */
    size_t waiting_count;
    bool has_lost;        /* recovery: increments were lost whose subjects are unknown */
    Buf headers, payload; /* scratch: the result of counters_make */
};

Counters *counters_of(Stream *stream);
static inline Arena *counters_turn(const Stream *stream) {
    return stream->group.home->turn;
}

/* The total of the applied state; empty when the subject has no message. ERR_AGAIN: unknown;
 * ERR_CORRUPT: broken. Borrowed until the state changes. */
Status counters_find(Stream *stream, Slice subject, CounterValue *out_value);
/* Appends the value that a new chain starts from. Like counters_find, but it proposes an unknown
 * total whose message is in memory as a RECORD_COUNTER_BASE. */
Status counters_base(Stream *stream, Slice subject, Buf *out_total, Buf *out_sources);
/* Headers (empty: as they are) and payload of draft on top of base, into the scratch. */
Status counters_make(Stream *stream, const Record *draft, CounterValue base, Slice origin_total);
/* Whether record has the headers and payload that are in the scratch. */
bool counters_is_made(const Counters *counters, const Record *record);

/* Recovery: the state may lack the total that an increment of subject built on, so it cannot be
 * checked. */
bool counters_is_behind(Stream *stream, Slice subject);

/* The subject's flight, made when there is none; counters.c frees it when it is empty. */
Flight *counters_flight(Counters *counters, Slice subject);
static inline bool counters_flight_goes_on(const Flight *flight) {
    return flight && flight->entries && !flight->is_broken;
}
/* The entry at index was refused, which breaks the chain that builds on it. */
void counters_break(Counters *counters, Slice subject, uint64_t index);

/* Appends headers without the sources of the total; the caller frees out. */
void counters_plain_headers(Slice headers, Buf *out);

/* Drops the waiting publishes without a reply. */
void counters_drop_waitings(Stream *stream, Counters *counters);
