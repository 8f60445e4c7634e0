/* The subscriptions by which a stream takes its subjects. stream_group.h has the functions that
 * change them in one turn. */
#pragma once

#include "jetstream/message/stream_read.h"

void stream_subscriptions_init(Stream *stream);
/* After stream_unsubscribe or stream_orphan_subscriptions, or when the bus goes too. False: the
 * subscriptions that are left have taken stream->parts, which holds their port. */
MUST_CHECK bool stream_subscriptions_done(Stream *stream);

/* Before the start of a new stream. If it has very many subjects, it will subscribe in steps. */
void stream_subscribe_in_steps(Stream *stream);
/* False: no such steps are under way. Else wait ends after the last one. */
bool stream_wait_for_subscriptions(Stream *stream, Wait *wait);
/* Takes all steps that are left at once. */
void stream_finish_subscribing(Stream *stream);

/* As stream_unsubscribe, for a stream that is deleted in this turn. Very many subscriptions go in
 * steps, and answer "no responders" meanwhile. */
void stream_orphan_subscriptions(Stream *stream);

/* As stream_subscribe, for a config that an entry brings. If very many subjects come or go, and
 * none that comes overlaps one that goes, it takes steps: a job (stream_job.h). */
void stream_resubscribe(Stream *stream);
/* One of those steps. True: the subscriptions are as the config says. */
bool stream_resubscribe_some(Stream *stream);
