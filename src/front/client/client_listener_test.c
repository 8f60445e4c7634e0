/* The listener as its clients see it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "base/mem.h"
#include "bus/bus.h"
#include "front/client/listener_rig.h"
#include "io/clock.h"

#define CONNECT_QUIET "CONNECT {\"verbose\":false,\"pedantic\":false,\"headers\":true,"
#define CONNECT_PLAIN "CONNECT {\"verbose\":false,\"pedantic\":false}\r\n"

static Peer *plain_peer(ListenerRig *rig) {
    Peer *peer = peer_open(rig, NULL);
    peer_send(peer, CONNECT_QUIET "\"no_responders\":true}\r\n");
    peer_expect_before_pong(peer, "");
    return peer;
}

static void info_comes_first_and_again_after_the_first_ping(void **state) {
    (void)state;
    ListenerRig rig;
    Buf info = {0};
    rig_prepare(&rig);
    rig.options.jetstream = true;
    rig_open(&rig);
    Peer *peer = peer_open(&rig, &info);
    assert_string_equal(buf_text(&info),
                        "INFO {\"server_id\":\"ID\",\"server_name\":\"name\",\"version\":"
                        "\"2.15.1\",\"proto\":1,\"go\":\"go1.24\",\"host\":\"127.0.0.1\",\"port\":"
                        "4222,\"headers\":true,\"max_payload\":1048576,\"jetstream\":true,"
                        "\"client_id\":1,\"client_ip\":\"127.0.0.1\",\"api_lvl\":5} \r\n");
    peer_send(peer, CONNECT_QUIET "\"protocol\":1}\r\nPING\r\n");
    peer_expect(peer, "PONG\r\nINFO {\"server_id\":\"ID\",\"server_name\":\"name\",\"version\":"
                      "\"2.15.1\",\"proto\":1,\"go\":\"go1.24\",\"host\":\"127.0.0.1\",\"port\":"
                      "4222,\"headers\":true,\"max_payload\":1048576,\"jetstream\":true,"
                      "\"client_id\":1,\"client_ip\":\"127.0.0.1\",\"connect_info\":true,"
                      "\"remote_account\":\"$G\",\"api_lvl\":5} \r\n");
    peer_expect_before_pong(peer, "");
    peer_close(peer);
    buf_done(&info);
    rig_close(&rig);
}

static void every_refusal_has_its_words(void **state) {
    (void)state;
    static const struct {
        const char *send, *want;
    } cases[] = {
        {"FOO\r\n", "-ERR 'Unknown Protocol Operation'\r\n"},
        {" PING\r\n", "-ERR 'Unknown Protocol Operation'\r\n"},
        {"PUB a 1\r\nxx", "-ERR 'Unknown Protocol Operation'\r\n"},
        {"PING\r\nFOO\r\n", "PONG\r\n-ERR 'Unknown Protocol Operation'\r\n"},
        {"PUB a\r\n", ""},
        {"PUB a x\r\n", ""},
        {"SUB a\r\n", ""},
        {"UNSUB a b c\r\n", ""},
        {"HPUB a 5 2\r\n", ""},
        {"HPUB a 0 0\r\n\r\n", ""},
        {"-ERR 'why'\r\n", ""},
        {"CONNECT {\r\n", ""},
        {"CONNECT {\"verbose\":\"x\"}\r\n", ""},
        {"CONNECT \r\n", ""},
        {"CONNECT {\"protocol\":3}\r\n", "-ERR 'invalid client protocol'\r\n"},
        {"CONNECT {\"no_responders\":true}\r\n",
         "-ERR 'no responders requires headers support'\r\n"},
        {"CONNECT {\"account\":\"A\"}\r\n", "-ERR 'Authorization Violation'\r\n"},
        {"PUB a 1001\r\n", "-ERR 'Maximum Payload Violation'\r\n"},
        {"PUB aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
         "-ERR 'maximum control line exceeded'\r\n"},
    };
    ListenerRig rig;
    rig_prepare(&rig);
    rig.options.max_payload = 1000;
    rig.options.max_control_line = 100;
    rig_open(&rig);
    Peer *bystander = plain_peer(&rig);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Peer *peer = peer_open(&rig, NULL);
        peer_send(peer, cases[i].send);
        peer_expect_end(peer, cases[i].want);
        peer_close(peer);
        peer_expect_before_pong(bystander, "");
    }
    peer_close(bystander);
    rig_close(&rig);
}

static void refusals_that_keep_the_connection(void **state) {
    (void)state;
    static const struct {
        const char *send, *want;
    } cases[] = {
        {"SUB a..b 1\r\n", "-ERR 'Invalid Subject'\r\n"},
        {"SUB a 1\r\n", "+OK\r\n"},
        {"SUB a 1\r\n", "+OK\r\n"}, /* a live sid: ignored */
        {"SUB a.b.c.d 9\r\n",
         "-ERR 'Permissions Violation for Subscription to \"a.b.c.d\", too many tokens'\r\n"},
        {"SUB b 2\r\n", "+OK\r\n"},
        {"SUB c 3\r\n", "-ERR 'maximum subscriptions exceeded'\r\n"},
        {"UNSUB 99\r\n", "+OK\r\n"},
        {"UNSUB 2\r\n", "+OK\r\n"},
        {"PUB x..y 1\r\nx\r\n", "-ERR 'Invalid Publish Subject'\r\n+OK\r\n"},
        {"PUB a.* 1\r\nx\r\n", "-ERR 'Invalid Publish Subject'\r\n+OK\r\n"},
        {"PUB a _R_.x 1\r\nx\r\n",
         "-ERR 'Permissions Violation for Publish with Reply of \"_R_.x\"'\r\n"},
        {"PUB a 1\r\nx\r\n", "+OK\r\nMSG a 1 1\r\nx\r\n"},
        {"+OK\r\nINFO {}\r\n", ""},
        {"pInG \r\nPiNg\n", "PONG\r\nPONG\r\n"},
    };
    ListenerRig rig;
    rig_prepare(&rig);
    rig.options.max_subs = 2;
    rig.options.max_sub_tokens = 3;
    rig_open(&rig);
    Peer *peer = peer_open(&rig, NULL); /* verbose and pedantic without CONNECT */
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        peer_send(peer, cases[i].send);
        peer_expect_before_pong(peer, cases[i].want);
    }
    peer_close(peer);
    rig_close(&rig);
}

