#include "cluster/remote_calls.h"

#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/slice_list.h"
#include "catalog/catalog.h"
#include "jetstream/api/api.h"
#include "object/object_service.h"

enum {
    FRAME_CALL = FRAME_CALL_FIRST,
    FRAME_TELL, /* u8 kind, and what a catalog says; on the control link */
};

/* No catalog says these. A peer heartbeat may have the sender's monotonic time (u64), and by that
 * asks for a ClockReading. */
enum { TELL_PEER_HEARTBEAT = 0, TELL_CLOCK = 255 };

enum { CALL_PARTS = 7 }; /* account, subject, reply, client, presence, headers, payload */
enum { TAIL_PARTS = 2 }; /* origin, author */

/* Little-endian, as all that these servers write. The parts stand behind it, and then the request's
 * origin (u32) and its author. Without an author, an origin of 0 is left out. */
typedef struct __attribute__((packed)) CallHead {
    uint64_t catalog_index;
    uint32_t len[CALL_PARTS];
    uint8_t stage, hops;
} CallHead;

struct RemoteCalls {
    Cluster *cluster;
    Worker *home;
    RemoteOps ops;
    RemoteShared *shared;
    PeerHeartbeats *peer_heartbeats;
    ClusterClock *clock;
    Arena *arena; /* of other_clusters */
    const Slice *other_clusters;
    size_t other_cluster_count;
};

/* NULL: it is down. */
static PeerLink *lane_to(const RemoteCalls *calls, Slice server, const Account *account) {
    const Peer *peer = cluster_find_peer(calls->cluster, server);
    return peer ? peer_lane(peer, account_lane(account_name(account))) : NULL;
}

/* Sets the first 1 + CALL_PARTS parts, of which the first is *head. */
static void set_parts(const Account *account, const RemoteRequest *request, CallHead *head,
                      Slice *out_parts) {
    const Slice parts[1 + CALL_PARTS] = {slice_from(head, sizeof *head),
                                         account_name(account),
                                         request->subject,
                                         request->reply,
                                         request->client,
                                         request->presence,
                                         request->headers,
                                         request->payload};

    *head = (CallHead){
        .catalog_index = request->catalog_index, .stage = request->stage, .hops = request->hops};
    for (size_t i = 0; i < CALL_PARTS; i++)
        head->len[i] = (uint32_t)parts[i + 1].len;
    memcpy(out_parts, parts, sizeof parts);
}

/* Sets TAIL_PARTS parts, and returns how many of them are sent. */
static size_t set_tail(const PeerLink *link, const RemoteRequest *request, Slice *out_parts) {
    out_parts[0] = slice_from(&request->origin, sizeof request->origin);
    out_parts[1] = request->author;
    return request->author.len && link_takes_authors(link) ? TAIL_PARTS : request->origin != 0;
}

static bool send(void *cookie, Account *account, const RemoteServer *server,
                 const RemoteRequest *request) {
    PeerLink *link = lane_to(cookie, remote_server_name(server), account);
    Slice parts[1 + CALL_PARTS + TAIL_PARTS];
    CallHead head;

    if (!link)
        return false;
    set_parts(account, request, &head, parts);
    const size_t tail = set_tail(link, request, parts + 1 + CALL_PARTS);
    link_send(link, FRAME_CALL, parts, 1 + CALL_PARTS + tail, NULL);
    return true;
}

static RemoteOffer offer(void *cookie, Account *account, Slice server, const RemoteRequest *request,
                         const RemotePiece *pieces, size_t piece_count, bool insists) {
    const RemoteCalls *calls = cookie;
    PeerLink *link = lane_to(calls, server, account);
    const size_t count = 1 + CALL_PARTS + piece_count;
    CallHead head;

    if (!link)
        return OFFER_NO_LINK;
    if (link_is_congested(link) && !insists)
        return OFFER_CONGESTED;
    Slice *parts = arena_alloc(calls->home->turn, (count + TAIL_PARTS) * sizeof *parts);
    Shared **owners = arena_zalloc(calls->home->turn, (count + TAIL_PARTS) * sizeof(Shared *));
    set_parts(account, request, &head, parts);
    for (size_t i = 0; i < piece_count; i++) {
        parts[1 + CALL_PARTS + i] = pieces[i].bytes;
        owners[1 + CALL_PARTS + i] = pieces[i].owner;
        head.len[CALL_PARTS - 1] += (uint32_t)pieces[i].bytes.len;
    }
    link_send_each(link, FRAME_CALL, parts, owners, count + set_tail(link, request, parts + count));
    return OFFER_SENT;
}

/* Catalogs talk by way of the main workers, which have the control links. */
typedef struct TellMail {
    Mail mail;
    RemoteShared *shared; /* on its way to others */
    uint8_t kind;
    uint16_t name_len; /* to a server; 0: to all. Or from it */
    size_t size;
    char bytes[]; /* name, body */
} TellMail;

