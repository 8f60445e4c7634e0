/* Servers in one process: their buses are joined by links that keep frames in memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/vec.h"
#include "bus/stream_interest.h"
#include "cluster/peer_port.h"
#include "proto/subject.h"
#include "rig/wrap.h"

enum { SERVERS = 3, WORKERS = 2, ACCOUNTS = 4, ROUNDS = 4000 };

/* ---- links ---- */

typedef struct Frame {
    FrameType type;
    Slice body; /* in owner */
    Shared *owner;
} Frame;

struct Peer {
    unsigned server, index;
};

struct PeerLink {
    Cluster *cluster; /* of its worker */
    Peer *peer;
    PeerLink *other; /* its end at the other server; NULL: down */
    unsigned lane;
    VEC(Frame) frames; /* that came */
    size_t taken;
    Buf room; /* of link_reserve */
    FrameType type;
    LinkCounts counts;
    bool is_congested, has_failed;
};

struct Cluster {
    Worker *home;
    LinkHandler handler;
};

void cluster_handle(Cluster *cluster, FrameType first, FrameType last, const LinkHandler *handler) {
    assert_true(first == FRAME_BUS_FIRST && last == FRAME_BUS_LAST);
    cluster->handler = *handler;
}

char *link_reserve(PeerLink *link, FrameType type, size_t size_max) {
    buf_clear(&link->room);
    link->type = type;
    return buf_reserve(&link->room, size_max);
}

static void send(PeerLink *link, FrameType type, Slice body) {
    if (link->other == NULL)
        return;
    Frame frame = {type, body, shared_new(body.len)};
    memcpy(shared_bytes(frame.owner), body.ptr, body.len);
    frame.body = slice_from(shared_bytes(frame.owner), body.len);
    vec_push(&link->other->frames, frame);
}

void link_commit(PeerLink *link, size_t size) {
    send(link, link->type, slice_from(link->room.ptr, size));
}

void link_send(PeerLink *link, FrameType type, const Slice *parts, size_t count, Shared *owner) {
    Buf body = {0};
    (void)owner;
    for (size_t i = 0; i < count; i++)
        buf_append(&body, parts[i]);
    send(link, type, buf_slice(&body));
    buf_done(&body);
}

bool link_is_congested(const PeerLink *link) {
    return link->is_congested;
}
void link_fail(PeerLink *link, const char *reason) {
    (void)reason;
    link->has_failed = true;
}
void link_ping(PeerLink *link) {
    (void)link;
}
uint64_t link_sent_after_ns(const PeerLink *link) {
    (void)link;
    return 0;
}
LinkCounts *link_counts(PeerLink *link) {
    return &link->counts;
}
uint64_t link_id(const PeerLink *link) {
    return link->lane + 1;
}
Peer *link_peer(const PeerLink *link) {
    return link->peer;
}
bool link_is_control(const PeerLink *link) {
    (void)link;
    return false;
}
bool link_takes_slow_receivers(const PeerLink *link) {
    return true;
}
bool link_takes_authors(const PeerLink *link) {
    return true;
}
bool link_is_draining(PeerLink *link) {
    return false;
}
unsigned link_lane(const PeerLink *link) {
    return link->lane;
}
unsigned peer_index(const Peer *peer) {
    return peer->index;
}
uint64_t link_distance_ns(const PeerLink *link) {
    (void)link;
    return 0;
}
Slice peer_cluster(const Peer *peer) {
    (void)peer;
    return (Slice){0};
}
Slice peer_name(const Peer *peer) {
    static const Slice names[SERVERS] = {{"n0", 2}, {"n1", 2}, {"n2", 2}};
    return names[peer->server];
}

/* ---- servers ---- */

typedef struct Client {
    Port port;
    unsigned received;
    Buf log; /* subjects, replies and payloads */
    const char *reply;
} Client;

typedef struct Node {
    Worker **all;
    Bus *buses[WORKERS];
    Cluster clusters[WORKERS];
    PeerPorts *ports[WORKERS];
    Client clients[WORKERS][2], leaf; /* leaf: on the home of the second account */
    Peer peers[SERVERS];
    PeerLink links[SERVERS][CLUSTER_LANES]; /* to the others */
} Node;

typedef struct Fixture {
    Node nodes[SERVERS];
    PeerFacts facts;
} Fixture;

static const Slice account_names[ACCOUNTS] = {{"$G", 2}, {"$SYS", 4}, {"ORDERS", 6}, {"ODD", 3}};

static Worker *home_of(const Node *node, unsigned account) {
    return account_home(bus_account(node->buses[0], account));
}

static Account *account_on(const Node *node, unsigned worker, unsigned account) {
    return bus_account(node->buses[worker], account);
}

static void on_deliver(Port *port, Sub *sub, const Message *message) {
    Client *client = CONTAINER_OF(port, Client, port);
    client->received++;
    buf_printf(&client->log, "%.*s %.*s %.*s%.*s;", SLICE_ARG(message->subject),
               SLICE_ARG(message->reply), SLICE_ARG(message->headers), SLICE_ARG(message->payload));
    if (client->reply && message->reply.len) {
        Message answer = {.subject = message->reply, .payload = slice_of_text(client->reply)};
        assert_true(bus_publish(sub_account(sub), answer.subject, &answer, port) > 0);
    }
}

