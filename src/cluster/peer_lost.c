/* A cluster that returns after a failover leads its former streams until it hears of that. Its
 * first messages may acknowledge writes or deliver messages that those streams no longer have, so
 * they are dropped. It asks to join again only after it has stopped its streams. */
#include "cluster/peer_private.h"
#include "stream/call/jetstream_root.h"

/* It has heard by then, even if it cannot join: the meta group may have no leader. */
#define DROP_NS_MAX ((uint64_t)5 * NS_PER_S)
/* A server is lost only after seconds of silence, so a busy lane need not ask for each message. */
#define CHECK_NS ((uint64_t)100 * NS_PER_MS)

static bool is_failed_over(const JetStream *js, Slice name) {
    uint64_t number;
    void *value;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &value);) {
        const RemoteServer *server = value;
        if (atomic_count_get(&server->is_failed_over) &&
            slice_equal(remote_server_name(server), name))
            return jetstream_is_far(js, server->number);
    }
    return false;
}

bool peer_may_be_outdated(PeerLane *lane) {
    const Worker *home = lane->ports->home;

    if (home->now_ns >= lane->drop_until_ns && home->now_ns < lane->loss_check_ns)
        return false;
    lane->loss_check_ns = home->now_ns + CHECK_NS;
    if (!is_failed_over(home->jetstream, peer_name(link_peer(lane->link))))
        lane->drop_until_ns = 0;
    else if (lane->drop_until_ns == 0)
        lane->drop_until_ns = home->now_ns + DROP_NS_MAX;
    return home->now_ns < lane->drop_until_ns;
}
