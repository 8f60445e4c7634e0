/* Three to five whole JetStream servers in one thread: workers, bus, catalog, streams, replication
 * and log as they are, on simulated disks, clocks and links. The seed decides who runs when. */
#pragma once

#include "seed_sim.h"
#include "stream/message/stream_read.h"

enum { SERVERS_MAX = 5, NOBODY = SERVERS_MAX, CHECKPOINT_BYTES_MIN = 64 * 1024 };

typedef struct SimServer {
    bool is_up;
    bool is_paused;        /* no turns; its clocks go on */
    bool is_disk_stalled;  /* no write ends */
    bool are_jobs_stalled; /* the log goes on, but no read, checkpoint or other file ends */
    uint64_t disk_ms;      /* a write takes so long; 0: a few rounds */
    bool starts_without_account;
    bool has_lost_account;    /* the same by a fault, until it is healed */
    unsigned account_returns; /* how often that was healed */
    bool has_no_clients;      /* their requests go nowhere */
    unsigned starts;
    Worker **all;
    LogPosition last_block_at;
    bool is_failed, has_corrupt_files; /* cluster_damage.h */
    /* The rest is cluster_world.c's own. */
    char name[8];
    JournalStore *store;
    JetStreamOptions options;
    bool enabled[2];
    Offload *offload;
    struct JetStreamLinkSet *links;
    struct PeerPorts *peer_ports[3];
    Port port, watch_port;
    unsigned due;            /* workers that were given something, a bit each */
    unsigned clock_per_1000; /* its rate */
    unsigned sync_one_in;    /* rounds */
    uint64_t disk_due_ms;    /* when a slow write ends; 0: none is under way */
    CheckpointAsk checkpoint;
    bool is_checkpointing;
} SimServer;

typedef struct World {
    SimServer servers[SERVERS_MAX];
    unsigned count;
    uint64_t now_ms;
    int64_t latest_ns;         /* no server can take the time of day for later */
    uint64_t checkpoint_bytes; /* 0 before world_begin: by the seed */
    uint64_t sync_interval_ns;
    uint8_t max_cluster_level; /* of all servers; 0: any */
    bool keeps_unsynced;       /* a power cut is only a kill, and no disk fails */
    bool is_alone;             /* Its only server is in no cluster. */
    bool is_encrypted, is_never_encrypted;
    bool has_clock_steps; /* a server's time of day has jumped */
    Rand network;
    bool is_never_cleaned, sends_entries_singly, drops_stream_appends;
    bool has_large_caches;           /* else some servers get one of 4 KiB */
    uint32_t group_without_snapshot; /* its empty replicas get only heartbeats */
    bool has_large_payloads;         /* and segments that hold them */
    bool repeats_payloads;           /* some publishes have the payload of an earlier one */
    uint64_t garbled_replica; /* gets another payload in its next publish, with a good checksum */
    uint64_t deaf_replica;    /* gets no messages of its stream */
    bool has_garbled;
    bool reads_older_witness;         /* starts find WITNESS as release 0.4 would have left it */
    uint64_t clocks_unheard_until_ms; /* till then no server gets the reading of another's clock */
    bool has_damage;                  /* a store has lost what was durable, so repairs take time */
    bool has_filled_disk;             /* A fault has taken the room of a disk at once. */
    bool has_dropped_block, has_reported_archive, has_failed_log; /* by the log of any server */
} World;

extern World world;

/* Starts them with empty disks. */
void world_begin(unsigned count);
/* Starts one more, with an empty disk. */
void world_grow(void);
void world_run(uint64_t ms);
/* One round of all servers; time passes, up to ms_max when all are idle. */
void world_step(uint64_t ms_max);
/* The time of day of the entered machine has changed. */
void world_note_clock(void);

void server_start(unsigned n);
typedef enum ServerEnd { END_KILL, END_POWER_CUT, END_STOP } ServerEnd;
/* Harmless when it is down. */
void server_end(unsigned n, ServerEnd how);
void server_checkpoint(unsigned n);
/* A reload gives the clients' account JetStream on that server, which is up, or takes it away. */
void server_enable_account(unsigned n, bool is_enabled);
/* For a direct call into server n, which is running: the port of its clients. */
Port *server_enter(unsigned n);
/* A client of server n publishes; what comes for "r.<n>.>" goes to clients_on_message. */
bool server_publish(unsigned n, bool is_system, const Message *message);
/* What comes for it goes to watchers_on_message. It ends with the server, which must be up. */
Sub *server_subscribe(unsigned n, const char *subject);
void server_unsubscribe(unsigned n, Sub *sub);
/* It is up, and not paused. */
bool server_is_running(unsigned n);
/* The oldest group that one of its workers knows by that name; UINT32_MAX: none. */
uint32_t server_group_of(unsigned n, const char *name);
/* To a cluster (bootstrap.h). */
bool server_has_promised(unsigned n);
/* From its cluster, as far as it knows. */
bool server_is_removed(unsigned n);
/* Its catalog has streams that are being restored. */
bool server_has_hidden_streams(unsigned n);
/* Its replica of that stream, or NULL. Enters its machine. */
Stream *server_stream(unsigned n, const char *name);
/* The first server that takes itself for the leader of that stream, or NOBODY. */
unsigned server_that_leads(const char *name);
