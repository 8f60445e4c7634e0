/* What the catalog and the takeover of a nats-server cluster (takeover/cluster_takeover.h) need of
 * each other. On the catalog's worker. */
#pragma once

#include "catalog/catalog.h"
#include "catalog/meta/members.h"

typedef struct CatalogTakeover CatalogTakeover;
struct CatalogTakeover {
    /* Not empty: streams are still to come, and this says what they wait for. The server is not
     * healthy, and neither creates a stream nor calls one absent. */
    Buf wait;
    /* The other servers have finished, so the requests that they pass on do not wait. */
    bool is_late;
    void (*on_message)(CatalogTakeover *takeover, Slice server, Slice body);
    /* This server is to fill a hidden stream that no client has asked for. NULL: there is no
     * archive for it. */
    struct LocalArchive *(*claim)(CatalogTakeover *takeover, Slice account, Slice stream);
};

void catalog_set_takeover(Catalog *catalog, CatalogTakeover *takeover);
/* Reads CatalogTakeover.wait; empties it and runs the requests that were held. */
Slice catalog_takeover_wait(const Catalog *catalog);
void catalog_takeover_end_wait(Catalog *catalog);
/* To on_message of a server, or with an empty name of all others. It may be lost. */
void catalog_takeover_tell(const Catalog *catalog, Slice server, Slice body);

/* NULL before the bootstrap. */
const Members *catalog_members(const Catalog *catalog);
/* This server is the meta leader, or has applied all that the leader had at its last report. */
bool catalog_has_caught_up(const Catalog *catalog);
size_t catalog_stream_count(const Catalog *catalog);
/* The stream has all replicas that it can get now. */
bool catalog_has_replicated(const Catalog *catalog, uint32_t group);

/* Completes config, and says why it cannot be restored. first_seq: of the archive, or 0. */
ApiError catalog_takeover_check(const Catalog *catalog, Slice account, StreamConfig *config,
                                uint64_t first_seq);
/* The meta leader proposes a hidden stream on that server, unless a stream with data has the name.
 * On other servers nothing happens. */
void catalog_propose_hidden(Catalog *catalog, Slice account, const StreamConfig *config,
                            Slice server);
/* This proposes a placeholder (placeholder.h) of a stream in that cluster of nats-server. The first
 * call for a cluster only prepares that, and must be repeated. */
void catalog_propose_placeholder(Catalog *catalog, Slice account, const StreamConfig *config,
                                 Slice cluster);
bool catalog_has_placeholder(const Catalog *catalog, Slice account, Slice stream);
