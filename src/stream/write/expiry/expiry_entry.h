/* Applies the expiry of an entry, and paces large expiries so that checkpoints keep up.
 *
 * From CAPACITY_LEVEL on, a leader bounds each entry that makes markers (RECORD_EXPIRES_SOME). Any
 * other entry removes all that is due at its time. If that is applied again after a part of it, the
 * result is the same. So checkpoints may be made between its steps (JournalGroup.is_resumable). */
#pragma once

#include "stream/write/stream_write.h"

/* Removes what the entry says is due. False, only if is_live: more is left for the next turn. */
bool expiry_apply(Stream *stream, const Record *record, bool is_live);
/* Returns how many messages expiry_apply removes in one turn. */
uint64_t expiry_step_messages(const Stream *stream);
/* For GroupOps.is_ready. True: the entry, an expiry or another large removal, waits for a
 * checkpoint, and awaits_disk is set. */
bool expiry_holds_entry(Stream *stream, const Record *record);
/* True: the leader proposes no expiry now, and asks again after SPACE_POLL_MS. */
bool expiry_is_delayed(const Stream *stream);
/* A marker is about to be stored. */
void expiry_count_marker(Stream *stream, size_t subject_len);

/* Proposes that the message seq expires ahead of its turn. is_aged: by max_age, else by its TTL. */
void expiry_propose_one(Stream *stream, uint64_t seq, bool is_aged, int64_t now_ns);

void expiry_entry_init(Stream *stream);
void expiry_entry_done(Stream *stream);
