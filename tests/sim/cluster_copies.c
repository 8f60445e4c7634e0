#include "cluster_copies.h"

#include "catalog/catalog.h"
#include "journal/raft/replica_status.h"

/* A replica that keeps up may be a second behind what it has heard, over a slow link. */
enum { LAG_MS_MAX = 4000 };

static uint64_t required_index[BOOKS_MAX], noted_index[BOOKS_MAX], noted_ms;

/* NULL: that server has no replica of it. */
static const JournalGroup *group_on(unsigned n, const Book *book) {
    const Stream *stream = server_stream(n, book->name);
    return stream && ledger_book_of(stream) == book ? &stream->group : NULL;
}

/* The status is that of the replica that has applied most, and zero if there is none. */
static ReplicaStatus newest_status(const Book *book) {
    ReplicaStatus newest = {0}, status;
    for (unsigned n = 0; n < world.count; n++) {
        const JournalGroup *group = group_on(n, book);
        if (group && journal_replica_status(group, &status) && !status.is_damaged &&
            !group->snapshot_index && status.applied > newest.applied)
            newest = status;
    }
    return newest;
}

void copies_note_entries(void) {
    if (world.now_ms < noted_ms + LAG_MS_MAX)
        return;
    noted_ms = world.now_ms;
    for (unsigned i = 0; i < ledger.book_count; i++) {
        required_index[i] = noted_index[i];
        noted_index[i] = newest_status(&ledger.books[i]).applied;
    }
}

/* replica 0: of all. */
static unsigned count_votes(const ReplicaStatus *status, uint64_t replica) {
    unsigned count = 0;
    for (size_t i = 0; i < status->peer_count; i++)
        count += !status->peers[i].is_learner && (!replica || status->peers[i].replica == replica);
    return count;
}

unsigned copies_count(const Book *book) {
    const ReplicaStatus newest = newest_status(book);
    ReplicaStatus status;
    unsigned count = 0;

    for (unsigned n = 0; n < world.count; n++) {
        const JournalGroup *group = group_on(n, book);
        if (group && journal_replica_status(group, &status))
            count += !status.is_damaged && !group->snapshot_index &&
                     count_votes(&newest, status.replica) &&
                     status.last >= required_index[book->number];
        else if (group && !newest.replica) /* the stream has never had a second replica */
            count++;
    }
    return count;
}

void copies_require(const Book *book, unsigned least) {
    const unsigned count = copies_count(book);
    if (book_is_live(book) && count < least && count < book->replicas)
        seed_fail("a probe passes while %s has %u of %u copies", book->name, count, book->replicas);
}

void copies_require_all(void) {
    for (const Book *book = ledger.books; book < ledger.books + ledger.book_count; book++) {
        const ReplicaStatus newest = newest_status(book);
        copies_require(book, book->replicas);
        if (book_is_live(book) && count_votes(&newest, 0) > book->replicas)
            seed_fail("all is settled while %s has too many voters", book->name);
    }
    for (unsigned n = 0; n < world.count; n++) {
        const SimServer *server = &world.servers[n];
        ReplicaStatus meta;
        if (!server->is_up ||
            !journal_replica_status(catalog_group(server->all[0]->jetstream->catalog), &meta) ||
            !count_votes(&meta, meta.replica) || count_votes(&meta, 0) != world.count)
            seed_fail("all is settled while the meta group has other voters on n%u", n);
    }
}
