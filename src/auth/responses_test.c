#include "auth/responses.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void permits_so_many_answers(void **state) {
    (void)state;
    Responses *responses = responses_new(2, 0);
    assert_false(responses_use(responses, LIT("a"), 0));
    responses_permit(responses, LIT("a"), 0);
    assert_true(responses_use(responses, LIT("a"), 1));
    assert_true(responses_use(responses, LIT("a"), 2));
    assert_false(responses_use(responses, LIT("a"), 3));
    responses_permit(responses, LIT("a"), 4);
    responses_permit(responses, LIT("a"), 5);
    assert_true(responses_use(responses, LIT("a"), 6));
    responses_free(responses);
}

static void permits_expire(void **state) {
    (void)state;
    Responses *responses = responses_new(0, 100);
    responses_permit(responses, LIT("a"), 1000);
    responses_permit(responses, LIT("b"), 1050);
    assert_true(responses_use(responses, LIT("a"), 1100));
    assert_false(responses_use(responses, LIT("a"), 1101));
    assert_true(responses_use(responses, LIT("b"), 1150));
    responses_permit(responses, LIT("c"), 1200);
    assert_false(responses_use(responses, LIT("b"), 1100)); /* swept when c came */
    responses_free(responses);
}

static void the_oldest_go_when_there_are_too_many(void **state) {
    (void)state;
    Responses *responses = responses_new(0, 0);
    char text[16];
    for (int i = 0; i <= RESPONSES_MAX; i++) {
        snprintf(text, sizeof text, "%d", i);
        responses_permit(responses, slice_of_text(text), (uint64_t)i);
    }
    assert_false(responses_use(responses, LIT("0"), RESPONSES_MAX));
    assert_true(responses_use(responses, LIT("1"), RESPONSES_MAX));
    assert_true(responses_use(responses, slice_of_text(text), RESPONSES_MAX));
    responses_free(responses);
}

static Slice numbered(int number, char text[static 16]) {
    snprintf(text, 16, "%d", number);
    return slice_of_text(text);
}

static void answered_requests_do_not_evict_a_slow_one(void **state) {
    (void)state;
    Responses *responses = responses_new(1, 0);
    char text[16];
    responses_permit(responses, LIT("slow"), 0);
    for (int i = 0; i < RESPONSES_MAX; i++) {
        responses_permit(responses, numbered(i, text), 0);
        assert_true(responses_use(responses, numbered(i, text), 0));
    }
    assert_true(responses_use(responses, LIT("slow"), 0));
    responses_free(responses);
}

static void a_service_answers_a_backlog_that_its_client_library_holds(void **state) {
    (void)state;
    enum { BACKLOG = 500000 };
    Responses *responses = responses_new(1, 0);
    char text[16];
    for (int i = 0; i < BACKLOG; i++)
        responses_permit(responses, numbered(i, text), 0);
    for (int i = 0; i < BACKLOG; i++)
        assert_true(responses_use(responses, numbered(i, text), 0));
    responses_free(responses);
}

static void the_oldest_go_when_their_subjects_are_too_long(void **state) {
    (void)state;
    enum { SUBJECT_BYTES = 4096, COUNT = 64 * 1024 * 1024 / SUBJECT_BYTES };
    Responses *responses = responses_new(1, 0);
    char text[SUBJECT_BYTES] = {0};
    responses_permit(responses, LIT("first"), 0);
    for (int i = 0; i <= COUNT; i++) {
        (void)numbered(i, text);
        responses_permit(responses, slice_from(text, sizeof text), 0);
    }
    assert_false(responses_use(responses, LIT("first"), 0));
    assert_true(responses_use(responses, slice_from(text, sizeof text), 0));
    responses_free(responses);
}

static void parts_renew_only_the_permit_for_an_inbox(void **state) {
    (void)state;
    static const struct {
        Slice reply;
        bool is_renewed;
    } cases[] = {{LIT("_INBOX.a"), true},
                 {LIT("_INBOX_shop.a"), true},
                 {LIT("_R_.a"), true},
                 {LIT("orders.new"), false}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Responses *responses = responses_new(0, 100);
        assert_false(responses_use_for_part(responses, cases[i].reply, 0));
        responses_permit(responses, cases[i].reply, 0);
        assert_true(responses_use_for_part(responses, cases[i].reply, 90));
        assert_int_equal(responses_use_for_part(responses, cases[i].reply, 180),
                         cases[i].is_renewed);
        assert_false(responses_use_for_part(responses, cases[i].reply, 300));
        responses_free(responses);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(permits_so_many_answers),
        cmocka_unit_test(permits_expire),
        cmocka_unit_test(parts_renew_only_the_permit_for_an_inbox),
        cmocka_unit_test(the_oldest_go_when_there_are_too_many),
        cmocka_unit_test(answered_requests_do_not_evict_a_slow_one),
        cmocka_unit_test(a_service_answers_a_backlog_that_its_client_library_holds),
        cmocka_unit_test(the_oldest_go_when_their_subjects_are_too_long),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
