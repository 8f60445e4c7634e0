#include "bus/denials.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "bus/bus.h"

enum { WORKERS = 3, MESSAGES = 100 };

typedef struct Receiver {
    Port port; /* first */
    Sub *sub;
    unsigned received;
} Receiver;

typedef struct Fixture {
    Worker **all;
    Bus *buses[WORKERS];
    Receiver receivers[WORKERS][2];
} Fixture;

static void on_deliver(Port *port, Sub *sub, const Message *message) {
    (void)sub;
    (void)message;
    ((Receiver *)port)->received++;
}

static const PortOps ops = {.kind = PORT_CLIENT, .deliver = on_deliver};

static void set_up(Fixture *fixture) {
    static const Slice names[] = {{"$G", 2}};
    *fixture = (Fixture){0};
    assert_int_equal(workers_new(WORKERS, &fixture->all), OK);
    for (unsigned i = 0; i < WORKERS; i++) {
        rand_init(&fixture->all[i]->rand, 5 + i);
        fixture->buses[i] = bus_new(fixture->all[i], names, 1);
        for (unsigned k = 0; k < 2; k++)
            fixture->receivers[i][k].port = (Port){.ops = &ops, .home = fixture->all[i]};
    }
}

/* Steps until all mail has gone through. */
static void settle(Fixture *fixture) {
    for (int round = 0; round < 4; round++)
        for (unsigned i = 0; i < WORKERS; i++)
            worker_turn(fixture->all[i], false);
}

static void tear_down(Fixture *fixture) {
    for (unsigned i = 0; i < WORKERS; i++)
        for (unsigned k = 0; k < 2; k++) {
            Receiver *receiver = &fixture->receivers[i][k];
            if (receiver->sub)
                sub_remove(receiver->sub);
            shared_unref(receiver->port.denials);
        }
    workers_drain(fixture->all);
    for (unsigned i = 0; i < WORKERS; i++)
        bus_free(fixture->buses[i]);
    workers_free(fixture->all);
}

static Shared *deny(const char *subject, const char *queue) {
    return denials_new(&(Denial){slice_of_text(subject), slice_of_text(queue)}, 1);
}

/* denied: NULL = nothing. */
static Receiver *subscribe(Fixture *fixture, unsigned worker, unsigned at, const char *subject,
                           const char *queue, Shared *denials) {
    Receiver *receiver = &fixture->receivers[worker][at];
    receiver->port.denials = denials;
    receiver->sub = sub_add(bus_account(fixture->buses[worker], 0), &receiver->port,
                            slice_of_text(subject), slice_of_text(queue), LIT("1"), false);
    return receiver;
}

/* From each worker. Returns how many receivers were counted. */
static size_t publish_all(Fixture *fixture, const char *to, const char *subject) {
    size_t receivers = 0;
    for (unsigned i = 0; i < WORKERS; i++)
        for (int k = 0; k < MESSAGES; k++) {
            Message message = {.subject = slice_of_text(subject), .payload = LIT("x")};
            receivers +=
                bus_publish(bus_account(fixture->buses[i], 0), slice_of_text(to), &message, NULL);
        }
    settle(fixture);
    return receivers;
}

static void they_speak_of_subjects_and_queues(void **state) {
    (void)state;
    static const Denial some[] = {
        {{"a.secret", 8}, {0}}, {{"b.*", 3}, {"workers", 7}}, {{"c.>", 3}, {"v1.*", 4}}};
    static const struct {
        const char *subject, *queue;
        bool covers, touches;
    } cases[] = {
        {"a.secret", "", true, true},     {"a.secret", "any", true, true},
        {"a.open", "", false, false},     {"a.*", "", false, true},
        {"b.x", "workers", true, true},   {"b.x", "", false, false},
        {"b.x", "others", false, false},  {"*.x", "workers", false, true},
        {"c.d.e", "v1.x", true, true},    {"c.d.e", "v2.x", false, false},
        {">", "", false, true},           {">", "workers", false, true},
        {"a.secret.x", "", false, false}, {"a.secre", "", false, false},
        {"a.b.>", "", false, false},
    };
    Shared *denials = denials_new(some, 3);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Slice subject = slice_of_text(cases[i].subject), queue = slice_of_text(cases[i].queue);
        if (denials_cover(denials, subject, queue) != cases[i].covers ||
            denials_touch(denials, subject, queue) != cases[i].touches)
            fail_msg("%s [%s]", cases[i].subject, cases[i].queue);
    }
    Shared *same = denials_new(some, 3), *fewer = denials_new(some, 2);
    assert_true(denials_equal(denials, same));
    assert_false(denials_equal(denials, fewer));
    assert_false(denials_equal(denials, NULL));
    assert_true(denials_equal(NULL, NULL));
    shared_unref(denials);
    shared_unref(same);
    shared_unref(fewer);
}

