/* Keeps a write from taking effect after its sender has given it up.
 *
 * A write that goes to another server names one leadership, and a deadline on that leader's
 * monotonic clock. The sender derives both from an earlier answer, so clocks need not agree; their
 * rates may differ by an eighth. Three rules follow:
 *
 * 1. The leader proposes nothing for a write after its deadline, or under another leadership.
 * 2. While an entry is in flight beyond its deadline, other calls wait for it. A new leader commits
 *    or discards the entries of the old one before it serves.
 * 3. A sender that has lost an attempt neither gives up nor repeats it under the same leadership
 *    before its deadline.
 *
 * A call in a slot is repeated at once: when the repeat reaches the leader, the fences of the
 * slot's earlier attempts expire. */
#pragma once

#include "object/object_call_private.h"

/* ---- the sender ---- */

/* clocks: what one server has answered, by stream. Free it with map64_done_with_values. */
void fence_note_clock(Map64 *clocks, const OpenCall *open, LeaderClock clock);
/* Sets the fence of an attempt that is about to be sent. It stays zeroed if the leader's clock is
 * unknown, or by rule 3. Such an attempt only asks for the clock. */
void fence_prepare(const Map64 *clocks, OpenCall *open);
/* The attempt was sent, and no answer will come. */
void fence_note_lost(OpenCall *open);
/* Whether a lost attempt may still be proposed. */
bool fence_is_pending(const OpenCall *open);
/* Whether rule 3 forbids a repeat under the leadership of the lost attempt. */
bool fence_holds_repeat(const OpenCall *open);

/* ---- the leader ---- */

/* Rule 1. */
bool fence_has_expired(const OpenCall *open, const Stream *stream);
/* The call has reached the leader, and its fence has not expired. */
void fence_note_arrival(const OpenCall *open, Stream *stream);
/* An entry of open is proposed. The caller unlinks open when it is applied or refused. */
void fence_note_entry(OpenCall *open, Stream *stream);
/* Rule 2. True: it has taken call, and runs its endpoint again or ends the attempt. */
bool fence_delays(ApiCall *call, Stream *stream);
