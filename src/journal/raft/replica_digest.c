/* Replicas send each other a digest at the same indexes: a hash of their state, and one of the
 * entries that they applied last. One that differs from a majority of the voters is replaced.
 * Without such a majority the log reports it.
 *
 * MESSAGE_DIGEST: index; hint is the hash of the state, commit its version; request is the hash of
 * the entries from index_term on (0: none, as from older releases); is_forced asks for the
 * receiver's.
 *
 * Sequences are compared with each append: its hint is the leader's applied index, and its request
 * the last sequence then. A follower that has another one raises an alarm, a MESSAGE_DIGEST with
 * is_rejected and index 0. The leader passes it on, with the index of the next digests as hint. */
#include "base/log.h"
#include "io/clock.h"
#include "journal/raft/replica_private.h"

/* Raise it when a digest, or what an entry does to it, changes. */
enum { DIGEST_VERSION = 1 };

#define ALARM_INTERVAL_NS ((uint64_t)1 * NS_PER_S)

static Digest *find(const Replica *replica, uint64_t member) {
    for (size_t i = 0; i < replica->snapshots.digests.len; i++)
        if (replica->snapshots.digests.at[i].replica == member)
            return &replica->snapshots.digests.at[i];
    return NULL;
}

/* Both digests belong to one index. */
static bool differ(const Digest *a, const Digest *b) {
    return a->hash != b->hash ||
           (a->chain.first == b->chain.first && a->chain.hash != b->chain.hash);
}

/* Most voters agree with that digest, and not with this replica's. */
static bool is_of_majority(const Replica *replica, const Digest *digest) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    size_t count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);
    size_t voters = 0, votes = 0;
    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++) {
        const Digest *other = find(replica, members[i].replica);
        if (members[i].is_learner)
            continue;
        voters++;
        votes += other && other->index == digest->index && !differ(other, digest) &&
                 differ(other, &replica->snapshots.digest);
    }
    return 2 * votes > voters;
}

static bool is_comparable(const Replica *replica) {
    return !replica_is_damaged(replica) && !replica->snapshots.receiver;
}

static void compare(Replica *replica, const Digest *other) {
    const Digest *own = &replica->snapshots.digest;
    if (other->index != own->index || !differ(other, own) || !is_comparable(replica))
        return;
    replica_log(replica, LOG_ERROR, "replicas differ", "server=%.*s index=%llu",
                SLICE_ARG(replica_peer_name(replica, other->replica)),
                (unsigned long long)own->index);
    if (is_of_majority(replica, other))
        replica_diverged(replica, "its state differs from that of the majority");
}

static void send(Replica *replica, uint64_t to, bool wants_reply) {
    const ConsensusMessage message = {.to = to,
                                      .index = replica->snapshots.digest.index,
                                      .hint = replica->snapshots.digest.hash,
                                      .index_term = replica->snapshots.digest.chain.first,
                                      .request = replica->snapshots.digest.chain.hash,
                                      .commit = DIGEST_VERSION,
                                      .is_forced = wants_reply};
    replica_send_aside(replica, MESSAGE_DIGEST, message, NULL);
}

void replica_send_digest(Replica *replica) {
    const JournalGroup *group = replica->group;
    ReplicaSnapshots *snapshots = &replica->snapshots;
    if (!group->ops->snapshot || !is_comparable(replica) || replica->is_in_steps ||
        !replica->leader)
        return;
    uint64_t hash = group->ops->snapshot->digest(group);
    if (hash == 0)
        return;
    bool is_first = snapshots->digest.index == 0;
    snapshots->digest = (Digest){replica->id, group->index_applied, hash};
    if (snapshots->chain.last == group->index_applied)
        snapshots->digest.chain = snapshots->chain;
    send(replica, 0, is_first);
    for (size_t i = snapshots->digests.len; i-- > 0;) /* a rescue has used their indexes again */
        if (group->ops->accepts && !group->ops->accepts(group, snapshots->digests.at[i].replica))
            vec_remove_ordered(&snapshots->digests, i);
    for (size_t i = 0; i < snapshots->digests.len; i++)
        compare(replica, &snapshots->digests.at[i]);
}

