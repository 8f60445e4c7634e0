/* The subscriptions by which a stream takes its subjects. stream_group.h has the functions that
 * change them in one turn. */
#pragma once

#include "jetstream/message/stream_read.h"

void stream_subscriptions_init(Stream *stream);
/* After stream_unsubscribe, or when the bus goes too. */
void stream_subscriptions_done(Stream *stream);

/* As stream_subscribe, for a config that an entry brings. If very many subjects come or go, and
 * none that comes overlaps one that goes, it takes steps: a job (stream_job.h). */
void stream_resubscribe(Stream *stream);
/* One of those steps. True: the subscriptions are as the config says. */
bool stream_resubscribe_some(Stream *stream);
