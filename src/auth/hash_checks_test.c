#include "auth/hash_checks.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sys/resource.h>

#include "auth/auth.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "io/thread.h"

enum { ASKERS_MAX = 32 };

typedef struct Asker {
    HashCheck *check;
    bool is_answered, matches;
} Asker;

static struct Rig {
    Worker **all;
    HashChecks *checks;
    Asker askers[ASKERS_MAX];
    AtomicCount runs, is_gate_open;
    char order[ASKERS_MAX + 1]; /* first letters of the secrets that were checked */
    int nice[ASKERS_MAX];       /* of the threads that checked them */
} rig;

/* In place of the one that takes so long: a secret fits the hash that says the same. It waits until
 * the test opens the gate. */
bool auth_hash_matches(Slice hash, Slice secret) {
    uint64_t run = atomic_count_add(&rig.runs, 1) - 1;
    rig.order[run] = secret.ptr[0];
    rig.nice[run] = getpriority(PRIO_PROCESS, 0);
    while (!atomic_count_observe(&rig.is_gate_open))
        thread_sleep(NS_PER_MS / 10);
    return slice_equal(hash, secret);
}

static int open_with(unsigned threads) {
    rig = (struct Rig){0};
    assert_int_equal(workers_new(1, &rig.all), OK);
    rig.checks = hash_checks_new(rig.all[1], threads);
    return 0;
}

static int open_rig(void **state) {
    return open_with(1);
}

static int open_rig_of_two(void **state) {
    return open_with(2);
}

static int close_rig(void **state) {
    hash_checks_stop(rig.checks);
    workers_drain(rig.all);
    hash_checks_free(rig.checks);
    workers_free(rig.all);
    return 0;
}

static void on_done(void *cookie, const HashQuestion *question, bool matches) {
    Asker *asker = cookie;
    assert_false(asker->is_answered);
    assert_true(question->secret.len > 0);
    asker->is_answered = true;
    asker->matches = matches;
}

static Asker *ask(unsigned number, const char *user, const char *hash, const char *secret) {
    Asker *asker = &rig.askers[number];
    const HashQuestion question = {.hash = slice_of_text(hash),
                                   .secret = slice_of_text(secret),
                                   .user = slice_of_text(user),
                                   .address = LIT("::1"),
                                   .done = on_done,
                                   .asker = asker};
    *asker = (Asker){.check = hash_checks_ask(rig.checks, rig.all[0], &question)};
    return asker;
}

static void step(void) {
    worker_turn(rig.all[0], false);
    worker_turn(rig.all[1], false);
}

static void wait_for(const Asker *asker) {
    uint64_t end_ns = clock_mono_ns() + 600 * (uint64_t)NS_PER_S;
    while (!asker->is_answered) {
        step();
        assert_true(clock_mono_ns() < end_ns);
    }
}

static void who_comes_again_is_answered_from_memory(void **state) {
    atomic_count_publish(&rig.is_gate_open, 1);
    for (unsigned i = 0; i < 3; i++) {
        Asker *good = ask(0, "ann", "right", "right"), *bad = ask(1, "ann", "right", "wrong");
        Asker *other = ask(2, "ann", "r", "ightright"); /* the same bytes, cut elsewhere */
        wait_for(good);
        wait_for(bad);
        wait_for(other);
        assert_true(good->matches);
        assert_false(bad->matches || other->matches);
    }
    assert_int_equal(atomic_count_get(&rig.runs), 3);
}

static void a_thousand_with_one_password_cost_one_check(void **state) {
    for (unsigned i = 0; i < ASKERS_MAX; i++)
        (void)ask(i, "ann", "right", "right");
    step();
    step();
    atomic_count_publish(&rig.is_gate_open, 1);
    for (unsigned i = 0; i < ASKERS_MAX; i++) {
        wait_for(&rig.askers[i]);
        assert_true(rig.askers[i].matches);
    }
    assert_int_equal(atomic_count_get(&rig.runs), 1);
}

static void many_questions_of_one_do_not_hold_up_others(void **state) {
    static const char *const guesses[] = {"a", "b", "c", "d", "e", "f"};
    for (unsigned i = 0; i < 6; i++)
        (void)ask(i, "mallory", "right", guesses[i]);
    Asker *ann = ask(6, "ann", "right", "right");
    step();
    step();
    atomic_count_publish(&rig.is_gate_open, 1);
    for (unsigned i = 0; i < 6; i++)
        wait_for(&rig.askers[i]);
    wait_for(ann);
    assert_string_equal(rig.order, "arbcdef");
}

