/* Tombstones: deleted streams that may still take messages. A stream needs no meta leader, so its
 * servers go on serving it until they hear of the deletion. Its name and subjects stay taken until
 * too few of them are left for a quorum; else two streams could acknowledge writes to one key.
 *
 * A server no longer counts when it reports that it has applied the deletion, refuses connections,
 * or has left the cluster. Each server decides that by itself, so tombstones differ between
 * servers: only requests look at them, never entries. On the catalog's worker. */
#pragma once

#include "catalog/catalog_private.h"

/* Takes asset, which the entry of that index has deleted, and which is in no map any more. */
void tombstones_add(Catalog *catalog, Asset *asset, uint64_t index);
/* Error 10008, with the way out, if a stream with config would meet a deleted one. */
ApiError tombstones_check(const ApiCall *call, const StreamConfig *config);
/* STREAM.PEER.REMOVE of a deleted stream frees its name by force. False: there is no such stream on
 * that peer, and call is not taken. */
bool tombstones_release(ApiCall *call, Slice peer);
/* Forgets the deleted streams of that key. */
void tombstones_apply_release(Catalog *catalog, Slice key);
/* Each second: forgets the streams that have closed. */
void tombstones_tick(Catalog *catalog);
void tombstones_free(Catalog *catalog);

/* For the saved state. NULL: position is past the last. */
const Asset *tombstones_at(const Catalog *catalog, size_t position, uint64_t *out_index);
