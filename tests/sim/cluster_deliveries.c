/* Judges each delivery of a logged consumer as it leaves its server, by what was true when the
 * consumer decided on it. The linker sends these calls through here (--wrap, in meson.build).
 *
 * - No consumer sends a message whose ack a client had seen confirmed before the decision.
 * - No consumer sends a message more than max_deliver times, unless it was reset between, or a
 *   store has lost entries. */
#include <inttypes.h>

#include "base/hash.h"
#include "cluster_ledger.h"
#include "cluster_mutants.h"
#include "disk_sim.h"
#include "machine_sim.h"
#include "stream/lifecycle/stream_assignment.h"

/* One message of one consumer, on all servers. */
typedef struct Tally {
    int64_t sent, max_deliver;
} Tally;

typedef struct Decision {
    const Book *book;
    uint64_t seq;
    const Value *acked; /* NULL: no ack of the message was confirmed then */
    Tally *tally;       /* NULL: the consumer has no max_deliver */
} Decision;

static Map64 decisions; /* server and ack subject -> the last Decision that has not left */
static Map64 tallies;
static Map64 resets; /* consumer -> how many there were, on any replica */

static uint64_t mix(uint64_t sum, uint64_t more) {
    return hash_u64(hash_u64(sum) + more) >> 1 | 1;
}

static uint64_t key_of_decision(Slice ack_subject) {
    return mix(hash_slice(ack_subject), machine_entered());
}

/* A rescue or a forced failover may go back behind deliveries. */
static uint64_t key_of_consumer(const Consumer *consumer) {
    const Stream *stream = consumer_stream(consumer);
    const int64_t rescue_ns = stream->assigned ? stream->assigned->assignment.rescue_ns : 0;

    return mix(mix(hash_slice(consumer_ack_prefix(consumer)), (uint64_t)consumer->created_ns),
               (uint64_t)rescue_ns);
}

static Tally *tally_of(const Consumer *consumer, uint64_t seq) {
    const int64_t max_deliver = consumer_config(consumer)->max_deliver;
    if (max_deliver <= 0 || !consumer->is_durable)
        return NULL;
    const uint64_t whose = key_of_consumer(consumer);
    const uint64_t key = mix(mix(whose, (uintptr_t)map64_get(&resets, whose)), seq);
    Tally *tally = map64_get(&tallies, key);

    if (!tally)
        (void)map64_put(&tallies, key, tally = mem_zalloc(sizeof *tally));
    if (max_deliver > tally->max_deliver)
        tally->max_deliver = max_deliver;
    return tally;
}

/* The ledger knows the acks of the consumer C. */
static const Value *acked_value(const Book *book, const Consumer *consumer, uint64_t seq) {
    const Value *value = seq < VALUES_MAX ? book->at[seq] : NULL;
    return value && value->acked == YES && slice_equal(consumer_name(consumer), LIT("C")) ? value
                                                                                          : NULL;
}

WRAP(delivery_send);
void mutant_delivery_send(const Delivery *delivery, Consumer *consumer, Slice to,
                          const Slice *pin) {
    const Book *book = consumer->is_logged ? ledger_book_of(consumer_stream(consumer)) : NULL;
    const uint64_t seq = delivery->msg->seq;

    if (book) {
        Decision *decision = mem_alloc(sizeof *decision);
        *decision =
            (Decision){book, seq, acked_value(book, consumer, seq), tally_of(consumer, seq)};
        mem_free(map64_put(&decisions, key_of_decision(delivery->ack_subject), decision));
    }
    real_delivery_send(delivery, consumer, to, pin);
}

WRAP(consumer_reset);
void mutant_consumer_reset(Consumer *consumer, uint64_t seq) {
    const uint64_t key = key_of_consumer(consumer);

    (void)map64_put(&resets, key, (void *)((uintptr_t)map64_get(&resets, key) + 1));
    real_consumer_reset(consumer, seq);
}

static void judge(const Decision *decision) {
    const Book *book = decision->book;
    Tally *tally = decision->tally;

    /* The leaders of a lost region go on with what the failover has given up. */
    if (disk_sim_is_stopped() || book->is_written_off ||
        world.servers[machine_entered()].has_no_clients)
        return;
    if (decision->acked && decision->acked->acked == YES)
        seed_fail("n%u hands out %" PRIu64 " of %s after its ack was confirmed", machine_entered(),
                  decision->seq, book->name);
    if (tally && ++tally->sent > tally->max_deliver && !world.has_damage)
        seed_fail("%" PRIu64 " of %s is delivered %" PRId64 " times with max_deliver %" PRId64,
                  decision->seq, book->name, tally->sent, tally->max_deliver);
}

WRAP(bus_publish);
size_t mutant_bus_publish(Account *account, Slice to, const Message *message, Port *from) {
    if (!from && !message->via && slice_starts_with(message->reply, LIT("$JS.ACK."))) {
        Decision *decision = map64_remove(&decisions, key_of_decision(message->reply));
        if (decision)
            judge(decision);
        mem_free(decision);
    }
    return real_bus_publish(account, to, message, from);
}
