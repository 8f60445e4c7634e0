/* Sends messages to the other servers of the cluster, and publishes those that they send. */
#include "base/bytes.h"
#include "base/hash.h"
#include "base/log.h"
#include "bus/reroute.h"
#include "bus/rights.h"
#include "bus/trace_report.h"
#include "catalog/route/commit_relay.h"
#include "cluster/peer_private.h"
#include "jetstream/api/api.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "stream/call/remote_reads.h"

static void forward(Port *port, const Forwarding *forwarding);
static const char *objection(Port *port, Slice to, const Message *message, const Port *from);
static bool is_congested(Port *port);
static void describe(Port *port, Buf *out);
static void identify(Port *port, Buf *out);
static Slice origin_of(const Port *port);
static uint64_t ring_distance(const Port *port);
static Slice cluster_of(const Port *port, uint64_t *out_rtt_ns);

/* A peer has no Rights, since permissions are checked by the client's own server. */
#define OPS_OF(gateway_)                                                                           \
    {.kind = PORT_PEER,                                                                            \
     .is_congested = is_congested,                                                                 \
     .has_congested_stream = peer_has_congested_stream,                                            \
     .has_slow_receiver = peer_has_slow_receiver,                                                  \
     .describe = describe,                                                                         \
     .identify = identify,                                                                         \
     .forward = forward,                                                                           \
     .objection = objection,                                                                       \
     .origin = origin_of,                                                                          \
     .ring_distance = ring_distance,                                                               \
     .gateway = (gateway_)}
const PortOps PEER_PORT_OPS[LINK_KINDS] = {[LINK_ROUTE] = OPS_OF(NULL),
                                           [LINK_GATEWAY] = OPS_OF(cluster_of)};

static PeerPort *peer_of(Port *port) {
    return CONTAINER_OF(port, PeerPort, port);
}

static Slice origin_of(const Port *port) {
    return CONTAINER_OF(port, PeerPort, port)->origin;
}

static bool is_congested(Port *port) {
    PeerPort *peer = peer_of(port);
    if (peer->lane == NULL || !link_is_congested(peer->lane->link))
        return false;
    peer->was_congested = true;
    return true;
}

static Slice name_of(const PeerPort *peer) {
    return peer->lane ? peer_name(link_peer(peer->lane->link)) : (Slice){0};
}

/* A server's place in the ring is the checksum of its name. The difference wraps around. */
static uint64_t ring_distance(const Port *port) {
    const PeerPort *peer = CONTAINER_OF(port, PeerPort, port);
    const Slice own = peer->account->ports->facts->server_name, other = name_of(peer);
    return hash_checksum(other.ptr, other.len) - hash_checksum(own.ptr, own.len);
}

static Slice cluster_of(const Port *port, uint64_t *out_rtt_ns) {
    const PeerLane *lane = CONTAINER_OF(port, PeerPort, port)->lane;
    const uint64_t rtt_ns = lane ? link_distance_ns(lane->link) : 0;
    *out_rtt_ns = rtt_ns ? rtt_ns : UINT64_MAX;
    return lane ? peer_cluster(link_peer(lane->link)) : (Slice){0};
}

static void describe(Port *port, Buf *out) {
    const PeerPort *peer = peer_of(port);
    buf_printf(out, ",\"kind\":%d,\"cid\":%llu,\"name\":", port->ops->gateway ? 2 : 1,
               (unsigned long long)port->id);
    json_write_string(out, name_of(peer));
}

static void identify(Port *port, Buf *out) {
    const PeerPort *peer = peer_of(port);
    buf_append_char(out, '{');
    json_add_text(out, "acc", account_name(peer->account->account));
    json_add_text(out, "name", name_of(peer));
    json_add_text(out, "kind", port->ops->gateway ? LIT("Gateway") : LIT("Router"));
    buf_append_char(out, '}');
}

/* All servers are joined with all, and to a hub each has a connection: a sender there sends
 * to each that wants it. */
static const char *objection(Port *port, Slice to, const Message *message, const Port *from) {
    const PeerLane *lane = peer_of(port)->lane;
    (void)to;
    if (lane == NULL)
        return "";
    return from && (from->ops->kind == PORT_PEER || from->ops->kind == PORT_HUB) ? "" : NULL;
}

/* ---- authors ---- */

static void keep_author(LaneAuthor *kept, AuthorKind kind, Slice name) {
    kept->kind = kind;
    buf_clear(&kept->name);
    buf_append(&kept->name, name);
}

/* Messages come in runs from one login, so only a change is sent. */
static inline void tell_author(PeerLane *lane, Author author) {
    const Slice name = author_name(author);

    if ((author.kind == lane->author_out.kind &&
         slice_equal(name, buf_slice(&lane->author_out.name))) ||
        !link_takes_authors(lane->link))
        return;
    keep_author(&lane->author_out, author.kind, name);
    char *to = link_reserve(lane->link, FRAME_AUTHOR, 1 + name.len);
    *to = (char)author.kind;
    bytes_put(to + 1, name);
    link_commit(lane->link, 1 + name.len);
}

