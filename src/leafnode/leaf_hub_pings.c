/* A stream takes only what a hub sent after its lead began (stream_on_publish). By a service import
 * that may be the hub of any account, so each new lead has all hubs pinged. */
#include "leafnode/leaf_private.h"

static void ping_hubs(JetStream *js) {
    uint64_t id;
    void *value;

    for (size_t i = 0; map64_next(&js->home->leafnodes->by_id, &i, &id, &value);) {
        LeafConn *leaf = value;
        if (leaf->is_spoke && leaf->phase == LEAF_OPENED)
            leaf_ping(leaf);
    }
}

void leafnodes_watch_leads(Leafnodes *leafnodes) {
    if (leafnodes->home->jetstream)
        leafnodes->home->jetstream->ping_hubs = ping_hubs;
}
