/* A session with very many filters leaves room for other clients: each turn of its worker handles
 * some of them. The tests count, so the speed of the machine does not matter. A port of the test
 * stands in for JetStream, and keeps the last record of the session. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "base/log.h"
#include "base/mem.h"
#include "front/client/listener_rig.h"
#include "front/mqtt/session.h"
#include "proto/base64.h"
#include "proto/json.h"
#include "rig/wrap.h"

enum { FILTERS = 30000, MOST_PER_TURN = 10000 };

#define CONNACK_NEW     LIT("\x20\2\0\0")
#define CONNACK_RESUMED LIT("\x20\2\1\0")

static ListenerRig rig;
static MqttListener *listener;
static Port jetstream;
static UserOptions user;
static Buf record;
static uint64_t work, parsed_bytes, most_parsed_bytes; /* in a turn */

WRAP(void, json_write_string, Buf *out, Slice text) {
    work++;
    __real_json_write_string(out, text);
}

WRAP(void, sub_remove, Sub *sub) {
    work++;
    __real_sub_remove(sub);
}

WRAP(void *, map_get, const Map *map, Slice key) {
    work++;
    return __real_map_get(map, key);
}

WRAP(Status, json_read, Slice text, const JsonSchema *schema, JsonMode mode, Arena *arena,
     void *out, Buf *out_error) {
    parsed_bytes += text.len;
    return __real_json_read(text, schema, mode, arena, out, out_error);
}

static Account *account(void) {
    return bus_account(jetstream.home->bus, 0);
}

static void answer(Port *port, Sub *sub, const Message *request) {
    const bool is_get = slice_starts_with(request->subject, LIT("$JS.API.STREAM.MSG.GET."));
    Buf json = {0};

    if (slice_starts_with(request->subject, LIT(SESSIONS_PREFIX))) {
        buf_clear(&record);
        buf_append(&record, request->payload);
        buf_append_lit(&json, "{\"seq\":1}");
    } else if (!is_get) {
        buf_append_lit(&json, "{}");
    } else if (record.len && slice_ends_with(request->subject, LIT(SESSIONS_STREAM))) {
        buf_append_lit(&json, "{\"message\":{\"seq\":1,\"data\":\"");
        base64_write(&json, buf_slice(&record));
        buf_append_lit(&json, "\"}}");
    } else {
        buf_printf(&json, "{\"error\":{\"err_code\":%d,\"description\":\"no\"}}", CODE_NO_MESSAGE);
    }
    const Message reply = {.subject = request->reply, .payload = buf_slice(&json)};
    (void)bus_publish(account(), reply.subject, &reply, NULL);
    buf_done(&json);
}

static int set_up(void **state) {
    static const PortOps ops = {.kind = PORT_API, .deliver = answer};
    rig_prepare(&rig);
    user = (UserOptions){.name = LIT("u"), .password = LIT("pw")};
    rig.auth.users = &user;
    rig.auth.user_count = 1;
    rig.options.listener_auth_timeout_ns[LISTENER_MQTT] = INT64_MAX;
    rig_open(&rig);
    listener = mqtt_listener_new(
        rig.all[RIG_WORKERS], &(MqttFacts){.server_name = LIT("name"), .api_timeout_ns = INT64_MAX},
        &(MqttSettings){.ack_wait_ns = INT64_MAX, .max_ack_pending = 1024});
    jetstream = (Port){.ops = &ops, .home = session_home(rig.all[0], LIT("c"))};
    (void)sub_add(account(), &jetstream, LIT("$JS.API.>"), (Slice){0}, (Slice){0}, false);
    (void)sub_add(account(), &jetstream, LIT(SESSIONS_PREFIX ">"), (Slice){0}, (Slice){0}, false);
    return 0;
}

static int tear_down(void **state) {
    mqtt_listener_free(listener);
    rig_close(&rig);
    buf_done(&record);
    return 0;
}

static uint64_t subs(void) {
    BusStats stats;
    bus_stats(jetstream.home->bus, &stats);
    return stats.subscriptions;
}

static void step(Peer *peer) {
    for (unsigned i = 0; i <= RIG_WORKERS; i++) {
        work = parsed_bytes = 0;
        worker_turn(rig.all[i], false);
        assert_in_range(work, 0, MOST_PER_TURN);
        if (parsed_bytes > most_parsed_bytes)
            most_parsed_bytes = parsed_bytes;
    }
    if (peer)
        peer_pump(peer);
}

