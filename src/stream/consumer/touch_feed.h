/* TouchFeed: tells a mirror the expiry times that touches have given to its origin's messages. Else
 * it would drop live keys, and a promotion would lose them. The mirror's consumer sends a status,
 * which nats-server and older releases take for a heartbeat:
 *
 *   NATS/1.0 100 Touched
 *   HW-Touch: <sequence> <Unix ns; INT64_MAX: never> <subject>
 *   HW-Touches: <how many it has sent, this one included; also in heartbeats, so a loss shows>
 *
 * It does so before it delivers a touched message, at each later touch, and after its start, as
 * "Touched Earlier", for all touched messages that the mirror has already. */
#pragma once

#include "stream/message/stream_read.h"

#define HEADER_TOUCH           "HW-Touch"
#define HEADER_TOUCHES         "HW-Touches"
#define STATUS_TOUCHED_EARLIER "100 Touched Earlier"

typedef struct Consumer Consumer;
typedef struct TouchFeed TouchFeed;

/* NULL unless that push consumer is a mirror's ephemeral one. O(touched messages). */
TouchFeed *touch_feed_new(Consumer *consumer);
/* NULL-safe; also while it sends. */
void touch_feed_free(TouchFeed *feed);

/* Does nothing unless the message is touched and within the consumer's filters. */
void touch_feed_send(TouchFeed *feed, uint64_t seq);
/* Sends some of the earlier touches. Returns when more are due; 0: never. */
uint64_t touch_feed_tick(TouchFeed *feed, uint64_t now_ns);
void touch_feed_write_count(const TouchFeed *feed, Buf *headers);

/* A touch was applied. O(consumers) if the stream has a mirror or is a source. */
void touch_feeds_on_touch(Stream *stream, uint64_t seq);