static void another_member_gets_what_one_must_not(void **state) {
    (void)state;
    /* Where the member that may have it is; on the worker of a member that may not, and alone. */
    static const unsigned workers[] = {0, 1, 2};
    for (size_t i = 0; i < sizeof workers / sizeof workers[0]; i++) {
        Fixture fixture;
        set_up(&fixture);
        Receiver *denied[] = {
            subscribe(&fixture, 0, 0, "a.*", "q", deny("a.secret", "")),
            subscribe(&fixture, 1, 0, "a.>", "q", deny("a.secret", "q")),
        };
        Receiver *allowed =
            subscribe(&fixture, workers[i], 1, "a.*", "q", deny("a.secret", "other"));
        settle(&fixture);
        assert_int_equal(publish_all(&fixture, "a.secret", "a.secret"), WORKERS * MESSAGES);
        assert_int_equal(allowed->received, WORKERS * MESSAGES);
        assert_int_equal(denied[0]->received + denied[1]->received, 0);
        assert_int_equal(publish_all(&fixture, "a.open", "a.open"), WORKERS * MESSAGES);
        assert_int_equal(allowed->received + denied[0]->received + denied[1]->received,
                         2 * WORKERS * MESSAGES);
        assert_true(denied[0]->received > 0 && denied[1]->received > 0);
        tear_down(&fixture);
    }
}

static void who_must_not_have_a_message_is_no_receiver(void **state) {
    (void)state;
    static const char *queues[] = {"", "q"};
    for (size_t i = 0; i < 2; i++) {
        Fixture fixture;
        set_up(&fixture);
        Receiver *receiver = subscribe(&fixture, 1, 0, "a.*", queues[i], deny("a.secret", ""));
        settle(&fixture);
        assert_int_equal(publish_all(&fixture, "a.secret", "a.secret"), 0);
        assert_int_equal(receiver->received, 0);
        assert_int_equal(receiver->sub->delivered, 0);
        assert_int_equal(publish_all(&fixture, "a.open", "a.open"), WORKERS * MESSAGES);
        assert_int_equal(receiver->received, WORKERS * MESSAGES);
        tear_down(&fixture);
    }
}

/* A consumer publishes to its deliver subject, and shows the subject of the stream. */
static void plain_ones_are_judged_by_what_they_see_and_groups_by_what_brought_it(void **state) {
    (void)state;
    static const struct {
        const char *queue, *denied;
        bool gets;
    } cases[] = {
        {"", "s.secret", false},
        {"", "push.x", true},
        {"q", "s.secret", true},
        {"q", "push.x", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Fixture fixture;
        set_up(&fixture);
        Receiver *receiver =
            subscribe(&fixture, 1, 0, ">", cases[i].queue, deny(cases[i].denied, ""));
        settle(&fixture);
        size_t want = cases[i].gets ? WORKERS * MESSAGES : 0;
        assert_int_equal(publish_all(&fixture, "push.x", "s.secret"), want);
        assert_int_equal(receiver->received, want);
        tear_down(&fixture);
    }
}

static void they_may_change_while_there_are_subscriptions(void **state) {
    (void)state;
    Fixture fixture;
    set_up(&fixture);
    Receiver *receiver = subscribe(&fixture, 1, 0, "a.*", "q", NULL);
    settle(&fixture);
    static const char *denied[] = {"a.secret", "a.open", "b", NULL};
    for (size_t i = 0; i < sizeof denied / sizeof denied[0]; i++) {
        receiver->received = 0;
        sub_lift_denials(receiver->sub);
        shared_unref(receiver->port.denials);
        receiver->port.denials = denied[i] ? deny(denied[i], "") : NULL;
        sub_apply_denials(receiver->sub);
        settle(&fixture);
        assert_int_equal(publish_all(&fixture, "a.secret", "a.secret"),
                         i == 0 ? 0 : WORKERS * MESSAGES);
        assert_int_equal(publish_all(&fixture, "a.open", "a.open"),
                         i == 1 ? 0 : WORKERS * MESSAGES);
        assert_int_equal(receiver->received, (i < 2 ? 1 : 2) * WORKERS * MESSAGES);
        for (unsigned k = 0; k < WORKERS; k++)
            assert_int_equal(
                account_interest(bus_account(fixture.buses[k], 0), LIT("a.*"), LIT("q")), 1);
    }
    tear_down(&fixture);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(they_speak_of_subjects_and_queues),
        cmocka_unit_test(another_member_gets_what_one_must_not),
        cmocka_unit_test(who_must_not_have_a_message_is_no_receiver),
        cmocka_unit_test(plain_ones_are_judged_by_what_they_see_and_groups_by_what_brought_it),
        cmocka_unit_test(they_may_change_while_there_are_subscriptions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
