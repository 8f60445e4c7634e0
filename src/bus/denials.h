/* Denials: which messages a subscriber must not get although its subscription covers them. They are
 * immutable and counted: a worker that publishes reads those of subscribers on other workers, so
 * that it chooses a member of a queue group that may have the message. */
#pragma once

#include <stddef.h>

#include "base/shared.h"
#include "base/slice.h"

/* subject may have wildcards. queue empty: denied to every subscription; else to members of the
 * queue groups that it names, which may have wildcards too. */
typedef struct Denial {
    Slice subject, queue;
} Denial;

/* Copies. Count 1. */
Shared *denials_new(const Denial *at, size_t count);

/* This works like denials_new for a shadow (shadow.h), which is also denied all that came through a
 * service import. */
Shared *denials_new_for_shadow(const Denial *at, size_t count);
bool denials_are_of_shadow(Shared *denials);

void denials_each(Shared *denials, void (*each)(void *cookie, Denial denial), void *cookie);

/* Whether a message to that subject is denied to a subscription with that queue; empty = plain. */
bool denials_cover(Shared *denials, Slice subject, Slice queue);

/* Whether they can deny anything that a subscription to pattern gets. */
bool denials_touch(Shared *denials, Slice pattern, Slice queue);

/* NULL-safe. */
bool denials_equal(Shared *a, Shared *b);
