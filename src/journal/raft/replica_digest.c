/* Replicas send each other a digest at the same indexes: a hash of their state, and one of the
 * entries that they applied last. One that differs from a majority of the voters is replaced.
 * Without such a majority the log reports it.
 *
 * MESSAGE_DIGEST: index; hint is the hash of the state, commit its version; request is the hash of
 * the entries from index_term on (0: none, as from older releases); is_forced asks for the
 * receiver's. */
#include "base/log.h"
#include "journal/raft/replica_private.h"

/* Raise it when a digest, or what an entry does to it, changes. */
enum { DIGEST_VERSION = 1 };

static Digest *find(const Replica *replica, uint64_t member) {
    for (size_t i = 0; i < replica->fills.digests.len; i++)
        if (replica->fills.digests.at[i].replica == member)
            return &replica->fills.digests.at[i];
    return NULL;
}

/* Of one index. */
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
                 differ(other, &replica->fills.digest);
    }
    return 2 * votes > voters;
}

static bool is_comparable(const Replica *replica) {
    return !replica_is_damaged(replica) && !replica->fills.receiver;
}

static void compare(Replica *replica, const Digest *other) {
    const Digest *own = &replica->fills.digest;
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
                                      .index = replica->fills.digest.index,
                                      .hint = replica->fills.digest.hash,
                                      .index_term = replica->fills.digest.chain.first,
                                      .request = replica->fills.digest.chain.hash,
                                      .commit = DIGEST_VERSION,
                                      .is_forced = wants_reply};
    replica_send_aside(replica, MESSAGE_DIGEST, message, NULL);
}

void replica_send_digest(Replica *replica) {
    const JournalGroup *group = replica->group;
    ReplicaFills *fills = &replica->fills;
    if (!group->ops->fill || !is_comparable(replica) || replica->is_in_steps || !replica->leader)
        return;
    uint64_t hash = group->ops->fill->digest(group);
    if (hash == 0)
        return;
    bool is_first = fills->digest.index == 0;
    fills->digest = (Digest){replica->id, group->index_applied, hash};
    if (fills->chain.last == group->index_applied)
        fills->digest.chain = fills->chain;
    send(replica, 0, is_first);
    for (size_t i = fills->digests.len; i-- > 0;) /* a rescue has used their indexes again */
        if (group->ops->accepts && !group->ops->accepts(group, fills->digests.at[i].replica))
            vec_remove_ordered(&fills->digests, i);
    for (size_t i = 0; i < fills->digests.len; i++)
        compare(replica, &fills->digests.at[i]);
}

void replica_on_digest(Replica *replica, const ConsensusMessage *message) {
    ReplicaFills *fills = &replica->fills;
    const Digest digest = {message->from,
                           message->index,
                           message->hint,
                           {message->index_term, message->index, message->request}};
    Digest *known = find(replica, message->from);
    if (message->commit != DIGEST_VERSION || message->index == 0)
        return;
    if (!known && fills->digests.len == REPLICA_MEMBERS_MAX) /* most have left the group */
        vec_clear(&fills->digests);
    if (known)
        *known = digest;
    else
        vec_push(&fills->digests, digest);
    if (message->is_forced && fills->digest.index && is_comparable(replica))
        send(replica, message->from, false);
    compare(replica, &digest);
}
