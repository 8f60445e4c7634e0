/* An answer that is too large for a receipt goes to the sender before the write is proposed. The
 * receipt, and the leader's final answer, then have only a short stand-in, for which the sender
 * puts in what it has kept. So the answer outlasts any leader, and takes no room on a replica.
 *
 * The sender keeps only the last answer that has come ahead. That suffices because a leader looks
 * for the receipt of a repeated call first, and only after a majority has confirmed its lead. */
#pragma once

#include "object/object_call.h"

/* For a verb whose call has a slot. Copies both slices. No other answer may equal stand_in.
 *
 * True: the sender is this server, and has the answer now. Else sent->done follows, with OBJECT_OK
 * if the sender has it, and in about a second if the sender is silent. */
bool answer_ahead_send(ObjectCall *sent, ApiCall *call, Slice stand_in, Slice answer);

/* The sender of `unheard` has not confirmed its answer. If call has the same sender, its fence
 * expires now, so that the bucket does not wait for that server again. */
void answer_ahead_give_up(ApiCall *call, const ApiCall *unheard);

/* The call's sender is in another cluster, so an answer ahead would take long. */
bool answer_ahead_is_slow(const ApiCall *call);
