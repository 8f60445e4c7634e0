/* Alternates: the mirrors of a stream within its account and JetStream, which stream info lists.
 * Every worker keeps their names, so that an info costs one look-up. */
#pragma once

#include "stream/call/jetstream_root.h"

typedef struct Asset Asset;

/* On the catalog's worker: the stream was added or has other replicas now, or it is removed. */
void alternates_note(Catalog *catalog, const Asset *asset, bool is_there);

/* For JetStream.is_mirrored. The mirror need not be running. */
bool alternates_exist(const Stream *stream);

/* The JSON list, in the turn's arena; empty when there is no mirror, or no cluster. Those in the
 * cluster of the client's server (ApiCall.origin) come first. */
Slice alternates_of(const Stream *stream, uint32_t origin);

void alternates_done(JetStream *js);
