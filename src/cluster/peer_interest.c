/* Interest, to and from other servers. What this server sends follows from the bus's counts. The
 * numbers are absolute, so a repeated frame does no harm. */
#include "base/arith.h"
#include "bus/import.h"
#include "cluster/peer_private.h"

/* How much of an interest is JetStream's own, and hidden from that server: requests and acks are
 * routed by stream. Only a server without JetStream sends them by interest. */
static uint64_t hidden_from(const PeerPort *peer, Slice subject, Slice queue) {
    if (peer->lane->relays || queue.len || !slice_starts_with(subject, LIT("$JS.")))
        return 0;
    return account_local_interest(peer->account->account, subject);
}

/* Sends a pattern if the import permissions allow it as written; peer_message.c drops the denied
 * messages that it attracts. */
static bool may_be_imported(const PeerPort *peer, Slice subject) {
    Permissions *permissions = peer_lane_permissions(peer->lane);
    return permissions == NULL || permissions_may_publish(permissions, subject);
}

static void tell(PeerPort *peer, Slice subject, Slice queue, Slice origin, uint64_t members) {
    if (!may_be_imported(peer, subject))
        return;
    const InterestFrame frame = {.account = peer->number,
                                 .members = members > UINT32_MAX ? UINT32_MAX : (uint32_t)members,
                                 .subject = subject,
                                 .queue = queue,
                                 .origin = origin};
    char *to = link_reserve(peer->lane->link, FRAME_INTEREST, interest_frame_room(&frame));
    link_commit(peer->lane->link, (size_t)(interest_frame_write(to, &frame) - to));
}

/* No members in this queue group, ahead of the end of plain interest, means sub_remove_lost. */
static const Slice lost_queue = LIT("$HW.LOST");

/* No members in these, behind plain interest, means sub_set_of_stream. Earlier releases ignore
 * that, and no client can name such a group. */
static const Slice stream_queue = LIT("$HW STREAM"), no_stream_queue = LIT("$HW NO STREAM");

static void tell_change(PeerPort *peer, Slice subject, Slice queue, Slice origin, uint64_t before,
                        uint64_t after) {
    if (!queue.len && before && !after && account_is_losing(peer->account->account))
        tell(peer, subject, lost_queue, origin, 0);
    if (queue.len ? before != after : (before > 0) != (after > 0))
        tell(peer, subject, queue, origin, queue.len ? after : after > 0);
}

/* ---- interest of local clients ---- */

/* Mappings and service imports act on the publisher's server, so their interest is not sent. */
static uint64_t routed(Account *account, Slice subject, Slice queue, uint64_t count) {
    return minus_or_zero(count, account_unrouted(account, subject, queue));
}

static void on_changed(InterestTap *tap, Slice subject, Slice queue, uint64_t before,
                       uint64_t after) {
    const PeerAccount *account = CONTAINER_OF(tap, PeerAccount, tap);
    before = routed(account->account, subject, queue, before);
    after = routed(account->account, subject, queue, after);
    for (size_t i = 0; i < account->peers.len; i++) {
        PeerPort *peer = account->peers.at[i];
        uint64_t hidden = hidden_from(peer, subject, queue);
        tell_change(peer, subject, queue, (Slice){0}, minus_or_zero(before, hidden),
                    minus_or_zero(after, hidden));
    }
}

/* A stream takes only what was sent after its lead began (stream_on_publish). A server answers the
 * ping before it learns of the subscription. */
static void on_stream_comes(InterestTap *tap) {
    const PeerAccount *account = CONTAINER_OF(tap, PeerAccount, tap);
    for (size_t i = 0; i < account->peers.len; i++)
        link_ping(account->peers.at[i]->lane->link);
}

static void on_stream_changed(StreamTap *tap, Slice subject, bool is_own) {
    const PeerAccount *account = CONTAINER_OF(tap, PeerAccount, stream_tap);
    for (size_t i = 0; i < account->peers.len; i++)
        tell(account->peers.at[i], subject, is_own ? stream_queue : no_stream_queue, (Slice){0}, 0);
}

/* ---- interest of this server's leafnodes ---- */

typedef struct LeafInterests {
    Slice origin;
    const Sub *except;
    uint64_t members;
} LeafInterests;

/* Leaves out our hubs, which send their interest to the other servers themselves. */
static bool is_of_leafnode(const Sub *sub) {
    return sub->port->ops->kind == PORT_LEAF;
}

static Slice origin_of(const Sub *sub) {
    return sub->port->ops->origin(sub->port);
}

static void add_interest(void *cookie, Sub *sub) {
    LeafInterests *interests = cookie;
    if (sub != interests->except && is_of_leafnode(sub) &&
        slice_equal(origin_of(sub), interests->origin))
        interests->members += sub_members(sub);
}

/* The members that all leafnodes of the cluster origin have together. */
static uint64_t wanted_by_leafnodes(Account *account, Slice subject, Slice queue, Slice origin,
                                    const Sub *except) {
    LeafInterests interests = {origin, except, 0};
    account_each_server_sub(account, subject, queue, add_interest, &interests);
    return interests.members;
}

static void on_server_changed(InterestTap *tap, const Sub *sub, uint32_t before, uint32_t after) {
    const PeerAccount *account = CONTAINER_OF(tap, PeerAccount, tap);
    if (!is_of_leafnode(sub))
        return;
    Slice subject = sub_subject(sub), queue = queue_name(sub_queue(sub)), origin = origin_of(sub);
    uint64_t others = wanted_by_leafnodes(account->account, subject, queue, origin, sub);
    for (size_t i = 0; i < account->peers.len; i++)
        tell_change(account->peers.at[i], subject, queue, origin, others + before, others + after);
}