static void messages_go_where_they_are_wanted(void **state) {
    (void)state;
    ListenerRig rig;
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *a = plain_peer(&rig), *b = plain_peer(&rig), *old = peer_open(&rig, NULL);
    peer_send(old, CONNECT_PLAIN "SUB x.> 7\r\n");
    peer_send(a, "SUB x.* 1\r\n");
    peer_expect_before_pong(a, "");
    peer_expect_before_pong(old, "");
    peer_send(b, "PUB x.y re.ply 5\r\nhello\r\n");
    peer_expect(a, "MSG x.y 1 re.ply 5\r\nhello\r\n");
    peer_expect(old, "MSG x.y 7 re.ply 5\r\nhello\r\n");
    peer_send(b, "HPUB x.y 17 19\r\nNATS/1.0\r\nA:b\r\n\r\nhi\r\n");
    peer_expect(a, "HMSG x.y 1 17 19\r\nNATS/1.0\r\nA:b\r\n\r\nhi\r\n");
    peer_expect(old, "MSG x.y 7 2\r\nhi\r\n"); /* knows no headers */
    peer_send(b, "HPUB x.y 0 2\r\nhi\r\n");
    peer_expect(old, "MSG x.y 7 2\r\nhi\r\n");
    peer_expect(a, "MSG x.y 1 2\r\nhi\r\n");
    peer_close(a);
    peer_close(b);
    peer_close(old);
    rig_close(&rig);
}

/* Equal sids get the same text, made once: each must see its own all the same. */
static void many_receivers_get_it_in_their_own_words(void **state) {
    (void)state;
    enum { PEERS = 12 };
    static const char *const sids[] = {"1", "5", "21", "1"}; /* the first three end alike */
    ListenerRig rig;
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *sender = plain_peer(&rig), *peers[PEERS];
    for (int i = 0; i < PEERS; i++) {
        peers[i] = peer_open(&rig, NULL);
        char text[200];
        (void)snprintf(text, sizeof text, "%sSUB many %s\r\n%s",
                       i % 5 == 4 ? CONNECT_PLAIN : CONNECT_QUIET "\"echo\":true}\r\n", sids[i % 4],
                       i == 8 ? "UNSUB 1 2\r\n" : "");
        peer_send(peers[i], text);
        peer_expect_before_pong(peers[i], "");
    }
    peer_send(sender,
              "PUB many 5\r\nfirst\r\nHPUB many re.ply 18 24\r\nNATS/1.0\r\nA: b\r\n\r\nsecond"
              "\r\nPUB many 0\r\n\r\n");
    for (int i = 0; i < PEERS; i++) {
        const char *sid = sids[i % 4];
        char want[300], last[40];
        (void)snprintf(last, sizeof last, "MSG many %s 0\r\n\r\n", sid);
        (void)snprintf(want, sizeof want,
                       i % 5 == 4 ? "MSG many %s 5\r\nfirst\r\nMSG many %s re.ply 6\r\nsecond\r\n%s"
                                  : "MSG many %s 5\r\nfirst\r\nHMSG many %s re.ply 18 24\r\n"
                                    "NATS/1.0\r\nA: b\r\n\r\nsecond\r\n%s",
                       sid, sid, i == 8 ? "" : last);
        peer_expect(peers[i], want);
        peer_expect_before_pong(peers[i], "");
        peer_close(peers[i]);
    }
    peer_close(sender);
    rig_close(&rig);
}

