/* BulkRate with a model of the log: one commit at a time takes all that waits. */
#include "io/bulk_rate.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "io/clock.h"

/* Times are in microseconds, so a rate in MB/s is one in bytes for each of them. */
enum {
    MS = 1000,
    SECOND = 1000 * MS,
    STEP = 50,
    PUT_EVERY = 8350,
    PUTS_MAX = 8192,
    CHUNK_BYTES = 128 * 1024,
    JOBS = 2,
};

/* A token bucket: it gets its tokens once in each slice, and saves those of the time `burst`. */
typedef struct Throttle {
    uint64_t slice, burst;
} Throttle;

static const Throttle STRICT = {100 * MS, 100 * MS}, CGROUP = {100 * MS, 200 * MS},
                      CLOUD = {MS, SECOND};

typedef struct Disk {
    uint64_t latency, mb_per_s;
    uint64_t throttle_mb_per_s;   /* 0: none */
    uint64_t pause, pauses_per_s; /* the whole process stands still for up to so long */
    const Throttle *throttle;
    uint64_t stall, stalls_per_minute; /* a request takes up to so much longer, for no reason */
} Disk;

/* Only a leader limits the queue while the disk is shared. A follower takes what it is sent. */
typedef enum Role { ALONE, LEADER, FOLLOWER } Role;

typedef struct Model {
    Disk disk;
    BulkRate rate;
    Role role;
    uint64_t now, random, slice, tokens, cpu_seen, cpu_wait;
    uint64_t queued, writing, began, ends, stall_due;
    uint64_t due[JOBS], bytes[JOBS];
    uint64_t puts[PUTS_MAX]; /* when each was made; once it is done, how long it took */
    size_t made, taken, done;
} Model;

typedef struct Outcome {
    uint64_t mb_per_s, p99_ms;
} Outcome;

static const Disk THROTTLED = {300, 800, 60, .throttle = &CGROUP};
static Model model;

static void begin(Disk disk, Role role) {
    model = (Model){.disk = disk, .rate = bulk_rate_initial(), .role = role};
}

static uint64_t pick(uint64_t below) {
    model.random = model.random * UINT64_C(6364136223846793005) + 1;
    return (model.random >> 33) % below;
}

static uint64_t passes_throttle_at(uint64_t bytes) {
    const uint64_t rate = model.disk.throttle_mb_per_s;
    uint64_t at = model.now;
    if (rate == 0)
        return at;
    const Throttle throttle = *model.disk.throttle;
    model.tokens += (at / throttle.slice - model.slice) * throttle.slice * rate;
    if (model.tokens > throttle.burst * rate)
        model.tokens = throttle.burst * rate;
    for (; model.tokens < bytes; model.tokens += throttle.slice * rate)
        at = (at / throttle.slice + 1) * throttle.slice;
    model.tokens -= bytes;
    model.slice = at / throttle.slice;
    return at;
}

/* The log's thread notices a pause only if it has work. */
static void step_cpu(void) {
    const uint64_t pause =
        pick(SECOND / STEP) < model.disk.pauses_per_s ? pick(model.disk.pause) : 0;
    model.now += pause;
    model.cpu_wait += model.writing ? pause : 0;
    const uint64_t passed_ns = (model.now - model.cpu_seen) * NS_PER_US;
    if (passed_ns < BULK_PERIOD_NS)
        return;
    bulk_rate_observe_cpu(&model.rate, model.cpu_wait * NS_PER_US, passed_ns);
    model.cpu_seen = model.now;
    model.cpu_wait = 0;
}

static void step_log(void) {
    if (model.writing && model.now >= model.ends) {
        bulk_rate_observe(&model.rate, model.now * NS_PER_US, model.writing,
                          (model.now - model.began) * NS_PER_US);
        for (; model.done < model.taken; model.done++)
            model.puts[model.done] = model.now - model.puts[model.done];
        model.writing = 0;
    }
    if (model.writing || (!model.queued && model.taken == model.made))
        return;
    model.writing = model.queued + 4096;
    model.queued = 0;
    model.taken = model.made;
    model.began = model.now;
    model.ends = passes_throttle_at(model.writing) + model.disk.latency +
                 model.writing / model.disk.mb_per_s;
    if (model.now >= model.stall_due && model.disk.stall) {
        model.ends += pick(model.disk.stall);
        model.stall_due = model.now + pick(UINT64_C(120) * SECOND / model.disk.stalls_per_minute);
    }
}

static uint64_t queue_bytes(void) {
    return model.role == LEADER ? bulk_rate_queue_bytes(&model.rate) : DISK_QUEUE_BYTES_MAX;
}

