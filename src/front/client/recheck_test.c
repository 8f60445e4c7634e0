/* A reload changes the rights of a client with very many subscriptions. They are checked in several
 * turns, and what is forbidden ends at once. The tests count, so the speed of the machine does not
 * matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "auth/permissions.h"
#include "base/log.h"
#include "bus/bus.h"
#include "front/client/listener_rig.h"
#include "rig/wrap.h"

enum {
    SUBS = 20000,
    CHECKS_PER_TURN = 5000,
    CHANGES_PER_TURN = 4000,
    ACCOUNT = 2,
    TURNS = 200, /* all is over by then */
};

static ListenerRig rig;
static UserOptions users[2];
static Peer *ann;
static Worker *home; /* of ann */
static uint64_t checks;

WRAP(bool, permissions_may_subscribe, const Permissions *permissions, Slice subject, Slice queue) {
    checks++;
    return __real_permissions_may_subscribe(permissions, subject, queue);
}

static Peer *log_in(const char *name) {
    char line[128];
    Peer *peer = peer_open(&rig, NULL);
    (void)snprintf(line, sizeof line,
                   "CONNECT {\"verbose\":false,\"user\":\"%s\",\"pass\":\"pw\"}\r\n", name);
    peer_send(peer, line);
    peer_expect_before_pong(peer, "");
    return peer;
}

static int set_up(void **state) {
    log_set_level(LOG_FATAL);
    users[0] = (UserOptions){.name = LIT("ann"), .password = LIT("pw"), .account = ACCOUNT};
    users[1] = (UserOptions){.name = LIT("bob"), .password = LIT("pw"), .account = ACCOUNT};
    rig_prepare(&rig);
    rig.auth.users = users;
    rig.auth.user_count = 2;
    rig_open(&rig);
    ann = log_in("ann");
    home = rig.all[0]; /* the first client's */
    return 0;
}

static int tear_down(void **state) {
    if (ann)
        peer_close(ann);
    rig_close(&rig);
    return 0;
}

/* To "s.<number><tail>"; tail may name a queue. */
static void subscribe(Peer *peer, const char *tail) {
    Buf lines = {0};
    for (unsigned i = 0; i < SUBS; i++)
        buf_printf(&lines, "SUB s.%u%s %u\r\n", i, tail, i);
    peer_send(peer, buf_text(&lines));
    peer_expect_before_pong(peer, "");
    buf_done(&lines);
}

static void step(unsigned count) {
    for (unsigned i = 0; i < count * (RIG_WORKERS + 1); i++) {
        checks = 0;
        worker_turn(rig.all[RIG_WORKERS - i % (RIG_WORKERS + 1)], false);
        assert_in_range(checks, 0, CHECKS_PER_TURN);
        if (ann)
            peer_pump(ann);
    }
}

static void reload(SubjectRules rules) {
    users[0].permissions = (PermissionsOptions){.is_set = true, .subscribe = rules};
    assert_int_equal(clients_reload(rig.main, &rig.options, &rig.auth, NULL), OK);
    step(1);
}

static void deny(const char *subject) {
    const Slice denied = slice_of_text(subject);
    reload((SubjectRules){.deny = &denied, .deny_count = 1});
}

/* A message to each "s.<number><tail>". Returns the sum of their receivers. */
static size_t publish(Worker *from, const char *tail) {
    size_t receivers = 0;
    for (unsigned i = 0; i < SUBS; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "s.%u%s", i, tail);
        const Message message = {.subject = slice_of_text(subject)};
        receivers += bus_publish(bus_account(from->bus, ACCOUNT), message.subject, &message, NULL);
    }
    return receivers;
}

/* Each of these deliveries is checked, which the count of a step would take for the sweep. */
static void publish_by_mail(void) {
    (void)publish(rig.all[1], "");
    worker_turn(rig.all[1], false);
    worker_turn(home, false);
}

static size_t lines_of(const Peer *peer, const char *beginning) {
    size_t count = 0;
    for (Slice rest = buf_slice(&peer->got), line; slice_cut(&rest, '\n', &line);)
        count += slice_starts_with(line, slice_of_text(beginning));
    return count;
}

static void what_is_no_longer_allowed_gets_nothing_and_is_told(void **state) {
    subscribe(ann, "");
    reload((SubjectRules){.allow = &LIT("s.7"), .allow_count = 1, .has_allow = true});
    assert_int_equal(publish(home, ""), 1);
    publish_by_mail();
    step(TURNS);
    assert_int_equal(rig_stats(&rig).subscriptions, 1);
    (void)peer_take_until_pong(ann);
    assert_int_equal(lines_of(ann, "MSG "), 2);
    assert_int_equal(lines_of(ann, "MSG s.7 "), 2);
    assert_int_equal(lines_of(ann, "-ERR 'Permissions Violation"), SUBS - 1);
}