static void queue_groups_get_each_message_once(void **state) {
    (void)state;
    ListenerRig rig;
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *a = plain_peer(&rig), *b = plain_peer(&rig), *c = plain_peer(&rig);
    peer_send(a, "SUB q.* workers 1\r\n");
    peer_send(b, "SUB q.x workers 1\r\n");
    peer_expect_before_pong(a, "");
    peer_expect_before_pong(b, "");
    for (int i = 0; i < 200; i++)
        peer_send(c, "PUB q.x 1\r\nx\r\n");
    peer_expect_before_pong(c, "");
    const size_t each = strlen("MSG q.x 1 1\r\nx\r\n");
    RIG_UNTIL(&rig, (peer_pump(a), peer_pump(b), a->got.len + b->got.len >= 200 * each));
    assert_int_equal(a->got.len + b->got.len, 200 * each);
    assert_true(a->got.len > 0);
    assert_true(b->got.len > 0);
    peer_close(a);
    peer_close(b);
    peer_close(c);
    rig_close(&rig);
}

static void append_session(Buf *out) {
    buf_append_lit(out, CONNECT_QUIET "\"no_responders\":true}\r\nSUB in.> 1\r\nSUB r.* 2\r\n"
                                      "SUB big 3\r\n");
    for (int i = 0; i < 300; i++) {
        buf_printf(out, "PUB in.%d 3\r\nabc\r\npub\tin.x  r.1 \t 0\r\n\r\n", i);
        buf_append_lit(out, "HPUB in.h 12 14\r\nNATS/1.0\r\n\r\nok\r\n");
        if (i % 50 == 0)
            buf_append_lit(out, "PUB none r.x 0\r\n\r\nPING\r\nUNSUB 99\r\n");
    }
    buf_append_lit(out, "PUB big 20000\r\n");
    for (int i = 0; i < 20000; i++)
        buf_append_char(out, (char)('a' + i % 26));
    buf_append_lit(out, "\r\nPUB in.last 0\r\n\r\nPING\r\n");
}

static void pieces_of_any_size_give_the_same(void **state) {
    (void)state;
    static const size_t steps[] = {65536, 1, 7, 1000};
    ListenerRig rig;
    Buf session = {0}, first = {0};
    rig_prepare(&rig);
    rig_open(&rig);
    append_session(&session);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        Peer *peer = peer_open(&rig, NULL);
        peer_send_bytes(peer, buf_slice(&session), steps[i]);
        RIG_UNTIL(&rig, (peer_pump(peer), slice_ends_with(buf_slice(&peer->got),
                                                          LIT("MSG in.last 1 0\r\n\r\nPONG\r\n"))));
        if (i == 0)
            buf_append(&first, buf_slice(&peer->got));
        assert_true(slice_equal(buf_slice(&first), buf_slice(&peer->got)));
        peer_close(peer);
    }
    assert_true(first.len > 20000 + 900 * 10);
    buf_done(&first);
    buf_done(&session);
    rig_close(&rig);
}

