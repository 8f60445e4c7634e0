/* Responses: reply subjects a connection may answer once or a few times (allow_responses). Bounded:
 * with RESPONSES_MAX permits, or RESPONSES_SUBJECT_BYTES_MAX of subjects, the oldest one goes. */
#pragma once

#include <stdint.h>

#include "base/slice.h"

/* What a client library buffers for a subscription by default: a service can answer all of it. */
enum { RESPONSES_MAX = 512 * 1024, RESPONSES_SUBJECT_BYTES_MAX = 64 * 1024 * 1024 };

typedef struct Responses Responses;

/* max messages within expire_ns each; 0 = no limit. */
Responses *responses_new(uint64_t max, uint64_t expire_ns);
/* Other limits, for the permits that it has too. */
void responses_set_limits(Responses *responses, uint64_t max, uint64_t expire_ns);
/* NULL-safe. */
void responses_free(Responses *responses);

/* A message with that reply was delivered. A repeated one starts anew. */
void responses_permit(Responses *responses, Slice reply, uint64_t now_ns);

/* As responses_permit, and it remembers the subject of the subscription that got the message. */
void responses_permit_via(Responses *responses, Slice reply, Slice subscription, uint64_t now_ns);
/* That subject, until the next change of responses. Empty: none is known. */
Slice responses_subscription_of(const Responses *responses, Slice reply);

/* Whether a message to that subject is permitted; counts it. */
bool responses_use(Responses *responses, Slice subject, uint64_t now_ns);
/* This works like responses_use, and the permit for an inbox starts anew, so that a service can go
 * on sending parts. Any other subject may be one of a stream, which one request must not open for
 * ever. */
bool responses_use_for_part(Responses *responses, Slice subject, uint64_t now_ns);
