/* ConsensusWorld: servers with replicas of one group, the links between them, and what is known of
 * all of them together: the invariants. */
#pragma once

#include "base/rand.h"
#include "consensus_host.h"

enum { SERVERS_MAX = 5, REPLICAS_MAX = 4096 };

struct Packet {
    uint64_t due;
    ConsensusMessage message; /* entries and members are the packet's own */
    ConsensusEntry *entries;
    uint64_t *contents;
    ConsensusMember members[MEMBERS_MAX];
};

/* Entries of one term that are durable somewhere, or were sent: no other one may have the same
 * index and term. By index from that of the bootstrap on; 0: nobody has it, else content + 1. */
typedef VEC(uint64_t) Term;

/* One entry, as it was applied first. */
typedef struct Truth {
    uint64_t term, content, digest;
} Truth;

typedef struct ConsensusWorld {
    Rand rand;
    uint64_t seed;
    uint64_t now; /* in steps; a server ticks every fourth */
    bool is_telling;
    char problem[256]; /* the first thing that was wrong */
    unsigned server_count;
    ConsensusHost hosts[SERVERS_MAX];
    uint64_t replicas;                     /* ids given */
    unsigned home[REPLICAS_MAX];           /* server of an id */
    bool is_cut[SERVERS_MAX][SERVERS_MAX]; /* from, to */
    unsigned loss, doubling, delay;        /* in 100; in 100; steps at most */
    VEC(Packet *) packets;
    VEC(Truth) truths;     /* from CONSENSUS_BOOTSTRAP_INDEX + 1 on */
    VEC(uint64_t) leaders; /* by term: replica */
    VEC(Term) terms;
    bool is_lazy;          /* quiescent groups are not ticked */
    bool is_still;         /* nothing is */
    bool has_restart_rule; /* consensus_restart.h */
    bool is_patient;       /* a replica that has dropped a block waits without a time limit */
    bool drops_appends;
    uint64_t contents, requests;
    uint64_t acknowledged; /* index of the newest entry that a client knows to be stored */
    uint64_t reads, changes, snapshots, cuts, copies; /* how often */
} ConsensusWorld;

extern ConsensusWorld world;

/* `founders` servers have a replica each. */
void world_begin(uint64_t seed, unsigned servers, unsigned founders);
void world_end(void);
bool world_is_good(void);

unsigned chance(unsigned below);
void world_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
void world_tell(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A server without a replica gets a new one, which nobody knows yet. */
ConsensusHost *world_add_replica(unsigned server);
void world_remove_replica(ConsensusHost *host);
/* It begins again as it was born, under the same id. */
void world_wipe(ConsensusHost *host);
/* It begins the group again, as the only member, under a new id. */
void world_found_anew(ConsensusHost *host);
/* Its home; NULL when it is nowhere any more. */
ConsensusHost *world_host_of(uint64_t replica);
/* Who serves; NULL: nobody. */
ConsensusHost *world_leader(void);

/* The leader says that all have everything: no server ticks the group until something comes for it.
 */
void world_lull(void);

/* Time passes: packets arrive, servers that are up have a turn and tick. */
void world_step(void);
void world_cut(unsigned from, unsigned to, bool is_cut);
void world_drop_packets(void);

/* Told by hosts. */
void world_send(ConsensusHost *host, const ConsensusMessage *message);
void world_on_leader(const ConsensusHost *host);
void world_on_entry(const ConsensusHost *host, const LogItem *item);
void world_on_serving(const ConsensusHost *host);
void world_on_applied(const ConsensusHost *host, uint64_t content);
void world_on_acknowledged(const ConsensusHost *host, uint64_t index);
void world_on_read(const ConsensusHost *host, const Read *read);
