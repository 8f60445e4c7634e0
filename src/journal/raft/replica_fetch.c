/* Entries that a replica reads back from the disk. After a start thousands of groups want theirs at
 * once, and each read brings its neighbours along: so a few run at a time, and the others queue. */
#include "base/mem.h"
#include "journal/raft/replica_private.h"

enum { FETCHES_MAX = 4 }; /* of one worker */

struct ReplicaFetch {
    Journal *journal;
    Replica *replica; /* NULL: nobody waits any more */
    Link queued;
    EntryPlace place;
    ReplicaFetch **slot;
    void (*done)(Replica *replica, Status status);
};

static void on_fetched(void *cookie, Status status);

static void start(ReplicaFetch *fetch) {
    fetch->journal->fetches++;
    log_reader_fetch(fetch->journal->reader, fetch->place.place, fetch->place.bytes, on_fetched,
                     fetch);
}

static void finish(ReplicaFetch *fetch, Status status) {
    if (fetch->replica) {
        *fetch->slot = NULL;
        fetch->done(fetch->replica, status);
    }
    mem_free(fetch);
}

static bool is_in_memory(const ReplicaFetch *fetch) {
    Record record;
    Shared *owner;
    if (log_reader_peek(fetch->journal->reader, fetch->place.place, fetch->place.bytes, &record,
                        &owner) != OK)
        return false;
    shared_unref(owner);
    return true;
}

static void on_fetched(void *cookie, Status status) {
    Journal *journal = ((ReplicaFetch *)cookie)->journal;
    journal->fetches--;
    finish(cookie, status);
    for (Link *link;
         journal->fetches < FETCHES_MAX && (link = list_pop_front(&journal->queued_fetches));) {
        ReplicaFetch *next = CONTAINER_OF(link, ReplicaFetch, queued);
        if (is_in_memory(next))
            finish(next, OK);
        else
            start(next);
    }
}

void replica_fetch(Replica *replica, uint64_t index, ReplicaFetch **slot,
                   void (*done)(Replica *replica, Status status)) {
    Journal *journal = replica->journal;
    if (*slot)
        return;
    ReplicaFetch *fetch = *slot = mem_alloc(sizeof *fetch);
    *fetch =
        (ReplicaFetch){journal, replica, .place = *replica_place_of(replica, index), slot, done};
    link_init(&fetch->queued);
    if (journal->fetches < FETCHES_MAX)
        start(fetch);
    else
        list_push_back(&journal->queued_fetches, &fetch->queued);
}

void replica_drop_fetch(ReplicaFetch **slot) {
    ReplicaFetch *fetch = *slot;
    if (fetch == NULL)
        return;
    *slot = NULL;
    fetch->replica = NULL;
    if (link_is_listed(&fetch->queued)) {
        list_remove(&fetch->queued);
        mem_free(fetch);
    }
}
