#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "bus/request.h"

static Worker **all;
static Bus *bus;
static Port service;
static Inbox inbox;
static BusRequest requests[2], *last;
static Buf answers;
static unsigned ended, cancelled;

/* Answers "echo" with the reply subject. */
static void on_request(Port *port, Sub *sub, const Message *message) {
    const Message answer = {.subject = message->reply, .payload = message->reply};
    if (slice_equal(message->subject, LIT("echo")))
        (void)bus_publish(inbox.account, answer.subject, &answer, NULL);
}

static void on_done(BusRequest *request) {
    ended++;
    last = request;
    buf_append(&answers, request->answer);
}

static void on_cancel(BusRequest *request) {
    cancelled++;
}

static void serve(const char *subject) {
    static const PortOps ops = {.kind = PORT_SYSTEM, .deliver = on_request};
    service = (Port){.ops = &ops, .home = all[0]};
    (void)sub_add(inbox.account, &service, slice_of_text(subject), (Slice){0}, (Slice){0}, false);
}

static void send_to(const char *subject, size_t at, uint64_t timeout_ns) {
    inbox_send(&inbox, &requests[at], LIT("kind"), &(Message){.subject = slice_of_text(subject)},
               timeout_ns);
}

static void await_ends(unsigned count) {
    for (unsigned i = 0; i < 1000000 && ended < count; i++)
        worker_turn(all[0], false);
    assert_int_equal(ended, count);
}

static int set_up(void **state) {
    static const InboxOps ops = {
        .done = on_done, .on_cancel = on_cancel, .retries_max = 3, .retry_ns = 1};
    static const Slice names[] = {{"$G", 2}, {"$SYS", 4}};
    assert_int_equal(workers_new(1, &all), OK);
    bus = bus_new(all[0], names, 2);
    inbox_open(&inbox, &ops, all[0], bus_account(bus, 0), LIT("in.>"));
    ended = cancelled = 0;
    return 0;
}

static int tear_down(void **state) {
    inbox_close(&inbox);
    buf_done(&answers);
    bus_free(bus);
    workers_free(all);
    return 0;
}

static void an_immediate_answer_ends_the_request_in_a_later_turn(void **state) {
    serve("echo");
    send_to("echo", 0, REQUEST_NO_TIMEOUT);
    assert_int_equal(ended, 0);
    await_ends(1);
    assert_int_equal(requests[0].state, REQUEST_ANSWERED);
    assert_string_equal(buf_text(&answers), "in.kind.1");
}

static void unheard_requests_are_sent_again_in_order(void **state) {
    send_to("echo", 0, REQUEST_NO_TIMEOUT);
    send_to("echo", 1, REQUEST_NO_TIMEOUT);
    serve("echo");
    await_ends(2);
    assert_string_equal(buf_text(&answers), "in.kind.1in.kind.2");
}

static void a_request_ends_when_its_retries_are_used_up(void **state) {
    send_to("nobody", 0, REQUEST_NO_TIMEOUT);
    await_ends(1);
    assert_int_equal(requests[0].state, REQUEST_UNHEARD);
}

static void a_short_timeout_does_not_wait_behind_a_long_one(void **state) {
    serve("silent");
    send_to("silent", 0, REQUEST_NO_TIMEOUT);
    send_to("silent", 1, 1);
    await_ends(1);
    assert_ptr_equal(last, &requests[1]);
    assert_int_equal(last->state, REQUEST_HEARD);
}

static void closing_cancels_what_is_not_handed_back(void **state) {
    serve("echo");
    send_to("echo", 0, 1);
    send_to("nobody", 1, 1);
    inbox_close(&inbox);
    worker_turn(all[0], false);
    assert_int_equal(cancelled, 2);
    assert_int_equal(ended, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_immediate_answer_ends_the_request_in_a_later_turn),
        TEST(unheard_requests_are_sent_again_in_order),
        TEST(a_request_ends_when_its_retries_are_used_up),
        TEST(a_short_timeout_does_not_wait_behind_a_long_one),
        TEST(closing_cancels_what_is_not_handed_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
