/* Alternates: the mirrors of a stream within its account and cluster, which stream info lists.
 * Every worker keeps their names, so that an info costs one look-up. */
#pragma once

#include "jetstream/call/jetstream_root.h"

/* On the catalog's worker: a stream with that config was added, or is removed. */
void alternates_note(Catalog *catalog, Slice account, const StreamConfig *config, bool is_there);

/* The JSON list, in the turn's arena; empty when there is no mirror, or no cluster. */
Slice alternates_of(const Stream *stream);

void alternates_done(JetStream *js);
