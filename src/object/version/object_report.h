/* What a bucket's versioning and lifecycle rules add to the leader's answers (ObjectReport). */
#pragma once

#include "object/object.h"
#include "stream/message/stream_read.h"

/* Parsed once for each change, and borrowed until the next. NULL: the bucket has no valid rules. */
const LifecycleRules *bucket_rules(Stream *stream);
/* candidate gets those tags. The rule's id is borrowed as the rules are. */
Expiry bucket_expiry(Stream *stream, ExpiryCandidate candidate, ObjectPairs tags);
/* This works like bucket_expiry for a current object, whose info has its tags and time. */
Expiry object_expiry(Stream *stream, const ObjectInfo *info);
/* This works like bucket_expiry for a multipart upload that began at time_ns. */
Expiry upload_expiry(Stream *stream, Slice key, int64_t time_ns);

/* Without an expiry. */
ObjectReport object_report_of(const Stream *stream, const ObjectInfo *info);

/* It ends an answer, and an empty one takes no bytes: version id | is marker | rule | due. */
void object_report_write(Buf *out, const ObjectReport *report);
/* Borrows from bytes. */
ObjectReport object_report_read(Slice bytes);
