/* Listing: the messages that were pending when a watcher's creation was answered. They are its
 * initial values, or a list of keys or objects.
 *
 * Some clients end a listing after that many messages, and others at a message with nothing pending
 * behind it. A key that is overwritten before its turn would come too late for the former. So the
 * listing keeps the overwritten message and delivers it in its place, and its deliveries count only
 * its own messages as pending. Sequences still ascend, so a client may resume behind any of them.
 * A list of keys, which has no values, also keeps its last key if that expires before its turn.
 *
 * Consumer.num_pending includes the kept messages. A listing ends with its last message. It gives
 * up, with a warning, if the server needs the room or the client has stopped reading. */
#pragma once

#include "stream/consumer/consumer.h"

/* A client's consumer of a key-value or object bucket, with flow control and without acks. */
bool consumer_is_watcher(const Consumer *consumer);
/* Its client is nats.js, which also ends a listing at a heartbeat, and has more messages to get. */
bool listing_may_end_at_heartbeat(const Consumer *consumer);
/* Its client is such a nats.js, and lists keys or objects. It would add the updates that arrive
 * together with the listing's last message. */
bool listing_may_take_updates(const Consumer *consumer);

/* The consumer has counted its messages, and its client is about to hear their number. */
void listing_begin(Consumer *consumer);
/* The consumer may have none. It delivers only live messages from now on. */
void listing_end(Consumer *consumer);

/* The rest is for a consumer that has a listing, and may end that. */

/* The stream ended here when the listing began. */
uint64_t listing_upto(const Consumer *consumer);
/* A message that counts in num_pending is about to be removed. True: it is kept, and still counts.
 */
bool listing_keep(Consumer *consumer, uint64_t seq, Slice subject);
/* A message that it awaits has become damaged, or whole again. */
void listing_on_damaged(Consumer *consumer, uint64_t seq, bool is_damaged);
/* The lower of seq and the first message that is kept; 0 stands for none. */
uint64_t listing_first(const Consumer *consumer, uint64_t seq);
/* ERR_NOT_FOUND: seq is not kept. ERR_AGAIN: the consumer pumps again when it can be read. */
MUST_CHECK Status listing_read(Consumer *consumer, uint64_t seq, StoredMsg *out_msg);
/* What the delivery of seq shows as pending behind it. */
uint64_t listing_pending_behind(const Consumer *consumer, uint64_t seq);
void listing_on_delivered(Consumer *consumer, uint64_t seq);
