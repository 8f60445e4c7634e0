#include "timed_sim.h"

#include <string.h>

#include "clock_sim.h"
#include "heavy_damage.h"
#include "life_sim.h"

enum { LIVES = 4, STEPS = 16, CALLS_MAX = 12 };

TimedSim timed_sim;

static void restart(void) {
    timed_sim.end_ns = clock_wall_ns();
    life_end();
    clock_sim_move(pick(2) ? pick(12) * (uint64_t)NS_PER_S : 0);
    timed_move_to_start();
    life_begin(&timed_sim.options);
    timed_resolve();
    timed_op_settle();
}

static void run(void) {
    timed_sim.options = (SimOptions){
        .segment_bytes = UINT64_C(16384) << pick(3),
        .checkpoint_bytes = UINT64_C(2048) << pick(4),
        .is_replicated = pick(2),
    };
    life_begin(&timed_sim.options);
    timed_op_create_stream();
    for (unsigned life = 0; life < LIVES; life++) {
        life_live(&timed_sim.options, STEPS, CALLS_MAX, timed_op_any);
        if (!life_is_over() && pick(2))
            timed_look(true);
        restart();
    }
    timed_look(true);
    if (pick(3) == 0)
        heavy_damage_check(&timed_sim.options);
}

bool timed_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    memset(&timed_sim, 0, sizeof timed_sim);
    return seed_run(seed, is_telling, run, out_problem, problem_size);
}
