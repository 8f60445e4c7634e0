#include "cluster/replica_link.h"

#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "catalog/meta/members.h"
#include "catalog/route/commit_relay.h"
#include "cluster/cluster.h"
#include "io/wake.h"
#include "stream/call/jetstream_root.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/message/stream_read.h"

enum { FRAME_REPLICA = FRAME_LOG_FIRST };

/* Little-endian. Behind it the members (u64 replica | u64 is_learner), then the records. */
typedef struct __attribute__((packed)) ReplicaHead {
    uint32_t group, member_count;
    uint64_t from, to, term, index, index_term, commit, commit_term, hint, asker, request, count;
    uint8_t type, is_rejected, is_forced;
} ReplicaHead;

struct ReplicaLink {
    Cluster *cluster;
    Worker *home;
    const PeerHeartbeats *peer_heartbeats;
    ReplicaWire wire;
    ReplicaLink *bulk_carrier;       /* that of the worker of the bulk lanes */
    ClusterDials dials;              /* as the main worker told them last */
    VEC(struct FrameMail *) untaken; /* sent on a bulk lane that is congested */
    Map64 processes; /* number of a member -> hash of the peer_id that has reported its store */
};

typedef struct Way {
    const RemoteServer *to;
    unsigned lane;
    bool is_urgent;
    bool may_drop; /* It has entries, which Raft sends again if they do not arrive. */
} Way;

/* A frame whose link, or whose group, lives on another worker. */
typedef struct FrameMail {
    Mail mail;
    Way way; /* of one that is to be sent */
    /* Bulk mail returns to this worker, the group's home, when the lane has room for more. */
    Worker *from;
    ReplicaLink *carrier; /* on the lane's worker */
    uint32_t server;
    const PeerLink *link; /* that it waits for */
    size_t size;
    char body[];
} FrameMail;

/* The lane of the group, on this worker if there is one here. */
static unsigned lane_of(const Worker *here, uint32_t group) {
    unsigned lane = group % CLUSTER_LANES;
    return lane % here->count == here->index || here->index >= CLUSTER_LANES ? lane : here->index;
}

/* A commit notice takes the lane of the answers that follow it. */
static unsigned lane_of_notice(const Worker *here, uint32_t group) {
    const Stream *stream = map64_get(&here->jetstream->streams, group);
    return stream && stream->account ? account_lane(account_name(stream->account))
                                     : lane_of(here, group);
}

/* Returns the link; NULL: it is down. */
static PeerLink *send_here(const Cluster *cluster, Way way, const Slice *parts, size_t count,
                           Shared *owner) {
    Peer *peer = cluster_find_peer(cluster, remote_server_name(way.to));
    PeerLink *link = peer ? peer_lane(peer, way.lane) : NULL;
    if (link && !(way.may_drop && link_is_half_full(link)))
        (way.is_urgent ? link_send : link_send_paced)(link, FRAME_REPLICA, parts, count, owner);
    return link;
}

static void mail_arrived(Worker *here, Mail *mail) {
    FrameMail *frame = CONTAINER_OF(mail, FrameMail, mail);
    Slice body = slice_from(frame->body, frame->size);
    (void)send_here(here->cluster, frame->way, &body, 1, NULL);
    mem_free(frame);
}

static FrameMail *new_mail(const Slice *parts, size_t count) {
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += parts[i].len;
    FrameMail *frame = mem_alloc(sizeof *frame + size);
    *frame = (FrameMail){.size = size};
    char *at = frame->body;
    for (size_t i = 0; i < count; i++) {
        if (parts[i].len)
            memcpy(at, parts[i].ptr, parts[i].len);
        at += parts[i].len;
    }
    return frame;
}

typedef struct Frame {
    ReplicaHead head;
    uint64_t members[2 * CLUSTER_PEERS_MAX];
    Slice *parts; /* in the memory of the turn; they point to the above, and to the records */
    size_t count;
} Frame;