static void on_forward(Port *port, const Forwarding *forwarding) {
    on_deliver(port, NULL, forwarding->message);
}
static const char *on_objection(Port *port, Slice to, const Message *message, const Port *from) {
    (void)to;
    (void)message;
    return from == port ? "" : NULL;
}
static Slice leaf_cluster(const Port *port) {
    (void)port;
    return LIT("L");
}

static const PortOps client_ops = {.kind = PORT_CLIENT, .deliver = on_deliver};
static const PortOps leaf_ops = {
    .kind = PORT_LEAF, .forward = on_forward, .objection = on_objection, .origin = leaf_cluster};
static const PortOps hub_ops = {
    .kind = PORT_HUB, .forward = on_forward, .objection = on_objection, .origin = leaf_cluster};

static void start_node(Fixture *fixture, unsigned n, size_t accounts) {
    Node *node = &fixture->nodes[n];
    *node = (Node){0};
    assert_int_equal(workers_new(WORKERS, &node->all), OK);
    for (unsigned i = 0; i < WORKERS; i++) {
        Worker *home = node->all[i];
        rand_init(&home->rand, 5 + i + 10 * n);
        node->buses[i] = bus_new(home, account_names, accounts);
        node->clusters[i].home = home;
        node->ports[i] = peer_ports_new(&node->clusters[i], home, &fixture->facts);
        for (unsigned k = 0; k < 2; k++)
            node->clients[i][k].port = (Port){.ops = &client_ops, .home = home};
    }
    node->leaf.port = (Port){.ops = &leaf_ops, .home = home_of(node, 0), .no_echo = true};
}

static Cluster *cluster_of(Node *node, unsigned lane) {
    return &node->clusters[lane % WORKERS];
}

static void set_up_link(Fixture *fixture, unsigned from, unsigned to, unsigned lane) {
    Node *node = &fixture->nodes[from];
    node->peers[to] = (Peer){to, to};
    node->links[to][lane] = (PeerLink){.cluster = cluster_of(node, lane),
                                       .peer = &node->peers[to],
                                       .other = &fixture->nodes[to].links[from][lane],
                                       .lane = lane};
}

static void join(Fixture *fixture, unsigned a, unsigned b) {
    for (unsigned lane = 0; lane < CLUSTER_LANES; lane++) {
        PeerLink *ends[] = {&fixture->nodes[a].links[b][lane], &fixture->nodes[b].links[a][lane]};
        set_up_link(fixture, a, b, lane);
        set_up_link(fixture, b, a, lane);
        for (unsigned i = 0; i < 2; i++)
            ends[i]->cluster->handler.up(ends[i]->cluster->handler.cookie, ends[i]);
    }
}

static void end_link(PeerLink *link) {
    if (link->other == NULL)
        return;
    link->other = NULL;
    link->cluster->handler.down(link->cluster->handler.cookie, link);
    for (size_t i = link->taken; i < link->frames.len; i++)
        shared_unref(link->frames.at[i].owner);
    vec_done(&link->frames);
    buf_done(&link->room);
}

static void part(Fixture *fixture, unsigned a, unsigned b) {
    for (unsigned lane = 0; lane < CLUSTER_LANES; lane++) {
        end_link(&fixture->nodes[a].links[b][lane]);
        end_link(&fixture->nodes[b].links[a][lane]);
    }
}

static bool take_frames(PeerLink *link) {
    bool is_any = link->other && link->taken < link->frames.len;
    while (link->other && link->taken < link->frames.len) {
        const LinkHandler *handler = &link->cluster->handler;
        Frame frame = link->frames.at[link->taken++];
        bool is_owned = frame.body.len >= FRAME_OWNED_BYTES;
        handler->frame(handler->cookie, link, frame.type, frame.body,
                       is_owned ? frame.owner : NULL);
        shared_unref(frame.owner);
    }
    link->frames.len = link->taken = 0;
    assert_false(link->has_failed);
    return is_any;
}

/* Until nothing is on its way. */
static void settle(Fixture *fixture) {
    for (unsigned calm = 0; calm < 4; calm++)
        for (unsigned n = 0; n < SERVERS; n++) {
            Node *node = &fixture->nodes[n];
            for (unsigned i = 0; i < WORKERS; i++)
                worker_turn(node->all[i], false);
            for (unsigned k = 0; k < SERVERS * CLUSTER_LANES; k++)
                if (take_frames(&node->links[k / CLUSTER_LANES][k % CLUSTER_LANES]))
                    calm = 0;
        }
}

static int set_up(void **state) {
    Fixture *fixture = mem_zalloc(sizeof *fixture);
    *state = fixture;
    for (unsigned n = 0; n < SERVERS; n++)
        start_node(fixture, n, ACCOUNTS - 1);
    for (unsigned n = 0; n < SERVERS; n++)
        join(fixture, n, (n + 1) % SERVERS);
    settle(fixture);
    return 0;
}

