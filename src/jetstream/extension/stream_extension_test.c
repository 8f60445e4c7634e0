#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "io/disk.h"
#include "jetstream/extension/lease.h"
#include "jetstream/extension/stream_refresh.h"
#include "rig/world_index_file.h"
#include "stream/message/messages_private.h"
#include "stream/write/expired.h"

/* What our extensions keep beside the messages, in checkpoints. */

#define CONFIG                                                                                     \
    "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"max_msgs_per_subject\":2,\"allow_msg_ttl\":true}"
static const int64_t second_ns = 1000000000;

static void refresh(Stream *stream, Slice subject, int64_t ttl_ns, const char *bind) {
    RefreshRequest request = {.subject = subject, .ttl_ns = ttl_ns, .bind = slice_of_text(bind)};
    stream_propose_refresh(stream, &request, world_call());
    world_flush(stream);
    assert_non_null(strstr(world_api_text(), "success"));
}

static Stream *filled(void) {
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", "Nats-TTL: 10\n", "x");
    (void)world_request(stream, "s.b", "Nats-TTL: 10\n", "x");
    (void)world_request(stream, "s.c", NULL, "x");
    (void)world_request(stream, "s.d", "KV-Operation: DEL\n", "");
    (void)world_request(stream, "s.lease", "HW-Lease: 30s\n", "x");
    (void)world_request(stream, "s.bound", "HW-Lease: 30s\nHW-Lease-Bind: holder\n", "x");
    (void)world_request(stream, "s.e", NULL, "x");
    (void)world_request(stream, "s.e", NULL, "x");
    stream_propose_delete(stream, 8, true, world_call());
    refresh(stream, LIT("s.a"), 60 * second_ns, "");
    refresh(stream, LIT("s.a"), 10 * second_ns, ""); /* twice in the queue with the same time */
    refresh(stream, LIT("s.b"), REFRESH_NEVER, "");
    refresh(stream, LIT("s.c"), 60 * second_ns, "");
    refresh(stream, LIT("s.lease"), 40 * second_ns, "");
    refresh(stream, LIT("s.bound"), REFRESH_AS_BEFORE, "other");
    return stream;
}

static bool is_there(Stream *stream, uint64_t seq) {
    return msg_index_get(stream->index, seq) != NULL;
}

static void check(Stream *stream) {
    const Lease *lease = lease_find(stream, 5), *bound = lease_find(stream, 6);
    assert_int_equal(stream->parts->expiry.ttl_live, 2);
    assert_true(msg_index_get(stream->index, 4)->is_tombstone);
    assert_false(msg_index_get(stream->index, 3)->is_tombstone);
    assert_int_equal(lease->ttl_ns, 40 * second_ns);
    assert_int_equal(lease->due_ns, world.wall_ns + 40 * second_ns);
    assert_int_equal(bound->ttl_ns, 30 * second_ns);
    assert_true(slice_equal(bound->bind, LIT("other")));
    assert_int_equal(stream->messages->retained.hole_min, 8);
    assert_int_equal(stream->messages->retained.hole_max, 8);
    assert_int_equal(stream->messages->retained.subject_max, 2);
    assert_true(stream->messages->retained.has_others);

    stream_expire(stream, world.wall_ns + 11 * second_ns, UINT64_MAX, true);
    assert_false(is_there(stream, 1));
    assert_true(is_there(stream, 2) && is_there(stream, 3));
    stream_expire(stream, world.wall_ns + 61 * second_ns, UINT64_MAX, true);
    assert_true(is_there(stream, 2));
    assert_false(is_there(stream, 3));
    assert_int_equal(stream->parts->expiry.ttl_live, 0);
}

static void checkpoints_keep_what_extensions_know(void **state) {
    (void)state;
    Buf saved = {0};
    Stream *stream = filled();
    stream_save(&stream->group, &saved);
    Account *account = stream->account;
    check(stream);
    stream_free(stream);

    stream = stream_new(script.js, account, 7, world_config(CONFIG), 0);
    assert_int_equal(stream_load(&stream->group, buf_slice(&saved)), OK);
    check(stream);
    stream_free(stream);
    buf_done(&saved);
}

