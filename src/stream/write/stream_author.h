/* The leader of an audited stream adds the author to a message's headers before it checks them. So
 * replicas, backups and mirrors have it as they have any other header. */
#pragma once

#include "stream/write/stream_parts.h"

static inline bool stream_is_audited(const Stream *stream) {
    return stream->parts->intake.is_audited;
}

/* The result is headers, or lies in the turn's arena. */
static inline Slice stream_add_author(const Stream *stream, Slice headers,
                                      const AuthorText *author) {
    return stream_is_audited(stream) ? author_add_header(stream->group.home->turn, headers, author)
                                     : headers;
}

/* Chunks of objects have none: a header would count towards the object's size. */
static inline bool stream_wants_author(const Stream *stream, Slice subject) {
    return stream_is_audited(stream) &&
           (stream->parts->intake.transform || !stream_is_object_store(stream) ||
            !object_subject_is(subject, object_store_bucket(stream), OBJECT_CHUNK));
}
