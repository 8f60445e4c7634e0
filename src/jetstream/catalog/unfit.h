/* A server whose disk is full or has failed is unfit to lead: it would refuse writes that the other
 * replicas can take. It says so to the other servers, and steps down in favour of fit ones.
 *
 * A server on which an account has streams and no JetStream steps down from those, and from the
 * catalog. A server over max_file_store or max_memory_store steps down from the streams of that
 * storage. Both are only reluctant to lead: they keep a lead for which no willing replica exists.
 */
#pragma once

#include "jetstream/call/jetstream_root.h"

/* Each second, on the catalog's worker. */
void unfit_tick(Catalog *catalog);
