/* The groups that need no ticks. An idle group is quiescent: no ticks, no heartbeats.
 *
 * The leader of an idle group marks its heartbeats. A follower that has applied everything marks
 * its reply and is quiescent. The leader is quiescent when a majority has done so, and all other
 * members are on servers that are away. From then on ReplicaWire.epoch stands in for the
 * heartbeats.
 *
 * Any other message, an entry or a read wakes a replica. So does a new epoch of a server that it
 * depends on. A follower that is awake and hears nothing wakes its leader; a leader that steps
 * down wakes its followers. Only availability depends on this: Raft is safe with any clock.
 *
 * Private to journal/. */
#pragma once

#include "base/vec.h"
#include "journal/raft/replica.h"

typedef struct Replica Replica;

typedef struct ReplicaQuiescence {
    Link awake; /* in JournalTicks.queued if is_queued; else in .awake, unless is_quiescent */
    bool is_quiescent, is_queued;
    bool is_offering;      /* leader: it marks its heartbeats */
    unsigned silent_ticks; /* follower: since its leader was heard */
    unsigned patience;     /* leader: ticks that it waits for replies before it offers again */
    VEC(uint64_t) agreed;  /* leader: followers that marked their reply */
    /* Leader, a bit for each server: a heartbeat is unanswered; this tick does not repeat it. */
    uint64_t awaited, withheld;
    unsigned awaited_ticks; /* since heartbeats went to all */
} ReplicaQuiescence;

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
    uint64_t interval_ns; /* which the timer was set for; 0: ticks have not begun */
    uint64_t last_ns;     /* of the last tick */
    uint64_t count;       /* of ticks so far */
    List awake, queued;   /* ReplicaQuiescence */
    unsigned prevotes;    /* requests sent since the last tick */
    size_t window;        /* REPLICA_WINDOW; the simulation sets less */
    bool is_crowded;      /* at the last tick, more than a quarter of that many were awake */
    VEC(WatchedServer) servers;
    VEC(WakeCall) calls; /* sent with the next tick */
} JournalTicks;

void replica_quiescence_init(Replica *replica);
void replica_quiescence_done(Replica *replica);
/* It gets ticks again, until it is idle. */
void replica_wake(Replica *replica);
/* Before its engine runs: wakes it if there is work. */
void replica_wake_for_work(Replica *replica);
/* The leader steps down or leaves. */
void replica_wake_followers(Replica *replica);
/* The server of that member cannot be reached. */
bool replica_is_away(const Replica *replica, uint64_t member);
/* It is reluctant or has much to apply, and has not been without a leader for long. */
bool replica_lets_others_stand(const Replica *replica);

/* Before the engine's tick. False: the engine gets none. */
bool replica_quiescence_on_tick(Replica *replica);
/* Before the engine gets the message. False: the replica is gone or damaged. */
bool replica_quiescence_on_receive(Replica *replica, const ConsensusMessage *message);
/* Sets the mark of heartbeats and their replies. False: the message shall not go. */
bool replica_quiescence_on_send(Replica *replica, ConsensusMessage *message);

/* It is idle and in touch with its group, so its ticks may come slowly. */
bool replica_is_at_rest(const Replica *replica);
/* Wakes or queues the replicas that depend on a server with a new epoch: O(replicas) for each. */
void replicas_look_at_servers(Journal *journal);
void replicas_send_calls(Journal *journal);

/* replica_ticks.c */
/* It gets no ticks until its turn comes, or something wakes it. */
void replica_queue(Replica *replica);
/* At the end of each turn: sets the timer for what is awake. */
void replicas_plan_tick(Journal *journal);
void replicas_stop_ticks(Journal *journal);
