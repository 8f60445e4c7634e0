/* When a consumer that nobody uses ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "rig/world_consumer.h"

#include "rig/consumer_script.h"

static void the_inactive_go(void **state) {
    (void)state;
    FOR_EACH_STORAGE(RETENTION_LIMITS) {
        rig_sub(rig, "in");
        create("E", "{}"); /* pull: 5 s and up to 1 s more */
        create("P", "{\"deliver_subject\":\"d\",\"inactive_threshold\":300000000}");
        create("D", "{\"durable_name\":\"D\"}");
        rig_advance_ms(rig, 299);
        assert_non_null(consumer_set_find(rig->set, LIT("P")));
        rig_sub(rig, "d");
        rig_advance_ms(rig, 1000);
        rig_unsub(rig, "d");
        rig_advance_ms(rig, 299);
        assert_non_null(consumer_set_find(rig->set, LIT("P")));
        rig_advance_ms(rig, 1);
        assert_null(consumer_set_find(rig->set, LIT("P")));
        rig_advance_ms(rig, 3000);
        rig_pull(rig, "E", "in", "{\"expires\":4000000000}");
        rig_advance_ms(rig, 4000); /* the threshold counts from the end of the request */
        rig_advance_ms(rig, 4990);
        assert_non_null(consumer_set_find(rig->set, LIT("E")));
        rig_advance_ms(rig, 1100);
        assert_null(consumer_set_find(rig->set, LIT("E")));
        rig_advance_ms(rig, 1000000);
        assert_non_null(consumer_set_find(rig->set, LIT("D")));
    }
}

static void who_works_on_a_message_is_not_inactive(void **state) {
    (void)state;
    FOR_EACH_STORAGE(RETENTION_LIMITS) {
        rig_sub(rig, "in");
        store("aa");
        create("W", "{" EXPLICIT ",\"ack_wait\":30000000000,\"inactive_threshold\":1000000000}");
        rig_pull(rig, "W", "in", "2");
        rig_advance_ms(rig, 29000);
        rig_ack(rig, "W", "1.1.1", "+WPI", ""); /* 30 s more */
        rig_ack(rig, "W", "1.2.2", "+ACK", "");
        rig_advance_ms(rig, 29000);
        assert_non_null(consumer_set_find(rig->set, LIT("W")));
        rig_ack(rig, "W", "1.1.1", "+ACK", "");
        info("W", "delivered 2/2 floor 2/2 ack 0 redelivered 0 waiting 0 pending 0");
        rig_advance_ms(rig, 900);
        assert_non_null(consumer_set_find(rig->set, LIT("W")));
        rig_advance_ms(rig, 1200); /* up to a second more */
        assert_null(consumer_set_find(rig->set, LIT("W")));
    }
}

static void who_never_answers_is_inactive_after_the_ack_wait(void **state) {
    (void)state;
    FOR_EACH_STORAGE(RETENTION_LIMITS) {
        rig_sub(rig, "in");
        store("a");
        create("W", "{" EXPLICIT ",\"ack_wait\":30000000000,\"inactive_threshold\":5000000000}");
        rig_pull(rig, "W", "in", "1");
        rig_advance_ms(rig, 34900);
        assert_non_null(consumer_set_find(rig->set, LIT("W")));
        rig_advance_ms(rig, 1200);
        assert_null(consumer_set_find(rig->set, LIT("W")));
    }
}

static void who_gives_a_message_back_has_its_ack_wait_to_pull_again(void **state) {
    (void)state;
    FOR_EACH_STORAGE(RETENTION_LIMITS) {
        rig_sub(rig, "in");
        store("aa");
        create("W", "{" EXPLICIT ",\"ack_wait\":30000000000,\"inactive_threshold\":5000000000}");
        rig_pull(rig, "W", "in", "2");
        rig_ack(rig, "W", "1.1.1", "-NAK", "");
        rig_ack(rig, "W", "1.2.2", "+ACK", "");
        rig_advance_ms(rig, 34900);
        assert_non_null(consumer_set_find(rig->set, LIT("W")));
        rig_advance_ms(rig, 1200);
        assert_null(consumer_set_find(rig->set, LIT("W")));
    }
}

static void serve(bool is_served) {
    rig->stream->is_unserved = !is_served;
    consumer_set_serve(rig->set, is_served);
}

static void the_threshold_counts_only_while_the_stream_is_served(void **state) {
    (void)state;
    FOR_EACH_STORAGE(RETENTION_INTEREST) {
        create("W", "{" EXPLICIT ",\"inactive_threshold\":5000000000}");
        create("P", "{" EXPLICIT ",\"deliver_subject\":\"d\",\"inactive_threshold\":5000000000}");
        store("a");
        serve(false);
        rig_advance_ms(rig, 7000);
        rig_advance_ms(rig, 3000);
        assert_int_equal(rig->stream->state.messages, 1);
        serve(true);
        rig_advance_ms(rig, 4900);
        assert_non_null(consumer_set_find(rig->set, LIT("W")));
        assert_non_null(consumer_set_find(rig->set, LIT("P")));
        rig_advance_ms(rig, 1200);
        assert_null(consumer_set_find(rig->set, LIT("W")));
        assert_null(consumer_set_find(rig->set, LIT("P")));
    }
}

static void the_inactive_go_when_the_log_takes_entries_again(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_INTEREST);
    create("P", "{" EXPLICIT ",\"deliver_subject\":\"d\",\"inactive_threshold\":300000000}");
    store("a");
    rig->holds_commits = true;
    rig_advance_ms(rig, 300);
    assert_int_equal(rig_proposals(), 1);
    rig_refuse(rig, ERR_IO);
    rig->holds_commits = false;
    rig_advance_ms(rig, 1000);
    assert_null(consumer_set_find(rig->set, LIT("P")));
    assert_false(rig_is_live(1));
    rig_free(rig);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_inactive_go),
        cmocka_unit_test(who_works_on_a_message_is_not_inactive),
        cmocka_unit_test(who_never_answers_is_inactive_after_the_ack_wait),
        cmocka_unit_test(who_gives_a_message_back_has_its_ack_wait_to_pull_again),
        cmocka_unit_test(the_threshold_counts_only_while_the_stream_is_served),
        cmocka_unit_test(the_inactive_go_when_the_log_takes_entries_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
