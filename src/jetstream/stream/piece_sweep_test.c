#include "jetstream/stream/piece_sweep.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world_stream.h"

#define OBJECTS "{\"name\":\"OBJ_b\",\"subjects\":[\"$O.b.C.>\",\"$O.b.M.>\"]"
static const int64_t hour_ns = 3600ll * NS_PER_S;

static void put(Stream *stream, const char *subject, const char *payload) {
    (void)world_request(stream, subject, NULL, payload);
}

static uint64_t count(Stream *stream, const char *subject) {
    Slice pattern = slice_of_text(subject);
    Filters filters = {&pattern, 1};
    return stream_count(stream, &filters, 0);
}

/* The next sweep, in whatever steps it takes. */
static void sweep(Stream *stream) {
    world.wall_ns += hour_ns;
    world_fire(stream);
    while (world_run_ready())
        world_flush(stream);
}

static void pieces_that_nobody_names_go_after_hours(void **state) {
    (void)state;
    Stream *stream = world_stream(OBJECTS "}");
    put(stream, "$O.b.C.named", "x");
    put(stream, "$O.b.C.named", "x");
    put(stream, "$O.b.C.broken", "x");
    put(stream, "$O.b.C.broken", "x");
    put(stream, "$O.b.M.name", "{\"name\":\"n\",\"nuid\":\"named\"}");
    put(stream, "$O.b.M.link", "{\"name\":\"l\",\"options\":{\"link\":{\"bucket\":\"b\"}}}");
    sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.broken"), 2);
    assert_int_equal(stream->parts->piece_sweep.unnamed.uploads, 1);
    assert_int_equal(stream->parts->piece_sweep.unnamed.messages, 2);
    world.wall_ns += 9 * hour_ns;
    put(stream, "$O.b.C.late", "x"); /* is named much later */
    sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.broken"), 2);
    world.wall_ns += 2 * hour_ns;
    sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.broken"), 0);
    assert_int_equal(count(stream, "$O.b.C.late"), 1);
    put(stream, "$O.b.M.late", "{\"name\":\"late\",\"nuid\":\"late\"}");
    world.wall_ns += 100 * hour_ns;
    sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.late"), 1);
    assert_int_equal(count(stream, "$O.b.C.named"), 2);
    assert_int_equal(stream->parts->piece_sweep.unnamed.uploads, 0);
    stream_free(stream);
}

static void nothing_goes_where_a_name_cannot_be_read(void **state) {
    (void)state;
    static const char *const configs[] = {OBJECTS "}", OBJECTS ",\"deny_purge\":true}"};
    for (size_t i = 0; i < 2; i++) {
        Stream *stream = world_stream(configs[i]);
        put(stream, "$O.b.C.broken", "x");
        if (i == 0)
            put(stream, "$O.b.M.name", "not what clients write");
        world.wall_ns += 100 * hour_ns;
        sweep(stream);
        assert_int_equal(count(stream, "$O.b.C.broken"), 1);
        stream_free(stream);
    }
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)
    const struct CMUnitTest tests[] = {
        TEST(pieces_that_nobody_names_go_after_hours),
        TEST(nothing_goes_where_a_name_cannot_be_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
