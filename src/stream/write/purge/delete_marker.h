/* Decides on the leader which writes to a bucket are deletes, and so pass the storage limits.
 *
 * A client deletes a key or an object by publishing a marker. A marker counts as a delete if it is
 * small, and either replaces a message of its subject or is the first one after a value. So a full
 * bucket gains no subject, and at most one message for each key that has a value. */
#pragma once

#include "store/format/delete_flag.h"
#include "stream/message/stream_read.h"
#include "stream/write/pub_headers.h"

/* RECORD_DELETES, or 0 while the cluster may have servers that would ignore it. */
uint8_t delete_marker_flag(const Stream *stream);
/* That flag if message is a delete, else 0. ask: its headers, or NULL. */
uint8_t delete_marker_flag_of(Stream *stream, const Record *message, const PubHeaders *ask);
/* A batch or a transaction gets that flag if all its messages are deletes, of different
 * subjects. */
uint8_t delete_marker_flag_of_batch(Stream *stream, const Record *batch);

/* An entry with the flag was proposed (sign 1), or was applied or refused (-1). */
void delete_marker_note_entry(Stream *stream, const Record *entry, int sign);
