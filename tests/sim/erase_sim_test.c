/* Messages are erased while the log is cleaned, and any step of a pass meets a fault: the process
 * ends, the power goes, writes and reads fail, the disk is full, spare segments cannot be changed.
 * No other message is lost. Whenever the store says that it has nothing to erase, no file has the
 * payload of an erased message. After the last fault it says so.
 *
 *     erase_sim_test [first_seed [seeds]] */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "clock_sim.h"
#include "disk_sim.h"
#include "jetstream_sim.h"
#include "life_sim.h"
#include "marks_sim.h"
#include "seed_sim.h"
#include "seeds_sim.h"

enum {
    SEEDS = 400,
    LIVES = 4,
    STEPS = 60,
    STREAMS = 2,
    MESSAGES_MAX = 2048,
    BURST_MAX = 5,
    PAYLOAD_MAX = 3000,
    BLOB_MIN = 2000,
    /* The cleaner looks every millisecond. */
    PASS_LOOKS = 30,
    /* Until the log goes on after a failure, and a pass is tried again. */
    SETTLE_LOOKS = 400,
    SETTLE_LOOK_MS = 100,
};

typedef enum Fate { UNCONFIRMED, STORED, MAYBE_ERASED, ERASED, REMOVED } Fate;

typedef struct Sent {
    Fate fate;
    unsigned stream, len;
    uint64_t seq;
} Sent;

static Sent sent[MESSAGES_MAX];
static unsigned sent_count;
static SimOptions options;
static bool has_fault;
static bool is_disk_searched; /* since the last erasure and the last start */

static const char *payload_of(unsigned number) {
    static char payload[MARK_BYTES + PAYLOAD_MAX];
    mark_write(number, payload);
    memset(payload + MARK_BYTES, '.', sent[number].len);
    payload[MARK_BYTES + sent[number].len] = '\0';
    return payload;
}

static const SimMsg *ask(const char *verb, unsigned stream, const char *body) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.%s.S%u", verb, stream);
    return sim_ask(subject, "", body);
}

static bool is_confirmed(const SimMsg *answer) {
    bool is_success = answer && has_succeeded(answer->payload);
    if (!is_success && !has_fault)
        seed_fail("not confirmed: %.200s", answer ? answer->payload : "no answer");
    return is_success;
}

/* ---- what must hold ---- */

static void check_disk(void) {
    if (life_is_over() || is_disk_searched || sim_is_erasing())
        return;
    is_disk_searched = true;
    Marks erased = {0};
    for (unsigned number = 0; number < sent_count; number++)
        if (sent[number].fate == ERASED)
            marks_add(&erased, number);
    marks_expect_gone(&erased);
}

/* Finds out what became of the erasures that were not confirmed. */
static void check_messages(void) {
    char body[64];
    for (unsigned number = 0; number < sent_count; number++) {
        Sent *one = &sent[number];
        if (one->fate == UNCONFIRMED || one->fate == REMOVED)
            continue;
        (void)snprintf(body, sizeof body, "{\"seq\":%llu}", (unsigned long long)one->seq);
        const SimMsg *answer = ask("DIRECT.GET", one->stream, body);
        bool is_gone = answer && strstr(answer->headers, "404 Message Not Found");
        if (one->fate == MAYBE_ERASED)
            one->fate = is_gone ? ERASED : STORED;
        if (one->fate == ERASED ? !is_gone
                                : !answer || strcmp(answer->payload, payload_of(number)) != 0)
            seed_fail("message %u is %s: %.100s", number, one->fate == ERASED ? "back" : "lost",
                      answer ? answer->headers : "no answer");
    }
}

/* ---- steps ---- */

static void create(unsigned stream) {
    char body[192];
    (void)snprintf(body, sizeof body,
                   "{\"name\":\"S%u\",\"subjects\":[\"s%u\"],\"allow_direct\":true,"
                   "\"allow_atomic\":true,\"compression\":\"%s\"}",
                   stream, stream, pick(3) ? "none" : "s2");
    (void)is_confirmed(ask("STREAM.CREATE", stream, body));
}

