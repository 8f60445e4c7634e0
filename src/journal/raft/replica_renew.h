/* How a group goes on when one of its replicas, or its majority, cannot: the replica stops, a new
 * one takes its place in the same store, or one of them dictates the members. On the group's home.
 */
#pragma once

#include "journal/raft/replica.h"
#include "journal/raft/snapshot.h"

/* The replica takes part in nothing until the server starts again: journal_is_damaged says so too,
 * but it does not heal. why: static, for the log. */
void journal_stop_replica(JournalGroup *group, const char *why);
bool journal_is_stopped(const JournalGroup *group);
/* Stops the replica for good: it reports REPLICA_DIVERGED. why: static, for the log. */
void journal_mark_diverged(JournalGroup *group, const char *why);

/* On the wire; a higher one is worse. */
typedef enum ReplicaDamage {
    REPLICA_WHOLE,
    REPLICA_LOG_DAMAGED,  /* it may lack a vote or its last entries */
    REPLICA_DATA_DAMAGED, /* what it has applied is wrong */
    REPLICA_DIVERGED,     /* it cannot heal and has to be replaced */
} ReplicaDamage;
/* Stopped or not. */
ReplicaDamage journal_damage(const JournalGroup *group);

/* The groups of this worker whose replica waits to be healed. Quiescent groups cost nothing. */
void journal_each_damaged(Journal *journal, void (*visit)(void *cookie, uint32_t group),
                          void *cookie);

/* The last entry of a replica's log. The replica with the later one has more of what was
 * acknowledged. 0 while the replica has a part of a snapshot. */
typedef struct LastEntry {
    uint64_t term, index;
} LastEntry;
LastEntry journal_last_entry(const JournalGroup *group);
static inline int last_entry_compare(LastEntry a, LastEntry b) {
    if (a.term != b.term)
        return a.term < b.term ? -1 : 1;
    return (a.index > b.index) - (a.index < b.index);
}

/* journal_members as of its last entry, committed or not. */
size_t journal_last_members(const JournalGroup *group, ConsensusMember *list, size_t max);

/* This replica leads, no transfer is under way, and a restart would find the last change of members
 * committed. */
bool journal_can_change_members(Journal *journal, JournalGroup *group);
/* After journal_can_change_members: appends an entry that does nothing, and returns its index. A
 * follower that acknowledges it has on disk that the last change of members is committed. */
uint64_t journal_append_barrier(JournalGroup *group);

/* Group 0 gets a new replica without members in place of its stopped one. It keeps its state until
 * a snapshot replaces it. Fails like journal_replicate. */
MUST_CHECK Status journal_renew(Journal *journal, JournalGroup *group, uint64_t replica);

typedef struct ForcedMembers {
    /* Beside this replica; they keep their roles. A voter that is listed as a learner goes. */
    ConsensusMembers kept;
    uint64_t term;        /* above all that the group has used */
    const Record *drafts; /* entries that are committed with the change */
    size_t draft_count;
} ForcedMembers;
/* Without a quorum: commits the whole log of this replica, damaged or not, and removes the other
 * members. What only those had is lost, and GroupOps.accepts must refuse them from now on.
 * ERR_BUSY: writes are in flight. ERR_NOT_FOUND: the replica has never had a state. */
MUST_CHECK Status journal_force_members(JournalGroup *group, const ForcedMembers *forced);

/* The store is from a backup, and has not caught up with its cluster since. Any worker. */
bool journal_is_restoring(const Journal *journal);
void journal_end_restoring(Journal *journal);
/* The time of that backup; 0: not known. */
int64_t journal_backup_ns(const Journal *journal);
