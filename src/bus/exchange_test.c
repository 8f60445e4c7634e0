/* Which changes of interest wake another worker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/vec.h"
#include "bus/bus.h"
#include "io/wake_rig.h"

typedef struct Side {
    Worker *worker;
    Account *account;
    Port port;
    VEC(Sub *) subs;
} Side;

static Worker **all;
static Side sender, sleeper;

static void on_deliver(Port *port, Sub *sub, const Message *message) {
}

static void on_watched(InterestWatch *watch) {
}

static void on_tapped(InterestTap *tap, Slice subject, Slice queue, uint64_t before,
                      uint64_t after) {
}

static Side side_on(Worker *worker) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = on_deliver};
    static const Slice names[] = {{"$G", 2}, {"$SYS", 4}};
    return (Side){.worker = worker,
                  .account = bus_account(bus_new(worker, names, 2), 0),
                  .port = {.ops = &ops, .home = worker, .id = 1}};
}

static void subscribe(Side *side, Slice subject) {
    vec_push(&side->subs,
             sub_add(side->account, &side->port, subject, (Slice){0}, LIT("1"), false));
}

static int set_up(void **state) {
    assert_int_equal(workers_new(2, &all), OK);
    sender = side_on(all[0]);
    sleeper = side_on(all[1]);
    wake_rig_sleep(sleeper.worker);
    return 0;
}

static void unsubscribe_all(Side *side) {
    while (side->subs.len)
        sub_remove(vec_pop(&side->subs));
    vec_done(&side->subs);
}

static int tear_down(void **state) {
    unsubscribe_all(&sender);
    unsubscribe_all(&sleeper);
    workers_drain(all);
    bus_free(account_bus(sender.account));
    bus_free(account_bus(sleeper.account));
    workers_free(all);
    return 0;
}

static bool does_turn_wake(void) {
    worker_turn(sender.worker, false);
    return wake_rig_was_woken(sleeper.worker);
}

static bool does_subscription_wake(void) {
    subscribe(&sender, LIT("d"));
    return does_turn_wake();
}

static void a_subscription_wakes_only_workers_with_a_watch_or_a_tap(void **state) {
    InterestWatch watch = {.subject = LIT("d"), .changed = on_watched};
    InterestTap tap = {.changed = on_tapped};
    assert_false(does_subscription_wake());

    interest_watch_add(sleeper.account, &watch);
    wake_rig_sleep(sleeper.worker);
    assert_int_equal(watch.count, 1);
    assert_true(does_subscription_wake());

    account_add_tap(sleeper.account, &tap);
    interest_watch_remove(sleeper.account, &watch);
    wake_rig_sleep(sleeper.worker);
    assert_true(does_subscription_wake());

    account_remove_tap(sleeper.account, &tap);
    wake_rig_sleep(sleeper.worker);
    assert_false(does_subscription_wake());
}

static void some_dozen_changes_wake(void **state) {
    unsigned changes = 1;
    while (changes < 100 && !does_subscription_wake())
        changes++;
    assert_in_range(changes, 16, 48);
}

static void a_lost_subscription_wakes(void **state) {
    assert_false(does_subscription_wake());
    sub_remove_lost(vec_pop(&sender.subs));
    assert_true(does_turn_wake());
}

static void a_message_in_the_mail_of_a_subscription_wakes(void **state) {
    const Message request = {.subject = LIT("request")};
    subscribe(&sleeper, request.subject);
    worker_turn(sleeper.worker, false);
    assert_false(does_turn_wake());

    sender.worker->now_ns++; /* a turn begins */
    subscribe(&sender, LIT("answer"));
    assert_int_equal(bus_publish(sender.account, request.subject, &request, &sender.port), 1);
    assert_true(does_turn_wake());
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_subscription_wakes_only_workers_with_a_watch_or_a_tap,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(some_dozen_changes_wake, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_lost_subscription_wakes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_message_in_the_mail_of_a_subscription_wakes, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
