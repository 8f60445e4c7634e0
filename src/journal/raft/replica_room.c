/* What a follower does about a full disk. Like a leader it takes no more messages: the room that is
 * left belongs to purges, deletes and the cleaner, which give the disk space back. It makes an
 * exception when no majority commits without it, as a purge may wait behind those messages. */
#include "io/clock.h"
#include "journal/raft/replica_private.h"

/* If the others have not committed what it dropped by then, they need it. */
#define NEEDED_AFTER_NS ((uint64_t)1 * NS_PER_S)
/* Even then it keeps so much room, or this share of a small segment. */
enum { LAST_ROOM_BYTES = 256 * 1024, LAST_ROOM_SEGMENT_SHARE = 4 };

static bool has_messages(const Replica *replica) {
    for (size_t i = 0; i < replica->received.len; i++) {
        Record record;
        if (record_parse_trusted(replica->received.at[i], &record, &(size_t){0}) == OK &&
            (record.type == RECORD_PUBLISH || record_type_is_batch(record.type) ||
             record.type == RECORD_COPY))
            return true;
    }
    return false;
}

static bool takes_the_last_room(const Log *log, size_t bytes) {
    uint64_t share = log_segment_bytes(log) / LAST_ROOM_SEGMENT_SHARE;
    return log_room(log) <
           log_submitted_bytes(log) + bytes + (share < LAST_ROOM_BYTES ? share : LAST_ROOM_BYTES);
}

static bool are_too_many_away(const Replica *replica) {
    ConsensusMember members[REPLICA_MEMBERS_MAX];
    size_t count = journal_members(replica->group, members, REPLICA_MEMBERS_MAX);
    size_t voters = 0, others = 0;
    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++) {
        uint64_t member = members[i].replica;
        voters += !members[i].is_learner;
        others +=
            !members[i].is_learner && member != replica->id && !replica_is_away(replica, member);
    }
    return 2 * others <= voters;
}

static bool is_needed(const Replica *replica) {
    return are_too_many_away(replica) ||
           (!replica_is_full_and_behind(replica) &&
            replica->journal->home->now_ns - replica->full_since_ns >= NEEDED_AFTER_NS);
}

bool replica_lacks_room(Replica *replica, size_t bytes) {
    const Log *log = replica->journal->store->log;
    if (!log_is_full(log)) {
        replica->full_since_ns = 0;
        return false;
    }
    if (bytes == 0 || !has_messages(replica))
        return false;
    if (!replica->full_since_ns)
        replica->full_since_ns = replica->journal->home->now_ns;
    return !is_needed(replica) || takes_the_last_room(log, bytes);
}

/* A chunk that does not fit into the head leaves nearly its size unused there. */
bool replica_lacks_room_for_chunk(const Replica *replica) {
    const Log *log = replica->journal->store->log;
    return log_is_tight(log) && log_submitted_bytes(log) != 0 &&
           takes_the_last_room(log, 2 * journal_chunk_bytes(replica->journal));
}

bool replica_is_full_and_behind(const Replica *replica) {
    return log_is_full(replica->journal->store->log) &&
           replica->contact.commit > replica_tail_last(&replica->tail);
}