#define STEP_UNTIL(peer, condition)                                                                \
    for (const uint64_t end = rig_deadline(); !(condition); step(peer))                            \
    rig_check_deadline(end, #condition, __FILE__, __LINE__)

static void send_packet(Peer *peer, uint8_t kind, Slice body) {
    Buf packet = {0};
    size_t size = body.len;
    buf_append_char(&packet, (char)kind);
    for (; size > 127; size >>= 7)
        buf_append_char(&packet, (char)(size | 128));
    buf_append_char(&packet, (char)size);
    buf_append(&packet, body);
    for (Slice rest = buf_slice(&packet); rest.len; step(peer)) {
        const ssize_t sent = send(peer->fd, rest.ptr, rest.len, MSG_DONTWAIT);
        rest = slice_from_at(rest, sent > 0 ? (size_t)sent : 0);
    }
    buf_done(&packet);
}

static void expect(Peer *peer, Slice bytes) {
    STEP_UNTIL(peer, peer->got.len >= bytes.len || peer->is_ended);
    assert_true(slice_starts_with(buf_slice(&peer->got), bytes));
    buf_consume(&peer->got, bytes.len);
}

static Peer *begin_connect(void) {
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    clients_accept_dialect(rig.main, &CLIENT_MQTT, fds[0], NULL, mqtt_listener_dialect(listener));
    Peer *peer = mem_zalloc(sizeof *peer);
    *peer = (Peer){.rig = &rig, .fd = fds[1]};
    send_packet(peer, 0x10, LIT("\0\4MQTT\4\xc0\0\0\0\1c\0\1u\0\2pw"));
    return peer;
}

/* "t/0" has QoS 1, and with it a consumer. */
static Peer *connect_and_subscribe(void) {
    Peer *peer = begin_connect();
    Buf body = {0};
    expect(peer, CONNACK_NEW);
    buf_append_lit(&body, "\0\1\0\3t/0\1");
    for (unsigned i = 1; i < FILTERS; i++)
        buf_printf(&body, "%c%ct/%05u%c", 0, 7, i, 0);
    send_packet(peer, 0x82, buf_slice(&body));
    buf_done(&body);
    STEP_UNTIL(peer, peer->got.len > FILTERS);
    assert_in_range(subs(), FILTERS, FILTERS + 10);
    return peer;
}

static void leave(Peer *peer) {
    peer_close(peer);
    STEP_UNTIL(NULL, subs() < 10);
}

static size_t publish(Slice subject) {
    const Message message = {.subject = subject};
    return bus_publish(account(), subject, &message, NULL);
}

static size_t publish_to_filter(unsigned number) {
    char subject[16];
    (void)snprintf(subject, sizeof subject, "t.%05u", number);
    return publish(slice_of_text(subject));
}

static void a_client_subscribes_leaves_and_returns_in_several_turns(void **state) {
    Peer *peer = connect_and_subscribe();
    const uint64_t all = subs();
    const size_t record_bytes = record.len;
    leave(peer);
    peer = begin_connect();
    expect(peer, CONNACK_RESUMED);
    assert_int_equal(subs(), all);
    assert_int_equal(record.len, record_bytes);
    leave(peer);
}

static void a_long_record_is_parsed_in_a_later_turn_than_the_answer_that_brings_it(void **state) {
    leave(connect_and_subscribe());
    most_parsed_bytes = 0;
    Peer *peer = begin_connect();
    STEP_UNTIL(peer, peer->got.len > 0);
    assert_in_range(most_parsed_bytes, record.len, record.len * 3 / 2);
    peer_close(peer);
}

static void the_record_has_what_is_left_after_an_unsubscribe(void **state) {
    Peer *peer = connect_and_subscribe();
    const uint64_t all = subs();
    Buf body = {0};
    buf_clear(&peer->got);
    buf_append_lit(&body, "\0\2");
    for (unsigned i = 1; i < FILTERS; i += 2)
        buf_printf(&body, "%c%ct/%05u", 0, 7, i);
    send_packet(peer, 0xa2, buf_slice(&body));
    buf_done(&body);
    expect(peer, LIT("\xb0\2\0\2"));
    leave(peer);
    peer = begin_connect();
    expect(peer, CONNACK_RESUMED);
    assert_int_equal(subs(), all - FILTERS / 2);
    for (unsigned i = 1; i < FILTERS; i++)
        assert_int_equal(publish_to_filter(i), i % 2 == 0);
    peer_close(peer);
}

/* This is the inbox of the session's one consumer. */
static Slice inbox(void) {
    const char *begin = strstr(buf_text(&record), MESSAGES_INBOX);
    return slice_from(begin, (size_t)(strchr(begin, '"') - begin));
}

/* Else the consumer would deliver to nobody, and repeat that only after ack_wait. */
static void consumers_lose_their_listener_with_the_connection(void **state) {
    peer_close(connect_and_subscribe());
    STEP_UNTIL(NULL, rig_stats(&rig).open == 0);
    assert_in_range(subs(), FILTERS / 2, FILTERS + 10);
    assert_int_equal(publish(inbox()), 0);
}

static void what_comes_during_a_return_follows_connack(void **state) {
    leave(connect_and_subscribe());
    Peer *peer = begin_connect();
    STEP_UNTIL(peer, subs() > FILTERS / 2);
    assert_int_equal(publish_to_filter(1), 1);
    expect(peer, CONNACK_RESUMED);
    expect(peer, LIT("\x30\x09\0\7t/00001"));
    peer_close(peer);
}

static void a_client_may_leave_at_any_step_of_its_return(void **state) {
    leave(connect_and_subscribe());
    const size_t record_bytes = record.len;
    for (unsigned steps = 0; steps < 80; steps += 13) {
        Peer *peer = begin_connect();
        for (unsigned i = 0; i < steps; i++)
            step(peer);
        leave(peer);
    }
    Peer *peer = begin_connect();
    expect(peer, CONNACK_RESUMED);
    assert_int_equal(record.len, record_bytes);
    assert_in_range(subs(), FILTERS, FILTERS + 10);
    peer_close(peer);
}

static void reload(void) {
    assert_int_equal(clients_reload(rig.main, &rig.options, &rig.auth, NULL), OK);
    step(NULL);
    step(NULL);
}

static void a_reload_checks_the_filters_only_against_new_rights(void **state) {
    Peer *peer = connect_and_subscribe();
    const uint64_t all = subs();
    reload();
    assert_int_equal(publish_to_filter(1), 1);

    log_set_level(LOG_FATAL); /* of each refused filter */
    rig.options.max_sub_tokens = 1;
    reload();
    for (unsigned i = 1; i < FILTERS; i++)
        assert_int_equal(publish_to_filter(i), 0);
    STEP_UNTIL(peer, subs() < 10);
    reload();
    rig.options.max_sub_tokens = 0;
    reload();
    STEP_UNTIL(peer, subs() == all);
    assert_int_equal(publish_to_filter(1), 1);
    peer_close(peer);
}

static void deliver_stored(Slice subject, Slice ack) {
    const Message message = {
        .subject = subject, .reply = ack, .headers = LIT("NATS/1.0\r\n" HEADER_QOS ":1\r\n\r\n")};
    assert_int_equal(bus_publish(account(), inbox(), &message, NULL), 1);
}

static void new_permissions_hold_at_once_for_stored_messages(void **state) {
    Peer *peer = connect_and_subscribe();
    buf_clear(&peer->got);
    user.permissions =
        (PermissionsOptions){.is_set = true, .subscribe = {.deny = &LIT("t.1"), .deny_count = 1}};
    reload();
    deliver_stored(LIT(MESSAGES_PREFIX "t.1"), LIT("$JS.ACK.S.c.1.1.1.1.0"));
    deliver_stored(LIT(MESSAGES_PREFIX "t.0"), LIT("$JS.ACK.S.c.1.2.2.1.0"));
    expect(peer, LIT("\x32\7\0\3t/0"));
    peer_close(peer);
}

/* The last filter of the record takes the place of the one that goes. */
static void an_unsubscribe_hides_no_filter_from_the_check_of_a_reload(void **state) {
    Peer *peer = connect_and_subscribe();
    log_set_level(LOG_FATAL);
    rig.options.max_sub_tokens = 1;
    reload();
    buf_clear(&peer->got);
    send_packet(peer, 0xa2, LIT("\0\2\0\7t/00001"));
    expect(peer, LIT("\xb0\2\0\2"));
    STEP_UNTIL(peer, rig_stats(&rig).subscriptions == 0);
    peer_close(peer);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_client_subscribes_leaves_and_returns_in_several_turns),
        TEST(a_long_record_is_parsed_in_a_later_turn_than_the_answer_that_brings_it),
        TEST(the_record_has_what_is_left_after_an_unsubscribe),
        TEST(consumers_lose_their_listener_with_the_connection),
        TEST(what_comes_during_a_return_follows_connack),
        TEST(a_client_may_leave_at_any_step_of_its_return),
        TEST(a_reload_checks_the_filters_only_against_new_rights),
        TEST(new_permissions_hold_at_once_for_stored_messages),
        TEST(an_unsubscribe_hides_no_filter_from_the_check_of_a_reload),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
