#include "cluster/peer_port.h"

#include "catalog/route/commit_relay.h"
#include "cluster/peer_private.h"
#include "proto/subject.h"

static bool carries_accounts(const PeerLink *link) {
    return !link_is_control(link) && link_lane(link) < CLUSTER_LANES;
}

static void on_up(void *cookie, PeerLink *link);
static void on_frame(void *cookie, PeerLink *link, FrameType type, Slice body, Shared *owner);
static void on_drained(void *cookie, PeerLink *link);
static void on_down(void *cookie, PeerLink *link);
static void run_tell(Task *task);
static void run_remove(Task *task);
static void run_announce(Task *task);

PeerPorts *peer_ports_new(Cluster *cluster, Worker *home, const PeerFacts *facts) {
    PeerPorts *ports = mem_zalloc(sizeof *ports);
    const LinkHandler handler = {ports, on_up, on_frame, on_drained, on_down};
    ports->home = home;
    ports->facts = facts;
    peer_ports_permit(ports, facts->permissions);
    task_init(&ports->remove_task, run_remove);
    task_init(&ports->announce_task, run_announce);
    peer_ports_add_accounts(ports);
    peer_generations_init(ports);
    cluster_handle(cluster, FRAME_BUS_FIRST, FRAME_BUS_LAST, &handler);
    return ports;
}

void peer_ports_permit(PeerPorts *ports, const PermissionsOptions *permissions) {
    permissions_free(ports->permissions);
    ports->permissions = NULL;
    if (permissions == NULL)
        return;
    Status status = permissions_new(permissions, NULL, &ports->permissions);
    ASSERT(status == OK); /* was checked when it was read */
}

void peer_ports_add_accounts(PeerPorts *ports) {
    Bus *bus = ports->home->bus;
    size_t count = bus_account_count(bus);
    if (count == ports->account_count)
        return;
    ports->accounts = mem_realloc(ports->accounts, count * sizeof *ports->accounts);
    for (; ports->account_count < count; ports->account_count++) {
        Account *account = bus_account(bus, ports->account_count);
        PeerAccount **at = &ports->accounts[ports->account_count];
        *at = account_home(account) == ports->home ? mem_zalloc(sizeof **at) : NULL;
        if (*at)
            peer_account_init(*at, ports, account);
    }
    worker_run_next_turn(ports->home, &ports->announce_task);
}

/* ---- accounts that both have ---- */

static void announce(const PeerLane *lane, size_t index, bool asks) {
    const PeerAccount *account = lane->ports->accounts[index];
    if (account == NULL || account_lane(account_name(account->account)) != link_lane(lane->link))
        return;
    const AccountFrame frame = {(uint32_t)index, asks, account_name(account->account)};
    char *to = link_reserve(lane->link, FRAME_ACCOUNT, account_frame_room(&frame));
    link_commit(lane->link, (size_t)(account_frame_write(to, &frame) - to));
}

/* Accounts that came by a reload: the others may have named them before, in vain. */
static void run_announce(Task *task) {
    PeerPorts *ports = CONTAINER_OF(task, PeerPorts, announce_task);
    for (; ports->announced < ports->account_count; ports->announced++)
        for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++)
            for (size_t k = 0; k < CLUSTER_LANES; k++)
                if (ports->lanes[i][k])
                    announce(ports->lanes[i][k], ports->announced, true);
}

static PeerPort *port_new(PeerLane *lane, PeerAccount *account, uint32_t number) {
    PeerPorts *ports = lane->ports;
    PeerPort *peer = mem_zalloc(sizeof *peer);
    Permissions *permissions = peer_lane_permissions(lane);
    Shared *denials = permissions ? permissions_denials(permissions) : NULL;
    peer->port = (Port){.ops = &PEER_PORT_OPS[lane->kind],
                        .home = ports->home,
                        .id = link_id(lane->link),
                        .denials = denials ? shared_ref(denials) : NULL};
    peer->lane = lane;
    peer->account = account;
    peer->number = number;
    if (account->peers.len == 0) {
        account_add_tap(account->account, &account->tap);
        account_set_stream_tap(account->account, &account->stream_tap);
    }
    vec_push(&account->peers, peer);
    return peer;
}

static void port_free(PeerPort *peer) {
    peer_congestion_done(peer);
    shared_unref(peer->port.denials);
    vec_done(&peer->left);
    mem_free(peer);
}

static PeerPort **slot_of(PeerLane *lane, size_t index) {
    size_t count = lane->ports->account_count;
    if (lane->count < count) {
        lane->at = mem_realloc(lane->at, count * sizeof(PeerPort *));
        memset(lane->at + lane->count, 0, (count - lane->count) * sizeof(PeerPort *));
        lane->count = count;
    }
    return &lane->at[index];
}

