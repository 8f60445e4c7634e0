/* Large equal payloads in several streams that come and go, while the log wears out: segments are
 * used up, given back and used again, and the process and the power go. What a message refers to
 * must be there as long as the message is. Some streams want compression, others share what they
 * have.
 *
 *     blob_sim_test [first_seed [seeds]] */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "clock_sim.h"
#include "jetstream_sim.h"
#include "life_sim.h"
#include "mutants.h"
#include "seed_sim.h"
#include "seeds_sim.h"

enum {
    SEEDS = 100,
    SEEDS_WITH_PACKED = 20, /* some of so many have packed blobs */
    MUTANT_SEEDS = 10,
    LIVES = 5,
    STEPS = 60,
    STREAMS = 2,
    SEQS = 1024,
    PAYLOADS = 5,
    PAYLOAD_MAX = 2048,
    BLOB_MIN = 500,
    FILLER = 40, /* messages at once */
};

static struct {
    uint64_t last;
    unsigned payload[SEQS]; /* 0 = no message */
} model[STREAMS];

static SimOptions options;
static char payloads[PAYLOADS + 1][PAYLOAD_MAX];
static unsigned compressed;   /* streams that want compression */
static uint64_t packed_bytes; /* what it made, in all seeds */

static char name_of(unsigned s) {
    return (char)('A' + s);
}

static const char *ask(const char *subject, const char *payload) {
    const SimMsg *msg = sim_ask(subject, "", payload);
    return msg ? msg->payload : NULL;
}

static void need(const char *what, const char *answer) {
    if (!has_succeeded(answer))
        seed_fail("%s: %.200s", what, answer ? answer : "no answer");
}

static void create(unsigned s) {
    char subject[64], body[128];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.%c", name_of(s));
    (void)snprintf(body, sizeof body,
                   "{\"name\":\"%c\",\"subjects\":[\"%c.>\"],\"allow_direct\":true%s%s}",
                   name_of(s), name_of(s), s == STREAMS ? ",\"max_msgs\":3" : "",
                   s < compressed ? ",\"compression\":\"s2\"" : "");
    if (s < STREAMS)
        memset(&model[s], 0, sizeof model[s]);
    need("create", ask(subject, body));
}

static void publish(unsigned s) {
    char subject[16];
    unsigned number = 1 + pick(PAYLOADS);
    if (model[s].last + 1 == SEQS)
        return;
    (void)snprintf(subject, sizeof subject, "%c.x", name_of(s));
    model[s].payload[++model[s].last] = number;
    need("publish", ask(subject, payloads[number]));
}

static void delete_one(unsigned s) {
    char subject[64], body[64];
    uint64_t seq = 1 + pick((unsigned)model[s].last + 1);
    if (seq > model[s].last || !model[s].payload[seq])
        return;
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.MSG.DELETE.%c", name_of(s));
    (void)snprintf(body, sizeof body, "{\"seq\":%llu}", (unsigned long long)seq);
    model[s].payload[seq] = 0;
    need("delete", ask(subject, body));
}

static void purge(unsigned s) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PURGE.%c", name_of(s));
    memset(model[s].payload, 0, sizeof model[s].payload);
    need("purge", ask(subject, ""));
}

static void create_anew(unsigned s) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.DELETE.%c", name_of(s));
    need("delete stream", ask(subject, ""));
    create(s);
}

static void wear_out(void) {
    char text[BLOB_MIN];
    memset(text, '-', sizeof text);
    text[sizeof text - 1] = 0;
    for (unsigned i = 0; i < FILLER; i++)
        need("fill", ask("C.x", text));
}

static void check(void) {
    for (unsigned s = 0; s < STREAMS; s++)
        for (uint64_t seq = 1; seq <= model[s].last; seq++) {
            char subject[64], body[64];
            unsigned number = model[s].payload[seq];
            (void)snprintf(subject, sizeof subject, "$JS.API.DIRECT.GET.%c", name_of(s));
            (void)snprintf(body, sizeof body, "{\"seq\":%llu}", (unsigned long long)seq);
            const SimMsg *msg = sim_ask(subject, "", body);
            if (!msg || strcmp(msg->payload, payloads[number]) != 0)
                seed_fail("%c %llu is not payload %u: %.100s", name_of(s), (unsigned long long)seq,
                          number, msg ? msg->headers : "no answer");
        }
}

static void step(void) {
    unsigned s = pick(STREAMS), kind = pick(100);
    clock_sim_move(pick(4) * (uint64_t)NS_PER_MS); /* cleaning looks every ms */
    if (kind < 45)
        publish(s);
    else if (kind < 75)
        delete_one(s);
    else if (kind < 78)
        purge(s);
    else if (kind < 80)
        create_anew(s);
    else
        wear_out();
}

static void run(void) {
    life_begin(&options);
    for (unsigned s = 0; s <= STREAMS; s++)
        create(s);
    for (unsigned life = 0; life < LIVES; life++) {
        for (unsigned i = 0; i < STEPS; i++) {
            step();
            if (pick(16) == 0)
                check();
        }
        check();
        packed_bytes += sim_framed();
        life_end();
        life_begin(&options);
        check();
    }
}

static bool run_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    for (unsigned i = 1; i <= PAYLOADS; i++) {
        memset(payloads[i], (int)('a' + i), PAYLOAD_MAX - 1);
        payloads[i][BLOB_MIN + (i + 1) / 2 * 500] = 0; /* two are as long as each other */
    }
    compressed = (unsigned)(seed / 3 % (STREAMS + 1));
    options = (SimOptions){
        .segment_bytes = 32 * 1024, .checkpoint_bytes = 16 * 1024, .blob_bytes_min = BLOB_MIN};
    mutant_has_equal_hashes = seed % 3 == 0;
    return seed_run(seed, is_telling, run, out_problem, problem_size);
}

static void what_messages_refer_to_is_there(void **state) {
    (void)state;
    seeds_check(run_seed);
    print_message("packed %llu\n", (unsigned long long)packed_bytes);
    assert_true(packed_bytes > 0 || seeds_count() < SEEDS_WITH_PACKED);
}

/* A store that takes a blob for free while a message still needs it. */
static void a_forgotten_reference_is_noticed(void **state) {
    (void)state;
    char problem[512] = "";
    unsigned noticed = 0;
    mutation = FORGET_BLOBS;
    for (uint64_t seed = 1; seed <= MUTANT_SEEDS; seed++)
        noticed += !run_seed(seed, false, problem, sizeof problem);
    mutation = MUTATION_NONE;
    print_message("%u of %u seeds, the last: %s\n", noticed, MUTANT_SEEDS, problem);
    assert_true(noticed > 0);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_messages_refer_to_is_there),
        cmocka_unit_test(a_forgotten_reference_is_noticed),
    };
    seeds_read(argc, argv, SEEDS);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
