#include "cluster_followers.h"

#include <inttypes.h>

#include "cluster_watch.h"

typedef struct Rollback {
    unsigned count;
    uint64_t kept, kept_last_seq; /* the messages that the follower had then */
    uint64_t first_lost;          /* sequence of the origin */
    uint64_t last_lost;
    unsigned first_new_value; /* published afterwards */
    bool had_removals;        /* among the lost sequences */
} Rollback;

static Rollback rollbacks[BOOKS_MAX];

static bool may_be_removed(const Book *origin, uint64_t seq) {
    return seq < origin->purge_asked || (origin->at[seq] && origin->at[seq]->removed != NO);
}

static bool has_removals(const Book *origin, const Rollback *rollback) {
    for (uint64_t seq = rollback->first_lost; seq <= rollback->last_lost; seq++)
        if (may_be_removed(origin, seq))
            return true;
    return false;
}

void follower_note_rollback(Book *book, const Stream *survivor, uint64_t origin_last_seq) {
    Rollback *rollback = &rollbacks[book->number];

    *rollback = (Rollback){.count = rollback->count + 1,
                           .kept = survivor->state.messages,
                           .kept_last_seq = survivor->state.last_seq,
                           .first_lost = origin_last_seq + 1,
                           .last_lost = book->origin->last_applied,
                           .first_new_value = ledger.value_count};
    rollback->had_removals = has_removals(book->origin, rollback);
}

bool follower_has_seen_rollback(const Book *book) {
    return rollbacks[book->number].count > 0;
}

/* The follower notices a rollback by the origin's messages and their times. After a second one the
 * ledger no longer knows which of them the origin had in between. */
static bool can_compare(const Book *origin, const Rollback *rollback) {
    return book_is_live(origin) && origin->kind == BOOK_LOG && !world.has_clock_steps &&
           rollback->count == 1 && !rollback->had_removals && !has_removals(origin, rollback);
}

static const Stream *leader_of(const Book *book) {
    return server_stream(watch_leader_of(book), book->name);
}

/* A retry may have stored the same value at the same sequence again, so the times decide. */
static bool is_lost_by_origin(unsigned n, const Book *mirror, uint64_t seq) {
    if (may_be_removed(mirror->origin, seq))
        return false;
    const int64_t time_ns = msg_index_get(server_stream(n, mirror->name)->index, seq)->time_ns;
    const MsgSlot *original = msg_index_get(leader_of(mirror->origin)->index, seq);
    return !original || original->time_ns != time_ns;
}

static void require_copies(const Book *book, const uint64_t *copied_at) {
    const Book *origin = book->origin;

    for (uint64_t seq = 1, previous = 0; seq <= origin->last_seq; seq++) {
        if (!origin->at[seq] || may_be_removed(origin, seq))
            continue;
        const uint64_t at = copied_at[origin->at[seq] - ledger.values];
        if (at <= previous)
            seed_fail("after a rollback %s lacks %" PRIu64 " of its origin, or has it too early",
                      book->name, seq);
        previous = at;
    }
}

/* A mirror with a lost message has stopped. Any other follower has continued. */
static void audit_copies(unsigned n, const Book *book, const Rollback *rollback) {
    uint64_t copied_at[VALUES_MAX] = {0};
    bool must_stop = false;
    const Value *value;

    for (uint64_t seq = 1; (value = watch_read_next(n, book, &seq)) != NULL; seq++) {
        const unsigned number = (unsigned)(value - ledger.values);
        const bool is_new = number >= rollback->first_new_value;
        must_stop |= book->is_mirror && is_lost_by_origin(n, book, seq);
        if (must_stop && is_new)
            seed_fail("%s continues behind a message that its origin has lost", book->name);
        if (copied_at[number] && (is_new || !value->retries))
            seed_fail("after a rollback %s has value %u twice", book->name, number);
        copied_at[number] = seq;
    }
    if (!must_stop)
        require_copies(book, copied_at);
    else if (leader_of(book)->mirror_direct)
        seed_fail("%s answers gets with what its origin has lost", book->name);
}

void follower_audit_rollback(unsigned n, const Book *book) {
    const Rollback *rollback = &rollbacks[book->number];
    uint64_t kept = 0;

    if (!server_stream(n, book->name))
        return;
    for (uint64_t seq = 1; watch_read_next(n, book, &seq) && seq <= rollback->kept_last_seq; seq++)
        kept++;
    if (kept < rollback->kept)
        seed_fail("%s on n%u has not kept its messages after a rollback", book->name, n);
    if (can_compare(book->origin, rollback))
        audit_copies(n, book, rollback);
}
