/* While a large expiry goes on in bounded entries, gets hide the messages that are overdue
 * (expired.h). A write that depends on such a message must not see it either. So the leader first
 * appends an entry in which that message expires. These functions do nothing at other times. */
#pragma once

#include "stream/write/stream_write.h"

/* An entry with that time, which depends on the subject's last message, is about to be proposed. */
void overdue_expire_subject(Stream *stream, Slice subject, int64_t now_ns);
/* A publish is about to be decided or proposed. ask is NULL if it has no headers. */
void overdue_expire_for_publish(Stream *stream, const Record *draft, const PubHeaders *ask);
/* A batch, or a part of a transaction, is about to be decided or proposed. */
void overdue_expire_for_batch(Stream *stream, const Record *draft);