static void stop_node(Node *node) {
    workers_drain(node->all);
    for (unsigned i = 0; i < WORKERS; i++) {
        peer_ports_free(node->ports[i]);
        bus_free(node->buses[i]);
        for (unsigned k = 0; k < 2; k++)
            buf_done(&node->clients[i][k].log);
    }
    buf_done(&node->leaf.log);
    workers_free(node->all);
}

static int tear_down(void **state) {
    Fixture *fixture = *state;
    for (unsigned n = 0; n < SERVERS; n++)
        part(fixture, n, (n + 1) % SERVERS);
    for (unsigned n = 0; n < SERVERS; n++)
        stop_node(&fixture->nodes[n]);
    mem_free(fixture);
    return 0;
}

/* ---- what users do ---- */

static Client *client_at(Fixture *fixture, unsigned node, unsigned worker, unsigned i) {
    return &fixture->nodes[node].clients[worker][i];
}

static Sub *subscribe_in(Client *client, unsigned account, const char *subject, const char *queue) {
    return sub_add(bus_account(client->port.home->bus, account), &client->port,
                   slice_of_text(subject), slice_of_text(queue), LIT("1"), false);
}

static Sub *subscribe(Client *client, const char *subject, const char *queue) {
    return subscribe_in(client, 0, subject, queue);
}

static size_t publish_in(Client *client, unsigned account, const char *subject, const char *reply,
                         const char *payload) {
    Message message = {.subject = slice_of_text(subject),
                       .reply = slice_of_text(reply),
                       .payload = slice_of_text(payload),
                       .from = &client->port};
    return bus_publish(bus_account(client->port.home->bus, account), message.subject, &message,
                       &client->port);
}

static size_t publish(Client *client, const char *subject, const char *payload) {
    return publish_in(client, 0, subject, "", payload);
}

static void a_message_crosses_once_to_each_server_that_wants_it(void **state) {
    Fixture *fixture = *state;
    Client *here = client_at(fixture, 0, 0, 0);
    for (unsigned worker = 0; worker < WORKERS; worker++) {
        (void)subscribe(client_at(fixture, 1, worker, 0), "a.*", "");
        (void)subscribe(client_at(fixture, 1, worker, 0), "a.>", "");
    }
    settle(fixture);
    unsigned lane = account_lane(account_names[0]);
    const LinkCounts *to_one = &fixture->nodes[0].links[1][lane].counts,
                     *to_other = &fixture->nodes[0].links[2][lane].counts;
    for (unsigned worker = 0; worker < WORKERS; worker++)
        assert_true(publish(client_at(fixture, 0, worker, 1), "a.b", "hello") > 0);
    assert_int_equal(publish(here, "b", "nobody"), 0);
    settle(fixture);
    for (unsigned worker = 0; worker < WORKERS; worker++)
        assert_int_equal(client_at(fixture, 1, worker, 0)->received, 4);
    assert_int_equal(to_one->out_msgs, 2);
    assert_int_equal(to_one->out_bytes, 10);
    assert_int_equal(to_one->subscriptions, 2);
    assert_int_equal(to_other->out_msgs, 0);
    assert_string_equal(buf_text(&client_at(fixture, 1, 0, 0)->log),
                        "a.b  hello;a.b  hello;a.b  hello;a.b  hello;");
}

static void interest_that_went_is_gone_everywhere(void **state) {
    Fixture *fixture = *state;
    Client *client = client_at(fixture, 1, 1, 0);
    Sub *first = subscribe(client, "a", ""), *second = subscribe(client, "a", "");
    Sub *queued = subscribe(client, "a", "q");
    settle(fixture);
    assert_int_equal(publish(client_at(fixture, 2, 0, 0), "a", "1"), 2);
    sub_remove(first);
    sub_remove(queued);
    settle(fixture);
    assert_int_equal(publish(client_at(fixture, 2, 0, 0), "a", "2"), 1);
    sub_remove(second);
    settle(fixture);
    assert_int_equal(publish(client_at(fixture, 2, 0, 0), "a", "3"), 0);
}

/* 1, 2, 3 members at three servers: whoever publishes, each member gets the same share. */
static void members_of_a_group_have_the_same_share_wherever_they_are(void **state) {
    Fixture *fixture = *state;
    for (unsigned n = 0; n < SERVERS; n++)
        for (unsigned i = 0; i <= n; i++)
            (void)subscribe(client_at(fixture, n, i % WORKERS, 0), i % 2 ? "a" : "*", "q");
    settle(fixture);
    for (unsigned from = 0; from < SERVERS; from++) {
        unsigned sum = 0;
        for (unsigned i = 0; i < ROUNDS; i++)
            assert_int_equal(publish(client_at(fixture, from, i % WORKERS, 1), "a", ""), 1);
        settle(fixture);
        for (unsigned n = 0; n < SERVERS; n++) {
            unsigned share = 0;
            for (unsigned worker = 0; worker < WORKERS; worker++) {
                share += client_at(fixture, n, worker, 0)->received;
                client_at(fixture, n, worker, 0)->received = 0;
            }
            sum += share;
            assert_in_range(share, ROUNDS * (n + 1) / 6 * 9 / 10, ROUNDS * (n + 1) / 6 * 11 / 10);
        }
        assert_int_equal(sum, ROUNDS);
    }
}