static void checkpoints_keep_a_lease_that_was_touched_for_centuries(void **state) {
    (void)state;
    Buf saved = {0};
    Stream *stream = filled();
    refresh(stream, LIT("s.lease"), INT64_MAX, "");
    stream_save(&stream->group, &saved);
    Account *account = stream->account;
    stream_free(stream);

    stream = stream_new(script.js, account, 7, world_config(CONFIG), 0);
    assert_int_equal(stream_load(&stream->group, buf_slice(&saved)), OK);
    assert_int_equal(lease_find(stream, 5)->due_ns, INT64_MAX);
    stream_free(stream);
    buf_done(&saved);
}

/* A message that ends one lease is not checked as the next one, which it may be too. */
static void checkpoints_keep_a_lease_with_a_bind_beyond_the_limit(void **state) {
    (void)state;
    Buf saved = {0}, headers = {0};
    Stream *stream = filled();
    buf_printf(&headers,
               "HW-Lease-Ended: gone other\nNats-Expected-Last-Subject-Sequence: 6\n"
               "HW-Lease: 30s\nHW-Lease-Bind: %0*d\n",
               LEASE_BIND_BYTES_MAX + 1, 0);
    (void)world_request(stream, "s.bound", buf_text(&headers), "x");
    stream_save(&stream->group, &saved);
    Account *account = stream->account;
    stream_free(stream);

    stream = stream_new(script.js, account, 7, world_config(CONFIG), 0);
    assert_int_equal(stream_load(&stream->group, buf_slice(&saved)), OK);
    assert_non_null(lease_find(stream, 9));
    stream_free(stream);
    buf_done(&headers);
    buf_done(&saved);
}

/* What the state says is there can be found, and nothing else. */
static void check_count(const Stream *stream) {
    uint64_t found = 0;
    for (uint64_t seq = 1; seq <= 8; seq++)
        found += msg_index_get(stream->index, seq) != NULL;
    assert_int_equal(stream->state.messages, found);
}

static void damaged_checkpoints_break_nothing(void **state) {
    (void)state;
    Buf saved = {0};
    Stream *stream = filled();
    stream_save(&stream->group, &saved);
    Account *account = stream->account;
    stream_free(stream);
    for (size_t at = 0; at < saved.len; at++)
        for (int bit = 0; bit < 8; bit++) {
            char *bytes = mem_copy(saved.ptr, saved.len);
            bytes[at] ^= (char)(1 << bit);
            stream = stream_new(script.js, account, 7, world_config(CONFIG), 0);
            if (stream_load(&stream->group, slice_from(bytes, saved.len)) == OK) {
                check_count(stream);
                stream_expire(stream, world.wall_ns + 61 * second_ns, UINT64_MAX, true);
                check_count(stream);
            }
            stream_free(stream);
            mem_free(bytes);
        }
    buf_done(&saved);
}

static void a_lost_index_file_takes_leases_and_touched_times_along(void **state) {
    (void)state;
    Stream *stream = filled();
    for (unsigned i = 0; stream->state.last_seq + 1 < MSG_PAGE_SLOTS; i++) {
        char subject[16];
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        (void)world_request(stream, subject, NULL, "x");
    }
    world_freeze(stream, 1);
    char *path = index_folder_path(journal_index_folder(script.js->journal, stream->group.id), 1);
    assert_int_equal(disk_remove(path), OK);
    Stream *copy =
        stream_new(script.js, stream->account, stream->group.id, world_config(CONFIG), 1);
    assert_int_equal(stream_load(&copy->group, buf_slice(&world_frozen)), OK);
    assert_int_equal(copy->state.messages, 0);
    assert_int_equal(copy->state.first_seq, stream->state.last_seq + 1);
    assert_null(lease_find(copy, 5));
    stream_free(copy);
    stream_free(stream);
    buf_done(&world_frozen);
    mem_free(path);
}

