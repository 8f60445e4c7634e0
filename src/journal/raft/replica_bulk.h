/* Bulk for other servers: snapshots, and the appends for a follower that lags. It takes a
 * lane of its own, and only as fast as that lane drains. So heartbeats and small appends never wait
 * behind it, and no link overflows.
 *
 * replica_bulk.c  senders take turns at the lane to a server
 * replica_pace.c  which followers get their appends that way
 *
 * Private to journal/. */
#pragma once

#include "base/list.h"
#include "base/vec.h"
#include "journal/raft/replica.h"

typedef struct Replica Replica;

/* Part of a Journal. */
typedef struct JournalBulk {
    VEC(struct BulkQueue *) queues; /* one for each server that has got bulk */
    size_t lag_bytes;               /* 0: PACE_LAG_BYTES; the simulation sets less */
    size_t held_bytes;              /* replica_hold.c */
} JournalBulk;

/* A sender that may have to wait. list_remove(&wait->link) before it is freed. */
typedef struct BulkWait BulkWait;
struct BulkWait {
    Link link;                    /* link_init it */
    void (*wake)(BulkWait *wait); /* its turn has come: it asks again soon */
    bool has_turn;                /* private */
};

/* replica_bulk.c */
/* A far member always has it. A near one has it for bulk work, while there are small writes. */
bool replica_has_bulk_lane(const Replica *replica, uint64_t member, bool is_bulk);
/* The round trip to that member's server; 0: it is not known. */
uint64_t replica_rtt_ns(const Replica *replica, uint64_t member);
/* True: the caller may send one message to that member now. Else wait->wake follows. */
bool bulk_may_send(Journal *journal, uint64_t member, BulkWait *wait);
/* Gives a message to the wire, as ReplicaWire.send does. */
void bulk_send(Journal *journal, uint32_t group, const ConsensusMessage *message,
               const RecordSpan *records, size_t count);
/* After the messages of the turn were sent. */
void bulk_end_turn(Journal *journal);
/* After the replicas were freed. */
void bulk_done(Journal *journal);

/* replica_pace.c */
/* The engine's append is about to be sent. True: as bulk. It may get earlier entries in front. */
bool replica_pace_append(Replica *replica, ConsensusMessage *append);
/* After a pump: sends to the paced followers what their lanes have room for. */
void replica_pace_run(Replica *replica);
void replica_pace_on_tick(Replica *replica);
/* The replica's lead has ended. */
void replica_pace_end(Replica *replica);