static void the_inbox_is_known_before_the_request(void **state) {
    Fixture *fixture = *state;
    for (unsigned n = 0; n < SERVERS; n++)
        for (unsigned worker = 0; worker < WORKERS; worker++) {
            Client *server = client_at(fixture, n, worker, 0);
            char subject[16];
            (void)snprintf(subject, sizeof subject, "serve.%u%u", n, worker);
            server->reply = "pong";
            (void)subscribe(server, subject, "");
        }
    settle(fixture);
    for (unsigned i = 0; i < SERVERS * WORKERS * SERVERS * WORKERS; i++) {
        unsigned from = i / (SERVERS * WORKERS), to = i % (SERVERS * WORKERS);
        Client *client = client_at(fixture, from / WORKERS, from % WORKERS, 1);
        char subject[16], inbox[24];
        (void)snprintf(subject, sizeof subject, "serve.%u%u", to / WORKERS, to % WORKERS);
        (void)snprintf(inbox, sizeof inbox, "_INBOX.%u", i);
        client->received = 0;
        Sub *sub = subscribe(client, inbox, "");
        assert_int_equal(publish_in(client, 0, subject, inbox, "ping"), 1);
        settle(fixture);
        assert_int_equal(client->received, 1);
        sub_remove(sub);
    }
}

static void a_server_that_comes_back_hears_of_all_interest(void **state) {
    Fixture *fixture = *state;
    Client *client = client_at(fixture, 1, 0, 0), *other = client_at(fixture, 0, 0, 0);
    enum { SUBJECTS = 10000 }; /* more than are told in one turn */
    char subject[16];
    for (unsigned i = 0; i < SUBJECTS; i++) {
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        (void)subscribe(client, subject, "");
    }
    Sub *gone = subscribe(client, "gone", "q");
    settle(fixture);
    part(fixture, 0, 1);
    assert_int_equal(publish(other, "s.1", ""), 0); /* at once */
    sub_remove(gone);
    settle(fixture);
    join(fixture, 0, 1);
    fixture->nodes[1].links[0][account_lane(LIT("$G"))].is_congested = true;
    settle(fixture);
    assert_int_equal(publish(other, "s.1", ""), 0);
    (void)subscribe(client, "later", "");
    settle(fixture);
    assert_int_equal(publish(other, "later", ""), 1);
    PeerLink *link = &fixture->nodes[1].links[0][account_lane(LIT("$G"))];
    link->is_congested = false;
    link->cluster->handler.drained(link->cluster->handler.cookie, link);
    settle(fixture);
    for (unsigned i = 0; i < SUBJECTS; i++) {
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        assert_int_equal(publish(other, subject, ""), 1);
    }
    assert_int_equal(publish(other, "gone", ""), 0);
}

/* A congested link holds the walk up. The inboxes are of a client, of a queue group and of a
 * leafnode. */
static void a_new_peer_knows_the_inbox_of_a_request_before_all_other_interest(void **state) {
    Fixture *fixture = *state;
    Node *node = &fixture->nodes[1];
    Client *asker = client_at(fixture, 1, 0, 0), *responder = client_at(fixture, 0, 0, 0);
    responder->reply = "yes";
    (void)subscribe(responder, "help", "");
    (void)subscribe(asker, "inbox.*", "");
    (void)subscribe(asker, "shared", "q");
    (void)subscribe(&node->leaf, "far", "");
    part(fixture, 0, 1);
    settle(fixture);
    join(fixture, 0, 1);
    node->links[0][account_lane(LIT("$G"))].is_congested = true;
    settle(fixture);
    assert_int_equal(publish_in(asker, 0, "help", "inbox.1", ""), 1);
    assert_int_equal(publish_in(asker, 0, "help", "shared", ""), 1);
    assert_int_equal(publish_in(asker, 0, "help", "far", ""), 1);
    settle(fixture);
    assert_int_equal(asker->received, 2);
    assert_int_equal(node->leaf.received, 1);
}

static uint64_t work; /* subscriptions that the ports of peers were shown */

typedef struct Counting {
    void (*each)(void *cookie, Sub *sub);
    void *cookie;
} Counting;

static void count_sub(void *cookie, Sub *sub) {
    const Counting *to = cookie;
    work++;
    to->each(to->cookie, sub);
}

WRAP(void, account_each_sub, Account *account, void (*each)(void *, Sub *), void *cookie) {
    __real_account_each_sub(account, count_sub, &(Counting){each, cookie});
}

WRAP(bool, account_each_sub_part, Account *account, uint32_t *at, void (*each)(void *, Sub *),
     void *cookie) {
    return __real_account_each_sub_part(account, at, count_sub, &(Counting){each, cookie});
}

