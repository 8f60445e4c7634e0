/* Upload: clients of object stores publish the pieces of an object first ($O.<bucket>.C.<nuid>) and
 * then its description ($O.<bucket>.M.<name>). Pieces may go before the description comes: by the
 * sweep (piece_sweep.h), by limits or by a purge. The leader then refuses the description before
 * it proposes it, so no replica ever sees it. */
#pragma once

#include "jetstream/call/api_error.h"
#include "jetstream/message/stream_read.h"
#include "proto/bucket.h"

/* Embedded in StreamParts. */
typedef struct Uploads {
    Map64 flying; /* hash of a subject -> its Pieces that are proposed and not applied yet */
} Uploads;

typedef struct Pieces {
    uint64_t count, bytes;
} Pieces;

static inline bool stream_is_object_store(const Stream *stream) {
    return bucket_is_object_stream(stream_name(stream));
}
static inline Slice object_store_bucket(const Stream *stream) {
    return bucket_of_object_stream(stream_name(stream));
}

/* The stored messages of a subject. It visits each of them. */
Pieces upload_stored_pieces(Stream *stream, Slice subject);

/* An entry of an object store was proposed (sign 1), or was applied or refused (sign -1). */
void upload_note_entry(Stream *stream, const Record *record, int sign);
/* Fails for a description that names more pieces, and more bytes, than the object store will have
 * when the description is applied. */
ApiError upload_check(Stream *stream, const Record *draft);
void uploads_done(Uploads *uploads);
