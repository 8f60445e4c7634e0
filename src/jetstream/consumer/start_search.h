/* The search (stream_search.h) that makes the creation of a consumer quick, or its change to other
 * filters, or its count when its stream starts. */
#pragma once

#include "jetstream/consumer/consumer.h"
#include "jetstream/message/stream_search.h"

/* As search_begin. existing: NULL for a new consumer. config outlives the search. */
Search *start_search_begin(const ConsumerSet *set, const Consumer *existing,
                           const ConsumerConfig *config, void (*done)(void *cookie), void *cookie);
/* The same for consumer_recount. The consumer is the cookie. */
Search *start_search_recount(Consumer *consumer, void (*done)(void *consumer));
/* The same for consumer_reset to seq; nobody is told of its end. */
Search *start_search_reset(const Consumer *consumer, uint64_t seq);