/* One message, or an atomic batch. */
static void publish(unsigned count) {
    char subject[16], headers[128] = "";
    unsigned stream = pick(STREAMS), first = sent_count;
    const SimMsg *answer = NULL;
    (void)snprintf(subject, sizeof subject, "s%u", stream);
    for (unsigned at = 1; at <= count; at++) {
        sent[sent_count] = (Sent){.stream = stream, .len = pick(pick(3) ? 100 : PAYLOAD_MAX)};
        if (count > 1)
            (void)snprintf(headers, sizeof headers,
                           "Nats-Batch-Id: %u\r\nNats-Batch-Sequence: %u\r\n%s", first, at,
                           at == count ? "Nats-Batch-Commit: 1\r\n" : "");
        answer = sim_ask(subject, headers, payload_of(sent_count++));
    }
    seed_tell("publish %u to %u: %s\n", first, sent_count - 1, answer ? answer->payload : "");
    if (!is_confirmed(answer))
        return;
    for (unsigned at = 0; at < count; at++) {
        sent[first + at].fate = STORED;
        sent[first + at].seq = number_after(answer->payload, "\"seq\":") + 1 - count + at;
    }
}

static void delete_one(bool erases) {
    char body[64];
    Sent *one = &sent[pick(sent_count + 1)];
    if (one->fate != STORED)
        return;
    (void)snprintf(body, sizeof body, "{\"seq\":%llu,\"no_erase\":%s}",
                   (unsigned long long)one->seq, erases ? "false" : "true");
    seed_tell("delete %td: %s\n", one - sent, body);
    bool is_done = is_confirmed(ask("STREAM.MSG.DELETE", one->stream, body));
    one->fate = !erases ? REMOVED : is_done ? ERASED : MAYBE_ERASED;
    is_disk_searched &= !erases;
}

static void let_time_pass(unsigned looks, uint64_t look_ms) {
    for (; looks > 0 && !life_is_over(); looks--) {
        clock_sim_move(look_ms * NS_PER_MS);
        (pick(2) ? sim_run : sim_run_some)();
        check_disk();
    }
}

static void begin_fault(void) {
    unsigned kind = pick(6), after = 1 + pick(pick(2) ? 20 : 200);
    seed_tell("fault %u after %u\n", kind, after);
    has_fault = true;
    if (kind == 0)
        disk_sim_stop_after(after);
    else if (kind < 3)
        disk_sim_fail_for(after, pick(2) ? 1 : 1 + pick(20));
    else if (kind == 3)
        disk_sim_set_capacity(disk_sim_used() + pick(128) * 1024);
    else if (kind == 4)
        disk_sim_fail_reads(1 + pick(20), 1 + pick(6));
    else
        disk_sim_freeze("/spare.");
}

static void end_faults(void) {
    seed_tell("the disk works\n");
    disk_sim_stop_after(0);
    disk_sim_fail_for(0, 0);
    disk_sim_fail_reads(0, 0);
    disk_sim_set_capacity(0);
    disk_sim_freeze(NULL);
}

static void settle(void) {
    end_faults();
    for (unsigned looks = 0; sim_is_erasing() || sim_is_failed(); looks++) {
        if (life_is_over())
            return;
        if (looks == SETTLE_LOOKS)
            seed_fail("the erasure does not end");
        let_time_pass(1, SETTLE_LOOK_MS);
    }
    check_disk();
}

static void step(void) {
    unsigned kind = pick(100);
    if (kind < 40)
        publish(pick(4) ? 1 : 2 + pick(BURST_MAX - 1));
    else if (kind < 70)
        delete_one(pick(2));
    else if (kind < 76)
        begin_fault();
    else if (kind < 80)
        settle();
    else
        let_time_pass(pick(PASS_LOOKS), 1);
    let_time_pass(pick(2), 1);
}

static void restart(void) {
    life_end();
    end_faults();
    has_fault = false;
    life_begin(&options);
    check_messages();
    is_disk_searched = false;
    check_disk();
}

static void run(void) {
    options = (SimOptions){.segment_bytes = UINT64_C(32768) << pick(2),
                           .checkpoint_bytes = UINT64_C(16384) << pick(4),
                           .blob_bytes_min = BLOB_MIN,
                           .is_replicated = pick(3) == 0};
    life_begin(&options);
    for (unsigned stream = 0; stream < STREAMS; stream++)
        create(stream);
    for (unsigned life = 0; life < LIVES; life++) {
        for (unsigned steps = 1 + pick(STEPS); steps > 0 && !life_is_over(); steps--)
            step();
        restart();
    }
    settle();
    restart();
}

static bool run_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    memset(sent, 0, sizeof sent);
    sent_count = 0;
    has_fault = is_disk_searched = false;
    return seed_run(seed, is_telling, run, out_problem, problem_size);
}

static void erasing_takes_the_erased_bytes_and_no_others(void **state) {
    (void)state;
    seeds_check(run_seed);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(erasing_takes_the_erased_bytes_and_no_others),
    };
    seeds_read(argc, argv, SEEDS);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
