/* StartWait: a server that has started waits until a meta leader confirms its catalog.
 *
 * An unreplicated stream may have been deleted, or given up, while its server was down. So after a
 * start it is in doubt until the catalog is current, or for a few seconds. Requests
 * for it wait as long, and so do those for streams that the server does not know
 * (jetstream_awaits_catalog). A damaged catalog may also have forgotten that the stream was scaled
 * or moved, so then the doubt lasts until the catalog is healed. It returns if a peer reveals the
 * damage after the wait.
 *
 * On the catalog's worker. All workers have the phase in JetStream.start_phase. */
#pragma once

#include "catalog/catalog_private.h"

/* In set-up. */
void start_wait_new(Catalog *catalog);
void start_wait_free(Catalog *catalog);
/* At least once a second. */
void start_wait_tick(Catalog *catalog);

/* The following do nothing outside a cluster. */

/* In set-up, or while the workers stand still: a stream has started. If it is unreplicated, it is
 * in doubt as long as the wait lasts. */
void start_wait_hold(Catalog *catalog, Stream *stream);
bool start_wait_holds_streams(const Catalog *catalog);
/* The meta group has a leader, which can confirm the catalog. */
void start_wait_note_meta_leader(Catalog *catalog);