static void large_payloads_reach_all_workers_unharmed(void **state) {
    (void)state;
    enum { SIZE = 700000 };
    ListenerRig rig;
    Buf message = {0}, want = {0};
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *peers[4], *from = plain_peer(&rig);
    for (int i = 0; i < 4; i++) {
        peers[i] = plain_peer(&rig);
        peer_send(peers[i], "SUB big 1\r\n");
        peer_expect_before_pong(peers[i], "");
    }
    buf_printf(&message, "HPUB big 12 %d\r\nNATS/1.0\r\n\r\n", SIZE + 12);
    buf_printf(&want, "HMSG big 1 12 %d\r\nNATS/1.0\r\n\r\n", SIZE + 12);
    for (int i = 0; i < SIZE; i++) {
        buf_append_char(&message, (char)(i * 7 >> 3));
        buf_append_char(&want, (char)(i * 7 >> 3));
    }
    buf_append_lit(&message, "\r\n");
    buf_append_lit(&want, "\r\n");
    peer_send_bytes(from, buf_slice(&message), 100000);
    for (int i = 0; i < 4; i++) {
        RIG_UNTIL(&rig, (peer_pump(peers[i]), peers[i]->got.len >= want.len));
        assert_true(slice_equal(buf_slice(&peers[i]->got), buf_slice(&want)));
        peer_close(peers[i]);
    }
    peer_close(from);
    buf_done(&message);
    buf_done(&want);
    rig_close(&rig);
}

static void unsub_counts_since_the_subscription(void **state) {
    (void)state;
    ListenerRig rig;
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *peer = plain_peer(&rig);
    peer_send(peer, "SUB a 1\r\nUNSUB 1 2\r\nPUB a 1\r\n1\r\nPUB a 1\r\n2\r\nPUB a 1\r\n3\r\n");
    peer_expect_before_pong(peer, "MSG a 1 1\r\n1\r\nMSG a 1 1\r\n2\r\n");
    peer_send(peer, "SUB a 1\r\nPUB a 1\r\n1\r\nPUB a 1\r\n2\r\nUNSUB 1 2\r\nPUB a 1\r\n3\r\n");
    peer_expect_before_pong(peer, "MSG a 1 1\r\n1\r\nMSG a 1 1\r\n2\r\n");
    peer_send(peer, "SUB a 1\r\nUNSUB 1 x\r\nPUB a 1\r\n1\r\n");
    peer_expect_before_pong(peer, "");
    assert_int_equal(rig_stats(&rig).subscriptions, 0);
    peer_close(peer);
    rig_close(&rig);
}

static void requesters_learn_that_nobody_answers(void **state) {
    (void)state;
    static const char *const unanswered = "HMSG _I.a 1 36 36\r\nNATS/1.0 503\r\nNats-Subject: "
                                          "help\r\n\r\n\r\n";
    ListenerRig rig;
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *peer = plain_peer(&rig);
    peer_send(peer, "PUB help _I.a 0\r\n\r\n"); /* nowhere to tell it */
    peer_expect_before_pong(peer, "");
    peer_send(peer, "SUB _I.* q 5\r\nPUB help _I.a 0\r\n\r\nUNSUB 5\r\n");
    peer_expect_before_pong(peer, "");
    peer_send(peer, "SUB _I.* 1\r\nPUB help _I.a 0\r\n\r\n");
    peer_expect_before_pong(peer, unanswered);
    peer_send(peer, "SUB help 2\r\nPUB help _I.a 0\r\n\r\n");
    peer_expect_before_pong(peer, "MSG help 2 _I.a 0\r\n\r\n");

    /* Without echo, their own subscription is nobody. */
    peer_send(peer, CONNECT_QUIET "\"no_responders\":true,\"echo\":false}\r\n"
                                  "SUB _I.* 1\r\nSUB help 2\r\nPUB help _I.a 0\r\n\r\n");
    peer_expect_before_pong(peer, unanswered);
    peer_close(peer);
    rig_close(&rig);
}

static void a_second_connect_drops_subscriptions(void **state) {
    (void)state;
    ListenerRig rig;
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *early = peer_open(&rig, NULL); /* the first one does not */
    peer_send(early, "SUB a 1\r\n" CONNECT_PLAIN "PUB a 1\r\nx\r\n");
    peer_expect_before_pong(early, "+OK\r\nMSG a 1 1\r\nx\r\n");
    peer_close(early);
    Peer *peer = plain_peer(&rig);
    peer_send(peer, "SUB a 1\r\nPUB a 1\r\nx\r\nCONNECT {\"user\":\"x\"}\r\nPUB a 1\r\ny\r\n");
    peer_expect_before_pong(peer, "MSG a 1 1\r\nx\r\n");
    peer_send(peer, "CONNECT {\"verbose\":true}\r\n");
    peer_expect_before_pong(peer, "+OK\r\n");
    peer_close(peer);
    rig_close(&rig);
}

