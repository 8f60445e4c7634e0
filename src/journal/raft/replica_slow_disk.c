/* What a replica does about a disk that is slow, or hangs without an error. Raft does not notice
 * one, as heartbeats and their replies need no write. The server decides whether its leaders
 * should go (catalog/meta/disk_watch.h). */
#include "journal/raft/replica_private.h"

enum {
    /* Each election in a row that fails lets the next candidate wait so much longer for votes, */
    BACKOFF_TICKS = 10,
    BACKOFF_TICKS_MAX = 100,
    /* A leader has 128 appends in flight, and sends one more for each reply to a heartbeat. */
    UNWRITTEN_APPENDS_MAX = 256,
};

void journal_set_slow_disk(Journal *journal, bool is_slow) {
    journal->has_slow_disk = is_slow;
}

void journal_probe_disk(JournalGroup *group) {
    Replica *replica = group->replica;

    /* The engine knows a leader only while the replica is open and undamaged. */
    if (replica && replica->leader && replica->is_noted && !replica->snapshots.receiver &&
        !replica->has_failed && replica->written == replica->returned)
        replica_write_note(replica, &(ReplicaNote){.kind = REPLICA_NOTE_VOTE,
                                                   .term = replica->noted.term,
                                                   .vote = replica->noted.vote,
                                                   .commit = replica->noted.commit});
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