/* False: the message has too many members. */
static bool make_frame(Frame *frame, Worker *here, uint32_t group, const ConsensusMessage *message,
                       const RecordSpan *records, size_t count) {
    frame->head = (ReplicaHead){
        .group = group,
        .member_count = (uint32_t)message->members.count,
        .from = message->from,
        .to = message->to,
        .term = message->term,
        .index = message->index,
        .index_term = message->index_term,
        .commit = message->commit,
        .commit_term = message->commit_term,
        .hint = message->hint,
        .asker = message->asker,
        .request = message->request,
        .count = message->count,
        .type = (uint8_t)message->type,
        .is_rejected = message->is_rejected,
        .is_forced = message->is_forced,
    };

    if (message->members.count > CLUSTER_PEERS_MAX)
        return false;
    for (size_t i = 0; i < message->members.count; i++) {
        frame->members[2 * i] = message->members.list[i].replica;
        frame->members[2 * i + 1] = message->members.list[i].is_learner;
    }
    frame->count = count + 2;
    frame->parts = arena_alloc(here->turn, frame->count * sizeof *frame->parts);
    frame->parts[0] = slice_from(&frame->head, sizeof frame->head);
    frame->parts[1] = slice_from(frame->members, 2 * message->members.count * sizeof(uint64_t));
    for (size_t i = 0; i < count; i++)
        frame->parts[i + 2] = records[i].bytes;
    return true;
}

static bool is_far(void *cookie, uint32_t number) {
    const ReplicaLink *replicas = cookie;
    if (cluster_rtt_max_ns(replicas->cluster) < LINK_FAR_NS)
        return false;
    const RemoteServer *server = jetstream_server(replicas->home->jetstream, number);
    return server && cluster_is_far(replicas->cluster, remote_server_name(server));
}

static bool has_bulk_lane(void *cookie, uint32_t number, bool only_if_far) {
    const ReplicaLink *replicas = cookie;
    return only_if_far ? is_far(cookie, number)
                       : jetstream_server(replicas->home->jetstream, number) != NULL;
}

static void relay_notice(const Worker *here, uint32_t group, const ConsensusMessage *notice) {
    const Stream *stream = map64_get(&here->jetstream->streams, group);

    if (stream && stream->assigned && commit_relay_is_needed(stream, notice->to))
        commit_relay_owe(
            stream, (RelayedCommit){group, replica_server(notice->to), notice->term, notice->hint});
}

static void send(void *cookie, uint32_t group, const ConsensusMessage *message,
                 const RecordSpan *records, size_t count, bool is_urgent) {
    const ReplicaLink *replicas = cookie;
    Worker *here = replicas->home;
    uint32_t number = replica_server(message->to);
    bool is_notice = message->asker == REPLICA_NOTICE;
    unsigned lane = is_notice                ? lane_of_notice(here, group)
                    : is_far(cookie, number) ? LANE_RAFT
                                             : lane_of(here, group);
    const Way way = {jetstream_server(here->jetstream, number), lane, is_urgent,
                     message->type == CONSENSUS_APPEND && count > 0};
    Frame frame;

    if (!way.to || !make_frame(&frame, here, group, message, records, count))
        return;
    if (is_notice && jetstream_is_super_cluster(here->jetstream))
        relay_notice(here, group, message);
    if (lane % here->count == here->index) {
        (void)send_here(replicas->cluster, way, frame.parts, frame.count,
                        count == 1 ? records[0].owner : NULL);
        return;
    }
    FrameMail *mail = new_mail(frame.parts, frame.count);
    mail->mail.arrive = mail_arrived;
    mail->way = way;
    worker_post_for(here, here->all[lane % here->count], &mail->mail,
                    is_notice && !is_urgent ? WAKE_PACED_FRAME : WAKE_ALWAYS);
    if (is_notice)
        worker_fence(here);
}

/* ---- bulk ---- */

static void bulk_returned(Worker *here, Mail *mail) {
    FrameMail *frame = CONTAINER_OF(mail, FrameMail, mail);
    if (here->journal)
        journal_on_bulk_taken(here->journal, frame->server, frame->size);
    mem_free(frame);
}

static void return_bulk(Worker *here, FrameMail *frame) {
    frame->mail.arrive = bulk_returned;
    worker_post(here, frame->from, &frame->mail);
}

static void bulk_arrived(Worker *here, Mail *mail) {
    FrameMail *frame = CONTAINER_OF(mail, FrameMail, mail);
    Slice body = slice_from(frame->body, frame->size);
    frame->link = send_here(here->cluster, frame->way, &body, 1, NULL);
    if (frame->link && link_is_congested(frame->link))
        vec_push(&frame->carrier->untaken, frame);
    else
        return_bulk(here, frame);
}

