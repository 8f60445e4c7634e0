/* How the last message of a subject stands for a Redis key. Its payload is the value.
 *
 *   HW-Type       the type of a value that is no string
 *   HW-Tree       the id of the tree that has the elements of a large collection
 *   HW-Expires    the expiry in Unix milliseconds. The port goes by it, and the stream removes the
 *                 message by a Nats-TTL that is rounded up. HW.TOUCH overrides both
 *   HW-Revision   the sequence of the write whose value this is, if the key was written again only
 *                 to keep it from eviction */
#pragma once

#include "redis/unit.h"

typedef struct KeyMessage {
    Value value;
    uint64_t revision; /* It is 0 without the header. */
    Slice author;
    bool is_marker; /* The key is deleted. */
    bool is_leased;
    bool is_of_expiry; /* The marker only hides a value that has expired. */
} KeyMessage;

/* The bucket has history or authors. Each write of a key is then a message, and the marker of a
 * delete stays. */
bool bucket_keeps_each_write(const Stream *stream);

/* The result borrows from the message. One with seq 0 is a write of the round. */
KeyMessage key_message_read(Stream *stream, const StoredMsg *msg);
/* This appends the headers for a message of that time, or nothing if it needs none. */
void key_message_write_headers(Buf *out, const Stream *stream, const KeyMessage *key,
                               int64_t time_ns);

/* The key ends then by its expiry or by the bucket's TTL. 0 means never. */
int64_t value_ends_ms(const Value *value);
