/* The subscriptions by which a stream takes its subjects. Very many of them change in steps, one a
 * turn. At any time a message reaches the stream once or not at all.
 *
 * Other subjects get a set of their own (sub_set.h), which is idle until it is whole. Then it takes
 * over from the old set at one moment, and that one goes. */
#pragma once

#include "stream/write/sub_set.h"

/* Subscribes its subjects at once, or leaves them to the steps that are under way. */
void stream_subscribe(Stream *stream);
/* Before stream_subscribe. If the stream has very many subjects, that will take steps. */
void stream_subscribe_in_steps(Stream *stream);
/* A config with other subjects is in place. Very many take the steps of a job (stream_job.h). */
void stream_resubscribe(Stream *stream);

/* Steps are under way, other than those of a job. */
bool stream_is_subscribing(const Stream *stream);
/* False: none such are. Else wait ends after the last one. */
bool stream_wait_for_subscriptions(Stream *stream, Wait *wait);
/* The stream is about to be deleted, so those waits end now. */
void stream_end_subscription_waits(Stream *stream);

/* While they are not allowed, stream_subscribe does nothing. The end of a lead allows them. */
void stream_allow_subscriptions(Stream *stream, bool is_allowed);

/* At once. */
void stream_unsubscribe(Stream *stream);
/* The stream takes no more messages from now on. Very many subscriptions go in steps, and answer
 * "no responders" meanwhile, or with is_mute nothing. */
void stream_orphan_subscriptions(Stream *stream, bool is_mute);
/* After the stream has unsubscribed in any way, or when the bus goes too. */
void stream_subscriptions_done(Stream *stream);