static uint64_t subs_on(const Worker *worker) {
    BusStats stats;
    bus_stats(worker->bus, &stats);
    return stats.subscriptions;
}

static void much_interest_is_told_and_removed_in_steps(void **state) {
    enum { SUBJECTS = 30000, MOST_PER_TURN = 3000 };
    Fixture *fixture = *state;
    Node *node = &fixture->nodes[0];
    Worker *home = home_of(node, 0);
    Client *client = client_at(fixture, 1, home->index, 0);
    char subject[16];
    for (unsigned i = 0; i < SUBJECTS; i++) {
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        (void)subscribe(client, subject, "");
    }
    settle(fixture);
    work = 0;
    part(fixture, 0, 1);
    for (uint64_t before; (before = subs_on(home)) > 0; work = 0) {
        assert_in_range(work, 0, MOST_PER_TURN);
        for (unsigned i = 0; i < WORKERS; i++)
            worker_turn(node->all[i], false);
        assert_in_range(work + before - subs_on(home), 0, MOST_PER_TURN);
    }
    settle(fixture);
    join(fixture, 0, 1);
    work = 0;
    (void)take_frames(&fixture->nodes[1].links[0][account_lane(LIT("$G"))]);
    assert_in_range(work, 1, MOST_PER_TURN);
    settle(fixture);
    assert_int_equal(subs_on(home), SUBJECTS);
}

/* Until then it would take its share of each queue group. */
static void little_interest_goes_at_once_though_a_worker_is_behind(void **state) {
    Fixture *fixture = *state;
    Worker *home = home_of(&fixture->nodes[0], 0);
    (void)subscribe(client_at(fixture, 1, 0, 0), "work", "q");
    (void)subscribe(client_at(fixture, 0, !home->index, 0), "flood", "");
    settle(fixture);
    while (!bus_has_worker_behind(home->bus))
        assert_int_equal(publish(client_at(fixture, 0, home->index, 0), "flood", ""), 1);
    part(fixture, 0, 1);
    worker_turn(home, false);
    assert_int_equal(subs_on(home), 0);
}

/* The subscriptions of other servers lie on the account's home, beside those that leave. */
static void other_servers_get_the_share_of_members_that_leave(void **state) {
    enum { MESSAGES = 100 };
    Fixture *fixture = *state;
    unsigned home = home_of(&fixture->nodes[0], 0)->index;
    Client *leaving = client_at(fixture, 0, home, 0), *stays = client_at(fixture, 1, 0, 0);
    (void)subscribe(leaving, "work", "q");
    (void)subscribe(stays, "work", "q");
    port_begin_leaving(&leaving->port);
    settle(fixture);
    for (unsigned i = 0; i < MESSAGES; i++)
        (void)publish(client_at(fixture, 0, i % WORKERS, 1), "work", "");
    settle(fixture);
    assert_int_equal(stays->received, MESSAGES);
}

/* Publishes from server 0 before it can know that the member has left. */
static void publish_past_member(Fixture *fixture, Client *leaving, unsigned messages) {
    Sub *sub = subscribe(leaving, "work", "q");
    settle(fixture);
    for (unsigned i = 0; i < messages; i++)
        (void)publish(client_at(fixture, 0, i % WORKERS, 1), "work", "");
    sub_remove(sub);
    settle(fixture);
}

static void what_is_on_its_way_to_a_member_that_left_goes_to_another(void **state) {
    enum { MESSAGES = 100 };
    Fixture *fixture = *state;
    for (unsigned at = 0; at < SERVERS * WORKERS; at++)
        (void)subscribe(client_at(fixture, at / WORKERS, at % WORKERS, 1), "work", "");
    for (unsigned i = 0; i < SERVERS * WORKERS * SERVERS * WORKERS; i++) {
        unsigned left = i / (SERVERS * WORKERS), kept = i % (SERVERS * WORKERS);
        Client *leaving = client_at(fixture, left / WORKERS, left % WORKERS, 0);
        Client *stays = client_at(fixture, kept / WORKERS, kept % WORKERS, 0);
        if (leaving == stays)
            continue;
        Sub *sub = subscribe(stays, "*", "q");
        publish_past_member(fixture, leaving, MESSAGES);
        assert_int_equal(leaving->received + stays->received, MESSAGES);
        leaving->received = stays->received = 0;
        for (unsigned at = 0; at < SERVERS * WORKERS; at++) {
            Client *plain = client_at(fixture, at / WORKERS, at % WORKERS, 1);
            assert_int_equal(plain->received, MESSAGES);
            plain->received = 0;
        }
        sub_remove(sub);
    }
}

static void nothing_is_rerouted_to_a_client_without_echo(void **state) {
    enum { MESSAGES = 100 };
    Fixture *fixture = *state;
    Client *leaving = client_at(fixture, 1, 0, 0), *stays = client_at(fixture, 2, 0, 0);
    (void)subscribe(stays, "work", "q");
    stays->port.no_echo = true;
    publish_past_member(fixture, leaving, MESSAGES);
    assert_in_range(stays->received, 1, MESSAGES - 1);
}

static bool is_stream_congested;