/* The checkpoint may have a part of the next entry (JournalGroup.is_resumable). */
static bool may_be_between_entries(const Replica *replica) {
    const JournalGroup *group = replica->group;
    return group->index_applied == group->index_loaded && replica->recovered > group->index_loaded;
}

static bool has_sequence(const Replica *replica) {
    return replica->group->ops->snapshot && is_comparable(replica) && !replica->is_in_steps &&
           !replica->group->snapshot_index && !may_be_between_entries(replica);
}

void replica_add_sequence(const Replica *replica, ConsensusMessage *append) {
    const JournalGroup *group = replica->group;
    if (!has_sequence(replica))
        return;
    append->hint = group->index_applied;
    append->request = group->ops->snapshot->position(group);
}

void replica_on_sequence(Replica *replica, const ConsensusMessage *append) {
    SequenceCheck *check = &replica->snapshots.check;
    const uint64_t applied = replica->group->index_applied;

    if (!append->hint || (check->index > applied && check->term == replica->term))
        return;
    *check = (SequenceCheck){append->term, append->hint, append->request};
    if (check->index == applied)
        replica_check_sequence(replica);
}

static bool is_alarm_due(Replica *replica) {
    const uint64_t now_ns = replica->group->home->now_ns;
    if (now_ns < replica->snapshots.next_alarm_ns)
        return false;
    replica->snapshots.next_alarm_ns = now_ns + ALARM_INTERVAL_NS;
    return true;
}

void replica_check_sequence(Replica *replica) {
    const SequenceCheck *check = &replica->snapshots.check;
    if (check->term != replica->term || !replica->leader || !has_sequence(replica))
        return;
    const uint64_t seq = replica->group->ops->snapshot->position(replica->group);
    if (seq == check->seq || !is_alarm_due(replica))
        return;
    replica_log(replica, LOG_ERROR, "replicas differ",
                "server=%.*s index=%llu last_seq=%llu leader_seq=%llu",
                SLICE_ARG(replica_peer_name(replica, replica->leader)),
                (unsigned long long)check->index, (unsigned long long)seq,
                (unsigned long long)check->seq);
    replica_send_aside(replica, MESSAGE_DIGEST,
                       (ConsensusMessage){.to = replica->leader, .is_rejected = true}, NULL);
}

/* No replica has applied the next entry yet. */
static void on_alarm(Replica *replica, const ConsensusMessage *alarm) {
    if (alarm->from == replica->leader) {
        replica->snapshots.digest_index = alarm->hint;
    } else if (replica->is_leading && is_alarm_due(replica)) {
        const uint64_t index = replica->snapshots.digest_index = replica->group->index_last + 1;
        replica_send_aside(replica, MESSAGE_DIGEST,
                           (ConsensusMessage){.is_rejected = true, .hint = index}, NULL);
    }
}

void replica_on_digest(Replica *replica, const ConsensusMessage *message) {
    ReplicaSnapshots *snapshots = &replica->snapshots;
    const Digest digest = {message->from,
                           message->index,
                           message->hint,
                           {message->index_term, message->index, message->request}};
    Digest *known = find(replica, message->from);
    if (message->is_rejected)
        on_alarm(replica, message);
    if (message->commit != DIGEST_VERSION || message->index == 0)
        return;
    if (!known && snapshots->digests.len == REPLICA_MEMBERS_MAX) /* most have left the group */
        vec_clear(&snapshots->digests);
    if (known) {
        *known = digest;
    } else {
        vec_reserve_from(&snapshots->digests, 1, REPLICA_PEERS_USUAL);
        vec_push(&snapshots->digests, digest);
    }
    if (message->is_forced && snapshots->digest.index && is_comparable(replica))
        send(replica, message->from, false);
    compare(replica, &digest);
}
