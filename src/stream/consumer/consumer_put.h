/* RECORD_CONSUMER_PUT: the entry that creates, updates or pauses a consumer, and its effects. A
 * consumer that is not logged gets the same effects without an entry.
 *
 * The payload is {"op":"create"|"update"|"pause","created":<unix ns>,"config":{...}}. A
 * creation may also have "no_match_below" (ConsumerCreation). */
#pragma once

#include "stream/consumer/consumer.h"

typedef enum PutKind { PUT_CREATE, PUT_UPDATE, PUT_PAUSE } PutKind;

/* It looks at "op" only. */
bool consumer_put_is(Slice payload, PutKind kind);
/* Writes the payload with another kind. Each kind has the whole config. */
void consumer_put_write_as(Buf *out, Slice payload, PutKind kind);

/* Appends the entry. Takes call, which may be NULL. */
void consumer_set_propose_put(ConsumerSet *set, PutKind kind, Slice name,
                              const ConsumerConfig *config, int64_t created_ns, ApiCall *call);
/* Creates the consumer. In a started set it also starts it and answers call, which may be NULL. */
void consumer_set_install(ConsumerSet *set, const ConsumerConfig *config,
                          const ConsumerCreation *creation, ApiCall *call);
/* Gives the consumer an updated config. */
void consumer_take_change(Consumer *consumer, const ConsumerConfig *config);