static void the_connection_limit_counts_all_workers(void **state) {
    (void)state;
    ListenerRig rig;
    rig_prepare(&rig);
    rig.options.max_connections = 3;
    rig_open(&rig);
    Peer *a = plain_peer(&rig), *b = plain_peer(&rig), *c = plain_peer(&rig);
    Peer *d = peer_open(&rig, NULL);
    peer_expect_end(d, "-ERR 'maximum connections exceeded'\r\n");
    peer_close(d);
    peer_close(c);
    RIG_UNTIL(&rig, rig_stats(&rig).open == 2);
    rig_step(&rig); /* the main worker hears of it */
    Peer *e = plain_peer(&rig);
    assert_int_equal(rig_stats(&rig).total, 5);
    peer_close(a);
    peer_close(b);
    peer_close(e);
    rig_close(&rig);
}

static void clients_are_spread_over_workers(void **state) {
    (void)state;
    ListenerRig rig;
    Peer *peers[6];
    ClientsStats stats;
    rig_prepare(&rig);
    rig_open(&rig);
    for (int i = 0; i < 6; i++)
        peers[i] = plain_peer(&rig);
    for (int i = 0; i < RIG_WORKERS; i++) {
        clients_stats(rig.all[i]->clients, &stats);
        assert_int_equal(stats.open, 3);
    }
    for (int i = 0; i < 6; i++)
        peer_close(peers[i]);
    rig_close(&rig);
}

static void silent_clients_are_pinged_and_then_closed(void **state) {
    (void)state;
    ListenerRig rig;
    rig_prepare(&rig);
    rig.options.ping_interval_ns = 20 * NS_PER_MS;
    rig.options.ping_max = 2;
    rig_open(&rig);
    Peer *peer = peer_open(&rig, NULL);
    peer_expect_end(peer, "PING\r\nPING\r\n-ERR 'Stale Connection'\r\n");
    assert_int_equal(rig_stats(&rig).stale_connections, 1);
    peer_close(peer);
    rig_close(&rig);
}

static void who_answers_pings_gets_as_many_as_others(void **state) {
    enum { PINGS = 12 };
    ListenerRig rig;
    rig_prepare(&rig);
    rig.options.ping_interval_ns = 10 * NS_PER_MS;
    rig.options.ping_max = 1000;
    rig_open(&rig);
    Peer *silent = peer_open(&rig, NULL), *answering = peer_open(&rig, NULL);
    size_t pings = 0, ping_len = strlen("PING\r\n");
    while (silent->got.len < PINGS * ping_len) {
        RIG_UNTIL(&rig, (peer_pump(silent), peer_pump(answering),
                         answering->got.len > 0 || silent->got.len >= PINGS * ping_len));
        if (answering->got.len == 0)
            continue;
        pings += answering->got.len / ping_len;
        buf_clear(&answering->got);
        peer_send(answering, "PONG\r\n");
    }
    assert_true(pings + 2 >= PINGS);
    peer_close(silent);
    peer_close(answering);
    rig_close(&rig);
}

static bool is_stream_behind;

static void store_nothing(Port *port, Sub *sub, const Message *message) {
}

static bool stream_is_congested(Port *port) {
    return is_stream_behind;
}

static void who_waits_for_a_stream_is_not_stale(void **state) {
    static const PortOps ops = {
        .kind = PORT_STREAM, .deliver = store_nothing, .is_congested = stream_is_congested};
    ListenerRig rig;
    Buf lines = {0};
    rig_prepare(&rig);
    rig.options.ping_interval_ns = 10 * NS_PER_MS;
    rig.options.ping_max = 5;
    rig_open(&rig);
    Port stream = {.ops = &ops, .home = rig.all[0]};
    Sub *sub = sub_add(bus_account(rig.all[0]->bus, 0), &stream, LIT("s"), LIT(""), LIT(""), false);
    is_stream_behind = true;
    buf_append_lit(&lines, CONNECT_PLAIN);
    for (unsigned i = 0; i < 100; i++)
        buf_append_lit(&lines, "PUB s 0\r\n\r\n");
    Peer *publisher = peer_open(&rig, NULL);
    peer_send(publisher, buf_text(&lines));
    RIG_UNTIL(&rig, rig_stats(&rig).stalled_clients > 0);

    for (unsigned i = 1; i <= 2; i++) { /* twice the ping limit passes */
        Peer *silent = peer_open(&rig, NULL);
        RIG_UNTIL(&rig, (peer_pump(silent), silent->is_ended));
        assert_int_equal(rig_stats(&rig).stale_connections, i);
        peer_close(silent);
    }
    is_stream_behind = false;
    bus_port_drained(&stream);
    RIG_UNTIL(&rig, (peer_pump(publisher), publisher->is_ended));
    assert_int_equal(rig_stats(&rig).in_msgs, 100);
    assert_true(slice_ends_with(buf_slice(&publisher->got), LIT("-ERR 'Stale Connection'\r\n")));
    sub_remove(sub);
    buf_done(&lines);
    peer_close(publisher);
    rig_close(&rig);
}

