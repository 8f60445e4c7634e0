/* In a versioned bucket only commits (object/write/object_commit.h) change descriptions, and only
 * the sweep removes chunks. The leader refuses the publishes that would get around that. */
#pragma once

#include "stream/config/versioning.h"
#include "stream/write/object/upload.h"

/* The subjects of noncurrent versions begin so (object/version/versions.h). */
#define VERSION_SUBJECT_PREFIX "$HW.V."

static inline bool stream_is_versioned(const Stream *stream) {
    return stream_is_object_store(stream) && versioning_of(stream->config) != VERSIONING_OFF;
}

/* For a client's message to a versioned bucket. Each description fails: the caller offers one that
 * is in no batch or transaction to JetStream.commit_description. */
ApiError version_guard_check(const Stream *stream, const Message *message);
/* what: the thing that such a bucket does not take. */
ApiError version_guard_error(const Stream *stream, const char *what);
