/* For tests of long work, which leaves room for other clients: each turn of a worker does a bounded
 * part of it. The tests count messages, bytes and calls, so the speed of the machine does not
 * matter. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"
#include "rig/wrap.h"
#include "stream/consumer/consumer.h"
#include "stream/write/stream_parts.h"

enum {
    MESSAGES = 30000,
    MOST_PER_TURN = 5000, /* of the work that is counted */
    STEPS = 120,          /* any of the jobs is over by then */
};

static inline uint64_t count_messages(void) {
    return world_find_stream("S")->state.messages;
}

/* Returns the count at the end. When an answer comes, *out_answered_at is the count then. */
static inline uint64_t step_and_watch(uint64_t (*count)(void), uint64_t *out_answered_at) {
    uint64_t before = count();
    for (unsigned i = 0; i < STEPS; i++) {
        size_t got = world.got_count;
        world_step(1);
        uint64_t now = count();
        assert_in_range(now > before ? now - before : before - now, 0, MOST_PER_TURN);
        if (out_answered_at && world.got_count > got)
            *out_answered_at = now;
        before = now;
    }
    return before;
}

static inline const char *config(const char *more) {
    static char json[256];
    (void)snprintf(json, sizeof json,
                   "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_rollup_hdrs\":true%s}", more);
    return json;
}

static inline void flood(unsigned subjects) {
    for (unsigned i = 0; i < MESSAGES; i++) {
        char subject[16];
        (void)snprintf(subject, sizeof subject, "s.%05u", i % subjects);
        world_tell(subject, "", "x");
    }
}

static inline void fill(const char *more, unsigned subjects) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(more));
    flood(subjects);
    world_step(STEPS);
}

static inline void expect_after_restart(uint64_t messages) {
    world_close();
    world_open();
    assert_int_equal(count_messages(), messages);
}

static inline void create_consumer(const char *name, const char *more) {
    char subject[64], body[256];
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.S.%s", name);
    (void)snprintf(
        body, sizeof body,
        "{\"stream_name\":\"S\",\"config\":{\"name\":\"%s\",\"ack_policy\":\"explicit\"%s}}", name,
        more);
    world_tell(subject, "_INBOX.x", body);
}

static inline void expect_watcher(const char *name, uint64_t first, uint64_t pending) {
    ConsumerStats stats;
    Consumer *consumer = consumer_set_find(world_find_stream("S")->serving, slice_of_text(name));
    assert_non_null(consumer);
    consumer_stats(consumer, &stats);
    assert_int_equal(stats.delivered_sseq + 1, first);
    assert_int_equal(stats.pending, pending);
}

/* Until world.holds_jobs is cleared. */
static inline void begin_index_file(void) {
    world.holds_jobs = true;
    (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(STEPS);
    assert_non_null(world_find_stream("S")->parts->build);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)