bool peer_on_author(PeerLane *lane, Slice body) {
    if (body.len == 0 || body.len > 1 + UINT16_MAX)
        return false;
    const uint8_t kind = (uint8_t)body.ptr[0];
    keep_author(&lane->author_in, kind < AUTHOR_KINDS ? kind : AUTHOR_UNKNOWN,
                slice_from_at(body, 1));
    return true;
}

/* ---- out ---- */

/* Takes one byte more than message_frame_room at most. */
static char *write_head(char *to, const MessageFrame *frame, unsigned reroutes) {
    if (reroutes > 0)
        *to++ = (char)reroutes;
    return message_frame_write(to, frame);
}

static void send(PeerPort *peer, const Forwarding *forwarding, const Message *message) {
    enum { QUEUES_AT_HAND = 512, QUEUES_BYTES_MAX = 256 * 1024 };
    char at_hand[QUEUES_AT_HAND];
    size_t queue_count = forwarding->queue_count;
    const Port *from = forwarding->from;
    PeerLane *lane = peer->lane;
    size_t queues_room = frame_queues_room(forwarding->queues, queue_count);
    if (__builtin_expect(queues_room > QUEUES_BYTES_MAX, 0)) {
        while (queues_room > QUEUES_BYTES_MAX)
            queues_room -= frame_queues_room(&forwarding->queues[--queue_count], 1);
        LOG_WARNING("message does not go to all queue groups of another server",
                    "groups=%zu of=%zu", queue_count, forwarding->queue_count);
    }
    char *queues = queues_room > sizeof at_hand ? mem_alloc(queues_room) : at_hand;
    (void)frame_queues_write(queues, forwarding->queues, queue_count);
    const MessageFrame frame = {
        .account = peer->number,
        .to = forwarding->to,
        .subject = slice_equal(forwarding->to, message->subject) ? (Slice){0} : message->subject,
        .reply = message->reply,
        .origin = from && from->ops->origin ? from->ops->origin(from) : (Slice){0},
        .queues = slice_from(queues, queues_room),
        .headers = message->headers,
    };
    const Slice headers = message->headers, payload = message->payload;
    const unsigned reroutes = message_reroutes(message);
    const FrameType type = reroutes > 0 ? FRAME_REROUTED : FRAME_MESSAGE;
    size_t head_room = 1 + message_frame_room(&frame);
    Message room;
    const Message *held =
        payload.len >= PEER_SHARED_PAYLOAD_BYTES ? message_with_owner(message, &room) : NULL;
    if (held) {
        char *head = arena_alloc(lane->ports->home->turn, head_room);
        char *end = write_head(head, &frame, reroutes);
        const Slice parts[] = {slice_from(head, (size_t)(end - head)), held->headers,
                               held->payload};
        link_send(lane->link, type, parts, 3, held->owner);
    } else {
        char *start = link_reserve(lane->link, type, head_room + headers.len + payload.len);
        char *to = write_head(start, &frame, reroutes);
        if (headers.len)
            to = mempcpy(to, headers.ptr, headers.len);
        if (payload.len)
            to = mempcpy(to, payload.ptr, payload.len);
        link_commit(lane->link, (size_t)(to - start));
    }
    if (queues != at_hand)
        mem_free(queues);
    lane->counts->out_msgs++;
    lane->counts->out_bytes += headers.len + payload.len;
    peer->account->counts[lane->kind].out_msgs++;
    peer->account->counts[lane->kind].out_bytes += headers.len + payload.len;
}

static void forward(Port *port, const Forwarding *forwarding) {
    PeerPort *peer = peer_of(port);
    if (peer->lane == NULL)
        return;
    JetStream *js = port->home->jetstream;
    if (__builtin_expect(js && js->owed_commits.len, 0))
        commit_relay_flush(js, peer->account->account, peer_name(link_peer(peer->lane->link)));
    const uint64_t generation =
        message_generation(forwarding->message, peer->lane->ports->generation);
    if (__builtin_expect(generation != peer->lane->generation_out, 0))
        peer_tell_generation(peer->lane, generation);
    tell_author(peer->lane, message_author(forwarding->message));
    if (__builtin_expect(peer->is_walking, 0) && forwarding->message->reply.len)
        peer_tell_of_inbox(peer, forwarding->message->reply);
    if (__builtin_expect(forwarding->message->trace == NULL, 1)) {
        send(peer, forwarding, forwarding->message);
        return;
    }
    Message traced = *forwarding->message;
    Buf headers = {0};
    trace_hop(traced.trace, port, traced.headers, NULL, &headers);
    traced.headers = buf_slice(&headers);
    send(peer, forwarding, &traced);
    buf_done(&headers);
}