/* The link has drained, or is down. */
static void return_untaken(void *cookie, PeerLink *link) {
    ReplicaLink *replicas = cookie;
    for (size_t i = replicas->untaken.len; i-- > 0;)
        if (replicas->untaken.at[i]->link == link) {
            return_bulk(replicas->home, replicas->untaken.at[i]);
            vec_remove_unordered(&replicas->untaken, i);
        }
}

static size_t send_bulk(void *cookie, uint32_t group, const ConsensusMessage *message,
                        const RecordSpan *records, size_t count) {
    const ReplicaLink *replicas = cookie;
    Worker *here = replicas->home;
    uint32_t number = replica_server(message->to);
    const Way way = {jetstream_server(here->jetstream, number), LANE_BULK, true, false};
    Frame frame;

    if (!way.to || !make_frame(&frame, here, group, message, records, count))
        return 0;
    FrameMail *mail = new_mail(frame.parts, frame.count);
    size_t size = mail->size;
    mail->mail.arrive = bulk_arrived;
    mail->way = way;
    mail->from = here;
    mail->carrier = replicas->bulk_carrier;
    mail->server = number;
    worker_post(here, here->all[LANE_BULK % here->count], &mail->mail);
    return size;
}

/* ---- frames in ---- */

/* A leader that does not know the cluster's time yet would expire messages by its own clock. */
static bool is_early_vote(const Worker *here, const ConsensusMessage *message) {
    return (message->type == CONSENSUS_PREVOTE_REPLY || message->type == CONSENSUS_VOTE_REPLY) &&
           here->jetstream && cluster_clock_is_awaited(here->jetstream->clock);
}

static bool receive(Worker *here, Slice body) {
    ReplicaHead head;
    ConsensusMember members[CLUSTER_PEERS_MAX];
    uint64_t raw[2];

    if (body.len < sizeof head)
        return false;
    memcpy(&head, body.ptr, sizeof head);
    body = slice_from_at(body, sizeof head);
    if (head.member_count > CLUSTER_PEERS_MAX || body.len < head.member_count * sizeof raw)
        return false;
    for (uint32_t i = 0; i < head.member_count; i++) {
        memcpy(raw, body.ptr, sizeof raw);
        members[i] = (ConsensusMember){.replica = raw[0], .is_learner = raw[1] != 0};
        body = slice_from_at(body, sizeof raw);
    }
    ConsensusMessage message = {
        .type = (ConsensusMessageType)head.type,
        .is_rejected = head.is_rejected,
        .is_forced = head.is_forced,
        .from = head.from,
        .to = head.to,
        .term = head.term,
        .index = head.index,
        .index_term = head.index_term,
        .commit = head.commit,
        .commit_term = head.commit_term,
        .hint = head.hint,
        .asker = head.asker,
        .request = head.request,
        .count = head.count,
        .members = {members, head.member_count},
    };
    if (here->journal && !is_early_vote(here, &message))
        replica_receive(here->journal, head.group, &message, body);
    return true;
}

static void frame_arrived(Worker *here, Mail *mail) {
    FrameMail *frame = CONTAINER_OF(mail, FrameMail, mail);
    if (!receive(here, slice_from(frame->body, frame->size)))
        LOG_WARNING("invalid Raft message from another server is ignored",
                    "bytes=%zu "
                    "next=\"no data is lost; compare the releases of the servers\"",
                    frame->size);
    mem_free(frame);
}

static bool is_notice(Slice body) {
    return body.len >= sizeof(ReplicaHead) &&
           bytes_get_u64(body.ptr + offsetof(ReplicaHead, asker)) == REPLICA_NOTICE;
}

/* Frames name no cluster, and all clusters number their servers and groups alike. So a frame counts
 * only when its link leads to the member that it names, and that one has reported its store. This
 * holds while its process lives: around a reconnect a commit notice counts, as the answer behind it
 * does. */
static bool is_from_member(ReplicaLink *replicas, const PeerLink *link, Slice body) {
    const Peer *peer = link_peer(link);
    uint32_t from = replica_server(bytes_get_u64(body.ptr + offsetof(ReplicaHead, from)));
    void *process = (void *)(uintptr_t)(hash_slice(peer_id(peer)) | 1);

    if (map64_get(&replicas->processes, from) == process)
        return true;
    const RemoteServer *server = jetstream_server(replicas->home->jetstream, from);
    if (!server || atomic_count_get(&server->is_lost) ||
        !slice_equal(remote_server_name(server), peer_name(peer)))
        return false;
    (void)map64_put(&replicas->processes, from, process);
    return true;
}

