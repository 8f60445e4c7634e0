/* Applies a bucket's lifecycle rules, on its leader: soon after a change of rules or leader, and
 * then hourly.
 *
 * A pass lists the versions under the rules' prefixes, and deletes each one that is due on the
 * condition that its description still has the listed sequence. */
#pragma once

#include "stream/message/stream_read.h"

/* A store may be restored to get back what a wrong rule has removed. So its buckets have no pass
 * for so long, unless their rules change. */
enum { RULES_PAUSED_HOURS = 24 };

/* JetStream.watch_lifecycle: any stream has started, or has a new config. */
void expiry_pass_watch(Stream *stream);
