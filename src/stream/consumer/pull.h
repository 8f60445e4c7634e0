/* Pull: the part of a consumer that answers requests for messages, round robin, one message per
 * request. Private to the consumer. */
#pragma once

#include "stream/consumer/consumer.h"
#include "stream/consumer/pull_request.h"

/* So many requests may end together, whatever is left of the turn's budget: all that wait by
 * default. */
enum { PULLS_ENDED_AT_ONCE = 512 };

typedef enum PullEnd { PULL_END_DELETED, PULL_END_LEAD_LOST, PULL_END_SHUTDOWN } PullEnd;

struct Pull {
    List waiting; /* PullRequest, whose turn comes first is first; by priority where the consumer
                     has some */
    size_t count;
    size_t no_wait_count; /* of those: end when there is nothing to be had */
    uint64_t asked;       /* messages that they want */
    DrainWait drain;
    Consumer *consumer;
    struct PullCheck *check; /* NULL until very many have waited */
    bool is_draining;
};

void pull_new(Consumer *consumer);
/* Requests are dropped without a word. */
void pull_free(Consumer *consumer);

/* A request: it waits, or gets its status at once. */
void pull_on_request(Consumer *consumer, Slice inbox, Slice body);

/* The request that gets a message of that size, taken out of the queue; NULL when none qualifies.
 * Requests whose end is due end here. If they are too many for one turn, it returns NULL and sets
 * *out_is_unfinished. */
PullRequest *pull_take(Consumer *consumer, size_t bytes, bool *out_is_unfinished);
/* The message was sent: the request goes on waiting or is done. Takes request. */
void pull_served(Consumer *consumer, PullRequest *request, size_t bytes);
/* A message for that inbox was never sent, and all requests are about to end. Its request counts it
 * as left, and waits again if it was done. bytes: what it took of max_bytes. */
void pull_reopen(Consumer *consumer, Slice inbox, size_t bytes);

/* Nothing is to be had now: requests that do not want to wait end, very many in steps. */
void pull_on_nothing(Consumer *consumer);
/* Some who wait would not, had there not been something for them that is held up. */
static inline bool pull_has_no_wait(const Consumer *consumer) {
    return consumer->pull && consumer->pull->no_wait_count > 0;
}
/* Every request ends with the status for why. */
void pull_end_all(Consumer *consumer, PullEnd why);
/* This ends at most *allowance requests, and lowers it. True means that none is left, or that it is
 * a push consumer. */
bool pull_end_some(Consumer *consumer, PullEnd why, size_t *allowance);
/* Requests whose inbox still has interest; drops the others. Of very many, it may count those whose
 * interest went since the last check, and begins the next one (consumer_checks_pulls). */
size_t pull_count(Consumer *consumer);
