/* Stream interest: which subscriptions are those of streams, on all workers and servers of a
 * cluster. Other interest is only counted, so a client's subscription looks like a stream's there.
 *
 * When the last stream subscription to a subject goes, it leaves a *gap*: the stream is probably
 * between two leaders, and a publish would reach only the other subscribers. The gap ends when a
 * stream subscribes to that subject again, or after STREAM_GAP_NS. A worker hears that a
 * subscription is a stream's after it has come, and of the end before it goes. */
#pragma once

#include "bus/bus.h"

#define STREAM_GAP_NS ((uint64_t)10 * 1000 * 1000 * 1000)

/* sub is a plain subscription of a stream, or of a peer whose stream has it. That is kept in its
 * cookie, and ends with sub_remove. Calls may be repeated. */
void sub_set_of_stream(Sub *sub, bool is_of_stream);

/* Whether a stream of this server subscribes to exactly that subject. */
bool stream_interest_is_own(const Account *account, Slice subject);

/* Hears when stream_interest_is_own changes. It must not change interest. */
typedef struct StreamTap StreamTap;
struct StreamTap {
    void (*changed)(StreamTap *tap, Slice subject, bool is_own);
};
/* An account has one at most. It is borrowed; NULL: none. */
void account_set_stream_tap(Account *account, StreamTap *tap);

/* Whether any account of that account's worker has a gap. O(1). */
bool stream_interest_has_gaps(const Account *account);
/* Whether a gap covers literal, and no stream's subscription does. */
bool stream_interest_is_missing(Account *account, Slice literal);
/* No stream will come back for literal, so this worker ends the gaps that cover it. */
void stream_interest_end_gaps(Account *account, Slice literal);
