/* LeaderBalance: some time after servers have come or gone, or replicas have moved, each server
 * that leads more than its share of the streams hands the rest to near servers whose replicas are
 * complete and whose links are trusted. A round counts the leaders, gives, and waits for the
 * elections. Rounds end when the counts stand still. On the catalog's worker. */
#pragma once

#include "base/vec.h"
#include "stream/call/jetstream_root.h"

/* Longer than the pause between two steps of a rolling restart usually is. */
#define EVEN_LEADERS_AFTER_NS ((uint64_t)30 * NS_PER_S)

typedef enum LeaderPhase {
    LEADERS_AT_REST,
    LEADERS_WAITING,
    LEADERS_COUNTING,
    LEADERS_GIVING,
} LeaderPhase;

/* All zero at first. */
typedef struct LeaderBalance {
    LeaderPhase phase;
    uint64_t servers_digest, counts_digest; /* at the last tick; of the last round */
    uint64_t due_ns;
    unsigned rounds, still_rounds;
    size_t at;           /* in catalog->by_group */
    VEC(uint32_t) leads; /* by position among the members */
} LeaderBalance;

/* With each tick of the reconciler. O(members) at rest. True: the next tick should come soon. */
bool leader_balance_tick(LeaderBalance *balance, Catalog *catalog);
void leader_balance_done(LeaderBalance *balance);

/* On any worker: an operator has chosen the stream's leader of that term, so it stays. */
void leader_balance_exempt(JetStream *js, uint32_t group, uint64_t term);
/* CATALOG_CHOSEN_LEADER */
void leader_balance_on_message(Catalog *catalog, Slice body);