static void a_purge_takes_leases_and_touched_times_along(void **state) {
    (void)state;
    Stream *stream = filled();
    stream_propose_purge(stream, (Slice){0}, 0, 0, world_call());
    world_flush(stream);
    assert_null(stream->leases);
    assert_int_equal(stream->parts->expiry.given.len, 0);
    (void)world_request(stream, "s.a", "Nats-TTL: 10\n", "x");
    stream_expire(stream, world.wall_ns + 11 * second_ns, UINT64_MAX, true);
    assert_int_equal(stream->state.messages, 0);
    stream_free(stream);
}

static void pass(Stream *stream, int64_t ns) {
    world.wall_ns += ns;
    world_timer()->due_ns = 0;
    world_fire(stream);
}

static void a_lease_is_refused_if_its_end_would_be_too_large(void **state) {
    Stream *stream = world_stream(CONFIG);
    stream->config->max_msg_size = 98;
    const char *got = world_request(stream, "s.a", "HW-Lease: 1s\nHW-Lease-Bind: holder\n", "x");
    assert_non_null(strstr(got, "\"err_code\":19110"));
    assert_non_null(strstr(world_request(stream, "s.a", "HW-Lease: 1s\n", "x"), "\"seq\":1}"));
    pass(stream, second_ns);
    assert_null(lease_find(stream, 1));
    stream_free(stream);
}

static bool wants_nothing(Slice subject) {
    return false;
}

static void below_its_level_the_end_of_a_lease_waits_for_a_consumer(void **state) {
    Stream *stream = world_stream(CONFIG);
    world.options.max_cluster_level = LIMITS_LEVEL - 1;
    (void)world_request(stream, "s.a", "HW-Lease: 1s\n", "x");
    stream->config->retention = RETENTION_INTEREST;
    script.wants = wants_nothing;
    pass(stream, second_ns);
    assert_int_equal(stream->state.last_seq, 1);
    script.wants = NULL;
    pass(stream, 2 * second_ns);
    assert_null(lease_find(stream, 1));
    stream_free(stream);
}

static const int64_t hour_ns = 3600ll * NS_PER_S, year_ns = 365ll * 86400 * NS_PER_S;

/* Its first message has an hour left, by a touch. */
static Stream *touched(void) {
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", "Nats-TTL: 10\n", "x");
    refresh(stream, LIT("s.a"), hour_ns, "");
    return stream;
}

/* The write makes the stream notice it. */
static void move_clock(Stream *stream, int64_t ns) {
    world.wall_ns += ns;
    (void)world_request(stream, "s.other", NULL, "x");
}

static void assert_ends_in(Stream *stream, int64_t ns) {
    move_clock(stream, ns - second_ns);
    assert_true(is_there(stream, 1));
    move_clock(stream, 2 * second_ns);
    assert_false(is_there(stream, 1));
    stream_free(stream);
}

static Stream *reloaded(Stream *stream) {
    Account *account = stream->account;
    Buf saved = {0};

    stream_save(&stream->group, &saved);
    stream_free(stream);
    stream = stream_new(script.js, account, 7, world_config(CONFIG), 0);
    assert_int_equal(stream_load(&stream->group, buf_slice(&saved)), OK);
    buf_done(&saved);
    return stream;
}

static void a_touch_outlasts_a_clock_that_was_behind(void **state) {
    Stream *stream = touched();
    move_clock(stream, -year_ns);
    world.wall_ns += year_ns + 60 * second_ns;
    assert_int_equal(stream_is_expired(stream, 1), EXPIRED_NO); /* before any entry */
    assert_int_equal(stream_expires_at(stream, 1, (Slice){0}),
                     world.wall_ns + hour_ns - 60 * second_ns);
    pass(stream, 0);
    assert_ends_in(stream, hour_ns - 60 * second_ns);
}

