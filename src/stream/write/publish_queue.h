/* PublishQueue: publishes that wait, in order, for room on the volume, for the disk, or for the
 * budget of a later turn. A short increment of a long counter makes much work. A connection of the
 * stream's worker yields then, but mail cannot. To the stream it is as if they had arrived later,
 * so requests may pass them. */
#pragma once

#include "stream/message/stream_read.h"

typedef struct PublishQueue PublishQueue;

/* From now on publishes wait whenever room is short, or the turn's budget is spent. */
void publish_queue_open(Stream *stream);
/* Drops what waits, without answers. Harmless when the stream has no queue. */
void publish_queue_close(Stream *stream);

/* The stream has a queue, and takes message now or after what waits there. */
void publish_queue_take(Stream *stream, const Message *message);
/* For a transaction. OK: it may write now. ERR_FULL: too many wait. ERR_AGAIN: the queue takes
 * call, and runs it again when there is room; call->wait.done runs only if the queue is closed
 * first. */
MUST_CHECK Status publish_queue_admit_call(Stream *stream, ApiCall *call);
/* NULL-safe. */
bool publish_queue_is_empty(const PublishQueue *queue);
/* It is not empty: the next turn takes as much of it as its budget allows. */
void publish_queue_go_on(PublishQueue *queue);
