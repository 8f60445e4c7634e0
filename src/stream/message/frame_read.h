/* FrameRead: records by their place, whether they lie in the log as they are or in a frame
 * (frame_entry.h). A worker keeps the frames that it read last with their records, so that a
 * sequential reader decompresses each once; payloads of packed blobs likewise. Private to the
 * stream layer. */
#pragma once

#include "store/log/log.h"
#include "stream/message/frame_entry.h"

typedef struct Stream Stream;
typedef struct FrameCache FrameCache;

/* NULL-safe. */
void frame_cache_free(FrameCache *cache);

/* The payload of the packed blob whose record lies at place: a reference; NULL: it is not kept. */
Shared *stream_kept_blob(Stream *stream, LogPosition place);
/* Takes a reference of its own, unless it is too large to be kept. */
void stream_keep_blob(Stream *stream, LogPosition place, Shared *payload);

/* As log_reader_peek. place: of an index, without LOG_POSITION_REF; seq: of the message. */
MUST_CHECK Status stream_peek_record(Stream *stream, uint64_t seq, LogPosition place, size_t bytes,
                                     Record *out_record, Shared **out_owner);
/* As log_reader_look. */
MUST_CHECK Status stream_look_record(Stream *stream, uint64_t seq, LogPosition place,
                                     Record *out_record, Shared **out_owner);
/* As log_reader_fetch. */
void stream_fetch_record(Stream *stream, LogPosition place, size_t bytes,
                         void (*done)(void *cookie, Status status), void *cookie);
/* Waits for the disk, so that stream_peek_record gives it then. */
MUST_CHECK Status stream_fetch_record_now(Stream *stream, LogPosition place, size_t bytes);