static void a_touch_by_a_clock_that_was_ahead_counts_from_the_correction(void **state) {
    world.wall_ns += year_ns;
    Stream *stream = touched();
    move_clock(stream, -year_ns);
    assert_ends_in(stream, hour_ns);
}

static void a_touch_outlasts_two_steps_back(void **state) {
    Stream *stream = touched();
    move_clock(stream, -year_ns);
    move_clock(stream, -year_ns);
    move_clock(stream, 2 * year_ns);
    assert_ends_in(stream, hour_ns);
}

static void only_the_step_that_was_wrong_is_undone(void **state) {
    world.wall_ns += year_ns;
    Stream *stream = touched();
    move_clock(stream, -year_ns);
    move_clock(stream, -year_ns);
    move_clock(stream, year_ns);
    assert_ends_in(stream, hour_ns);
}

static void a_touch_after_the_step_is_not_moved(void **state) {
    Stream *stream = touched();
    move_clock(stream, -hour_ns / 2);
    refresh(stream, LIT("s.a"), hour_ns, ""); /* the due that the step has given it */
    assert_ends_in(stream, hour_ns);
}

static void checkpoints_keep_the_touches_that_a_step_has_moved(void **state) {
    Stream *stream = touched();
    const int64_t due_ns = world.wall_ns + hour_ns;
    move_clock(stream, -year_ns);
    move_clock(stream, -year_ns);
    stream = reloaded(stream);
    assert_int_equal(stream_expires_at(stream, 1, (Slice){0}), due_ns - 2 * year_ns);
    world.wall_ns += 2 * year_ns;
    assert_int_equal(stream_expires_at(stream, 1, (Slice){0}), due_ns);
    stream_free(stream);
}

static void below_its_level_a_step_moves_a_touch_as_in_earlier_releases(void **state) {
    world.options.max_cluster_level = CAPACITY_LEVEL - 1;
    Stream *stream = touched();
    move_clock(stream, -year_ns);
    move_clock(stream, year_ns);
    assert_false(is_there(stream, 1));
    stream_free(stream);
}

/* Its first message is a lease of an hour. */
static Stream *leased(void) {
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", "HW-Lease: 1h\n", "x");
    return stream;
}

/* Only the time of day moves. */
static void set_wall(int64_t ns) {
    world.wall_ns += ns;
    world.mono_ns -= (uint64_t)ns;
}

static void jump(Stream *stream, int64_t ns) {
    set_wall(ns);
    move_clock(stream, 0);
}

static void assert_lease_ends_in(Stream *stream, int64_t ns) {
    pass(stream, 0);
    pass(stream, ns - second_ns);
    assert_non_null(lease_find(stream, 1));
    pass(stream, 3 * second_ns);
    assert_null(lease_find(stream, 1));
    stream_free(stream);
}

static void a_lease_outlasts_a_clock_that_was_behind(void **state) {
    Stream *stream = leased();
    jump(stream, -year_ns);
    pass(stream, 60 * second_ns);
    set_wall(year_ns);
    assert_lease_ends_in(stream, hour_ns - 60 * second_ns);
}

static void a_lease_that_was_refreshed_by_a_clock_behind_outlasts_the_correction(void **state) {
    Stream *stream = leased();
    jump(stream, -year_ns);
    pass(stream, 60 * second_ns);
    refresh(stream, LIT("s.a"), REFRESH_AS_BEFORE, "");
    jump(stream, year_ns);
    assert_lease_ends_in(stream, hour_ns);
}

static void a_lease_outlasts_a_clock_that_jumps_ahead(void **state) {
    Stream *stream = leased();
    jump(stream, year_ns);
    assert_lease_ends_in(stream, hour_ns);
}

static void a_refresh_shortens_a_lease_by_both_clocks(void **state) {
    Stream *stream = leased();
    refresh(stream, LIT("s.a"), 10 * second_ns, "");
    assert_lease_ends_in(stream, 10 * second_ns);
}

