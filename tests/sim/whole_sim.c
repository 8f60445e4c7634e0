#include "whole_sim.h"

#include <string.h>

#include "clock_sim.h"
#include "disk_sim.h"
#include "heavy_damage.h"
#include "life_sim.h"

enum { LIVES = 4, STEPS = 24, RECOVERIES = 3, TICK_MS = 110, SPACE_WAIT_S = 10, RESUME_S = 7 };

Whole whole;

/* ---- lives ---- */

/* Faults strike while the store is recovered, too. */
static void open_again(void) {
    for (unsigned i = 0; i < RECOVERIES && pick(3) == 0; i++) {
        disk_sim_stop_after(1 + pick(pick(2) ? 6 : 60));
        seed_tell("recovery under faults\n");
        if (sim_open(&whole.options)) {
            clock_sim_move(TICK_MS * (uint64_t)NS_PER_MS);
            sim_run();
            sim_close();
        }
        life_cut();
    }
    life_begin(&whole.options);
    clock_sim_move(TICK_MS * (uint64_t)NS_PER_MS); /* what is due meanwhile */
    sim_run();
}

/* Expiry writes nothing: what was gone by a clock that was set back since may be there again. */
static void doubt_expiry(void) {
    for (unsigned i = 0; i < whole.chain_len; i++)
        for (unsigned s = 0; s < LEDGER_STREAMS; s++) {
            LedgerStream *stream = &whole.chain[i].streams[s];
            for (uint64_t seq = 1; seq <= stream->last; seq++)
                stream->msgs[seq].is_maybe |= stream->msgs[seq].is_expired;
        }
}

static void restart(bool is_open) {
    seed_tell("restart%s\n", is_open ? ", an operation is open" : "");
    if (!is_open)
        op_begin();
    if (clock_wall_ns() < whole.wall_max_ns)
        doubt_expiry();
    whole.framed += sim_framed();
    life_end();
    whole.has_fault = false;
    if (life_goes_on())
        life_begin(&whole.options);
    else
        open_again();
    look_resolve(false);
    op_watch(0, WATCHERS);
    sim_run();
    look_watched(true);
    look_check_copy(false);
}

/* Everything that a life can do to the disk; returns the step at which it strikes. */
typedef enum Fault {
    FAULT_NONE,
    FAULT_STOP,
    FAULT_STOP_LATER,
    FAULT_LEAD, /* of replicated streams */
    FAULT_ERROR,
    FAULT_FULL,
    FAULT_READS,
    FAULTS
} Fault;

static void begin_fault(Fault fault) {
    seed_tell("fault %d\n", (int)fault);
    whole.has_fault = fault >= FAULT_ERROR;
    if (fault == FAULT_STOP)
        disk_sim_stop_after(1 + pick(10));
    else if (fault == FAULT_STOP_LATER)
        disk_sim_stop_after(1 + pick(150));
    else if (fault == FAULT_LEAD && whole.options.is_replicated)
        sim_lose_lead_after(1 + pick(100));
    else if (fault == FAULT_ERROR)
        disk_sim_fail_for(1 + pick(30), pick(2) ? 1 : 1 + pick(20));
    else if (fault == FAULT_FULL)
        disk_sim_set_capacity(disk_sim_used() + pick(64) * 1024);
    else if (fault == FAULT_READS)
        disk_sim_fail_reads(1 + pick(20), 1 + pick(6));
}

static bool end_fault(void) {
    whole.has_fault = false;
    disk_sim_fail_for(0, 0);
    disk_sim_fail_reads(0, 0);
    disk_sim_set_capacity(0);
    clock_sim_move_mono(2 * (uint64_t)NS_PER_S); /* what could not be read is asked for again */
    op_begin();
    return op_wait(SPACE_WAIT_S * (int64_t)NS_PER_S);
}

/* The disk works again, and so does the log, by itself. */
static void go_on(void) {
    seed_tell("the disk works again\n");
    disk_sim_fail_for(0, 0);
    disk_sim_set_capacity(0);
    whole.has_fault = false;
    for (unsigned i = 0; i < RESUME_S && (whole.is_retry_pending || sim_is_failed()); i++) {
        clock_sim_move_mono(NS_PER_S);
        sim_run();
    }
    if (sim_is_failed())
        seed_fail("the log does not go on");
}

/* True: the operation is open, and the process must end. */
static bool step(void) {
    bool is_done = op_any();
    if (life_is_over())
        return true;
    if (sim_is_failed() || (!is_done && whole.is_retry_pending)) {
        if (pick(2) && !whole.is_retry_pending)
            return true;
        go_on();
        look_resolve(false);
        return false;
    }
    if (!is_done && !whole.has_fault)
        seed_fail("an operation was not confirmed");
    if (!is_done)
        look_resolve(whole.is_refused);
    if (pick(2))
        look_watched(false);
    if (pick(12) == 0)
        look_check(pick(LEDGER_STREAMS));
    for (unsigned s = 0; whole.is_careful && s < LEDGER_STREAMS; s++)
        look_check(s);
    return life_is_over();
}

static void check_all(void) {
    sim_run();
    for (unsigned s = 0; s < LEDGER_STREAMS; s++) {
        look_check(s);
        look_ask_part(s);
    }
    look_watched(true);
    look_check_copy(false);
}

static void live(void) {
    Fault fault = (Fault)pick(FAULTS);
    unsigned steps = 1 + pick(STEPS), at = pick(steps);
    bool is_open = false;
    clock_sim_set_step(pick(2) ? 0 : 1 + pick(200 * 1000));
    for (unsigned i = 0; i < steps && !is_open; i++) {
        if (i == at && fault != FAULT_NONE)
            begin_fault(fault);
        is_open = step();
    }
    if (!is_open && sim_is_failed())
        go_on();
    if (!is_open && whole.has_fault)
        is_open = !end_fault();
    if (!is_open) {
        check_all();
        is_open = life_is_over();
    }
    restart(is_open);
}

static void draw_options(void) {
    whole.is_clock_moving = pick(4) == 0;
    whole.has_chunks = pick(2);
    whole.options = (SimOptions){
        .inboxes = WHOLE_BURST_MAX,
        .segment_bytes = UINT64_C(32768) << pick(3),
        .checkpoint_bytes = UINT64_C(16384) << pick(4),
        .blob_bytes_min = whole.has_chunks ? SIM_CHUNK_BYTES_MIN : 0,
        .is_replicated = pick(2),
    };
}

static void run(void) {
    whole.wall_max_ns = clock_wall_ns();
    draw_options();
    life_begin(&whole.options);
    op_create_streams();
    op_watch(0, WATCHERS);
    for (unsigned life = 0; life < LIVES; life++)
        live();
    check_all();
    if (pick(3) == 0)
        damage_flip();
    else if (pick(8) == 0)
        damage_check_room();
    else if (pick(2))
        heavy_damage_check(&whole.options);
}

bool whole_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    bool is_careful = whole.is_careful;
    memset(&whole, 0, sizeof whole);
    whole.is_careful = is_careful;
    whole.number_last = SAME_NUMBERS;
    whole.has_frames = seed % 2 == 0;
    return seed_run(seed, is_telling, run, out_problem, problem_size);
}
