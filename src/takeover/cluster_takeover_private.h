/* What cluster_takeover*.c share. */
#pragma once

#include "catalog/catalog_takeover.h"
#include "takeover/cluster_takeover.h"
#include "takeover/planned_archive.h"

enum {
    TAKEOVER_PEERS_MAX = 256,  /* further ones are not heard */
    TAKEOVER_RESTORES_MAX = 4, /* at a time: each holds a block in memory */
};

/* On the wire. */
typedef enum TakeoverState {
    TAKEOVER_NO_STORE, /* the server has none of nats-server */
    TAKEOVER_WORKING,
    TAKEOVER_RESTORED, /* its share of the plan has all replicas */
    TAKEOVER_FINISHED,
} TakeoverState;

/* On the wire, little-endian. */
typedef struct __attribute__((packed)) TakeoverStatus {
    uint8_t state; /* TakeoverState */
    uint64_t inventory_bytes, inventory_sum;
    uint64_t plan_sum; /* of the inventories that its plan is made of; 0: it has none */
} TakeoverStatus;

typedef struct TakeoverPeer {
    Slice name;
    TakeoverStatus status;
    Buf received;
    const Inventory *inventory; /* NULL: it has none, or a part is missing */
} TakeoverPeer;

typedef enum RestoreGoal { GOAL_STREAM, GOAL_PLACEHOLDER, GOAL_LEFT_OUT } RestoreGoal;

/* Each stream of the plan has one of these. */
typedef struct StreamRestore {
    PlannedArchive *archive; /* NULL: none is under way */
    uint64_t due_ns;         /* of the next request, or of the next try */
    Buf failure;             /* of the last try */
    RestoreGoal goal;
} StreamRestore;

typedef enum MarkPhase { MARK_ABSENT, MARK_WRITING, MARK_FAILED, MARK_WRITTEN } MarkPhase;

struct ClusterTakeover {
    CatalogTakeover hooks;
    Catalog *catalog;
    Worker *home;
    WantAccount *want_account;
    void *cookie;
    Timer timer;
    TakeoverStatus status;

    /* The rest is for a member that has a store to take over. */
    Takeover source;
    JetStreamOptions options;
    Arena *arena;  /* has the inventories and the names of the peers */
    Slice encoded; /* its own inventory */
    const Inventory *inventory;
    VEC(TakeoverPeer) peers;
    TakeoverPlan plan;
    StreamRestore *restores; /* as in plan */
    size_t running;          /* those with an archive */
    size_t restored;         /* by this process */
    bool lacks_members;      /* the plan is made without some servers of nats-server */
    int64_t left_behind_ns;  /* if it is late: when its cluster's first placeholder was made */
    uint64_t started_ns, told_ns, logged_ns;
    OffloadJob mark_job;
    AtomicCount mark; /* MarkPhase */
    bool keeps_files; /* they may hold something that the cluster lacks */
};

/* cluster_takeover_peers.c */
void takeover_on_message(CatalogTakeover *hooks, Slice server, Slice body);
/* To all, if server is empty. */
void takeover_tell_status(const ClusterTakeover *takeover, Slice server);
/* Asks the meta leader for a hidden stream on this server. The request may be lost. */
void takeover_request_stream(ClusterTakeover *takeover, Slice account, const StreamConfig *config);
/* This asks for a placeholder in the same way. */
void takeover_request_placeholder(ClusterTakeover *takeover, const InventoryItem *assignment,
                                  const StreamConfig *config);
/* That server's inventory is here, or none will come. */
bool takeover_has_answered(const ClusterTakeover *takeover, Slice name_or_id);
/* How many of these have not answered. ids: as NatsMeta.peers. */
size_t takeover_count_missing(const ClusterTakeover *takeover, Slice ids);
/* By name or peer id; NULL: it has not been heard. */
TakeoverPeer *takeover_find_peer(const ClusterTakeover *takeover, Slice peer);

/* cluster_takeover_late.c */
/* Needs a catalog that has caught up. False: this server has nothing that the cluster waits for. */
bool takeover_late_begin(ClusterTakeover *takeover);
/* A server that may have the newest replica of such a stream has not answered. */
bool takeover_late_awaits_server(const ClusterTakeover *takeover, const Inventory *newest,
                                 Buf *why);
bool takeover_late_wants(const ClusterTakeover *takeover, const PlanChoice *choice);

/* cluster_takeover_restore.c */
/* This is the group of the item's stream in the catalog. It is 0 if there is none, or only a
 * placeholder. */
uint32_t takeover_group_of(const ClusterTakeover *takeover, const InventoryItem *item);
/* Goes on with the restores that are under way. */
void takeover_tend_restores(ClusterTakeover *takeover);
/* Begins further ones. False: the plan is not carried out yet, and why says so. */
bool takeover_restore_plan(ClusterTakeover *takeover, Buf *why);
LocalArchive *takeover_claim(CatalogTakeover *hooks, Slice account, Slice stream);
/* No other thread may have an archive. */
void takeover_drop_plan(ClusterTakeover *takeover);