static bool on_is_congested(Port *port) {
    return is_stream_congested;
}

static const PortOps stream_ops = {
    .kind = PORT_STREAM, .deliver = on_deliver, .is_congested = on_is_congested};

static Sub *lead(Fixture *fixture, unsigned node, unsigned worker, const char *subject) {
    Client *stream = client_at(fixture, node, worker, 1);
    stream->port.ops = &stream_ops;
    is_stream_congested = false;
    Sub *sub = subscribe(stream, subject, "");
    sub_set_of_stream(sub, true);
    return sub;
}

/* A bit for each server whose workers all miss a stream for that subject. */
static unsigned missed_by(Fixture *fixture, const char *literal) {
    unsigned servers = 0;
    settle(fixture);
    for (unsigned n = 0; n < SERVERS; n++) {
        unsigned count = 0;
        for (unsigned i = 0; i < WORKERS; i++)
            count += stream_interest_is_missing(account_on(&fixture->nodes[n], i, 0),
                                                slice_of_text(literal));
        assert_true(count == 0 || count == WORKERS);
        servers |= (count ? 1u : 0) << n;
    }
    return servers;
}

static void no_other_subscriber_hides_that_a_stream_has_left(void **state) {
    Fixture *fixture = *state;
    for (unsigned n = 0; n < SERVERS; n++) {
        (void)subscribe(client_at(fixture, n, 0, 0), "orders.>", "");
        (void)subscribe(client_at(fixture, n, 1, 0), ">", "");
    }
    for (unsigned i = 0; i < SERVERS * WORKERS; i++) {
        Sub *sub = lead(fixture, i / WORKERS, i % WORKERS, "orders.>");
        assert_int_equal(missed_by(fixture, "orders.1"), 0);
        assert_false(stream_interest_has_gaps(account_on(&fixture->nodes[0], 0, 0)));
        sub_remove(sub);
        assert_int_equal(missed_by(fixture, "orders.1"), 7);
        assert_int_equal(missed_by(fixture, "other"), 0);
    }
}

static void a_lost_link_leaves_a_gap_until_it_is_back(void **state) {
    Fixture *fixture = *state;
    (void)lead(fixture, 1, 1, "orders.>");
    for (unsigned round = 0; round < 2; round++) {
        assert_int_equal(missed_by(fixture, "orders.1"), 0);
        part(fixture, 0, 1);
        assert_int_equal(missed_by(fixture, "orders.1"), 1);
        join(fixture, 0, 1);
    }
}

static void a_successor_or_new_subjects_leave_no_gap(void **state) {
    Fixture *fixture = *state;
    Sub *first = lead(fixture, 0, 0, "orders.>"), *second = lead(fixture, 1, 1, "orders.>");
    settle(fixture);
    sub_remove(first);
    assert_int_equal(missed_by(fixture, "orders.1"), 0);
    (void)lead(fixture, 1, 1, "orders.*");
    sub_remove(second);
    assert_int_equal(missed_by(fixture, "orders.1"), 0);
    assert_int_equal(missed_by(fixture, "orders.1.paid"), 7);
    for (unsigned i = 0; i < WORKERS; i++)
        stream_interest_end_gaps(account_on(&fixture->nodes[2], i, 0), LIT("orders.1.paid"));
    assert_int_equal(missed_by(fixture, "orders.1.paid"), 3);
}

static Client *congested_stream(Fixture *fixture, unsigned worker) {
    Client *stream = client_at(fixture, 1, worker, 1);
    stream->port.ops = &stream_ops;
    is_stream_congested = true;
    return stream;
}

static bool must_wait(const Client *client, const char *subject) {
    return bus_is_stream_congested(bus_account(client->port.home->bus, 0), slice_of_text(subject));
}

/* Returns false when it never has to wait. */
static bool publish_until_paused(Fixture *fixture, Client *client, unsigned subjects) {
    char subject[16];
    for (unsigned i = 0; i < 20000; i++) {
        (void)snprintf(subject, sizeof subject, "s.%u", i % subjects);
        if (must_wait(client, subject))
            return true;
        (void)publish(client, subject, "");
        if (i % 100 == 0)
            settle(fixture);
    }
    return false;
}

static void publishers_wait_for_a_stream_on_another_server(void **state) {
    Fixture *fixture = *state;
    for (unsigned way = 0; way < 2 * WORKERS * WORKERS; way++) {
        Client *client = client_at(fixture, 0, way % WORKERS, 0);
        Client *stream = congested_stream(fixture, way / WORKERS % WORKERS);
        bool has_one_subject = way < WORKERS * WORKERS;
        Sub *sub = subscribe(stream, "s.*", "");
        Sub *other = subscribe(client_at(fixture, 1, 0, 0), ">", "");
        settle(fixture);
        assert_true(publish_until_paused(fixture, client, has_one_subject ? 1 : UINT32_MAX));
        settle(fixture);
        assert_false(has_one_subject && must_wait(client, "other"));
        is_stream_congested = false;
        bus_port_drained(&stream->port);
        settle(fixture);
        assert_false(must_wait(client, "s.0") || must_wait(client, "s.99999"));
        sub_remove(sub);
        sub_remove(other);
    }
}

