/* GroupView: a replicated group as tools see it from this server: who leads, and how each peer is
 * doing. Taken on the group's home; a plain value that any worker may read afterwards. */
#pragma once

#include "journal/raft/replica_status.h"
#include "stream/call/jetstream_root.h"

typedef struct PeerView {
    Slice name; /* of its server; lives as long as JetStream */
    uint64_t replica, durable, lag;
    uint64_t active_ns; /* since the last contact; 0: never heard, or this server itself */
    bool is_self, is_learner, is_current, is_offline;
    bool is_unfit;     /* to lead: its disk is full or has failed */
    bool is_reluctant; /* to lead: it lacks the account, or room */
    bool is_pending;   /* assigned, and no member yet */
} PeerView;

typedef struct GroupView {
    ReplicaStatus status;
    Slice leader; /* empty: none is known */
    size_t count, voters;
    PeerView peers[REPLICA_PEERS_MAX]; /* by name; this server too */
} GroupView;

/* False: the group has one replica; *out_view is untouched. */
bool group_view_take(const JetStream *js, const JournalGroup *group, GroupView *out_view);

/* Adds a replica that is assigned to the group, unless its server is shown already. */
void group_view_add_pending(const JetStream *js, GroupView *view, uint64_t replica);

/* Keeps count peers: the server called first and those that follow it by name, round the list.
 * Voters that are online go before the others. A consumer that asks for fewer replicas than its
 * stream is shown on these, although all replicas keep it. */
void group_view_narrow(GroupView *view, Slice first, size_t count);

static inline size_t group_view_quorum(const GroupView *view) {
    return view->voters / 2 + 1;
}

static inline bool group_view_leads(const GroupView *view) {
    return view->status.role == CONSENSUS_LEADER;
}

/* The member "replicas"; nothing when the list would be empty. */
void group_view_write_peers(Buf *out, const GroupView *view, bool with_self);

/* A member whose value is the id that tools know a server by; nothing for an empty name. */
void json_add_peer_id(Buf *out, const char *member, Slice server_name);

/* This names the server that has the replica. */
Slice replica_server_name(const JetStream *js, uint64_t replica);