static void on_frame(void *cookie, PeerLink *link, FrameType type, Slice body, Shared *owner) {
    ReplicaLink *replicas = cookie;
    Worker *here = replicas->home;
    uint32_t group = 0;

    (void)owner;
    if (type == FRAME_REPLICA && body.len >= sizeof(ReplicaHead) &&
        !is_from_member(replicas, link, body))
        return;
    if (body.len >= sizeof group)
        memcpy(&group, body.ptr, sizeof group);
    Worker *home = jetstream_home_of(here, group);
    if (home != here && type == FRAME_REPLICA) {
        FrameMail *frame = new_mail(&body, 1);
        frame->mail.arrive = frame_arrived;
        worker_post(here, home, &frame->mail);
        if (is_notice(body))
            worker_fence(here);
    } else if (type != FRAME_REPLICA || !receive(here, body)) {
        link_fail(link, "malformed Raft message");
    }
}

static uint64_t epoch(void *cookie, uint32_t number) {
    const ReplicaLink *replicas = cookie;
    const RemoteServer *server = jetstream_server(replicas->home->jetstream, number);
    return server ? peer_heartbeats_epoch(replicas->peer_heartbeats, remote_server_name(server))
                  : 0;
}

static Slice name(void *cookie, uint32_t number) {
    const ReplicaLink *replicas = cookie;
    const RemoteServer *server = jetstream_server(replicas->home->jetstream, number);
    return server ? remote_server_name(server) : (Slice){0};
}

static uint64_t rtt_ns(void *cookie, uint32_t number) {
    const ReplicaLink *replicas = cookie;
    return number ? cluster_rtt_ns(replicas->cluster, name(cookie, number))
                  : cluster_rtt_max_ns(replicas->cluster);
}

/* Goes to the main worker and back. */
typedef struct DialsMail {
    Mail mail;
    ReplicaLink *replicas;
    ClusterDials dials;
} DialsMail;

static void dials_returned(Worker *here, Mail *mail) {
    DialsMail *answer = CONTAINER_OF(mail, DialsMail, mail);
    answer->replicas->dials = answer->dials;
    mem_free(answer);
}

static void dials_asked(Worker *main, Mail *mail) {
    DialsMail *ask = CONTAINER_OF(mail, DialsMail, mail);
    ask->dials = cluster_dials(main->cluster);
    mail->arrive = dials_returned;
    worker_post(main, ask->replicas->home, mail);
}

static bool count_down(void *cookie, unsigned *out_count) {
    ReplicaLink *replicas = cookie;
    Worker *here = replicas->home;
    DialsMail *ask = mem_alloc(sizeof *ask);

    *ask = (DialsMail){.mail.arrive = dials_asked, .replicas = replicas};
    worker_post(here, here->all[here->count], &ask->mail);
    *out_count = replicas->dials.failed;
    return !replicas->dials.is_connecting;
}

ReplicaLink *replica_link_new(Cluster *cluster, Worker *home,
                              const PeerHeartbeats *peer_heartbeats) {
    ReplicaLink *replicas = mem_zalloc(sizeof *replicas);
    LinkHandler handler = {.cookie = replicas,
                           .frame = on_frame,
                           .drained = return_untaken,
                           .down = return_untaken,
                           .never_keeps = true};

    *replicas = (ReplicaLink){
        .cluster = cluster,
        .home = home,
        .peer_heartbeats = peer_heartbeats,
        .wire = {replicas, send, epoch, count_down, name, rtt_ns, has_bulk_lane, send_bulk},
        .dials.is_connecting = true};
    cluster_handle(cluster, FRAME_LOG_FIRST, FRAME_LOG_LAST, &handler);
    return replicas;
}

void replica_link_join(ReplicaLink *const *all, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        all[i]->bulk_carrier = all[LANE_BULK % count];
}

void replica_link_free(ReplicaLink *replicas) {
    while (replicas->untaken.len)
        mem_free(vec_pop(&replicas->untaken));
    vec_done(&replicas->untaken);
    map64_done(&replicas->processes);
    mem_free(replicas);
}

const ReplicaWire *replica_link_wire(const ReplicaLink *replicas) {
    return &replicas->wire;
}
