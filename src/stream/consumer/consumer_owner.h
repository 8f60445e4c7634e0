/* Keeps a stored key to its own consumers (RESTRICT_TO_OWNER of call/restriction.h). */
#pragma once

#include "stream/consumer/consumer_set.h"

/* The name of the key; empty: no key owns it. */
Slice consumer_owner_of(const ConsumerConfig *config);
/* For a request that repeats or updates old. The key that sends it does not become the owner. */
void consumer_owner_keep(ConsumerConfig *config, const ConsumerConfig *old, const ApiCall *call);
/* The Java client compares the info's metadata with its own, so the owner must not find its name
 * there. */
bool consumer_owner_is_asking(const Consumer *consumer, const ApiCall *call);
/* True: it has taken call. consumer may be a stub, or NULL if there is none of that name.
 * wanted: the config that call asks for, or NULL. */
bool consumer_owner_refuses_call(const Stream *stream, const Consumer *consumer,
                                 const ConsumerConfig *wanted, ApiCall *call);
/* This works like consumer_owner_refuses_call for a pull, an ack or an answer to flow control. */
bool consumer_owner_refuses_message(const Consumer *consumer, const Message *message);
