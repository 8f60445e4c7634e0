/* Readers wait for what they want to see. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "rig/world_stream.h"
#include "stream/message/stream_wait.h"

enum { PENDING = -1 };

typedef struct Reader {
    StateWait wait;
    int end; /* WaitEnd, or PENDING */
} Reader;

static void on_end(StateWait *wait, WaitEnd end) {
    CONTAINER_OF(wait, Reader, wait)->end = (int)end;
}

static void begin(Stream *stream, Reader *reader, bool is_linearizable) {
    *reader = (Reader){.wait = {.wanted = {.is_settling = true, .is_linearizable = is_linearizable},
                                .done = on_end},
                       .end = PENDING};
    assert_int_equal(stream_wait_for_state(stream, &reader->wait, 1000), OK);
}

static Stream *make_stream(void) {
    Stream *stream = world_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    stream->group.replica = (struct Replica *)stream;
    return stream;
}

static void drop(Stream *stream) {
    stream->group.replica = NULL;
    stream_delete(stream);
}

static void a_majority_is_asked_before_a_linearizable_read(void **state) {
    (void)state;
    Reader reader, plain;
    Stream *stream = make_stream();
    assert_true(stream_has_state(stream, (StateWanted){0, true, false}));
    assert_false(stream_has_state(stream, (StateWanted){0, true, true}));
    world_publish(stream, "s.a", NULL, LIT("x"), NULL);
    begin(stream, &reader, true);
    begin(stream, &plain, false);
    world_flush(stream);
    assert_int_equal(plain.end, WAIT_READY);
    assert_int_equal(reader.end, PENDING);
    script.read->ready(script.read);
    assert_int_equal(reader.end, WAIT_READY);
    drop(stream);
}

static void who_hears_of_no_majority_is_told_so(void **state) {
    (void)state;
    Reader late, left;
    Stream *stream = make_stream();
    begin(stream, &late, true);
    late.wait.deadline.fire(&late.wait.deadline);
    assert_int_equal(late.end, WAIT_TIMED_OUT);
    script.read = NULL;
    begin(stream, &left, true);
    drop(stream);
    assert_int_equal(left.end, WAIT_GONE);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_majority_is_asked_before_a_linearizable_read),
        TEST(who_hears_of_no_majority_is_told_so),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