static void other_members_get_the_share_of_forbidden_ones(void **state) {
    Peer *bob = log_in("bob");
    subscribe(ann, " q");
    subscribe(bob, " q");
    deny("s.*");
    (void)publish(home, "");
    publish_by_mail();
    step(TURNS);
    (void)peer_take_until_pong(bob);
    assert_int_equal(lines_of(bob, "MSG "), 2 * SUBS);
    peer_close(bob);
}

static void expect_denied(Worker *from, const char *denied, const char *open) {
    assert_int_equal(publish(from, denied), 0);
    assert_int_equal(publish(from, open), SUBS);
}

static void other_denials_hold_at_once_and_reach_the_other_workers(void **state) {
    subscribe(ann, ".*");
    deny("s.*.a");
    expect_denied(home, ".a", ".b");
    step(TURNS);
    expect_denied(rig.all[1], ".a", ".b");
    deny("s.*.b");
    expect_denied(home, ".b", ".a");
    step(TURNS);
    expect_denied(home, ".b", ".a");
    expect_denied(rig.all[1], ".b", ".a");
}

static void reloads_and_subscriptions_may_come_at_any_step(void **state) {
    subscribe(ann, ".*");
    for (unsigned steps = 0; steps < 120; steps += 23) {
        char lines[64];
        deny("s.*.b");
        step(steps);
        (void)snprintf(lines, sizeof lines, "UNSUB %u\r\nSUB s.%u.* %u\r\n", steps, steps, steps);
        peer_send(ann, lines);
        step(2);
        deny("s.*.a");
        step(TURNS);
        assert_int_equal(publish(home, ".a") + publish(rig.all[1], ".a"), 0);
    }
    expect_denied(rig.all[1], ".a", ".b");
}

/* The subjects of ann that the other worker knows. */
static uint64_t count_known(void) {
    uint64_t count = 0;
    for (unsigned i = 0; i < SUBS; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        count += bus_has_interest(bus_account(rig.all[1]->bus, ACCOUNT), slice_of_text(subject));
    }
    return count;
}

static void expect_to_wait_for_the_other_worker(void) {
    for (unsigned i = 0; i < TURNS; i++)
        worker_turn(home, false);
    const uint64_t before = count_known();
    worker_turn(rig.all[1], false);
    assert_in_range(before - count_known(), 1, CHANGES_PER_TURN);
}

static void forbidden_ones_go_no_faster_than_other_workers_learn_of_it(void **state) {
    subscribe(ann, "");
    deny("s.*");
    expect_to_wait_for_the_other_worker();
    step(TURNS);
    assert_int_equal(count_known(), 0);
}

static void those_of_a_closed_client_go_no_faster_either(void **state) {
    subscribe(ann, "");
    peer_close(ann);
    ann = NULL;
    RIG_UNTIL(&rig, rig_stats(&rig).open == 0);
    expect_to_wait_for_the_other_worker();
}

static void a_client_may_close_during_the_check(void **state) {
    subscribe(ann, ".* q");
    deny("s.*.a");
    peer_close(ann);
    ann = NULL;
    step(TURNS);
    assert_int_equal(publish(home, ".b") + publish(rig.all[1], ".b"), 0);
}

static void a_lower_limit_counts_what_is_left_after_the_check(void **state) {
    subscribe(ann, "");
    rig.options.max_subs = SUBS - 1;
    deny("s.7");
    step(TURNS);
    assert_int_equal(rig_stats(&rig).subscriptions, SUBS - 1);
    rig.options.max_subs = SUBS - 2;
    deny("s.7");
    RIG_UNTIL(&rig, (peer_pump(ann), ann->is_ended));
    assert_int_equal(lines_of(ann, "-ERR 'maximum subscriptions exceeded'"), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(what_is_no_longer_allowed_gets_nothing_and_is_told),
        TEST(other_members_get_the_share_of_forbidden_ones),
        TEST(other_denials_hold_at_once_and_reach_the_other_workers),
        TEST(reloads_and_subscriptions_may_come_at_any_step),
        TEST(forbidden_ones_go_no_faster_than_other_workers_learn_of_it),
        TEST(those_of_a_closed_client_go_no_faster_either),
        TEST(a_client_may_close_during_the_check),
        TEST(a_lower_limit_counts_what_is_left_after_the_check),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
