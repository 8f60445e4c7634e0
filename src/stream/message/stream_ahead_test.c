/* Looking ahead finds what asking one by one finds, in an index file, on the heap, or nowhere. */
#include "stream/message/stream_ahead.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world_index_file.h"

/* So many in an index file; after it each CHANGED-th comes again, each REMOVED-th goes, some are
 * new. */
enum { OLD_KEYS = 600, KEYS = 650, CHANGED = 7, REMOVED = 11, TOGETHER = 64 };

static Slice key_of(char (*text)[16], unsigned key) {
    (void)snprintf(*text, sizeof *text, "s.%u", key);
    return slice_of_text(*text);
}

static void publish(Stream *stream, unsigned from, unsigned to, unsigned step) {
    char text[16];
    for (unsigned key = from; key < to; key += step) {
        (void)key_of(&text, key);
        world_publish(stream, text, NULL, slice_of_text(text), NULL);
        world_flush(stream);
    }
}

static Stream *make_stream(void) {
    Stream *stream = world_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"storage\":\"file\"}");
    publish(stream, 0, OLD_KEYS, 1);
    world_freeze(stream, 1);
    assert_non_null(stream->subjects.base);
    publish(stream, 0, OLD_KEYS, CHANGED);
    publish(stream, OLD_KEYS, KEYS, 1);
    for (unsigned key = 1; key < OLD_KEYS; key += REMOVED) {
        stream_propose_delete(stream, key + 1, false, world_call());
        world_flush(stream);
    }
    return stream;
}

static void check_read(Stream *stream, uint64_t seq, Slice subject) {
    StoredMsg msg;
    assert_int_equal(stream_read(stream, seq, &msg), OK);
    assert_true(slice_equal(msg.subject, subject));
    assert_true(slice_equal(msg.payload, subject));
    stored_msg_done(&msg);
}

static void the_last_message_is_known_wherever_it_lies(void **state) {
    (void)state;
    char texts[TOGETHER][16];
    StreamAhead aheads[TOGETHER];
    unsigned found = 0, missing = 0;
    Stream *stream = make_stream();
    for (unsigned first = 0; first < KEYS + TOGETHER; first += TOGETHER) {
        for (unsigned i = 0; i < TOGETHER; i++)
            aheads[i] = (StreamAhead){.stream = stream, .subject = key_of(&texts[i], first + i)};
        for (unsigned step = 0; step < STREAM_AHEAD_STEPS; step++)
            for (unsigned i = 0; i < TOGETHER; i++)
                stream_ahead(&aheads[i], step);
        for (unsigned i = 0; i < TOGETHER; i++)
            if (aheads[i].seq)
                check_read(stream, aheads[i].seq, aheads[i].subject);
        for (unsigned i = 0; i < TOGETHER; i++) {
            Filters filters = {&aheads[i].subject, 1};
            assert_int_equal(aheads[i].seq, stream_last(stream, &filters, 0));
            found += aheads[i].seq != 0;
            missing += first + i < KEYS && aheads[i].seq == 0;
        }
    }
    assert_true(missing > 0);
    assert_int_equal(found, KEYS - missing);
    stream_free(stream);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_last_message_is_known_wherever_it_lies, script_setup,
                                        script_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