static void a_slow_consumer_is_closed_and_others_live_on(void **state) {
    (void)state;
    ListenerRig rig;
    rig_prepare(&rig);
    rig.options.max_pending = 100 * 1024;
    rig.options.no_fast_producer_stall = true;
    rig_open(&rig);
    Peer *slow = plain_peer(&rig), *from = plain_peer(&rig);
    peer_send(slow, "SUB flood 1\r\n");
    peer_expect_before_pong(slow, "");
    char *block = mem_zalloc(60000);
    uint64_t end = rig_deadline();
    while (rig_stats(&rig).slow_consumers == 0) {
        peer_send(from, "PUB flood 60000\r\n");
        peer_send_bytes(from, slice_from(block, 60000), 65536);
        peer_send(from, "\r\n");
        rig_check_deadline(end, "slow consumer", __FILE__, __LINE__);
    }
    peer_expect_before_pong(from, "");
    RIG_UNTIL(&rig, (peer_pump(slow), slow->is_ended));
    RIG_UNTIL(&rig, rig_stats(&rig).open == 1);
    mem_free(block);
    peer_close(slow);
    peer_close(from);
    rig_close(&rig);
}

static void a_fast_producer_waits_for_a_slow_consumer_but_not_for_ever(void **state) {
    (void)state;
    ListenerRig rig;
    rig_prepare(&rig);
    rig.options.max_pending = 64 * 1024 * 1024;
    rig_open(&rig);
    /* Both on the same worker. */
    Peer *slow = plain_peer(&rig), *other = plain_peer(&rig), *from = plain_peer(&rig);
    peer_send(slow, "SUB flood 1\r\n");
    peer_expect_before_pong(slow, "");
    char *block = mem_zalloc(500000);
    for (int i = 0; i < 60; i++) {
        peer_send(from, "PUB flood 500000\r\n");
        peer_send_bytes(from, slice_from(block, 500000), 500000);
        peer_send(from, "\r\n");
    }
    peer_expect_before_pong(from, "");
    assert_true(rig_stats(&rig).stalled_clients > 0);
    RIG_UNTIL(&rig, (peer_pump(slow), slow->got.len > 60u * 500000));
    mem_free(block);
    peer_close(slow);
    peer_close(other);
    peer_close(from);
    rig_close(&rig);
}

static uint64_t subs_in_bus(const ListenerRig *rig) {
    uint64_t count = 0;
    for (unsigned i = 0; i < RIG_WORKERS; i++) {
        BusStats stats;
        bus_stats(rig->all[i]->bus, &stats);
        count += stats.subscriptions;
    }
    return count;
}

/* Since the last call, which was one step ago. */
static bool has_come_to(const ListenerRig *rig, uint64_t *count, uint64_t wanted) {
    uint64_t before = *count;
    *count = subs_in_bus(rig);
    assert_in_range(*count > before ? *count - before : before - *count, 0, 2100);
    return *count == wanted;
}

static void send_in_steps(ListenerRig *rig, Peer *peer, Slice lines, uint64_t wanted) {
    for (uint64_t count = subs_in_bus(rig); !has_come_to(rig, &count, wanted); rig_step(rig)) {
        ssize_t sent = send(peer->fd, lines.ptr, lines.len, MSG_DONTWAIT);
        lines = slice_from_at(lines, sent > 0 ? (size_t)sent : 0);
    }
}

