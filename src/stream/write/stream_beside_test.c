/* What streams keep beside their messages (sums of counters, schedules, the order of subjects)
 * while these lie in an index run, and when it is lost. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/rand.h"
#include "io/clock.h"
#include "io/disk.h"
#include "rig/world_stream.h"
#include "sim/disk_sim.h"
#include "store/index_file/index_parity.h"
#include "stream/index/msg_base.h"
#include "stream/index/subject_order.h"
#include "stream/write/stream_build.h"

#define COUNTED   "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_msg_counter\":true}"
#define SCHEDULED "{\"name\":\"S\",\"subjects\":[\"s.>\",\"t.>\"],\"allow_msg_schedules\":true}"
#define BY_INTEREST                                                                                \
    "{\"name\":\"S\",\"subjects\":[\"s.>\",\"t.>\"],\"retention\":\"interest\","                   \
    "\"allow_rollup_hdrs\":true}"
#define IN_10_S  "Nats-Schedule: @at 2023-11-14T22:13:30Z\nNats-Schedule-Target: t.a\n"
#define EVERY_5S "Nats-Schedule: @every 5s\nNats-Schedule-Target: t.a\n"

enum { NAMES = 400, GROUP = 7 };

typedef struct Frozen {
    GroupFreeze freeze; /* first */
    Buf state;
    size_t entries; /* that are in it */
} Frozen;

static void on_frozen(GroupFreeze *freeze) {
    assert_int_equal(freeze->status, OK);
    ((Frozen *)freeze)->state = freeze->state;
}

static void begin_freeze(Stream *stream, uint64_t generation, Frozen *frozen) {
    *frozen = (Frozen){.freeze = {.generation = generation, .done = on_frozen},
                       .entries = script.entry_count};
    script.inline_max = 4;
    assert_true(stream_freeze(&stream->group, &frozen->freeze));
}

static void end_freeze(Stream *stream) {
    while (stream->parts->build)
        (void)world_run_ready();
    script.inline_max = UINT64_MAX;
    assert_non_null(stream->index->base);
}

static void damage_run(uint64_t generation) {
    char *bytes = NULL,
         *path = index_folder_path(journal_index_folder(script.js->journal, GROUP), generation);
    size_t len = 0;
    assert_int_equal(disk_read_file(path, 1 << 26, &bytes, &len), OK);
    char *parity = index_parity_path(journal_index_folder(script.js->journal, GROUP), generation);
    assert_int_not_equal(disk_remove(parity), ERR_IO); /* it would repair the file */
    mem_free(parity);
    bytes[5000] ^= 1;
    assert_int_equal(disk_write_file(path, slice_from(bytes, len), 0600), OK);
    mem_free(bytes);
    mem_free(path);
}

/* A start from what was frozen. */
static Stream *start_again(Account *account, const char *config, const Frozen *frozen,
                           bool is_rebuilt) {
    Stream *copy = stream_new(script.js, account, GROUP, world_config(config), world.wall_ns);
    assert_int_equal(stream_load(&copy->group, buf_slice(&frozen->state)), OK);
    assert_int_equal(copy->group.is_rebuilding, is_rebuilt);
    for (size_t i = frozen->entries; i < script.entry_count; i++)
        stream_group_ops.apply(&copy->group, &script.entries[i].record, script.entries[i].place,
                               script.entries[i].bytes, NULL);
    copy->group.index_last = copy->group.index_applied = script.entry_count;
    stream_start(copy);
    return copy;
}

/* ---- counters ---- */

static uint64_t sums[NAMES]; /* what they must be */

static void add(Stream *stream, unsigned name, unsigned n) {
    char subject[32], headers[64], want[32];
    (void)snprintf(subject, sizeof subject, "s.%u", name);
    (void)snprintf(headers, sizeof headers, "Nats-Incr: %u\n", n);
    sums[name] += n;
    (void)snprintf(want, sizeof want, "\"val\":\"%llu\"}", (unsigned long long)sums[name]);
    const char *answer = world_request(stream, subject, headers, "");
    if (!strstr(answer, want))
        fail_msg("%s: %s lacks %s", subject, answer, want);
}

static void remove_newest(Stream *stream, unsigned name, unsigned n) {
    char subject[32];
    (void)snprintf(subject, sizeof subject, "s.%u", name);
    SubjectId id = subject_index_find(&stream->subjects, slice_of_text(subject));
    stream_propose_delete(stream, subject_index_entry(&stream->subjects, id)->last, false,
                          world_call());
    world_flush(stream);
    sums[name] -= n;
}

