#include "delivery_sim.h"

#include <stddef.h>
#include <string.h>

#include "clock_sim.h"
#include "heavy_damage.h"
#include "life_sim.h"

enum { LIVES = 4, STEPS = 60, CALLS_MAX = 8 };

DeliverySim delivery;

ModelNow delivery_now(void) {
    return (ModelNow){clock_mono_ns(), clock_wall_ns()};
}

/* ---- steps ---- */

void model_on_event(const ModelEvent *event) {
    if (delivery.expected_len == EVENTS_MAX)
        seed_fail("too many events");
    delivery.expected[delivery.expected_len++] = *event;
}

void model_on_step(unsigned c) {
    Chain *chain = &delivery.chains[c];
    if (delivery.is_resolving)
        return;
    if (chain->len == STEPS_KEPT)
        seed_fail("too many steps");
    chain->links[chain->len++] = (ChainLink){delivery.now.consumers[c], delivery.stream_len - 1};
}

void delivery_begin(void) {
    delivery.streams[0] = delivery.now.stream;
    delivery.stream_len = 1;
    delivery.stream_min = 0;
    for (unsigned c = 0; c < MODEL_CONSUMERS; c++) {
        delivery.chains[c].len = delivery.chains[c].min = 0;
        model_on_step(c);
    }
}

void delivery_note_stream(void) {
    delivery.streams[delivery.stream_len++] = delivery.now.stream;
    for (unsigned c = 0; c < MODEL_CONSUMERS; c++)
        model_on_step(c);
}

/* ---- lives ---- */

static void restart(void) {
    life_end();
    delivery.expected_len = 0;
    clock_sim_move(pick(2) ? pick(9) * (uint64_t)NS_PER_S : 0);
    life_begin(&delivery.options);
    delivery.is_cold = true;
    hear_resolve();
    ops_settle();
}

static void run(void) {
    delivery.options = (SimOptions){
        .segment_bytes = UINT64_C(16384) << pick(3),
        .checkpoint_bytes = UINT64_C(8192) << pick(4),
        .has_advisories = true,
        .is_replicated = pick(2),
        .inboxes = MODEL_CONSUMERS * MODEL_REQUESTS,
    };
    life_begin(&delivery.options);
    ops_create_stream();
    for (unsigned life = 0; life < LIVES; life++) {
        life_live(&delivery.options, STEPS, CALLS_MAX, ops_any);
        restart();
    }
    if (pick(3) == 0)
        heavy_damage_check(&delivery.options);
}

bool delivery_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    memset(&delivery, 0, offsetof(DeliverySim, chains));
    return seed_run(seed, is_telling, run, out_problem, problem_size);
}
