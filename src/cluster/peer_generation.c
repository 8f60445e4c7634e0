/* Carries generations (bus/generation.h) on the lanes. A sync asks on every lane, as a stream may
 * import messages from any account. */
#include "base/bytes.h"
#include "cluster/peer_private.h"
#include "journal/raft/replica_status.h"
#include "stream/call/jetstream_root.h"

enum { LANE_SLOTS = CLUSTER_PEERS_MAX * CLUSTER_LANES };

static PeerLane *lane_at(const PeerPorts *ports, size_t slot) {
    return ports->lanes[slot / CLUSTER_LANES][slot % CLUSTER_LANES];
}

/* A later link in the same slot has another name. */
static uint64_t name_of(const PeerLane *lane) {
    const uint64_t peer = peer_index(link_peer(lane->link));
    return lane->serial * LANE_SLOTS + peer * CLUSTER_LANES + link_lane(lane->link);
}

static void send_generation(const PeerLane *lane, FrameType type, uint64_t generation) {
    bytes_put_u64(link_reserve(lane->link, type, sizeof generation), generation);
    link_commit(lane->link, sizeof generation);
}

void peer_tell_generation(PeerLane *lane, uint64_t generation) {
    lane->generation_out = generation;
    send_generation(lane, FRAME_GENERATION, generation);
}

static bool is_silent(const PeerLane *lane) {
    const JetStream *js = lane->ports->home->jetstream;
    uint64_t number;
    void *server;

    for (size_t at = 0; js && map64_next(&js->servers, &at, &number, &server);)
        if (slice_equal(remote_server_name(server), peer_name(link_peer(lane->link))))
            return journal_is_server_away(js->journal, (uint32_t)number);
    return false;
}

static size_t ask(void *cookie, uint64_t at_least, bool skips_silent, GenerationAsker asker) {
    size_t asked = 0;

    for (size_t slot = 0; slot < LANE_SLOTS; slot++) {
        PeerLane *lane = lane_at(cookie, slot);
        if (!lane || lane->count == 0) /* it carries no account */
            continue;
        if (skips_silent && is_silent(lane))
            continue;
        link_ping(lane->link);
        send_generation(lane, FRAME_SYNC, at_least);
        vec_push(&lane->askers, asker);
        asked++;
    }
    return asked;
}

static void answer(void *cookie, uint64_t link, uint64_t highest) {
    const PeerLane *lane = lane_at(cookie, link % LANE_SLOTS);

    if (lane && name_of(lane) == link)
        send_generation(lane, FRAME_SYNCED, highest);
}

void peer_generations_init(PeerPorts *ports) {
    ports->generation = bus_generation(ports->home->bus);
    generation_set_links(ports->home->bus, (GenerationLinks){ports, ask, answer});
}

bool peer_on_generation(PeerLane *lane, FrameType type, Slice body) {
    Bus *bus = lane->ports->home->bus;
    const uint64_t generation = body.len == sizeof(uint64_t) ? bytes_get_u64(body.ptr) : 0;

    if (generation < GENERATION_FIRST || generation > INT64_MAX ||
        (type == FRAME_SYNCED && lane->askers.len == 0))
        return false;
    if (type == FRAME_GENERATION) {
        lane->generation_in = generation;
    } else if (type == FRAME_SYNC) {
        generation_on_request(bus, name_of(lane), generation);
    } else {
        generation_on_answer(bus, lane->askers.at[0], generation);
        vec_remove_ordered(&lane->askers, 0);
    }
    return true;
}

void peer_end_syncs(PeerLane *lane) {
    while (lane->askers.len)
        generation_on_answer(lane->ports->home->bus, vec_pop(&lane->askers), 0);
}