static void sums_are_right_on_a_run_and_without_it(void **state) {
    (void)state;
    for (int is_rebuilt = 0; is_rebuilt < 2; is_rebuilt++) {
        Frozen frozen;
        memset(sums, 0, sizeof sums);
        Stream *stream = world_stream(COUNTED);
        Account *account = stream->account;
        for (unsigned i = 0; i < 2 * NAMES; i++)
            add(stream, i % NAMES, i);
        remove_newest(stream, 3, 3 + NAMES); /* what it is now is not known */
        remove_newest(stream, 5, 5 + NAMES);
        remove_newest(stream, 5, 5); /* nothing is left */

        begin_freeze(stream, 1, &frozen);
        for (unsigned i = 0; i < NAMES; i += 7)
            add(stream, i, 2); /* while it is written */
        remove_newest(stream, 14, 2);
        end_freeze(stream);
        assert_true(subject_is_of_base(subject_index_find(&stream->subjects, LIT("s.1"))));
        for (unsigned i = 0; i < NAMES; i += 3)
            add(stream, i, 1);
        remove_newest(stream, 20, 20 + NAMES); /* of the index file */
        stream_free(stream);

        if (is_rebuilt)
            damage_run(1);
        stream = start_again(account, COUNTED, &frozen, is_rebuilt);
        for (unsigned i = 0; i < NAMES; i++)
            add(stream, i, 10);
        buf_done(&frozen.state);

        /* And on the next run, which takes over what nothing happened to. */
        begin_freeze(stream, 2, &frozen);
        end_freeze(stream);
        for (unsigned i = 0; i < NAMES; i += 2)
            add(stream, i, 100);
        stream_free(stream);
        stream = start_again(account, COUNTED, &frozen, false);
        for (unsigned i = 0; i < NAMES; i++)
            add(stream, i, 1000);
        buf_done(&frozen.state);
        stream_free(stream);
        script_end();
        script_begin();
    }
}

/* ---- schedules ---- */

static void pass(Stream *stream, int64_t ns) {
    world.wall_ns += ns;
    if (stream->parts->schedules && world_timer())
        world_timer()->due_ns = 0;
    world_fire(stream);
}

static void schedules_on_a_run_fire_with_it_and_without(void **state) {
    (void)state;
    for (int is_rebuilt = 0; is_rebuilt < 2; is_rebuilt++) {
        Frozen frozen;
        Stream *stream = world_stream(SCHEDULED);
        Account *account = stream->account;
        (void)world_request(stream, "s.gone", EVERY_5S, "gone");
        (void)world_request(stream, "s.replaced", EVERY_5S, "replaced");
        (void)world_request(stream, "s.stays", EVERY_5S, "stays");
        for (unsigned i = 0; i < NAMES; i++)
            (void)world_request(stream, i % 2 ? "t.b" : "t.c", NULL, "filler");
        begin_freeze(stream, 1, &frozen);
        end_freeze(stream);
        assert_true(subject_is_of_base(subject_index_find(&stream->subjects, LIT("s.stays"))));
        (void)world_request(stream, "s.replaced", NULL, "plain");
        stream_propose_delete(stream, 1, false, world_call());
        world_flush(stream);
        uint64_t last = stream->state.last_seq;
        pass(stream, 5ll * NS_PER_S);
        assert_int_equal(stream->state.last_seq, last + 1); /* one is left */
        stream_free(stream);

        if (is_rebuilt)
            damage_run(1);
        stream = start_again(account, SCHEDULED, &frozen, is_rebuilt);
        assert_int_equal(stream->state.last_seq, last + 1);
        pass(stream, 5ll * NS_PER_S);
        assert_int_equal(stream->state.last_seq, last + 2);
        StoredMsg msg;
        assert_int_equal(stream_read(stream, last + 2, &msg), OK);
        assert_true(slice_equal(msg.payload, LIT("stays")));
        stored_msg_done(&msg);
        buf_done(&frozen.state);
        stream_free(stream);
        script_end();
        script_begin();
    }
}

static void move_to_a_run(Stream *stream, const char *subject) {
    Frozen frozen;
    for (unsigned i = 0; i < NAMES; i++)
        (void)world_request(stream, "t.b", NULL, "filler");
    begin_freeze(stream, 1, &frozen);
    end_freeze(stream);
    buf_done(&frozen.state);
    assert_true(subject_is_of_base(subject_index_find(&stream->subjects, slice_of_text(subject))));
}

static void a_schedule_on_a_run_is_removed_when_it_has_fired(void **state) {
    (void)state;
    Stream *stream = world_stream(SCHEDULED);
    (void)world_request(stream, "s.a", IN_10_S, "body");
    move_to_a_run(stream, "s.a");
    pass(stream, 10ll * NS_PER_S);
    assert_int_equal(stream_last_of(stream, LIT("t.a")), NAMES + 2);
    assert_int_equal(stream_last_of(stream, LIT("s.a")), 0);
    stream_free(stream);
}

static bool wants_nothing(Slice subject) {
    return false;
}

static void a_rollup_that_nobody_wants_removes_its_subject_from_a_run(void **state) {
    (void)state;
    Stream *stream = world_stream(BY_INTEREST);
    script.consumer_count = 1;
    (void)world_request(stream, "s.a", NULL, "one");
    (void)world_request(stream, "s.a", NULL, "two");
    move_to_a_run(stream, "s.a");
    script.wants = wants_nothing;
    (void)world_request(stream, "s.a", "Nats-Rollup: sub\n", "three");
    assert_int_equal(stream_last_of(stream, LIT("s.a")), 0);
    assert_int_equal(stream->state.messages, NAMES);
    stream_free(stream);
}

