/* How servers leave the cluster, are replaced and come back, and which of them vote in the meta
 * group. A server's replica of the meta group is its meta replica. On the catalog's worker. */
#pragma once

#include "catalog/catalog_private.h"
#include "journal/raft/replica_renew.h"

enum {
    /* A rescue raises the term by so much, to be above that of any server that is lost. */
    RESCUE_TERM_GAP = 1024,
    META_REPLICAS_MAX = 64, /* further members get none */
};

/* The values are stored. */
typedef enum ServerChangeKind {
    SERVER_LEVEL = 1,    /* value: OWN_LEVEL of its release */
    SERVER_EVACUATE = 2, /* its replicas move to others */
    SERVER_LEAVE = 3,    /* and then it is removed */
    SERVER_REMOVE = 4,
    SERVER_REPLACE = 5, /* a server with another store has its name now */
    SERVER_DROP_META_REPLICA =
        6, /* a rescue goes on without it. value 1: an operator has given it up */
    SERVER_NEW_META_REPLICA = 7, /* it is back, and gets a new meta replica. value: its request */
    SERVER_GIVE_UP = 8, /* replicated streams stop waiting for its replaced store. Level 7 */
    SERVER_LOSE = 9,    /* its cluster is lost. value 1: by a rescue. FAILOVER_LEVEL */
    /* value: Member.is_evacuated. From INTEGRITY_LEVEL on, in place of SERVER_EVACUATE. */
    SERVER_SET_EVACUATED = 10,
    SERVER_SET_REDIS_MASTER = 11, /* of its region (redis_master.h). SECOND_REDIS_LEVEL */
} ServerChangeKind;

/* The payload of RECORD_SERVER, little-endian. SERVER_LEVEL is a RECORD_MEMBER, which releases of
 * level 1 pass over. */
typedef struct __attribute__((packed)) ServerChange {
    uint32_t number;
    uint8_t kind;
    uint64_t value;
} ServerChange;

/* server_change.c. Each takes call, which may be NULL. */
void server_change_propose(Catalog *catalog, ServerChange change, ApiCall *call);
void server_change_apply(Catalog *catalog, const Record *record, ApiCall *call);
/* Whether a replicated stream has no leader and waits for a store that was replaced. The meta
 * leader also proposes to give these stores up. name: of their server; empty: any. */
bool server_change_give_up_stores(Catalog *catalog, Slice name);
/* Its lost cluster has returned without it, and streams wait for it. It can be removed for good. */
bool server_change_is_missing(const Catalog *catalog, const Member *member);
/* Error 10036 while a member other than `but` has a release that cannot change members. */
ApiError catalog_check_level(const Catalog *catalog, uint32_t but);

/* meta_members.c. For the meta leader. True: a change is under way. */
bool meta_members_tick(Catalog *catalog);

/* meta_replica.c */
MemberStatus meta_replica_status(const Catalog *catalog);
/* A member has reported. Tells it its meta replica if the catalog knows another one. */
void meta_replica_check(Catalog *catalog, const Member *member);
void meta_replica_on_message(Catalog *catalog, Slice server, Slice body);
/* An online member whose side has gone on without this server, as this side has without it. name:
 * empty for any. NULL: there is none. */
const Member *meta_replica_find_rival(const Catalog *catalog, Slice name);
/* Appends what to do about a rival. False: there is none. */
bool meta_replica_write_rivalry(const Catalog *catalog, Buf *out);
/* JetStreamIdentity.id of a member. It differs from that of its rivals. */
uint64_t meta_replica_identity(const Catalog *catalog);
/* GroupOps.accepts */
bool meta_replica_accepts(const JournalGroup *group, uint64_t from);

/* meta_rescue.c. True: a rescue is asked for, or due soon. */
bool meta_rescue_tick(Catalog *catalog);
/* Asks all servers for a rescue without the cluster of `lost`, by at least quorum voters. The
 * request lapses within seconds. */
void meta_rescue_for_failover(Catalog *catalog, uint32_t lost, uint32_t quorum);
void meta_rescue_on_message(Catalog *catalog, Slice body);