static void step_job(size_t job) {
    if (model.now < model.due[job] || model.queued + model.writing >= queue_bytes())
        return;
    const uint64_t due_ns =
        bulk_rate_charge(&model.rate, model.now * NS_PER_US, CHUNK_BYTES, model.role != ALONE);
    model.queued += CHUNK_BYTES;
    model.bytes[job] += CHUNK_BYTES;
    model.due[job] = due_ns / NS_PER_US;
}

static int ascending(const void *a, const void *b) {
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static Outcome run(uint64_t seconds) {
    const uint64_t began = model.now;
    model.made = model.taken = model.done = model.bytes[0] = model.bytes[1] = 0;
    for (; model.now < began + seconds * SECOND; model.now += STEP) {
        step_cpu();
        for (; began + model.made * PUT_EVERY <= model.now; model.made++)
            model.puts[model.made] = began + model.made * PUT_EVERY;
        step_log();
        step_job(pick(JOBS));
    }
    qsort(model.puts, model.done, sizeof *model.puts, ascending);
    return (Outcome){(model.bytes[0] + model.bytes[1]) / (seconds * SECOND),
                     model.puts[model.done * 99 / 100] / MS};
}

typedef struct Case {
    const char *name;
    Disk disk;
    uint64_t percent_min, leader_ms_max, follower_ms_max;
} Case;

static void check_case(const Case *one, Role role, uint64_t p99_ms_max) {
    begin(one->disk, ALONE);
    (void)run(2); /* uses up the burst */
    const Outcome alone = run(10);
    begin(one->disk, role);
    (void)run(10);
    const Outcome shared = run(60);
    print_message("%s: %d MB/s and %d ms; without a limit %d and %d\n", one->name,
                  (int)shared.mb_per_s, (int)shared.p99_ms, (int)alone.mb_per_s, (int)alone.p99_ms);
    assert_in_range(100 * shared.mb_per_s / alone.mb_per_s, one->percent_min, 110);
    assert_in_range(shared.p99_ms, 0, p99_ms_max);
    assert_in_range(100 * model.bytes[0] / model.bytes[1], 80, 125);
}

static void puts_are_prompt_and_bulk_work_keeps_most_of_any_disk(void **state) {
    const Case cases[] = {
        {"throttled", THROTTLED, 80, 10, 25},
        {"throttled without a burst", {300, 800, 60, .throttle = &STRICT}, 80, 10, 15},
        {"throttled to 250 MB/s", {300, 800, 250, .throttle = &CGROUP}, 90, 10, 15},
        {"throttled, 1 ms a request", {MS, 800, 60, .throttle = &CGROUP}, 80, 15, 25},
        {"throttled, rare pauses", {300, 800, 60, 30 * MS, 1, &CGROUP}, 75, 15, 30},
        {"throttled smoothly", {MS, 800, 125, .throttle = &CLOUD}, 90, 20, 20},
        {"60 MB/s, 1 ms a request", {MS, 60}, 70, 15, 25},
        {"fast", {50, 2000}, 90, 3, 3},
        {"fast, stalls each second", {100, 400, .stall = 40 * MS, 60}, 80, 30, 30},
        {"slow by itself", {30 * MS, 100}, 80, 100, 100},
        {"lacks CPU", {300, 500, 0, 60 * MS, 30}, 80, 200, 200},
        {"has a tenth of a CPU", {300, 500, 0, 150 * MS, 120}, 80, 400, 400},
        {"often lacks CPU", {300, 500, 0, 40 * MS, 4}, 66, 60, 60},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        check_case(&cases[i], LEADER, cases[i].leader_ms_max);
        check_case(&cases[i], FOLLOWER, cases[i].follower_ms_max);
    }
}

static void bulk_work_alone_has_the_whole_disk(void **state) {
    begin(THROTTLED, LEADER);
    (void)run(5);
    assert_in_range(run(5).p99_ms, 0, 25);
    model.role = ALONE;
    const Outcome alone = run(5);
    assert_in_range(alone.mb_per_s, 59, 61);
    assert_in_range(alone.p99_ms, 80, 200);
    model.role = LEADER;
    (void)run(1);
    assert_in_range(run(5).p99_ms, 0, 25);
}

static void the_rate_follows_a_disk_that_changes(void **state) {
    static const uint64_t throttles[] = {250, 60, 12, 250, 125, 40, 400, 20, 100, 30};
    begin((Disk){300, 800, 60, .throttle = &STRICT}, LEADER);
    for (size_t i = 0; i < sizeof throttles / sizeof *throttles; i++) {
        model.disk.throttle_mb_per_s = throttles[i];
        (void)run(30);
        const Outcome outcome = run(10);
        assert_in_range(outcome.mb_per_s, throttles[i] * 2 / 3, throttles[i]);
        assert_in_range(outcome.p99_ms, 0, 25);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(puts_are_prompt_and_bulk_work_keeps_most_of_any_disk),
        cmocka_unit_test(bulk_work_alone_has_the_whole_disk),
        cmocka_unit_test(the_rate_follows_a_disk_that_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
