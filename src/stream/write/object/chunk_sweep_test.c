#include "stream/write/object/chunk_sweep.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world_stream.h"
#include "stream/write/object/object_pins.h"
#include "stream/write/stream_propose.h"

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

/* Runs the next sweep until it has proposed something or has ended. Returns its turns. */
static unsigned begin_sweep(Stream *stream) {
    unsigned turns = 0;
    world.wall_ns += hour_ns;
    world_fire(stream);
    while (!stream->group.in_flight && world_run_ready())
        turns++;
    return turns;
}

static void end_sweep(Stream *stream) {
    do
        world_flush(stream);
    while (world_run_ready());
    assert_null(stream->parts->chunk_sweep.sweep);
}

static void sweep(Stream *stream) {
    (void)begin_sweep(stream);
    end_sweep(stream);
}

static void chunks_that_nobody_names_go_after_hours(void **state) {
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
    assert_int_equal(stream->parts->chunk_sweep.unnamed.uploads, 1);
    assert_int_equal(stream->parts->chunk_sweep.unnamed.messages, 2);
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
    assert_int_equal(stream->parts->chunk_sweep.unnamed.uploads, 0);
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

static void the_next_sweep_repeats_a_purge_that_the_log_refused(void **state) {
    (void)state;
    Stream *stream = world_stream(OBJECTS "}");
    put(stream, "$O.b.C.broken", "x");
    world.wall_ns += 100 * hour_ns;
    (void)begin_sweep(stream);
    world_refuse(stream, ERR_FULL);
    end_sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.broken"), 1);
    sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.broken"), 0);
    stream_free(stream);
}

#define OF_TWO "{\"nuid\":\"slow\",\"chunks\":2,\"size\":2}"

static const char *describe(Stream *stream, const char *json) {
    return world_request(stream, "$O.b.M.name", NULL, json);
}

static void an_upload_that_goes_on_after_the_sweep_is_refused(void **state) {
    (void)state;
    for (unsigned is_purge_applied = 0; is_purge_applied < 2; is_purge_applied++) {
        Stream *stream = world_stream(OBJECTS "}");
        put(stream, "$O.b.C.slow", "x");
        world.wall_ns += 100 * hour_ns;
        (void)begin_sweep(stream);
        assert_int_equal(stream->group.in_flight, 1);
        if (is_purge_applied)
            end_sweep(stream);
        world_publish(stream, "$O.b.C.slow", NULL, LIT("y"), "");
        assert_non_null(strstr(describe(stream, OF_TWO), "chunks missing: 1\""));
        end_sweep(stream);
        assert_non_null(strstr(describe(stream, OF_TWO), "19130"));
        assert_int_equal(count(stream, "$O.b.M.name"), 0);
        stream_free(stream);
    }
}

static void descriptions_of_whole_objects_are_taken(void **state) {
    (void)state;
    static const char *const taken[] = {
        OF_TWO, /* one chunk is stored, the other in flight */
        "{\"nuid\":\"slow\",\"chunks\":3,\"size\":2}",
        "{\"nuid\":\"slow\",\"chunks\":2,\"size\":9}",
        "{\"nuid\":\"gone\",\"chunks\":2,\"size\":2,\"deleted\":true}",
        "{\"nuid\":\"empty\",\"chunks\":0,\"size\":0}",
        "not what clients write",
    };
    Stream *stream = world_stream(OBJECTS "}");
    assert_null(strstr(describe(stream, OF_TWO), "error")); /* nothing was ever removed */
    stream_propose_purge(stream, (Slice){0}, 0, 0, NULL);
    put(stream, "$O.b.C.slow", "x");
    world_publish(stream, "$O.b.C.slow", NULL, LIT("refused"), "");
    world_refuse(stream, ERR_FULL);
    assert_non_null(strstr(describe(stream, OF_TWO), "19130"));
    world_publish(stream, "$O.b.C.slow", NULL, LIT("y"), "");
    for (size_t i = 0; i < sizeof taken / sizeof taken[0]; i++)
        assert_null(strstr(describe(stream, taken[i]), "error"));
    assert_int_equal(count(stream, "$O.b.M.name"), sizeof taken / sizeof taken[0]);
    assert_int_equal(stream->parts->uploads.flying.len, 0);
    stream_free(stream);
}

static void many_uploads_are_swept_in_slices(void **state) {
    (void)state;
    enum { UPLOADS = 2000, MOST_PER_TURN = 256 };
    Stream *stream = world_stream(OBJECTS "}");
    for (unsigned i = 0; i < UPLOADS; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "$O.b.C.%u", i);
        put(stream, subject, "x");
    }
    world.wall_ns += 100 * hour_ns;
    assert_true(begin_sweep(stream) >= UPLOADS / MOST_PER_TURN);
    assert_in_range(stream->group.in_flight, 1, MOST_PER_TURN);
    put(stream, "$O.b.C.1998", "goes on meanwhile");
    assert_null(strstr(describe(stream, "{\"nuid\":\"1999\",\"chunks\":1,\"size\":1}"), "error"));
    end_sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.1998"), 2);
    assert_int_equal(count(stream, "$O.b.C.*"), 3);
    stream_free(stream);
}

