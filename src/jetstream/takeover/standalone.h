/* Standalone: copies the streams and S3 keys of a member's store into a new store of a single
 * server. Two JetStreams run for that: one makes a snapshot of each replica, and the other restores
 * it. */
#pragma once

#include "jetstream/takeover/takeover.h"

/* The store in from is changed, and of no use afterwards. takeover is zeroed but for its options,
 * which name the new store. It then lists the streams that had a replica in from; takeover_done is
 * due in any case. Fails as takeover_run does. */
MUST_CHECK Status standalone_copy(Takeover *takeover, const char *from);
