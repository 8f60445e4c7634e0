/* The searches (stream_search.h) that a consumer needs in a large stream: for its position before
 * it is created, and for its num_pending afterwards. */
#pragma once

#include "stream/consumer/consumer.h"
#include "stream/message/stream_search.h"

/* As search_begin. config outlives the search. no_match_below: as in ConsumerCreation. */
Search *start_search_begin(const ConsumerSet *set, const ConsumerConfig *config,
                           uint64_t no_match_below, void (*done)(void *cookie), void *cookie);
/* This begins the search for consumer_recount. The consumer is the cookie. */
Search *start_search_recount(Consumer *consumer, void (*done)(void *consumer));

/* ConsumerCreation.no_match_below, as far as it is known without a further search. */
uint64_t start_search_no_match_below(Stream *stream, const ConsumerConfig *config);
