/* Members: the servers of the cluster that have JetStream, as the catalog's entries name them, and
 * what each said of itself last. On the catalog's worker.
 *
 * A member has a number, which is never given to another server. Replicas of streams, and of the
 * catalog itself, have the number of their server in their id (replica_server). */
#pragma once

#include "base/status.h"
#include "journal/raft/consensus.h"
#include "stream/call/remote_request.h"
#include "stream/config/assignment.h"
#include "stream/config/server_room.h"

typedef struct Members Members;

/* The version of the catalog's entries that a release understands. The leader writes no entry that
 * a member would not understand. 1: streams, and servers that join. 2: RECORD_ASSIGNMENT and
 * RECORD_SERVER. REGIONS_LEVEL adds RECORD_SERVER_CLUSTER and RECORD_LEVEL. */
enum { CATALOG_LEVEL = 2 };

/* Member.store of a member that only has placeholders (placeholder.h). It counts as replaced. */
enum { STORE_OF_NATS_SERVER = 0 };

/* The values are stored. */
typedef enum MemberState {
    MEMBER_ACTIVE,
    MEMBER_REMOVED,              /* for good */
    MEMBER_REPLACED,             /* by another store under its name; this one may come back */
    MEMBER_LEAVING,              /* it is removed when its replicas have moved */
    MEMBER_WITHOUT_META_REPLICA, /* a rescue of the meta group went on without it */
    MEMBER_LOST, /* removed with its whole cluster; it may come back with its store */
} MemberState;

/* What a server says of its replica of the meta group; on the wire, little-endian. */
typedef struct __attribute__((packed)) MemberStatus {
    uint8_t level; /* 0: it has not reported since this server started */
    uint8_t has_leader, is_damaged;
    uint32_t meta_replica;
    uint64_t meta_replica_request; /* not 0: it asks for a new meta replica */
    uint64_t term, last_term, last_index;
} MemberStatus;

/* What a server says of its disk (disk_watch.h); on the wire, little-endian. */
typedef struct __attribute__((packed)) MemberDisk {
    uint32_t write_ms; /* at least 1; 0: its release does not say */
    uint8_t state;     /* DiskState */
} MemberDisk;

/* The times in which a member is missed (plan/server_state.h), on this server's clock. */
typedef struct Absence {
    uint64_t since_ns;          /* 0: it is not missed now */
    uint64_t last_ns, ended_ns; /* the length and the end of an earlier one */
} Absence;

/* The body of CATALOG_UNFIT, one byte. Without a body, the reason is the disk. */
typedef enum UnfitReason { UNFIT_DISK, UNFIT_SHUTDOWN } UnfitReason;

/* Valid until the next one is added. */
typedef struct Member {
    RemoteServer *server; /* owned; outlives the membership, as workers may point to it */
    uint64_t store;
    MemberState state;
    UnfitReason unfit_reason; /* of RemoteServer.unfit_until_ns */
    uint8_t level;
    bool is_given_up;     /* by META.RESCUE: if it is replaced, streams do not wait for its store */
    bool is_evacuated;    /* by an operator. It outlasts the states that a restore passes through */
    bool is_redis_master; /* of its region (redis_master.h) */
    uint32_t meta_replica;         /* the incarnation of its replica of the meta group */
    uint64_t meta_replica_request; /* the request that gave it this meta replica */
    /* Wall time of its removal, if it was silent then and may go on accepting stored keys
     * (keys/revocation.h). 0 once an operator has given it up. */
    int64_t removed_unaware_ns;
    uint64_t awaited_ns;      /* since when this server expects its reports; 0: not yet */
    uint64_t online_since_ns; /* its first report after it was offline */
    uint64_t rival_until_ns;  /* see meta_replica_find_rival */
    bool is_stopped;          /* its address refuses connections, so it is not merely cut off */
    Absence absence;
    /* In a super-cluster, else NULL. It lives as long as Members. */
    const char *recorded_cluster;

    /* Its last report said this. */
    MemberStatus status;
    MemberDisk disk;
    bool has_failed_disk; /* or one that hangs */
    ServerRoom room;
    char *cluster; /* owned like the tags */
    char **tags;
    Slice *tag_slices;
    size_t tag_count;
    uint64_t index_last;
    uint64_t index_applied; /* of its catalog; 0 below OPERATIONS_LEVEL */
    Buf usage;              /* cluster_usage.c */
} Member;

static inline Slice member_name(const Member *member) {
    return remote_server_name(member->server);
}
/* Empty: not known. */
static inline Slice member_cluster(const Member *member) {
    const char *name = member->recorded_cluster ? member->recorded_cluster : member->cluster;
    return name ? slice_of_text(name) : (Slice){0};
}
/* Both are in the same cluster of a super-cluster, or there is only one cluster. */
static inline bool member_is_near(const Member *member, const Member *other) {
    return member->recorded_cluster == other->recorded_cluster;
}
static inline uint64_t member_replica(const Member *member) {
    return replica_of(member->server->number, member->meta_replica);
}
static inline bool member_is_gone(const Member *member) {
    return member->state == MEMBER_REMOVED || member->state == MEMBER_REPLACED ||
           member->state == MEMBER_LOST;
}
/* It reports a replica of the meta group that this catalog has dropped. */
static inline bool member_has_outdated_meta_replica(const Member *member) {
    return member->status.meta_replica && member->status.meta_replica < member->meta_replica;
}
/* It may have replicas of streams. */
static inline bool member_is_staying(const Member *member) {
    return member->state == MEMBER_ACTIVE || member->state == MEMBER_WITHOUT_META_REPLICA;
}