static void nobody_waits_for_a_server_that_is_gone(void **state) {
    Fixture *fixture = *state;
    Client *client = client_at(fixture, 0, 1, 0);
    (void)subscribe(congested_stream(fixture, 0), "s.*", "");
    settle(fixture);
    assert_true(publish_until_paused(fixture, client, 1));
    part(fixture, 0, 1);
    settle(fixture);
    assert_false(must_wait(client, "s.0"));
}

static void accounts_are_apart_and_may_come_later(void **state) {
    Fixture *fixture = *state;
    Client *client = client_at(fixture, 0, 1, 0);
    for (unsigned account = 0; account < ACCOUNTS - 1; account++)
        (void)subscribe_in(client_at(fixture, 1, 0, 0), account, "a", "");
    settle(fixture);
    for (unsigned account = 0; account < ACCOUNTS - 1; account++)
        assert_int_equal(publish_in(client, account, "a", "", "x"), 1);
    settle(fixture);
    assert_int_equal(client_at(fixture, 1, 0, 0)->received, ACCOUNTS - 1);
    const unsigned order[] = {1, 2, 0};
    for (unsigned i = 0; i < SERVERS; i++) {
        Node *node = &fixture->nodes[order[i]];
        for (unsigned worker = 0; worker < WORKERS; worker++) {
            bus_add_account(node->buses[worker], account_names[ACCOUNTS - 1]);
            peer_ports_add_accounts(node->ports[worker]);
        }
        if (i == 0)
            (void)subscribe_in(client_at(fixture, 1, 0, 0), ACCOUNTS - 1, "a", "");
        settle(fixture);
    }
    assert_int_equal(publish_in(client, ACCOUNTS - 1, "a", "", "x"), 1);
    assert_int_equal(publish_in(client_at(fixture, 2, 0, 0), ACCOUNTS - 1, "a", "", "x"), 1);
}

static void a_large_payload_and_headers_arrive_whole(void **state) {
    Fixture *fixture = *state;
    Client *client = client_at(fixture, 2, 1, 0);
    Buf payload = {0}, want = {0};
    MessageCopy copy = {0};
    for (unsigned i = 0; i < 100000; i++)
        buf_append_char(&payload, (char)('a' + i % 26));
    (void)subscribe(client, "a", "");
    settle(fixture);
    Message message = {.subject = LIT("a"),
                       .reply = LIT("r"),
                       .headers = LIT("NATS/1.0\r\nA: b\r\n\r\n"),
                       .payload = buf_slice(&payload),
                       .copy = &copy};
    (void)bus_publish(account_on(&fixture->nodes[0], 0, 0), message.subject, &message, NULL);
    shared_unref(copy.owner);
    settle(fixture);
    buf_printf(&want, "a r NATS/1.0\r\nA: b\r\n\r\n%s;", buf_text(&payload));
    assert_string_equal(buf_text(&client->log), buf_text(&want));
    buf_done(&payload);
    buf_done(&want);
}

/* Leafnodes of one cluster at two servers: each message reaches each of them once. */
static void leafnodes_get_a_message_once(void **state) {
    Fixture *fixture = *state;
    Client *leafs[] = {&fixture->nodes[0].leaf, &fixture->nodes[1].leaf};
    Client *client = client_at(fixture, 2, 0, 0);
    for (unsigned i = 0; i < 2; i++)
        (void)subscribe(leafs[i], "a", "");
    settle(fixture);
    assert_int_equal(publish(client, "a", ""), 2);
    settle(fixture);
    assert_int_equal(leafs[0]->received, 1);
    assert_int_equal(leafs[1]->received, 1);
    (void)subscribe(client, "a", ""); /* only this one gets what a leafnode sends */
    settle(fixture);
    Message message = {.subject = LIT("a"), .from = &leafs[0]->port};
    (void)bus_publish_directed(bus_account(leafs[0]->port.home->bus, 0), message.subject, &message,
                               &leafs[0]->port, NULL, 0);
    settle(fixture);
    assert_int_equal(client->received, 1);
    assert_int_equal(leafs[0]->received + leafs[1]->received, 2);
}

static void what_a_hub_wants_and_sends_stays_on_the_server_that_it_talks_to(void **state) {
    Fixture *fixture = *state;
    Client *hub = &fixture->nodes[0].leaf;
    hub->port.ops = &hub_ops;
    (void)subscribe(hub, "a", "");
    (void)subscribe(client_at(fixture, 1, 0, 0), "b", "");
    settle(fixture);
    assert_int_equal(publish(client_at(fixture, 1, 0, 0), "a", ""), 0);
    Message message = {.subject = LIT("b"), .from = &hub->port};
    (void)bus_publish_directed(bus_account(hub->port.home->bus, 0), message.subject, &message,
                               &hub->port, NULL, 0);
    settle(fixture);
    assert_int_equal(client_at(fixture, 1, 0, 0)->received, 0);
}

/* ---- any sequence of changes ---- */