static void a_lease_by_a_clock_that_was_ahead_counts_from_the_correction(void **state) {
    set_wall(year_ns);
    Stream *stream = leased();
    jump(stream, -year_ns);
    assert_lease_ends_in(stream, hour_ns);
}

static void the_holder_of_a_bound_lease_has_its_time_though_the_clock_jumps(void **state) {
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", "HW-Lease: 1h\nHW-Lease-Bind: holder\n", "x");
    lease_ops.stop(stream);
    lease_ops.start(stream);
    jump(stream, year_ns);
    assert_lease_ends_in(stream, hour_ns);
}

static void checkpoints_keep_the_leases_that_a_step_has_moved(void **state) {
    Stream *stream = leased();
    const int64_t due_ns = lease_find(stream, 1)->due_ns;
    jump(stream, -year_ns);
    jump(stream, -year_ns);
    set_wall(2 * year_ns + 60 * second_ns);
    stream = reloaded(stream);
    assert_int_equal(lease_find(stream, 1)->due_ns, due_ns - 2 * year_ns);
    clock_step_on_entry(stream, &(Record){.type = RECORD_PUBLISH, .time_ns = world.wall_ns});
    assert_int_equal(lease_find(stream, 1)->due_ns, due_ns);
    stream_free(stream);
}

static void a_lease_that_was_refreshed_after_the_step_is_not_moved(void **state) {
    Stream *stream = leased();
    jump(stream, -hour_ns / 2);
    refresh(stream, LIT("s.a"), REFRESH_AS_BEFORE, "");
    move_clock(stream, hour_ns / 2);
    assert_lease_ends_in(stream, hour_ns / 2);
}

static void below_its_level_a_step_moves_a_lease_as_in_earlier_releases(void **state) {
    world.options.max_cluster_level = CAPACITY_LEVEL - 1;
    Stream *stream = leased();
    jump(stream, -year_ns);
    jump(stream, year_ns);
    assert_int_equal(lease_find(stream, 1)->due_ns, world.wall_ns - year_ns + hour_ns);
    assert_lease_ends_in(stream, hour_ns); /* the leader waits all the same */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(checkpoints_keep_what_extensions_know),
        TEST(checkpoints_keep_a_lease_that_was_touched_for_centuries),
        TEST(checkpoints_keep_a_lease_with_a_bind_beyond_the_limit),
        TEST(damaged_checkpoints_break_nothing),
        TEST(a_lost_index_file_takes_leases_and_touched_times_along),
        TEST(a_purge_takes_leases_and_touched_times_along),
        TEST(a_lease_is_refused_if_its_end_would_be_too_large),
        TEST(below_its_level_the_end_of_a_lease_waits_for_a_consumer),
        TEST(a_touch_outlasts_a_clock_that_was_behind),
        TEST(a_touch_by_a_clock_that_was_ahead_counts_from_the_correction),
        TEST(a_touch_outlasts_two_steps_back),
        TEST(only_the_step_that_was_wrong_is_undone),
        TEST(a_touch_after_the_step_is_not_moved),
        TEST(checkpoints_keep_the_touches_that_a_step_has_moved),
        TEST(below_its_level_a_step_moves_a_touch_as_in_earlier_releases),
        TEST(a_lease_outlasts_a_clock_that_was_behind),
        TEST(a_lease_that_was_refreshed_by_a_clock_behind_outlasts_the_correction),
        TEST(a_lease_outlasts_a_clock_that_jumps_ahead),
        TEST(a_refresh_shortens_a_lease_by_both_clocks),
        TEST(a_lease_by_a_clock_that_was_ahead_counts_from_the_correction),
        TEST(the_holder_of_a_bound_lease_has_its_time_though_the_clock_jumps),
        TEST(checkpoints_keep_the_leases_that_a_step_has_moved),
        TEST(a_lease_that_was_refreshed_after_the_step_is_not_moved),
        TEST(below_its_level_a_step_moves_a_lease_as_in_earlier_releases),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
