#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "catalog/route/remote_ask.h"
#include "rig/world.h"

static Members *members;
static RemoteAsk ask;
static unsigned answers, ends;
static const RemoteServer *first_silent;

static bool on_answer(RemoteAsk *asked, const RemoteServer *from, Slice text) {
    const bool does_parse = slice_equal(text, LIT("yes"));
    answers += does_parse;
    return does_parse;
}

static void on_end(RemoteAsk *asked) {
    ends++;
    first_silent = asked->waiting ? asked->servers.at[0] : NULL;
}

static void ask_self_a_and_b(void) {
    members = members_new(1, LIT("self"), 1);
    members_add(members, 2, 2, LIT("a"));
    members_add(members, 3, 3, LIT("b"));
    answers = ends = 0;
    ask = (RemoteAsk){.answer = on_answer, .end = on_end};
    for (uint32_t number = 1; number <= 3; number++)
        remote_ask_add(&ask, members_remote(members, number));
    (void)remote_ask_await(&ask, world.all[0]->jetstream->catalog, (uint64_t)10 * NS_PER_MS);
}

static void answer(const char *server, const char *text) {
    remote_ask_on_answer(ask.catalog, slice_of_text(server), ask.id, slice_of_text(text));
}

static void each_server_that_was_asked_counts_once(void **state) {
    ask_self_a_and_b();
    answer("b", "yes");
    answer("b", "yes");
    answer("stranger", "yes");
    answer("", "yes");
    assert_int_equal(ends, 0);
    assert_true(remote_ask_has_answered(&ask, members_remote(members, 3)));
    assert_false(remote_ask_has_answered(&ask, members_remote(members, 2)));
    answer("a", "yes");
    assert_int_equal(ends, 1);
    assert_int_equal(answers, 3);
    members_free(members);
}

static void an_answer_that_does_not_parse_is_none(void **state) {
    ask_self_a_and_b();
    answer("", "yes");
    answer("a", "yes");
    answer("b", "y");
    assert_int_equal(ends, 0);
    world_step(20);
    assert_int_equal(ends, 1);
    assert_ptr_equal(first_silent, members_remote(members, 3));
    members_free(members);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(each_server_that_was_asked_counts_once),
        TEST(an_answer_that_does_not_parse_is_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
