/* Upload: clients of object stores publish the chunks of an object first ($O.<bucket>.C.<nuid>) and
 * then its description ($O.<bucket>.M.<name>). Chunks may be refused, or go before the description
 * comes: by the sweep (chunk_sweep.h), by limits or by a purge. The leader then refuses the
 * description before it proposes it, so no replica ever sees it. */
#pragma once

#include "proto/bucket.h"
#include "stream/call/api_error.h"
#include "stream/message/stream_read.h"

/* Embedded in StreamParts. */
typedef struct Uploads {
    Map64 flying; /* hash of a subject -> its chunks that are proposed and not applied yet */
    uint64_t flying_messages, flying_bytes; /* of all subjects, as the limits count them */
    struct RecentWrites *recent;            /* NULL until the first description or purge */
} Uploads;

typedef struct Chunks {
    uint64_t count, bytes;
} Chunks;

static inline bool stream_is_object_store(const Stream *stream) {
    return bucket_is_object_stream(stream_name(stream));
}
static inline Slice object_store_bucket(const Stream *stream) {
    return bucket_of_object_stream(stream_name(stream));
}

/* The stored messages of a subject. It visits each of them. */
Chunks upload_stored_chunks(Stream *stream, Slice subject);

/* Those that are proposed and not applied yet. */
Chunks upload_flying_chunks(const Stream *stream, Slice subject);

/* An entry of an object store was proposed (sign 1), or was applied or refused (sign -1). */
void upload_note_entry(Stream *stream, const Record *record, int sign);
/* Fails for a description that names more chunks, and more bytes, than the object store will have
 * when the description is applied, and for any while the store is closed (object_closing.h). */
ApiError upload_check(Stream *stream, const Record *draft);
/* Whether a description that a client has published lately names the chunks on subject, and is
 * still there or on its way. A client renames an object by publishing a second description of its
 * chunks, and only then removes the first. */
bool upload_is_described(Stream *stream, Slice subject);

/* Proposes a purge of subject; with below_seq, of the messages below it. It does nothing where
 * purges are forbidden, or if subject has a wildcard. */
void upload_purge(Stream *stream, Slice subject, uint64_t below_seq);
/* Whether such a purge is in flight. O(those that are). */
bool upload_is_purging(Stream *stream, Slice subject);
size_t upload_purges_in_flight(Stream *stream);

void uploads_done(Uploads *uploads);
