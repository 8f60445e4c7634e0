/* Ticks, and the groups that need none. An idle group is quiet: no ticks, no heartbeats.
 *
 * The leader of an idle group marks its heartbeats. A follower that has applied everything marks
 * its reply and is quiet. The leader is quiet when a majority has done so, and all other members
 * are on servers that are away. From then on ReplicaWire.epoch stands in for the heartbeats.
 *
 * Any other message, an entry or a read wakes a replica. So does a new epoch of a server that it
 * depends on. A follower that is awake and hears nothing wakes its leader; a leader that steps
 * down wakes its followers. Only availability depends on this: Raft is safe with any clock.
 *
 * Private to journal/. */
#pragma once

#include "base/vec.h"
#include "journal/replica.h"

typedef struct Replica Replica;

typedef struct ReplicaQuiet {
    Link awake; /* in JournalTicks.awake, unless is_quiet */
    bool is_quiet;
    bool is_offering;      /* leader: it marks its heartbeats */
    unsigned silent_ticks; /* follower: since its leader was heard */
    unsigned patience;     /* leader: ticks that it waits for replies before it offers again */
    VEC(uint64_t) agreed;  /* leader: followers that marked their reply */
} ReplicaQuiet;

typedef struct WatchedServer {
    uint32_t number;
    uint64_t epoch;
} WatchedServer;

typedef struct WakeCall {
    uint32_t group;
    uint64_t from, to, term;
} WakeCall;

typedef struct JournalTicks {
    Timer timer;
    List awake;        /* ReplicaQuiet */
    unsigned prevotes; /* requests sent since the last tick */
    VEC(WatchedServer) servers;
    VEC(WakeCall) calls; /* sent with the next tick */
} JournalTicks;

void replica_quiet_init(Replica *replica);
void replica_quiet_done(Replica *replica);
/* It gets ticks again, until it is idle. */
void replica_wake(Replica *replica);
/* Before its engine runs: wakes it if there is work. */
void replica_wake_for_work(Replica *replica);
/* The leader steps down or leaves. */
void replica_wake_followers(Replica *replica);
/* The server of that member cannot be reached. */
bool replica_is_away(const Replica *replica, uint64_t member);
/* It is reluctant, and has not been without a leader for long. */
bool replica_lets_others_stand(const Replica *replica);

/* Before the engine's tick. False: the engine gets none. */
bool replica_quiet_on_tick(Replica *replica);
/* Before the engine gets the message. False: the replica is gone or damaged. */
bool replica_quiet_on_receive(Replica *replica, const ConsensusMessage *message);
/* Sets the mark of heartbeats and their replies. */
void replica_quiet_on_send(Replica *replica, ConsensusMessage *message);

/* Starts the timer, unless it runs. */
void replicas_start_ticks(Journal *journal);
void replicas_stop_ticks(Journal *journal);