static void nobody_has_all_threads(void **state) {
    (void)ask(0, "mallory", "right", "a");
    (void)ask(1, "mallory", "right", "b");
    (void)ask(2, "ann", "right", "right");
    uint64_t end_ns = clock_mono_ns() + 600 * (uint64_t)NS_PER_S;
    while (atomic_count_get(&rig.runs) < 2) {
        step();
        assert_true(clock_mono_ns() < end_ns);
    }
    assert_null(strchr(rig.order, 'b'));
    atomic_count_publish(&rig.is_gate_open, 1);
    for (unsigned i = 0; i < 3; i++)
        wait_for(&rig.askers[i]);
}

static void a_login_has_the_priority_of_the_server_until_somebody_guesses(void **state) {
    int own = getpriority(PRIO_PROCESS, 0);
    char guess[] = "a";
    if (own > 0)
        skip(); /* the priority may be too low to be lowered */
    atomic_count_publish(&rig.is_gate_open, 1);
    wait_for(ask(0, "ann", "right", "right"));
    for (unsigned i = 0; i <= HASH_CHECKS_WRONG_MAX; i++, guess[0]++)
        wait_for(ask(0, "mallory", "right", guess));
    for (unsigned i = 0; i <= HASH_CHECKS_WRONG_MAX; i++)
        assert_int_equal(rig.nice[i], own);
    assert_true(rig.nice[HASH_CHECKS_WRONG_MAX + 1] > own);
}

static void only_one_check_at_a_time_has_the_priority_of_the_server(void **state) {
    int own = getpriority(PRIO_PROCESS, 0);
    if (own > 0)
        skip(); /* the priority may be too low to be lowered */
    Asker *ann = ask(0, "ann", "a", "a"), *bob = ask(1, "bob", "b", "b");
    step();
    step();
    atomic_count_publish(&rig.is_gate_open, 1);
    wait_for(ann);
    wait_for(bob);
    assert_int_equal((rig.nice[0] == own) + (rig.nice[1] == own), 1);
}

static void nothing_is_checked_for_who_has_left(void **state) {
    Asker *first = ask(0, "ann", "right", "a");
    Asker *gone = ask(1, "ann", "right", "b"), *hung_up = ask(2, "ann", "right", "c");
    Asker *waits = ask(3, "ann", "right", "d"), *last = ask(4, "ann", "right", "right");
    step();
    step();
    hash_check_drop(gone->check);
    hash_check_leave(hung_up->check);
    hash_check_leave(last->check); /* nobody waits behind it: it may want something done */
    atomic_count_publish(&rig.is_gate_open, 1);
    wait_for(first);
    wait_for(waits);
    wait_for(last);
    assert_true(last->matches && hung_up->is_answered && !hung_up->matches);
    assert_false(gone->is_answered);
    assert_string_equal(rig.order, "adr");
}

static void what_still_runs_at_the_end_is_freed(void **state) {
    (void)ask(0, "ann", "right", "a");
    (void)ask(1, "ann", "right", "b");
    step();
    step();
    atomic_count_publish(&rig.is_gate_open, 1);
    hash_checks_stop(rig.checks);
    hash_checks_free(rig.checks); /* a server does not take mail any more */
    workers_free(rig.all);
}

int main(void) {
#define RIG_TEST(test) cmocka_unit_test_setup_teardown(test, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        RIG_TEST(who_comes_again_is_answered_from_memory),
        RIG_TEST(a_thousand_with_one_password_cost_one_check),
        RIG_TEST(many_questions_of_one_do_not_hold_up_others),
        cmocka_unit_test_setup_teardown(nobody_has_all_threads, open_rig_of_two, close_rig),
        RIG_TEST(a_login_has_the_priority_of_the_server_until_somebody_guesses),
        cmocka_unit_test_setup_teardown(only_one_check_at_a_time_has_the_priority_of_the_server,
                                        open_rig_of_two, close_rig),
        RIG_TEST(nothing_is_checked_for_who_has_left),
        cmocka_unit_test_setup(what_still_runs_at_the_end_is_freed, open_rig),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