enum { MODEL_SUBS = 40, MODEL_STEPS = 600, QUEUES = 3 };

typedef struct ModelSub {
    Sub *sub;
    unsigned server, queue; /* 0: plain */
    uint64_t delivered;     /* before */
} ModelSub;

typedef struct Model {
    ModelSub subs[MODEL_SUBS];
    bool is_parted[SERVERS]; /* n and the next one */
} Model;

static const char *const queue_names[QUEUES] = {"", "q", "workers"};

static bool is_joined(const Model *model, unsigned a, unsigned b) {
    return a == b || !model->is_parted[(a + 1) % SERVERS == b ? a : b];
}

static void change(Fixture *fixture, Model *model, Rand *rand) {
    static const char *const subjects[] = {"a.b", "a.*", "a.>", ">", "c", "*"};
    ModelSub *at = &model->subs[rand_below(rand, MODEL_SUBS)];
    if (rand_below(rand, 12) == 0) {
        unsigned n = (unsigned)rand_below(rand, SERVERS), next = (n + 1) % SERVERS;
        model->is_parted[n] = !model->is_parted[n];
        (model->is_parted[n] ? part : join)(fixture, n, next);
    } else if (at->sub) {
        sub_remove(at->sub);
        at->sub = NULL;
    } else {
        at->server = (unsigned)rand_below(rand, SERVERS);
        at->queue = (unsigned)rand_below(rand, QUEUES);
        at->sub = subscribe(client_at(fixture, at->server, (unsigned)rand_below(rand, WORKERS), 0),
                            subjects[rand_below(rand, sizeof subjects / sizeof subjects[0])],
                            queue_names[at->queue]);
    }
}

/* Each plain subscription has it, and one member of each group, as far as there are links. */
static void check_publish(Fixture *fixture, Model *model, Rand *rand) {
    unsigned from = (unsigned)rand_below(rand, SERVERS), members[QUEUES] = {0}, got[QUEUES] = {0};
    const char *subject = rand_below(rand, 2) ? "a.b" : "c";
    for (size_t i = 0; i < MODEL_SUBS; i++)
        if (model->subs[i].sub)
            model->subs[i].delivered = model->subs[i].sub->delivered;
    (void)publish(client_at(fixture, from, (unsigned)rand_below(rand, WORKERS), 1), subject, "");
    settle(fixture);
    for (size_t i = 0; i < MODEL_SUBS; i++) {
        const ModelSub *at = &model->subs[i];
        if (!at->sub)
            continue;
        uint64_t count = at->sub->delivered - at->delivered;
        bool may_have = is_joined(model, from, at->server) &&
                        subject_matches(sub_subject(at->sub), slice_of_text(subject));
        assert_true(may_have ? count <= 1 : count == 0);
        assert_true(at->queue > 0 || count == may_have);
        members[at->queue] += may_have;
        got[at->queue] += (unsigned)count;
    }
    for (unsigned queue = 1; queue < QUEUES; queue++)
        assert_int_equal(got[queue], members[queue] > 0);
}

static void any_sequence_of_changes_delivers_as_the_links_allow(void **state) {
    Fixture *fixture = *state;
    Model model = {0};
    Rand rand;
    rand_init(&rand, 11);
    for (unsigned step = 0; step < MODEL_STEPS; step++) {
        for (uint64_t changes = 1 + rand_below(&rand, 4); changes > 0; changes--)
            change(fixture, &model, &rand);
        settle(fixture);
        check_publish(fixture, &model, &rand);
    }
    for (unsigned n = 0; n < SERVERS; n++)
        if (model.is_parted[n])
            join(fixture, n, (n + 1) % SERVERS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_message_crosses_once_to_each_server_that_wants_it),
        TEST(interest_that_went_is_gone_everywhere),
        TEST(members_of_a_group_have_the_same_share_wherever_they_are),
        TEST(the_inbox_is_known_before_the_request),
        TEST(a_server_that_comes_back_hears_of_all_interest),
        TEST(a_new_peer_knows_the_inbox_of_a_request_before_all_other_interest),
        TEST(much_interest_is_told_and_removed_in_steps),
        TEST(little_interest_goes_at_once_though_a_worker_is_behind),
        TEST(other_servers_get_the_share_of_members_that_leave),
        TEST(what_is_on_its_way_to_a_member_that_left_goes_to_another),
        TEST(nothing_is_rerouted_to_a_client_without_echo),
        TEST(no_other_subscriber_hides_that_a_stream_has_left),
        TEST(a_lost_link_leaves_a_gap_until_it_is_back),
        TEST(a_successor_or_new_subjects_leave_no_gap),
        TEST(publishers_wait_for_a_stream_on_another_server),
        TEST(nobody_waits_for_a_server_that_is_gone),
        TEST(accounts_are_apart_and_may_come_later),
        TEST(a_large_payload_and_headers_arrive_whole),
        TEST(leafnodes_get_a_message_once),
        TEST(any_sequence_of_changes_delivers_as_the_links_allow),
        TEST(what_a_hub_wants_and_sends_stays_on_the_server_that_it_talks_to),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