static TellMail *new_tell(Slice server, uint8_t kind, Slice body,
                          void (*arrive)(Worker *here, Mail *mail)) {
    TellMail *tell = mem_zalloc(sizeof *tell + server.len + body.len);
    *tell = (TellMail){{.arrive = arrive}, NULL, kind, (uint16_t)server.len, body.len};
    if (server.len)
        memcpy(tell->bytes, server.ptr, server.len);
    if (body.len)
        memcpy(tell->bytes + server.len, body.ptr, body.len);
    return tell;
}

static void send_tell(PeerLink *link, uint8_t kind, Slice body) {
    const Slice parts[] = {slice_from(&kind, 1), body};
    link_send(link, FRAME_TELL, parts, 2, NULL);
}

static void tell_peer(void *cookie, Peer *peer) {
    const TellMail *tell = cookie;
    PeerLink *link = peer_control(peer);
    if (link && (tell->name_len == 0 ||
                 slice_equal(peer_name(peer), slice_from(tell->bytes, tell->name_len))))
        send_tell(link, tell->kind, slice_from(tell->bytes + tell->name_len, tell->size));
}

static void tell_others(Worker *main, Mail *mail) {
    TellMail *tell = CONTAINER_OF(mail, TellMail, mail);
    if (tell->shared->on_tell)
        tell->shared->on_tell(tell->shared->cookie);
    cluster_each_peer(main->cluster, tell_peer, tell);
    atomic_count_set(&tell->shared->named, cluster_named_count(main->cluster));
    mem_free(tell);
}

static void tell(void *cookie, Slice server, uint8_t kind, Slice body) {
    const RemoteCalls *calls = cookie;
    Worker *here = calls->home;
    TellMail *mail = new_tell(server, kind, body, tell_others);
    mail->shared = calls->shared;
    worker_post(here, here->all[here->count], &mail->mail);
}

static uint32_t named(void *cookie) {
    const RemoteCalls *calls = cookie;
    const RemoteShared *shared = calls->shared;
    uint32_t count = (uint32_t)atomic_count_get(&shared->named);
    return count + (count == 1 && atomic_count_get(&shared->is_new) &&
                    atomic_count_get(&shared->may_have_peers));
}

static void announce(void *cookie, JetStreamIdentity identity) {
    const RemoteCalls *calls = cookie;
    atomic_count_set(&calls->shared->id, identity.id);
    atomic_count_set(&calls->shared->is_new, identity.is_new);
    atomic_count_set(&calls->shared->store_fate, identity.store_fate);
}

static void told(Worker *here, Mail *mail) {
    TellMail *tell = CONTAINER_OF(mail, TellMail, mail);
    if (here->jetstream)
        catalog_on_message(here->jetstream->catalog, slice_from(tell->bytes, tell->name_len),
                           tell->kind, slice_from(tell->bytes + tell->name_len, tell->size));
    mem_free(tell);
}

static bool read_call(Slice body, Slice *out_account, RemoteRequest *out) {
    CallHead head;
    Slice *const to[CALL_PARTS] = {out_account,    &out->subject, &out->reply,  &out->client,
                                   &out->presence, &out->headers, &out->payload};

    if (body.len < sizeof head)
        return false;
    memcpy(&head, body.ptr, sizeof head);
    body = slice_from_at(body, sizeof head);
    for (size_t i = 0; i < CALL_PARTS; i++) {
        if (head.len[i] > body.len)
            return false;
        *to[i] = slice_first(body, head.len[i]);
        body = slice_from_at(body, head.len[i]);
    }
    out->catalog_index = head.catalog_index;
    out->stage = head.stage;
    out->hops = head.hops;
    if (body.len && !bytes_cut_u32(&body, &out->origin))
        return false;
    out->author = body;
    return true;
}

static void on_peer_heartbeat(const RemoteCalls *calls, PeerLink *link, Slice body) {
    peer_heartbeats_on_heartbeat(calls->peer_heartbeats, link);
    if (body.len < sizeof(uint64_t))
        return;
    ClockReading reading = cluster_clock_read(calls->clock, bytes_get_u64(body.ptr));
    send_tell(link, TELL_CLOCK, slice_from(&reading, sizeof reading));
}

static void on_clock(const RemoteCalls *calls, const PeerLink *link, Slice body) {
    ClockReading reading;
    if (body.len < sizeof reading)
        return;
    memcpy(&reading, body.ptr, sizeof reading);
    cluster_clock_hear(calls->clock, peer_name(link_peer(link)), reading);
}

static void on_tell(const RemoteCalls *calls, PeerLink *link, uint8_t kind, Slice body) {
    if (kind == TELL_PEER_HEARTBEAT) {
        on_peer_heartbeat(calls, link, body);
    } else if (kind == TELL_CLOCK) {
        on_clock(calls, link, body);
    } else {
        TellMail *tell = new_tell(peer_name(link_peer(link)), kind, body, told);
        worker_post(calls->home, calls->home->all[0], &tell->mail);
    }
}

