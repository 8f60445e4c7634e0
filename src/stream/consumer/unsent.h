/* Unsent: the deliveries that a logged consumer has decided on, and may not send yet. Private to
 * the consumer.
 *
 * In a replicated stream a delivery waits until a majority has confirmed the lead, in a round trip
 * that began after the decision. Another leader may have handed the message out before, and
 * confirmed its ack. All consumers of a stream share these round trips. With max_deliver a delivery
 * waits for the commit of its entry instead, also with one replica, so that no crash forgets it.
 *
 * The consumer's state changes with the decision. Its status messages wait behind its deliveries,
 * so clients see both in the order of the decisions. The ack wait begins when a delivery leaves.
 *
 * The advisories that end a message's deliveries wait for such a round trip too, in their own
 * order. */
#pragma once

#include "stream/consumer/consumer.h"

/* No consumer decides on a delivery while so many bytes wait in it, in its stream or in its worker.
 * A stream in which nothing waits may always add one message. */
enum {
    UNSENT_CONSUMER_BYTES_MAX = 1024 * 1024,
    UNSENT_STREAM_BYTES_MAX = 4 * 1024 * 1024,
    UNSENT_WORKER_BYTES_MAX = 8 * 1024 * 1024,
};

/* Whether its deliveries wait, for either reason. */
static inline bool unsent_delays(const Consumer *consumer) {
    return consumer->is_logged &&
           (consumer_stream(consumer)->group.replica || consumer_limits_deliveries(consumer));
}

/* For such a consumer. False: it must decide on no delivery now, and is pumped when it may. */
bool unsent_has_room(Consumer *consumer);
/* Copies message, which is what delivery has become, and sends it later. */
void unsent_add_delivery(Consumer *consumer, const Delivery *delivery, Slice to,
                         const Message *message);
/* False: no delivery is ahead of that message, and the caller sends it. */
bool unsent_add_status(const Consumer *consumer, Slice to, const Message *message);
bool unsent_is_empty(const Consumer *consumer);

/* For a logged consumer of a replicated stream. These two return false for any other, and the
 * caller then acts at once.
 *
 * The message has been given up in memory. Its advisory leaves later, and only then is that logged,
 * so a successor repeats an advisory that this leader has not sent. An ack meanwhile cancels both.
 */
bool unsent_add_max_deliver(Consumer *consumer, uint64_t sseq, uint64_t deliveries);
/* Copies reason, unless the consumer's waiting advisories have UNSENT_CONSUMER_BYTES_MAX. */
bool unsent_add_terminated(Consumer *consumer, uint64_t dseq, uint64_t sseq, uint64_t deliveries,
                           Slice reason);
bool unsent_has_advisories(const Consumer *consumer);

/* This leader has applied its entry of the deliveries up to that consumer sequence. They leave. */
void unsent_on_commit(Consumer *consumer, uint64_t dseq);
/* Drops the deliveries. Their messages are due again, with the same count of deliveries. */
void unsent_take_back(Consumer *consumer);
/* Drops the deliveries before all pulls end. Their pulls wait again, so that they hear why. */
void unsent_end(Consumer *consumer);
void unsent_end_all(ConsumerSet *set);

/* Both send nothing. The set still has its stream. */
void unsent_free(Consumer *consumer);
void unsent_free_all(ConsumerSet *set);
