/* What a replica does about a disk that is slow, or hangs without an error. Raft does not notice
 * one, as heartbeats and their replies need no write. */
#include "journal/raft/replica_private.h"

enum {
    /* A leader resigns when the others have had an entry on disk for so long, and it has not. */
    OUTRUN_TICKS = 40,
    /* Each election in a row that fails lets the next candidate wait so much longer for votes, */
    BACKOFF_TICKS = 10,
    BACKOFF_TICKS_MAX = 100,
    /* A leader has 128 appends in flight, and sends one more for each reply to a heartbeat. */
    UNWRITTEN_APPENDS_MAX = 256,
};

/* The engine counts an entry as committed when a majority has it. The leader applies and answers
 * it only when it has it too. If all disks are slow, no other leader would be faster. */
bool replica_is_outrun(Replica *replica) {
    ReplicaSlowDisk *slow = &replica->slow_disk;
    ConsensusView view = {0};

    if (replica->is_leading && replica->committed < slow->commit)
        return ++slow->outrun_ticks >= OUTRUN_TICKS;
    if (replica->is_leading && replica->syncs.len)
        consensus_view(replica->engine, &view);
    slow->commit = view.commit;
    slow->outrun_ticks = 0;
    return false;
}

void journal_probe_disk(JournalGroup *group) {
    Replica *replica = group->replica;

    if (replica && replica_takes(replica) && group->index_applied == group->index_last &&
        !journal_is_paused(group))
        (void)replica_append_barrier(replica);
}

/* No leader has written in the terms between its last entry and this election. */
void replica_note_candidacy(Replica *replica, const ConsensusMessage *request) {
    uint64_t ticks = (request->term - request->index_term - 1) * BACKOFF_TICKS;

    replica->slow_disk.candidacy_term = request->term;
    replica->slow_disk.backoff_ticks = ticks < BACKOFF_TICKS_MAX ? ticks : BACKOFF_TICKS_MAX;
}

/* A voter syncs its vote first, which may take longer than any election time-out. */
bool replica_awaits_votes(Replica *replica) {
    ReplicaSlowDisk *slow = &replica->slow_disk;

    if (replica->leader || replica->term != slow->candidacy_term)
        slow->backoff_ticks = 0;
    if (slow->backoff_ticks == 0)
        return false;
    slow->backoff_ticks--;
    return true;
}

bool replica_is_swamped(const Replica *replica) {
    return !replica->is_leading && replica->syncs.len >= UNWRITTEN_APPENDS_MAX;
}