static void very_many_subscriptions_come_and_go_in_steps(void **state) {
    (void)state;
    enum { SUBS = 20000 };
    ListenerRig rig;
    Buf lines = {0};
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *many = plain_peer(&rig), *other = plain_peer(&rig);
    peer_send(other, "SUB work q 1\r\n");
    peer_expect_before_pong(other, "");
    uint64_t few = subs_in_bus(&rig), count = few + SUBS;
    buf_append_lit(&lines, "SUB work q 0\r\n");
    for (unsigned i = 1; i < SUBS; i++)
        buf_printf(&lines, "SUB s %u\r\n", i);
    send_in_steps(&rig, many, buf_slice(&lines), count);
    peer_close(many);
    RIG_UNTIL(&rig, !has_come_to(&rig, &count, few + SUBS));

    /* Meanwhile its share of the queue goes to the other member. */
    peer_send(other, "PUB s 0\r\n\r\nPUB work 0\r\n\r\nPUB work 0\r\n\r\nPUB work 0\r\n\r\n");
    RIG_UNTIL(&rig, has_come_to(&rig, &count, few));
    peer_expect(other, "MSG work 1 0\r\n\r\nMSG work 1 0\r\n\r\nMSG work 1 0\r\n\r\n");
    peer_close(other);
    buf_done(&lines);
    rig_close(&rig);
}

static void very_many_queue_members_leave_in_steps_and_lose_no_message(void **state) {
    (void)state;
    enum { SUBS = 30000, GROUPS = 10 };
    static const Slice delivery = LIT("MSG work.0 1 0\r\n\r\n");
    ListenerRig rig;
    Buf lines = {0};
    rig_prepare(&rig);
    rig_open(&rig);
    /* One publisher shares its worker with those that leave, the other with the one that stays. */
    Peer *many = plain_peer(&rig), *stays = plain_peer(&rig);
    Peer *publishers[] = {plain_peer(&rig), plain_peer(&rig)};
    peer_send(stays, "SUB work.* q 1\r\n");
    peer_expect_before_pong(stays, "");
    uint64_t few = subs_in_bus(&rig), count = few + SUBS;
    for (unsigned i = 0; i < SUBS; i++)
        buf_printf(&lines, "SUB work.%u q %u\r\n", i % GROUPS, i);
    send_in_steps(&rig, many, buf_slice(&lines), count);
    peer_close(many);
    RIG_UNTIL(&rig, !has_come_to(&rig, &count, few + SUBS));

    size_t published = 0;
    for (; !has_come_to(&rig, &count, few); rig_step(&rig), published++) {
        static const Slice line = LIT("PUB work.0 0\r\n\r\n");
        assert_int_equal(send(publishers[published % 2]->fd, line.ptr, line.len, 0), line.len);
    }
    assert_true(published >= 10);
    peer_expect_before_pong(publishers[0], "");
    peer_expect_before_pong(publishers[1], "");
    assert_int_equal(peer_take_until_pong(stays).len,
                     published * delivery.len + strlen("PONG\r\n"));
    peer_close(stays);
    peer_close(publishers[0]);
    peer_close(publishers[1]);
    buf_done(&lines);
    rig_close(&rig);
}

typedef struct SlowStream {
    Port port;
    unsigned stored;
    bool is_congested;
} SlowStream;

static void store_slowly(Port *port, Sub *sub, const Message *message) {
    ((SlowStream *)port)->stored++;
}

static bool is_stream_congested(Port *port) {
    return ((SlowStream *)port)->is_congested;
}

static void a_member_that_has_closed_leaves_its_group_while_its_last_input_waits(void **state) {
    enum { MEMBERS = 3000, PUBLISHES = 200 };
    static const PortOps ops = {
        .kind = PORT_STREAM, .deliver = store_slowly, .is_congested = is_stream_congested};
    ListenerRig rig;
    Buf lines = {0};
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *gone = plain_peer(&rig), *stays = plain_peer(&rig), *publisher = plain_peer(&rig);
    Account *account = bus_account(rig.all[0]->bus, 0);
    SlowStream stream = {{.ops = &ops, .home = rig.all[0]}, .is_congested = true};
    (void)sub_add(account, &stream.port, LIT("s"), (Slice){0}, (Slice){0}, false);
    peer_send(stays, "SUB work q 1\r\n");
    for (unsigned i = 0; i < MEMBERS + PUBLISHES; i++)
        buf_printf(&lines, i < MEMBERS ? "SUB work q %u\r\n" : "PUB s 4\r\n%u\r\n", i);
    peer_send(gone, buf_text(&lines));
    RIG_UNTIL(&rig, rig_stats(&rig).stalled_clients > 0);
    peer_close(gone);

    RIG_UNTIL(&rig, (peer_send(publisher, "PUB work 0\r\n\r\n"),
                     account_interest(account, LIT("work"), LIT("q")) == 1));
    assert_true(stream.stored < PUBLISHES);
    stream.is_congested = false;
    bus_port_drained(&stream.port);
    RIG_UNTIL(&rig, stream.stored == PUBLISHES);
    peer_close(stays);
    peer_close(publisher);
    buf_done(&lines);
    rig_close(&rig);
}