/* After its level or state has changed: tells the other workers, by its RemoteServer. */
void member_share_level(const Member *member);

/* cluster: its id; name, store: of this server. */
Members *members_new(uint64_t cluster, Slice name, uint64_t store);
uint64_t members_cluster(const Members *members);
void members_free(Members *members); /* NULL-safe */

/* Adds the member of an entry, unless it is known. This server recognises its own number by name
 * and store. */
void members_add(Members *members, uint32_t number, uint64_t store, Slice name);
/* Records the cluster of a known member (super_cluster.h). */
void members_record_cluster(Members *members, uint32_t number, Slice name);
/* The names that were ever recorded; NULL: position is past the last. */
const char *members_cluster_name_at(const Members *members, size_t position);
static inline bool members_have_clusters(const Members *members) {
    return members && members_cluster_name_at(members, 0);
}

/* These find removed members too. NULL: the number is unknown; the position is past the last. */
Member *members_find(const Members *members, uint32_t number);
Member *members_at(const Members *members, size_t position);
/* By name or peer id, of those that are not gone; NULL: none. */
Member *members_find_peer(const Members *members, Slice peer);
/* It was removed while it was silent, and neither an operator nor a new server of its name has
 * shown that it is gone. */
bool members_may_be_unaware(const Members *members, const Member *member);
/* A member other than `but` that is not known to have CATALOG_LEVEL; NULL: all have it. */
const Member *members_find_outdated(const Members *members, uint32_t but);
/* 0: not known, as this server is no member yet. */
uint32_t members_own_number(const Members *members);
/* The highest that was ever given. */
uint32_t members_last_number(const Members *members);
/* 0: there is none of that name and store. */
uint32_t members_number_of(const Members *members, Slice name, uint64_t store);
/* NULL: this server itself, or unknown. */
const RemoteServer *members_remote(const Members *members, uint32_t number);

/* All that were ever known, without this one; returns how many there are. */
size_t members_each_remote(const Members *members, const RemoteServer **list, size_t max);

/* The level that the catalog requires of all; 0: none. */
uint8_t members_committed_level(const Members *members);
void members_commit_level(Members *members, uint8_t level);

/* The master of the members that are near that one. It may be gone. NULL: none was chosen. */
const Member *members_redis_master(const Members *members, const Member *near);
void members_set_redis_master(Members *members, const Member *master);

/* The number of the meta leader; 0 = none is known. */
void members_set_leader(Members *members, uint32_t number);
uint32_t members_leader(const Members *members);
/* Since this server started. */
bool members_have_had_leader(const Members *members);

/* Replicas of the meta group as it was bootstrapped: of the servers up to that number. */
size_t members_founders(const Members *members, uint32_t last, ConsensusMember *list, size_t max);

/* What a member reports each second. members_report copies it. */
typedef struct MemberReport {
    Slice name, cluster;
    const Slice *tags;
    size_t tag_count;
    uint64_t index_last, index_applied; /* of its replica of the meta group */
    uint64_t store;
    MemberStatus status;
    MemberDisk disk;
    bool has_failed_disk;
    ServerRoom room;
    uint8_t min_replicas;
} MemberReport;
/* NULL: that store is no member. */
const Member *members_report(Members *members, const MemberReport *report, uint64_t now_ns);
/* The last index of its last report; 0: it has sent none. */
uint64_t members_index_last(const Members *members, uint32_t number);
/* Each second: reports of new members are expected from now on. */
void members_await_reports(Members *members, uint64_t now_ns);
/* That other server has been silent for longer than a restart takes, or never came. */
bool members_is_long_gone(const Members *members, uint32_t number, uint64_t now_ns);
/* The link to it is down: it is offline until its next report. */
void members_note_lost(Members *members, Slice name);
/* It asks to be given no lead (unfit.h). */
void members_note_unfit(Members *members, Slice name, UnfitReason reason, uint64_t now_ns);
bool members_has_tag(const Members *members, uint32_t number, Slice tag);

/* Part of the catalog's saved state. */
void members_save(const Members *members, Buf *out);
MUST_CHECK Status members_load(Members *members, Slice *from);
/* Follows members_save if members_have_clusters. */
void members_save_clusters(const Members *members, Buf *out);
MUST_CHECK Status members_load_clusters(Members *members, Slice *from);
/* Only adds the servers, and the clusters of servers, that are not known here. */
MUST_CHECK Status members_learn(Members *members, Slice saved);
