#include "journal/raft/replica_shown.h"

#include "journal/raft/replica_private.h"

static bool is_learner(const Replica *replica) {
    MemberList members = {0};
    bool is_found = false;

    replica_last_members(replica, &members);
    for (size_t i = 0; i < members.len; i++)
        is_found |= members.at[i].replica == replica->id && members.at[i].is_learner;
    vec_done(&members);
    return is_found;
}

static bool has_note(const Replica *replica) {
    return replica->shown.noted_last &&
           replica->shown.noted_last == replica_tail_last(&replica->tail);
}

static bool can_note(const Replica *replica) {
    return replica->engine && !replica->has_failed && !replica->reappend_next &&
           !replica->group->is_retired && !replica_is_damaged(replica) &&
           !replica_is_installing(replica) && !replica_is_receiving_snapshot(replica) &&
           !log_is_failed(replica->journal->store->log) && !journal_is_reapplying(replica->group);
}

void replica_shown_consider_note(Replica *replica) {
    const uint64_t last = replica_tail_last(&replica->tail);

    if ((replica->leader && !replica->shown.is_stopping) || replica->group->id == 0 ||
        last <= replica->index_saved || has_note(replica) || !can_note(replica) ||
        !is_learner(replica))
        return;
    replica->shown.noted_last = last;
    replica_write_commit(replica, replica->committed);
}

bool replica_shown_on_commit(Replica *replica, bool is_noted) {
    if (is_noted && is_learner(replica))
        replica->shown.noted_last = replica_tail_last(&replica->tail);
    return is_noted || has_note(replica);
}

void replica_shown_recover(Replica *replica) {
    if (!is_learner(replica))
        replica->shown.noted_last = 0;
    replica->shown.max = has_note(replica) && replica->durable.commit < replica->recovered
                             ? replica->durable.commit
                             : replica->recovered;
}

void journal_note_shown(Journal *journal) {
    LIST_FOR_EACH(link, &journal->replicas) {
        Replica *replica = CONTAINER_OF(link, Replica, link);
        replica->shown.is_stopping = true;
        replica_shown_consider_note(replica);
    }
}