/* What is in flight stays so. */
static void fire_timer(void) {
    Timer *timer = world_timer();
    timer_cancel(script.worker, timer);
    timer->fire(timer);
}

static void a_bucket_that_is_never_idle_is_swept(void **state) {
    (void)state;
    for (unsigned is_named_early = 0; is_named_early < 2; is_named_early++) {
        Stream *stream = world_stream(OBJECTS "}");
        put(stream, "$O.b.C.broken", "x");
        put(stream, "$O.b.C.slow", "x");
        put(stream, "$O.b.C.named", "x");
        world.wall_ns += 100 * hour_ns;
        if (!is_named_early)
            fire_timer();
        world_publish(stream, "$O.b.M.name", NULL, LIT("{\"nuid\":\"named\"}"), "");
        if (is_named_early)
            fire_timer();
        world_publish(stream, "$O.b.C.slow", NULL, LIT("y"), "");
        for (unsigned round = 0; round < 9 && stream->parts->chunk_sweep.sweep; round++) {
            while (world_run_ready())
                continue;
            world_flush(stream);
            world_publish(stream, "$O.b.C.busy", NULL, LIT("z"), "");
            if (stream->parts->chunk_sweep.sweep)
                fire_timer();
        }
        assert_null(stream->parts->chunk_sweep.sweep);
        world_flush(stream);
        assert_int_equal(count(stream, "$O.b.C.broken"), 0);
        assert_int_equal(count(stream, "$O.b.C.slow"), 2);
        assert_int_equal(count(stream, "$O.b.C.named"), 1);
        stream_free(stream);
    }
}

static void release(Stream *stream, const char *nuid) {
    object_chunks_release(stream, slice_of_text(nuid));
    world_flush(stream);
}

static void remove_subject(Stream *stream, const char *subject) {
    stream_propose_purge(stream, slice_of_text(subject), 0, 0, NULL);
    world_flush(stream);
}

/* Two checks of the pins have passed then. */
static void pass_seconds(Stream *stream, int64_t seconds) {
    for (unsigned i = 0; i < 2; i++) {
        world.wall_ns += seconds * NS_PER_S / 2;
        world_fire(stream);
    }
}

static void released_chunks_go_with_their_last_pin(void **state) {
    (void)state;
    Stream *stream = world_stream(OBJECTS "}");
    put(stream, "$O.b.C.free", "x");
    put(stream, "$O.b.C.read", "x");
    put(stream, "$O.b.C.stalled", "x");
    object_pin(stream, 1, LIT("read"), OBJECT_PIN_MS_MAX);
    object_pin(stream, 2, LIT("read"), OBJECT_PIN_MS_MAX);
    object_pin(stream, 3, LIT("stalled"), OBJECT_PIN_MS_MAX);
    static const char *const nuids[] = {"free", "read", "stalled", "", "*", ">"};
    for (size_t i = 0; i < sizeof nuids / sizeof nuids[0]; i++)
        release(stream, nuids[i]);
    object_unpin(stream, 1);
    pass_seconds(stream, 50);
    assert_int_equal(count(stream, "$O.b.C.free"), 0);
    assert_int_equal(count(stream, "$O.b.C.*"), 2);
    object_pin(stream, 2, LIT("read"), OBJECT_PIN_MS_MAX);
    pass_seconds(stream, 20);
    assert_int_equal(count(stream, "$O.b.C.stalled"), 0);
    assert_int_equal(count(stream, "$O.b.C.read"), 1);
    object_unpin(stream, 2);
    world_flush(stream);
    assert_int_equal(count(stream, "$O.b.C.read"), 0);
    stream_free(stream);
}

#define OF_ONE "{\"nuid\":\"n\",\"chunks\":1,\"size\":1}"

static void chunks_stay_for_the_description_of_a_rename(void **state) {
    (void)state;
    Stream *stream = world_stream(OBJECTS "}");
    put(stream, "$O.b.C.n", "x");
    world_publish(stream, "$O.b.M.new", NULL, LIT(OF_ONE), "");
    release(stream, "n"); /* while it is in flight */
    release(stream, "n");
    assert_int_equal(count(stream, "$O.b.C.n"), 1);

    remove_subject(stream, "$O.b.M.new");
    object_pin(stream, 1, LIT("n"), OBJECT_PIN_MS_MAX);
    release(stream, "n");
    put(stream, "$O.b.M.new", OF_ONE); /* while the purge waits */
    object_unpin(stream, 1);
    world_flush(stream);
    assert_int_equal(count(stream, "$O.b.C.n"), 1);

    remove_subject(stream, "$O.b.M.new");
    object_chunks_release(stream, LIT("n"));
    assert_non_null(strstr(describe(stream, OF_ONE), "19130")); /* too late */
    assert_int_equal(count(stream, "$O.b.C.n"), 0);
    stream_free(stream);
}

