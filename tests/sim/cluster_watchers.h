/* Ordered consumers, as client libraries run them for KV watchers. After a gap in the consumer's
 * sequence, two missed heartbeats or a lost connection, a watcher creates a new consumer behind
 * the last message that it has. It must get each message once and in order, except those that were
 * removed before it came to them. */
#pragma once

#include "cluster_ledger.h"

/* Does nothing if there are enough, or the stream is of a kind that is not watched. */
void watchers_add(unsigned via, Book *book);
void watchers_stop(const Book *book);
/* After the last fault: runs until each has come to the end of its stream. */
void watchers_audit(void);

/* For cluster_world.c. */
void watchers_tick(void);
void watchers_on_message(const Sub *sub, const Message *message);
void watchers_on_server_end(unsigned n);
