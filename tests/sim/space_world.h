/* One or three whole JetStream servers on volumes of a fixed size, with their faults.
 *
 * To be cheap, a volume may stand for one that is `scale` times as large: space_budget is asked
 * about that one, and its answers are scaled down. Blocks keep their pages of 4 KiB. */
#pragma once

#include "seed_sim.h"
#include "stream/message/stream_read.h"

enum { SERVERS_MAX = 3, KIB = 1024, MIB = 1024 * KIB };

typedef struct SpaceServer {
    uint64_t volume_bytes;  /* 0: endless */
    uint64_t foreign_bytes; /* of another program */
    bool is_up;
    bool is_kept_down; /* else it starts again soon after a fault */
    Worker **all;
    JournalStore *store;
    /* The rest is space_world.c's own. */
    char name[8];
    JetStreamOptions options;
    bool enabled[2];
    Offload *offload;
    struct JetStreamLinkSet *links;
    struct PeerPorts *peer_ports[2];
    Port port;
    unsigned due;                       /* workers that were given something, a bit each */
    unsigned log_one_in, helper_one_in; /* rounds in which that thread runs */
    uint64_t start_ms;
} SpaceServer;

typedef struct SpaceWorld {
    SpaceServer servers[SERVERS_MAX];
    unsigned count;
    uint64_t scale;
    uint64_t now_ms;
    unsigned ends;      /* of servers, so far */
    unsigned unwritten; /* checkpoints and index files that have failed, so far */
    /* A server reads these when it starts. */
    uint64_t segment_bytes, checkpoint_bytes, blob_bytes_min, sync_interval_ns;
    bool is_cleaned, is_encrypted;
    bool are_jobs_held; /* as by a slow disk: no checkpoint ends */
    /* These act at once. 0: never. */
    unsigned fault_one_in;   /* busy rounds: a server is killed, or loses power */
    unsigned backup_one_in;  /* busy rounds: a backup gets the dead log, which is held until then */
    unsigned foreign_one_in; /* rounds: another program takes all free space */
} SpaceWorld;

extern SpaceWorld world;

/* Starts world.count servers with empty disks. */
void world_begin(void);
/* One round of all servers. Time passes, up to ms_max when all are idle. */
void world_step(uint64_t ms_max);
void world_run(uint64_t ms);
/* Until each server that is up has made two. */
void world_checkpoint(void);

void server_start(unsigned n);
typedef enum ServerEnd { END_KILL, END_POWER_CUT, END_STOP } ServerEnd;
/* Harmless when it is down. */
void server_end(unsigned n, ServerEnd how);
/* Another program takes the free space of its volume. */
void server_occupy(unsigned n);
/* The server is down. Its spare segments go, and its volume shrinks until so much is free. */
void server_leave_free(unsigned n, uint64_t free_bytes);
/* What comes for "r.>" goes to client_on_message. The server must be up. */
void server_publish(unsigned n, const Message *message);
/* Its replica of that stream, or NULL. */
Stream *server_stream(unsigned n, const char *name);
/* The sizes of its store, in words. Borrowed until the next call. */
const char *server_describe(unsigned n);