static void on_frame(void *cookie, PeerLink *link, FrameType type, Slice body, Shared *owner) {
    RemoteCalls *calls = cookie;
    RemoteRequest request = {.sender = peer_name(link_peer(link)), .owner = owner};
    Slice name;

    if (type == FRAME_TELL && link_is_control(link) && body.len > 0) {
        on_tell(calls, link, (uint8_t)body.ptr[0], slice_from_at(body, 1));
        return;
    }
    if (type != FRAME_CALL || !read_call(body, &name, &request)) {
        link_fail(link, "malformed JetStream request");
        return;
    }
    Account *account = bus_account_by_name(calls->home->bus, name);
    JetStream *js = calls->home->jetstream;
    if (!js || !js->api)
        return;
    if (account)
        api_on_remote_request(js, account, &request);
    else
        api_on_unknown_account(js, name, &request);
}

void remote_calls_send_peer_heartbeat(PeerLink *link, bool asks_time) {
    uint64_t now_ns = clock_mono_ns();
    send_tell(link, TELL_PEER_HEARTBEAT, slice_from(&now_ns, asks_time ? sizeof now_ns : 0));
}

static void linked(Worker *here, Mail *mail) {
    TellMail *tell = CONTAINER_OF(mail, TellMail, mail);
    if (here->jetstream)
        catalog_on_linked(here->jetstream->catalog, slice_from(tell->bytes, tell->name_len));
    mem_free(tell);
}

static void on_up(void *cookie, PeerLink *link) {
    const RemoteCalls *calls = cookie;
    peer_heartbeats_on_link(calls->peer_heartbeats, link, true);
    if (!link_is_control(link))
        return;
    cluster_clock_expect(calls->clock);
    TellMail *tell = new_tell(peer_name(link_peer(link)), 0, (Slice){0}, linked);
    worker_post(calls->home, calls->home->all[0], &tell->mail);
}

static void unlinked(Worker *here, Mail *mail) {
    TellMail *tell = CONTAINER_OF(mail, TellMail, mail);
    if (here->jetstream)
        catalog_on_unlinked(here->jetstream->catalog, slice_from(tell->bytes, tell->name_len));
    mem_free(tell);
}

static void on_drained(void *cookie, PeerLink *link) {
    JetStream *js = ((const RemoteCalls *)cookie)->home->jetstream;
    if (js && !link_is_control(link))
        object_service_on_drained(js, peer_name(link_peer(link)), link_lane(link));
}

static void on_down(void *cookie, PeerLink *link) {
    const RemoteCalls *calls = cookie;
    JetStream *js = calls->home->jetstream;
    peer_heartbeats_on_link(calls->peer_heartbeats, link, false);
    if (js && !link_is_control(link))
        object_service_on_unlinked(js, peer_name(link_peer(link)), link_lane(link));
    if (!link_is_control(link))
        return;
    TellMail *tell = new_tell(peer_name(link_peer(link)), 0, (Slice){0}, unlinked);
    worker_post(calls->home, calls->home->all[0], &tell->mail);
}

static void dial_failed(Worker *here, Mail *mail) {
    TellMail *tell = CONTAINER_OF(mail, TellMail, mail);
    if (here->jetstream)
        catalog_on_dial_failed(here->jetstream->catalog, slice_from(tell->bytes, tell->name_len),
                               tell->kind != 0);
    mem_free(tell);
}

void remote_calls_note_failed_dial(Worker *main, Slice server, bool is_refused) {
    worker_post(main, main->all[0], &new_tell(server, is_refused, (Slice){0}, dial_failed)->mail);
}

RemoteCalls *remote_calls_new(Cluster *cluster, Worker *home, RemoteShared *shared,
                              PeerHeartbeats *peer_heartbeats, ClusterClock *clock) {
    RemoteCalls *calls = mem_zalloc(sizeof *calls);
    LinkHandler handler = {
        .cookie = calls, .up = on_up, .frame = on_frame, .drained = on_drained, .down = on_down};

    *calls = (RemoteCalls){
        cluster,         home, {calls, send, tell, named, announce, NULL, offer}, shared,
        peer_heartbeats, clock};
    cluster_handle(cluster, FRAME_CALL_FIRST, FRAME_CALL_LAST, &handler);
    return calls;
}

static const Slice *other_clusters(void *cookie, size_t *out_count) {
    const RemoteCalls *calls = cookie;
    *out_count = calls->other_cluster_count;
    return calls->other_clusters;
}

void remote_calls_set_other_clusters(RemoteCalls *calls, const Slice *names, size_t count) {
    arena_free(calls->arena);
    calls->arena = arena_new_small();
    calls->other_clusters = slice_list_copy(calls->arena, names, count);
    calls->other_cluster_count = count;
    if (!calls->ops.other_clusters) /* in set-up: other workers may read it later */
        calls->ops.other_clusters = other_clusters;
}

void remote_calls_free(RemoteCalls *calls) {
    if (calls)
        arena_free(calls->arena);
    mem_free(calls);
}

const RemoteOps *remote_calls_ops(const RemoteCalls *calls) {
    return &calls->ops;
}