/* ---- in ---- */

static void write_server(void *cookie, Buf *out) {
    const PeerPorts *ports = cookie;
    ports->facts->write_server(ports->home, out);
}

/* The first server has checked that the publisher may send to the trace's destination. */
static Trace *begin_trace(PeerPort *peer, const MessageFrame *frame) {
    TraceRequest trace_request = trace_request_of(peer->account->account, frame->headers, false);
    if (trace_request.dest.len == 0)
        return NULL;
    return trace_report_new(&(TracedMessage){.from = &peer->port,
                                             .account = peer->account->account,
                                             .subject = frame->to,
                                             .headers = frame->headers,
                                             .size = frame->headers.len + frame->payload.len,
                                             .write_server = write_server,
                                             .cookie = peer->account->ports},
                            &trace_request);
}

static void relay(const PeerPort *peer, Slice to, Message message) {
    JetStream *js = peer->port.home->jetstream;
    message.subject = to;
    message.trace = NULL;
    message.via = VIA_PEER;
    if (js && js->api)
        api_on_relayed(js, peer->account->account, &message,
                       peer_cluster(link_peer(peer->lane->link)));
}

static void publish(PeerPort *peer, const MessageFrame *frame, Shared *owner, unsigned reroutes) {
    enum { QUEUES_AT_HAND = 8 };
    Slice at_hand[QUEUES_AT_HAND], *names = at_hand, rest = frame->queues;
    size_t count = 0;
    Message message = {
        .subject = frame->subject.len ? frame->subject : frame->to,
        .reply = frame->reply,
        .headers = frame->headers,
        .payload = frame->payload,
        .owner = owner,
        .from = &peer->port,
        .sent_after_ns = link_sent_after_ns(peer->lane->link),
        .generation = peer->lane->generation_in,
        .author = author_of(peer->lane->author_in.kind, buf_slice(&peer->lane->author_in.name)),
    };
    if (frame->queues.len > 3 * QUEUES_AT_HAND) /* a name takes 3 bytes at least */
        names = arena_alloc(peer->port.home->turn, frame->queues.len / 3 * sizeof *names);
    while (frame_cut_queue(&rest, &names[count]))
        count++;
    if (__builtin_expect(reroutes > 0, 0)) {
        bus_publish_rerouted(peer->account->account, frame->to, &message, &peer->port, names, count,
                             reroutes);
        return;
    }
    if (__builtin_expect(frame->headers.len != 0, 0))
        message.trace = begin_trace(peer, frame);
    JetStream *js = peer->port.home->jetstream;
    if (js && js->remote_reads) /* it may be the answer to one */
        remote_reads_forget(js, peer->account->account, frame->to);
    peer->origin = frame->origin;
    (void)bus_publish_directed(peer->account->account, frame->to, &message, &peer->port, names,
                               count);
    peer->origin = (Slice){0};
    if (peer->lane && peer->lane->relays && slice_starts_with(frame->to, LIT("$JS.")))
        relay(peer, frame->to, message);
    if (message.trace)
        trace_release(message.trace);
}

static bool take_message(PeerLane *lane, Slice body, Shared *owner, unsigned reroutes) {
    MessageFrame frame;
    if (__builtin_expect(message_frame_read(body, &frame) != OK, 0))
        return false;
    PeerPort *peer = frame.account < lane->count ? lane->at[frame.account] : NULL;
    if (peer == NULL)
        return false;
    Permissions *permissions = peer_lane_permissions(lane);
    lane->counts->in_msgs++;
    lane->counts->in_bytes += frame.headers.len + frame.payload.len;
    peer->account->counts[lane->kind].in_msgs++;
    peer->account->counts[lane->kind].in_bytes += frame.headers.len + frame.payload.len;
    const JetStream *js = peer->port.home->jetstream;
    if (js && jetstream_is_super_cluster(js) && peer_may_be_outdated(lane))
        return true;
    if (__builtin_expect(permissions == NULL, 1) || permissions_may_publish(permissions, frame.to))
        publish(peer, &frame, owner, reroutes);
    lane->unchecked_bytes += body.len + PEER_CHECK_BYTES_PER_MESSAGE;
    if (__builtin_expect(lane->unchecked_bytes >= PEER_BYTES_PER_CHECK, 0))
        peer_check_congestion(peer, frame.to, frame.reply);
    return true;
}

bool peer_on_message(PeerLane *lane, Slice body, Shared *owner) {
    return take_message(lane, body, owner, 0);
}

bool peer_on_rerouted(PeerLane *lane, Slice body, Shared *owner) {
    unsigned reroutes = body.len ? (unsigned char)body.ptr[0] : 0;
    return reroutes > 0 && reroutes <= REROUTES_MAX &&
           take_message(lane, slice_from_at(body, 1), owner, reroutes);
}
