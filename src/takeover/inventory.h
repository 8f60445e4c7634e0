/* Inventory: what one member of a nats-server cluster has in its store, without the messages. The
 * members exchange these to find the newest replica of each stream and consumer. */
#pragma once

#include "stream/call/remote_request.h"
#include "takeover/takeover.h"

typedef struct Inventory Inventory;

/* On the wire. */
typedef enum ItemKind {
    ITEM_ASSIGNMENT, /* the member's meta group lists it */
    ITEM_REPLICA,    /* the member has its files */
} ItemKind;

enum { PROGRESS_LEN = 4 };

/* A stream, or a consumer. */
typedef struct InventoryItem {
    const Inventory *inventory;
    ItemKind kind;
    Slice account, stream, consumer; /* consumer is empty for a stream */
    Slice config;                    /* JSON; empty for the replica of a stream */
    Slice cluster, peers;            /* of the assignment of a stream, as in NatsAssignment */
    int64_t assigned_ns; /* when it was created, by this member's meta group; 0: not known */
    /* The first number that differs between two replicas is higher in the newer one. */
    uint64_t progress[PROGRESS_LEN];
    ArchiveConsumer state;
} InventoryItem;

struct Inventory {
    Slice server, cluster;
    char id[SERVER_ID_LEN + 1]; /* of the server */
    Slice peers;                /* this and the next two: as in NatsMeta */
    uint64_t term, index;
    InventoryItem *items;
    size_t count;
};

/* Reads all of a member's store like takeover_look, and encodes its inventory. Blocks. */
void inventory_take(Takeover *takeover, Buf *out);
/* Copies everything into arena. NULL: the bytes are corrupt. */
const Inventory *inventory_parse(Slice server, Slice bytes, Arena *arena);

/* How near to an inventory's server nats-server had a stream. */
typedef enum Nearness { NEAR_NOT, NEAR_CLUSTER, NEAR_ASSIGNED } Nearness;
Nearness inventory_nearness(const Inventory *inventory, const InventoryItem *assignment);