static void a_sweep_finds_what_an_old_rename_has_left(void **state) {
    (void)state;
    Stream *stream = world_stream(OBJECTS "}");
    put(stream, "$O.b.C.n", "x");
    put(stream, "$O.b.M.old", OF_ONE);
    put(stream, "$O.b.M.new", OF_ONE);
    sweep(stream);
    for (unsigned i = 0; i < 300; i++)
        put(stream, "$O.b.M.other", "{\"nuid\":\"other\"}");
    remove_subject(stream, "$O.b.M.old");
    release(stream, "n");
    assert_int_equal(count(stream, "$O.b.C.n"), 1);
    stream_free(stream);
}

static void pinned_chunks_and_open_uploads_outlast_the_sweep(void **state) {
    (void)state;
#define ID "0123456789abcdef0123456789abcdef"
    Stream *stream = world_stream("{\"name\":\"OBJ_b\",\"subjects\":[\"$O.b.>\"]}");
    stream_submit(stream,
                  &(Record){.type = RECORD_PUBLISH,
                            .time_ns = stream_clock(stream),
                            .subject = LIT("$HW.U." ID)},
                  &(ProposalContext){.kind = PROPOSED_PUBLISH});
    world_flush(stream);
    put(stream, "$O.b.C." ID, "x");
    put(stream, "$O.b.C." ID "c", "x");
    put(stream, "$O.b.C.read", "x");
    put(stream, "$O.b.C.deleted", "x");
    put(stream, "$O.b.M.deleted", "{\"nuid\":\"deleted\",\"deleted\":true}");
    world.wall_ns += 100 * hour_ns;
    object_pin(stream, 1, LIT("read"), OBJECT_PIN_MS_MAX);
    world_fire(stream);
    end_sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.deleted"), 0);
    assert_int_equal(count(stream, "$O.b.C.*"), 3);
    object_unpin(stream, 1);
    pass_seconds(stream, 2);
    remove_subject(stream, "$HW.U." ID);
    sweep(stream);
    assert_int_equal(count(stream, "$O.b.C.*"), 0);
    stream_free(stream);
}

static void delete_markers_of_s3_go_after_an_hour(void **state) {
    (void)state;
    static const char marker[] = "{\"deleted\":true,\"hw_s3\":{}}";
    Stream *stream = world_stream(OBJECTS "}");
    put(stream, "$O.b.M.client", "{\"deleted\":true}");
    put(stream, "$O.b.M.again", marker);
    put(stream, "$O.b.M.old", marker);
    world.wall_ns += hour_ns / 2;
    put(stream, "$O.b.M.young", marker);
    world.wall_ns += hour_ns / 2 + NS_PER_S;
    world_fire(stream);
    world_publish(stream, "$O.b.M.again", NULL, LIT("{\"nuid\":\"n\"}"), "");
    while (world_run_ready() && stream->group.in_flight == 1)
        continue;
    end_sweep(stream);
    assert_int_equal(count(stream, "$O.b.M.old"), 0);
    assert_int_equal(count(stream, "$O.b.M.again"), 1);
    assert_int_equal(count(stream, "$O.b.M.young"), 1);
    sweep(stream);
    assert_int_equal(count(stream, "$O.b.M.young"), 0);
    assert_int_equal(count(stream, "$O.b.M.*"), 2);
    stream_free(stream);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)
    const struct CMUnitTest tests[] = {
        TEST(chunks_that_nobody_names_go_after_hours),
        TEST(nothing_goes_where_a_name_cannot_be_read),
        TEST(the_next_sweep_repeats_a_purge_that_the_log_refused),
        TEST(an_upload_that_goes_on_after_the_sweep_is_refused),
        TEST(descriptions_of_whole_objects_are_taken),
        TEST(many_uploads_are_swept_in_slices),
        TEST(a_bucket_that_is_never_idle_is_swept),
        TEST(released_chunks_go_with_their_last_pin),
        TEST(chunks_stay_for_the_description_of_a_rename),
        TEST(a_sweep_finds_what_an_old_rename_has_left),
        TEST(pinned_chunks_and_open_uploads_outlast_the_sweep),
        TEST(delete_markers_of_s3_go_after_an_hour),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