void peer_account_init(PeerAccount *account, PeerPorts *ports, Account *bus_account) {
    *account = (PeerAccount){.tap = {on_changed, on_server_changed, on_stream_comes, NULL},
                             .stream_tap = {on_stream_changed},
                             .ports = ports,
                             .account = bus_account};
}

/* ---- all interest, to a new peer ---- */

/* The walk sends each count as it finds it. Changes meanwhile go out at once. */
static void tell_count(PeerPort *peer, Slice subject, Slice queue, Slice origin, uint64_t members) {
    if (members)
        tell(peer, subject, queue, origin, queue.len ? members : 1);
}

static void tell_local(void *cookie, Slice subject, Slice queue, uint64_t count) {
    PeerPort *peer = cookie;
    uint64_t hidden = hidden_from(peer, subject, queue);

    count = minus_or_zero(routed(peer->account->account, subject, queue, count), hidden);
    if (count == 0 && hidden && peer->lane->has_relayed) /* a reload has given it JetStream */
        tell(peer, subject, queue, (Slice){0}, 0);
    tell_count(peer, subject, queue, (Slice){0}, count);
    if (!queue.len && stream_interest_is_own(peer->account->account, subject))
        tell(peer, subject, stream_queue, (Slice){0}, 0);
}

static void tell_of_leafnode(void *cookie, Sub *sub) {
    PeerPort *peer = cookie;
    if (!is_of_leafnode(sub))
        return;
    Slice subject = sub_subject(sub), queue = queue_name(sub_queue(sub)), origin = origin_of(sub);
    tell_count(peer, subject, queue, origin,
               wanted_by_leafnodes(peer->account->account, subject, queue, origin, NULL));
}

/* True: that was the last part. */
static bool tell_part(PeerPort *peer) {
    Account *account = peer->account->account;
    (void)account_each_interest_part(account, &(uint32_t){peer->walk_at}, tell_local, peer);
    return account_each_sub_part(account, &peer->walk_at, tell_of_leafnode, peer);
}

void peer_tell_all(PeerPort *peer) {
    link_ping(peer->lane->link); /* as in on_stream_comes */
    if (!peer->is_walking)
        vec_push(&peer->lane->telling, peer);
    peer->is_walking = true;
    peer->walk_at = 0;
    peer_tell_more(peer->lane);
}

void peer_tell_more(PeerLane *lane) {
    /* A congested link calls this again when it has drained. */
    for (unsigned parts = 0; lane->telling.len > 0 && !link_is_congested(lane->link); parts++) {
        if (parts == PEER_PARTS_PER_TURN) {
            worker_run_next_turn(lane->ports->home, &lane->tell_task);
            return;
        }
        if (tell_part(lane->telling.at[lane->telling.len - 1]))
            vec_pop(&lane->telling)->is_walking = false;
    }
}

void peer_tell_of_inbox(PeerPort *peer, Slice reply) {
    account_each_covering(peer->account->account, reply, tell_local, tell_of_leafnode, peer);
}

/* ---- interest of another server ---- */

typedef struct Search {
    const Port *port;
    Slice origin;
    Sub *found;
} Search;

static void compare(void *cookie, Sub *sub) {
    Search *search = cookie;
    if (sub->port == search->port && slice_equal(sub_sid(sub), search->origin))
        search->found = sub;
}

static bool may_be_exported(const PeerPort *peer, Slice subject, Slice queue) {
    const Permissions *permissions = peer_lane_permissions(peer->lane);
    return permissions == NULL || permissions_may_subscribe(permissions, subject, queue);
}

static Sub *find_sub(PeerPort *peer, const InterestFrame *frame) {
    Search search = {&peer->port, frame->origin, NULL};
    account_each_server_sub(peer->account->account, frame->subject, frame->queue, compare, &search);
    return search.found;
}

void peer_on_interest(PeerPort *peer, const InterestFrame *frame) {
    Account *account = peer->account->account;
    const bool is_of_stream = slice_equal(frame->queue, stream_queue);
    if (frame->members == 0 && (is_of_stream || slice_equal(frame->queue, no_stream_queue))) {
        Sub *plain = find_sub(peer, &(InterestFrame){.subject = frame->subject});
        if (plain)
            sub_set_of_stream(plain, is_of_stream);
        return;
    }
    Sub *sub = find_sub(peer, frame);
    if (frame->members == 0) {
        const bool is_lost = !sub && slice_equal(frame->queue, lost_queue);
        if (is_lost)
            sub = find_sub(peer,
                           &(InterestFrame){.subject = frame->subject, .origin = frame->origin});
        if (sub)
            (is_lost ? sub_remove_lost : sub_remove)(sub);
        peer->lane->counts->subscriptions -= sub != NULL;
    } else if (sub) {
        if (frame->queue.len)
            sub_set_members(sub, frame->members);
    } else if (may_be_exported(peer, frame->subject, frame->queue)) {
        if (frame->queue.len)
            (void)sub_add_group(account, &peer->port, frame->subject, frame->queue, frame->origin,
                                frame->members);
        else
            (void)sub_add(account, &peer->port, frame->subject, (Slice){0}, frame->origin, false);
        peer->lane->counts->subscriptions++;
    }
}