/* ---- the order of subjects ---- */

/* Puts and removes subjects whose order differs from that of their bytes. */
static void change_some(Stream *stream, Rand *rand, unsigned count) {
    while (count--) {
        char subject[16] = "s.";
        for (size_t i = 2, end = 4 + 2 * rand_below(rand, 3); i <= end; i++)
            subject[i] = i % 2 ? ".-a"[rand_below(rand, 3)] : "$ab"[rand_below(rand, 3)];
        uint64_t seq = stream_last_of(stream, slice_of_text(subject));
        if (seq && rand_below(rand, 2))
            stream_propose_delete(stream, seq, false, world_call());
        else
            world_publish(stream, subject, NULL, LIT("x"), NULL);
        world_flush(stream);
    }
}

static void check_order(const Stream *stream) {
    const SubjectOrder *order = stream->subjects.order;
    OrderCursor cursor = subject_order_seek(order, (Slice){0}, false);
    Buf before = {0};
    uint64_t count = 0;
    for (SubjectId id; (id = subject_order_next(order, &cursor));) {
        const SubjectEntry *entry = subject_index_entry(&stream->subjects, id);
        count += entry->count > 0;
        assert_true(subject_order_compare(buf_slice(&before), subject_entry_text(entry)) < 0);
        buf_clear(&before);
        buf_append(&before, subject_entry_text(entry));
        OrderCursor again = subject_order_seek(order, buf_slice(&before), false);
        assert_int_equal(subject_order_next(order, &again), id);
    }
    assert_int_equal(count, stream->state.num_subjects);
    buf_done(&before);
}

static void on_frozen_or_not(GroupFreeze *freeze) {
    buf_done(&freeze->state);
}

/* The order begins before the first index file, or while that is made. */
static void follow_index_files(bool is_disk_full) {
    Rand rand;
    rand_init(&rand, 1);
    for (unsigned begins_at = 0; begins_at < 4; begins_at++) {
        Stream *stream =
            world_stream("{\"subjects\":[\"s.>\"],\"name\":\"S\",\"max_msgs_per_subject\":1}");
        SubjectIndex *subjects = &stream->subjects;
        for (uint64_t generation = 1; generation <= 4; generation++) {
            GroupFreeze freeze = {.generation = generation, .done = on_frozen_or_not};
            change_some(stream, &rand, 5 * NAMES);
            if (!begins_at && !subjects->order)
                subject_order_begin(subjects);
            disk_sim_set_capacity(is_disk_full && generation % 2 ? 1 : UINT32_MAX);
            stream->group.wants_index_file = true;
            assert_true(stream_freeze(&stream->group, &freeze));
            for (unsigned step = 1; stream->parts->build; step++) {
                if (step == begins_at && !subjects->order)
                    subject_order_begin(subjects);
                change_some(stream, &rand, step < 4 ? (generation == 2 ? 2 * NAMES : 20) : 0);
                (void)world_run_ready();
            }
            assert_int_equal(freeze.status != OK, is_disk_full && generation % 2);
            assert_non_null(subjects->order);
            assert_true(generation == 1 || subject_order_is_built(subjects->order));
            assert_true(subject_order_build(subjects->order, UINT32_MAX));
            check_order(stream);
        }
        stream_free(stream);
        script_end();
        script_begin();
    }
}

static void the_order_stays_built_over_a_new_index_file(void **state) {
    follow_index_files(false);
}

static void the_order_stays_right_when_an_index_file_is_not_written(void **state) {
    follow_index_files(true);
}

/* Each turn adds more changes than its time allows to carry over. */
static void an_index_file_is_taken_into_use_under_any_load(void **state) {
    (void)state;
    enum { KEYS = 4000, EACH_TURN = 100, TURNS_MAX = 20 };
    Stream *stream = world_stream(COUNTED);
    Frozen frozen;
    char subject[32];
    unsigned turns = 0;

    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        (void)world_request(stream, subject, "Nats-Incr: 1\n", "");
    }
    begin_freeze(stream, 1, &frozen);
    for (; stream->parts->build && turns < TURNS_MAX; turns++) {
        for (unsigned i = 0; i < EACH_TURN; i++) {
            (void)snprintf(subject, sizeof subject, "s.%u", turns * EACH_TURN + i);
            (void)world_request(stream, subject, "Nats-Incr: 1\n", "");
        }
        world.mono_step_ns = NS_PER_MS;
        (void)world_run_ready();
        world.mono_step_ns = 0;
    }
    assert_in_range(turns, 2, TURNS_MAX - 1);
    end_freeze(stream);
    buf_done(&frozen.state);
    stream_free(stream);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_index_file_is_taken_into_use_under_any_load,
                                        script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(sums_are_right_on_a_run_and_without_it, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(schedules_on_a_run_fire_with_it_and_without, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(a_schedule_on_a_run_is_removed_when_it_has_fired,
                                        script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(a_rollup_that_nobody_wants_removes_its_subject_from_a_run,
                                        script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(the_order_stays_built_over_a_new_index_file, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(the_order_stays_right_when_an_index_file_is_not_written,
                                        script_setup, script_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