static void on_account(PeerLane *lane, const AccountFrame *frame) {
    PeerPorts *ports = lane->ports;
    const Account *account = bus_account_by_name(ports->home->bus, frame->name);
    PeerAccount *ours = account ? ports->accounts[account_index(account)] : NULL;
    if (ours == NULL) {
        LOG_AT(ports->facts->want_account ? LOG_DEBUG_LEVEL : LOG_WARN,
               "cluster: account of another server is unknown here, what is sent there stays there",
               "account=%.*s server=%.*s", SLICE_ARG(frame->name),
               SLICE_ARG(peer_name(link_peer(lane->link))));
        if (ports->facts->want_account)
            ports->facts->want_account(ports->facts->cookie, ports->home, frame->name);
        return;
    }
    PeerPort **slot = slot_of(lane, account_index(account));
    if (frame->asks || account_index(account) >= ports->announced)
        announce(lane, account_index(account), false);
    if (*slot == NULL)
        *slot = port_new(lane, ours, frame->number);
    (*slot)->number = frame->number;
    peer_tell_all(*slot);
}

/* ---- lanes ---- */

static PeerLane **lane_of(PeerPorts *ports, const PeerLink *link) {
    return &ports->lanes[peer_index(link_peer(link))][link_lane(link)];
}

static void on_up(void *cookie, PeerLink *link) {
    PeerPorts *ports = cookie;
    if (!carries_accounts(link))
        return;
    PeerLane *lane = mem_zalloc(sizeof *lane);
    lane->ports = ports;
    lane->link = link;
    lane->serial = ++ports->last_serial;
    lane->generation_in = lane->generation_out = GENERATION_FIRST;
    lane->counts = link_counts(link);
    lane->kind = peer_cluster(link_peer(link)).len ? LINK_GATEWAY : LINK_ROUTE;
    lane->relays = lane->has_relayed = ports->relays[peer_index(link_peer(link))];
    lane->author_in.kind = link_takes_authors(link) ? AUTHOR_SERVER : AUTHOR_UNKNOWN;
    task_init(&lane->tell_task, run_tell);
    *lane_of(ports, link) = lane;
    for (size_t i = 0; i < ports->account_count; i++)
        announce(lane, i, false);
    if (ports->home->jetstream)
        commit_relay_repeat(ports->home->jetstream, peer_name(link_peer(link)));
}

static void set_relays(PeerLane *lane, bool relays) {
    lane->relays = relays;
    lane->has_relayed = true;
    for (size_t i = 0; i < lane->count; i++)
        if (lane->at[i])
            peer_tell_all(lane->at[i]);
}

void peer_ports_set_relays(PeerPorts *ports, const bool relays[CLUSTER_PEERS_MAX]) {
    for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++) {
        for (size_t k = 0; k < CLUSTER_LANES && relays[i] != ports->relays[i]; k++)
            if (ports->lanes[i][k])
                set_relays(ports->lanes[i][k], relays[i]);
        ports->relays[i] = relays[i];
    }
}

static void run_tell(Task *task) {
    peer_tell_more(CONTAINER_OF(task, PeerLane, tell_task));
}

static void on_drained(void *cookie, PeerLink *link) {
    if (!carries_accounts(link))
        return;
    PeerLane *lane = *lane_of(cookie, link);
    for (size_t i = 0; i < lane->count; i++) {
        PeerPort *peer = lane->at[i];
        if (peer && peer->was_congested) {
            peer->was_congested = false;
            bus_port_drained(&peer->port);
        }
    }
    peer_tell_more(lane);
}

/* ---- an end ---- */

static void note_left(void *cookie, Sub *sub) {
    PeerPort *peer = cookie;
    if (sub->port == &peer->port)
        vec_push(&peer->left, sub);
}

/* Stops sending to the peer, and removes its subscriptions over the next turns. */
static void leave(PeerPort *peer) {
    PeerAccount *account = peer->account;
    PeerPorts *ports = account->ports;
    size_t at = 0;
    while (account->peers.at[at] != peer)
        at++;
    vec_remove_unordered(&account->peers, at);
    if (account->peers.len == 0) {
        account_remove_tap(account->account, &account->tap);
        account_set_stream_tap(account->account, NULL);
    }
    peer->lane = NULL;
    peer_congestion_done(peer);
    bus_port_drained(&peer->port);
    peer->is_walking = true;
    peer->walk_at = 0;
    vec_push(&ports->gone, peer);
    worker_run_this_turn(ports->home, &ports->remove_task);
}

/* In no order: the walk has found them by their hashes, and a table that shrinks while it keeps
 * only one end of the hashes is crowded there. */
static void remove_one(PeerPort *peer) {
    size_t i = rand_below(&peer->port.home->rand, peer->left.len);
    Sub *sub = peer->left.at[i];
    vec_remove_unordered(&peer->left, i);
    sub_remove_lost(sub);
}

/* Each worker learns of each removal, and would take all that has piled up in one turn. A few
 * never wait: until they have gone, they take their share of queue groups. */
static bool must_wait(const PeerPort *peer) {
    return peer->left.len > PEER_SUBS_PER_TURN && bus_has_worker_behind(peer->port.home->bus);
}

