/* The senders of one worker take turns at the bulk lane to a server, one message each. The wire
 * reports what the lane has taken, and it reports nothing while the lane is congested. */
#include "journal/raft/replica_bulk.h"

#include "base/mem.h"
#include "io/clock.h"
#include "journal/group_share.h"
#include "journal/raft/replica_private.h"

enum {
    /* Senders wait while the lane has yet to take so many bytes, */
    UNTAKEN_BYTES_MAX = 128 * 1024,
    /* or when so many messages were allowed in this turn, whose sizes are not known yet. */
    MESSAGES_PER_TURN = 4,
};

/* A longer round trip makes no wait longer. */
#define RTT_NS_MAX ((uint64_t)NS_PER_S)

typedef struct BulkQueue {
    uint32_t server;
    unsigned allowed; /* in this turn */
    size_t untaken_bytes;
    List waits; /* BulkWait */
} BulkQueue;

static uint32_t server_of(uint64_t member) {
    return (uint32_t)(member >> 32);
}

/* --- distances --- */

/* The lane costs a copy, and often a hop between workers. */
bool replica_has_bulk_lane(const Replica *replica, uint64_t member, bool is_bulk) {
    const Journal *journal = replica->journal;
    const ReplicaWire *wire = journal->wire;
    const bool is_in_the_way =
        is_bulk && disk_share_is_shared(journal_disk_share(journal), journal->home->now_ns);
    return wire && wire->has_bulk_lane &&
           wire->has_bulk_lane(wire->cookie, server_of(member), !is_in_the_way);
}

static uint64_t rtt_to(const Journal *journal, uint32_t server) {
    const ReplicaWire *wire = journal->wire;
    uint64_t rtt_ns = wire && wire->rtt_ns ? wire->rtt_ns(wire->cookie, server) : 0;
    return rtt_ns < RTT_NS_MAX ? rtt_ns : RTT_NS_MAX;
}

uint64_t replica_rtt_ns(const Replica *replica, uint64_t member) {
    return rtt_to(replica->journal, server_of(member));
}

uint64_t journal_rtt_ns(const Journal *journal) {
    return journal ? rtt_to(journal, 0) : 0;
}

/* --- turns --- */

static BulkQueue *queue_of(Journal *journal, uint32_t server) {
    for (size_t i = 0; i < journal->bulk.queues.len; i++)
        if (journal->bulk.queues.at[i]->server == server)
            return journal->bulk.queues.at[i];
    BulkQueue *queue = mem_zalloc(sizeof *queue);
    queue->server = server;
    list_init(&queue->waits);
    vec_push(&journal->bulk.queues, queue);
    return queue;
}

static bool has_room(const BulkQueue *queue) {
    return queue->untaken_bytes < UNTAKEN_BYTES_MAX && queue->allowed < MESSAGES_PER_TURN;
}

bool bulk_may_send(Journal *journal, uint64_t member, BulkWait *wait) {
    BulkQueue *queue = queue_of(journal, server_of(member));
    if (wait->has_turn || (list_is_empty(&queue->waits) && has_room(queue))) {
        wait->has_turn = false;
        queue->allowed++;
        return true;
    }
    if (!link_is_listed(&wait->link))
        list_push_back(&queue->waits, &wait->link);
    return false;
}

void bulk_send(Journal *journal, uint32_t group, const ConsensusMessage *message,
               const RecordSpan *records, size_t count) {
    queue_of(journal, server_of(message->to))->untaken_bytes +=
        journal->wire->send_bulk(journal->wire->cookie, group, message, records, count);
}

void journal_on_bulk_taken(Journal *journal, uint32_t server, size_t bytes) {
    BulkQueue *queue = queue_of(journal, server);
    ASSERT(bytes <= queue->untaken_bytes);
    queue->untaken_bytes -= bytes;
}

/* Who is woken causes another turn, which wakes the next. */
void bulk_end_turn(Journal *journal) {
    for (size_t i = 0; i < journal->bulk.queues.len; i++) {
        BulkQueue *queue = journal->bulk.queues.at[i];
        queue->allowed = 0;
        Link *first = has_room(queue) ? list_pop_front(&queue->waits) : NULL;
        if (!first)
            continue;
        BulkWait *wait = CONTAINER_OF(first, BulkWait, link);
        wait->has_turn = true;
        wait->wake(wait);
    }
}

void bulk_done(Journal *journal) {
    while (journal->bulk.queues.len)
        mem_free(vec_pop(&journal->bulk.queues));
    vec_done(&journal->bulk.queues);
}
