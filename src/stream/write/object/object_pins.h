/* ObjectPins: when the leader removes the chunks of an object that was replaced or deleted.
 *
 * A reader pins the chunks that it has yet to read. Pins are only in the leader's memory. Readers
 * renew them every OBJECT_PIN_RENEW_MS, and a new leader waits for that before it removes chunks
 * that it has inherited. What a leader could not remove is left to chunk_sweep.h. */
#pragma once

#include "stream/message/stream_read.h"

enum {
    OBJECT_PIN_RENEW_MS = 1000,
    OBJECT_PIN_NEW_LEADER_MS = 5 * OBJECT_PIN_RENEW_MS,
    OBJECT_PIN_MS_MAX = 60 * 1000,
};

/* Purges the chunks of nuid, now or as soon as no reader and no consumer uses them. They stay if a
 * client has given them another description (upload.h), or if the bucket forbids purges. */
void object_chunks_release(Stream *stream, Slice nuid);
/* A reader or a consumer uses the chunks on subject, or a reader may be about to say so. */
bool object_chunks_are_used(Stream *stream, Slice subject);
/* A new description names the chunks on subject: their release is void. */
void object_chunks_keep(Stream *stream, Slice subject);

/* Sets or renews the pin of a reader, which has one at most. Only a leader keeps pins. */
void object_pin(Stream *stream, uint64_t reader_id, Slice nuid, uint64_t duration_ms);
void object_unpin(Stream *stream, uint64_t reader_id);