static void run_remove(Task *task) {
    enum { PART_COST = PEER_SUBS_PER_TURN / PEER_PARTS_PER_TURN };
    PeerPorts *ports = CONTAINER_OF(task, PeerPorts, remove_task);
    for (size_t cost = 0; ports->gone.len > 0 && cost < PEER_SUBS_PER_TURN;) {
        PeerPort *peer = ports->gone.at[ports->gone.len - 1];
        if (must_wait(peer))
            break;
        if (peer->is_walking) {
            peer->is_walking =
                !account_each_sub_part(peer->account->account, &peer->walk_at, note_left, peer);
            cost += PART_COST;
        } else if (peer->left.len > 0) {
            remove_one(peer);
            cost++;
        } else {
            port_free(vec_pop(&ports->gone));
        }
    }
    if (ports->gone.len > 0)
        worker_run_next_turn(ports->home, &ports->remove_task);
}

static void lane_free(PeerLane *lane) {
    task_cancel(&lane->tell_task);
    vec_done(&lane->telling);
    vec_done(&lane->askers);
    buf_done(&lane->author_in.name);
    buf_done(&lane->author_out.name);
    mem_free(lane->at);
    mem_free(lane);
}

static void on_down(void *cookie, PeerLink *link) {
    PeerPorts *ports = cookie;
    if (!carries_accounts(link))
        return;
    PeerLane **slot = lane_of(ports, link), *lane = *slot;
    *slot = NULL;
    for (size_t i = 0; i < lane->count; i++)
        if (lane->at[i])
            leave(lane->at[i]);
    peer_end_syncs(lane);
    lane_free(lane);
}

void peer_ports_free(PeerPorts *ports) {
    if (ports == NULL)
        return;
    generation_set_links(ports->home->bus, (GenerationLinks){0});
    task_cancel(&ports->remove_task);
    task_cancel(&ports->announce_task);
    for (size_t i = 0; i < CLUSTER_PEERS_MAX * CLUSTER_LANES; i++) {
        PeerLane *lane = ports->lanes[i / CLUSTER_LANES][i % CLUSTER_LANES];
        for (size_t k = 0; lane && k < lane->count; k++)
            if (lane->at[k])
                port_free(lane->at[k]);
        if (lane)
            lane_free(lane);
    }
    for (size_t i = 0; i < ports->gone.len; i++)
        port_free(ports->gone.at[i]);
    vec_done(&ports->gone);
    for (size_t i = 0; i < ports->account_count; i++) {
        if (ports->accounts[i])
            vec_done(&ports->accounts[i]->peers);
        mem_free(ports->accounts[i]);
    }
    mem_free(ports->accounts);
    permissions_free(ports->permissions);
    mem_free(ports);
}

/* ---- frames ---- */

/* NULL: no account of ours that the other server has named. */
static PeerPort *port_at(const PeerLane *lane, uint32_t account) {
    return account < lane->count ? lane->at[account] : NULL;
}

static bool take_interest(PeerLane *lane, Slice body) {
    InterestFrame frame;
    if (interest_frame_read(body, &frame) != OK || !subject_is_valid(frame.subject) ||
        queue_is_marked(frame.queue))
        return false;
    PeerPort *peer = port_at(lane, frame.account);
    if (peer)
        peer_on_interest(peer, &frame);
    return peer != NULL;
}

static bool take_congestion(const PeerLane *lane, FrameType type, Slice body) {
    CongestionFrame frame;
    PeerPort *peer =
        congestion_frame_read(body, &frame) == OK ? port_at(lane, frame.account) : NULL;
    if (peer)
        peer_on_congestion(peer, type, &frame);
    return peer != NULL;
}

static void on_frame(void *cookie, PeerLink *link, FrameType type, Slice body, Shared *owner) {
    PeerLane *lane = carries_accounts(link) ? *lane_of(cookie, link) : NULL;
    AccountFrame account;
    bool is_good = lane != NULL;
    switch (is_good ? type : 0) {
    case FRAME_MESSAGE:
        is_good = peer_on_message(lane, body, owner);
        break;
    case FRAME_REROUTED:
        is_good = peer_on_rerouted(lane, body, owner);
        break;
    case FRAME_AUTHOR:
        is_good = peer_on_author(lane, body);
        break;
    case FRAME_INTEREST:
        is_good = take_interest(lane, body);
        break;
    case FRAME_CONGESTION:
    case FRAME_SLOW_RECEIVER:
        is_good = take_congestion(lane, type, body);
        break;
    case FRAME_GENERATION:
    case FRAME_SYNC:
    case FRAME_SYNCED:
        is_good = peer_on_generation(lane, type, body);
        break;
    case FRAME_ACCOUNT:
        is_good = account_frame_read(body, &account) == OK;
        if (is_good)
            on_account(lane, &account);
        break;
    default:
        is_good = false;
        break;
    }
    if (!is_good)
        link_fail(link, "a frame of the bus is not valid");
}
