/* Restrictions of a stored key that depend on a stream's or consumer's state. The client's server
 * adds one of these headers to the request, and the server that has the state obeys it. They grant
 * nothing, so a client that sets one only restricts itself. */
#pragma once

#include "stream/call/call.h"

/* Value: the key's name. The request may concern only a consumer of that key. */
#define RESTRICT_TO_OWNER LIT("HW-Only-Owner")
/* Value: the refusal. A create or update succeeds only if the stream exists as asked. */
#define RESTRICT_TO_UNCHANGED LIT("HW-Only-Unchanged")
/* Value: "=" and sorted names, each behind a space. A list has only these streams. */
#define RESTRICT_TO_STREAMS LIT("HW-Only-Streams")

/* On a message whose headers remove other subjects: they do so only in the stream that the key
 * wrote to, and in its mirrors. The message is stored with this header, and with that stream in
 * Nats-Expected-Stream. So any other stream refuses it as a republish or as a consumer's delivery,
 * and a source copies it without those headers. On a transaction, it holds for each operation. */
#define RESTRICT_TO_HERE LIT("HW-Only-Here")
/* A whole block of headers with nothing else. */
#define RESTRICT_TO_HERE_ALONE LIT("NATS/1.0\r\nHW-Only-Here: 1\r\n\r\n")

/* A publish whose headers need access to a stream, which its subject does not name, gets this value
 * of Nats-Expected-Stream: "HW-Only KEY ACCESS STREAM...". The stream that takes it checks that it
 * is listed, and removes the header. The value is no name, so a server that does not know it, such
 * as a leafnode of another release, refuses the message. */
#define RESTRICT_EXPECTED LIT("HW-Only ")

/* In a consumer's metadata: the name of the key that owns it. */
#define CONSUMER_OWNER_KEY LIT("holdwater.key")
/* This entry names a key that may use all consumers, and has created this one. Clients leave keys
 * that begin with "_nats." out when they compare configs. */
#define CONSUMER_CREATOR_KEY LIT("_nats.hw.creator")

/* "key shop lacks --kv flags:rw", for the turn. access: bits of BucketAccess. */
Slice restriction_lack(Worker *home, Slice key, Slice stream, unsigned access);
/* The access that gives a key all consumers of that stream. */
unsigned restriction_consumer_access(Slice stream);

/* Appends the start of that value. Append each stream behind a space. */
void restriction_begin_expected(Buf *out, Slice key, unsigned access);
static inline bool restriction_is_expected(Slice value) {
    return slice_starts_with(value, RESTRICT_EXPECTED);
}
/* What the key lacks to publish to that stream, for the turn. Empty: nothing. */
Slice restriction_check_expected(Worker *home, Slice value, Slice stream);

/* Whether a message with these headers removes messages of other subjects than its own. */
bool restriction_removes_other_subjects(Slice headers);
/* The message that a schedule fires has such headers. So a key's schedule has RESTRICT_TO_HERE too,
 * and passes it on to that message. */
bool restriction_is_schedule(Slice headers);
/* Whether the line of that name in headers takes part in such a removal. */
bool restriction_is_removing_header(Slice headers, Slice name);
/* Whether headers has RESTRICT_TO_HERE. */
bool restriction_is_confined(Slice headers);
/* The headers of a message for that stream with RESTRICT_TO_HERE, in arena. */
Slice restriction_confine(Arena *arena, Slice headers, Slice stream);

/* Appends the headers of an answer that has no payload. is_for_read: to a pull or a direct get,
 * which get 403. For any other request, clients know only "no responders" as an error. */
void restriction_write_status(Buf *out, bool is_for_read, Slice why);
/* This appends the answer to an ack, which the key's server keeps from clients that would misread
 * it. */
void restriction_write_refused_ack(Buf *out, Slice why);
bool restriction_is_refused_ack(Slice headers);
/* Error 19120. It borrows why. */
ApiError restriction_error(Slice why);
void restriction_log(const Account *account, Slice subject, Slice why);
/* Logs and answers. Takes call. */
void restriction_refuse(ApiCall *call, Slice why);