/* Other servers send to them until they hear that they have gone. */
static void queue_members_leave_before_other_subscriptions(void **state) {
    (void)state;
    enum { PLAIN = 20000, MEMBERS = 3000 };
    ListenerRig rig;
    Buf lines = {0};
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *many = plain_peer(&rig);
    Account *account = bus_account(rig.all[0]->bus, 0);
    uint64_t few = subs_in_bus(&rig);
    for (unsigned i = 0; i < PLAIN + MEMBERS; i++)
        buf_printf(&lines, i < PLAIN ? "SUB s %u\r\n" : "SUB work q %u\r\n", i);
    peer_send(many, buf_text(&lines));
    peer_expect_before_pong(many, "");
    RIG_UNTIL(&rig, account_interest(account, LIT("work"), LIT("q")) == MEMBERS);
    peer_close(many);
    RIG_UNTIL(&rig, account_interest(account, LIT("work"), LIT("q")) == 0);
    assert_true(subs_in_bus(&rig) > few + PLAIN / 2);
    RIG_UNTIL(&rig, subs_in_bus(&rig) == few);
    buf_done(&lines);
    rig_close(&rig);
}

static void a_client_leaves_no_faster_than_other_workers_learn_of_it(void **state) {
    (void)state;
    enum { SUBS = 20000, TURNS = 40 };
    ListenerRig rig;
    Buf lines = {0};
    rig_prepare(&rig);
    rig_open(&rig);
    Peer *many = plain_peer(&rig);
    uint64_t few = subs_in_bus(&rig);
    for (unsigned i = 0; i < SUBS; i++)
        buf_printf(&lines, "SUB s.%u %u\r\n", i, i);
    peer_send(many, buf_text(&lines));
    peer_expect_before_pong(many, "");
    peer_close(many);
    RIG_UNTIL(&rig, subs_in_bus(&rig) < few + SUBS);
    uint64_t before = subs_in_bus(&rig);
    for (unsigned i = 0; i < RIG_WORKERS; i++) {
        BusStats stats;
        bus_stats(rig.all[i]->bus, &stats);
        for (unsigned turn = 0; stats.subscriptions > few && turn < TURNS; turn++)
            worker_turn(rig.all[i], false);
    }
    assert_in_range(before - subs_in_bus(&rig), 0, SUBS / 2);
    RIG_UNTIL(&rig, subs_in_bus(&rig) == few);
    buf_done(&lines);
    rig_close(&rig);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(info_comes_first_and_again_after_the_first_ping),
        cmocka_unit_test(every_refusal_has_its_words),
        cmocka_unit_test(refusals_that_keep_the_connection),
        cmocka_unit_test(messages_go_where_they_are_wanted),
        cmocka_unit_test(many_receivers_get_it_in_their_own_words),
        cmocka_unit_test(queue_groups_get_each_message_once),
        cmocka_unit_test(pieces_of_any_size_give_the_same),
        cmocka_unit_test(large_payloads_reach_all_workers_unharmed),
        cmocka_unit_test(unsub_counts_since_the_subscription),
        cmocka_unit_test(requesters_learn_that_nobody_answers),
        cmocka_unit_test(very_many_subscriptions_come_and_go_in_steps),
        cmocka_unit_test(very_many_queue_members_leave_in_steps_and_lose_no_message),
        cmocka_unit_test(a_member_that_has_closed_leaves_its_group_while_its_last_input_waits),
        cmocka_unit_test(queue_members_leave_before_other_subscriptions),
        cmocka_unit_test(a_client_leaves_no_faster_than_other_workers_learn_of_it),
        cmocka_unit_test(a_second_connect_drops_subscriptions),
        cmocka_unit_test(the_connection_limit_counts_all_workers),
        cmocka_unit_test(clients_are_spread_over_workers),
        cmocka_unit_test(silent_clients_are_pinged_and_then_closed),
        cmocka_unit_test(who_answers_pings_gets_as_many_as_others),
        cmocka_unit_test(who_waits_for_a_stream_is_not_stale),
        cmocka_unit_test(a_slow_consumer_is_closed_and_others_live_on),
        cmocka_unit_test(a_fast_producer_waits_for_a_slow_consumer_but_not_for_ever),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
