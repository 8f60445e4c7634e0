#include "cluster_ambush.h"

#include "base/hash.h"
#include "machine_sim.h"

/* The nth visit of a spot is ambushed one time in n * its odds. */
enum { SPOTS = 1 << 16, LINE_ODDS = 6, BLOCK_ODDS = 1500 };

static uint8_t visits[SPOTS];
static bool is_armed;
static uint64_t salt;
static unsigned ambushed = NOBODY;

#ifdef __clang__
#define UNTRACED __attribute__((no_sanitize("coverage")))
#else
#define UNTRACED __attribute__((no_sanitize_coverage))
#endif

UNTRACED static void visit(uint64_t spot, uint64_t odds) {
    uint8_t *count = &visits[spot % SPOTS];
    if (!is_armed || *count == UINT8_MAX)
        return;
    is_armed = false; /* what it calls may be traced */
    ++*count;
    if (hash_u64(salt + spot * UINT8_MAX + *count) % (odds * *count) == 0)
        ambushed = machine_entered();
    is_armed = ambushed == NOBODY;
}

void __sanitizer_cov_trace_pc(void);
UNTRACED void __sanitizer_cov_trace_pc(void) {
    visit(((uintptr_t)__builtin_return_address(0) - (uintptr_t)ambush_run) / 4, BLOCK_ODDS);
}

void ambush_on_log_line(const char *event) {
    visit(hash_slice(slice_of_text(event)), LINE_ODDS);
}

bool ambush_is_due(void) {
    return ambushed != NOBODY;
}

unsigned ambush_run(uint64_t ms) {
    salt = pick_wide(UINT64_MAX);
    is_armed = true;
    for (uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms && !ambush_is_due();)
        world_step(until_ms - world.now_ms);
    unsigned n = ambushed;
    is_armed = false;
    ambushed = NOBODY;
    return n;
}
