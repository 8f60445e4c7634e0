#include "seed_sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/rand.h"
#include "clock_sim.h"
#include "disk_sim.h"
#include "jetstream_sim.h"

#ifndef SLOWDOWN /* by sanitizers */
#define SLOWDOWN 1
#endif

/* It ends a seed that hangs. The longest sound ones take 20 s on a slow machine. */
enum { SEED_CPU_SECONDS_MAX = 60 * SLOWDOWN };

static struct {
    Rand rand;
    bool is_telling, is_in_line;
    uint64_t lines;
    jmp_buf end, end_of_look;
    bool is_looking;
    char problem[512];
} here;

static void on_line(LogLevel level, const char *event, const char *facts) {
    here.lines += level <= LOG_WARN;
    seed_tell("    | %s %s\n", event, facts);
}

bool seed_run(uint64_t seed, bool is_telling, void (*run)(void), char *out_problem,
              size_t problem_size) {
    memset(&here, 0, sizeof here);
    here.is_telling = is_telling;
    rand_init(&here.rand, seed);
    sim_seed(seed);
    clock_sim_reset();
    disk_sim_reset(seed, 0);
    disk_sim_set_cold_index(seed % 2);
    log_init(on_line, LOG_WARN);
    bool is_good = !setjmp(here.end);
    if (is_good)
        run();
    else
        (void)snprintf(out_problem, problem_size, "%s", here.problem);
    sim_close();
    disk_sim_done();
    return is_good;
}

bool seed_run_apart(uint64_t seed, bool is_telling, void (*run)(void), char *out_problem,
                    size_t problem_size) {
    if (is_telling) { /* here, for a debugger */
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
        return seed_run(seed, true, run, out_problem, problem_size);
    }
    char *problem =
        mmap(NULL, problem_size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t child = fork();
    ASSERT(problem != MAP_FAILED && child >= 0);
    if (child == 0) {
        (void)setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = SEED_CPU_SECONDS_MAX},
                        NULL);
        _exit(!seed_run(seed, false, run, problem, problem_size));
    }
    int how = -1;
    (void)waitpid(child, &how, 0);
    (void)snprintf(out_problem, problem_size, "%s",
                   WIFSIGNALED(how) ? strsignal(WTERMSIG(how)) : problem);
    (void)munmap(problem, problem_size);
    return how == 0;
}

bool seed_holds(void (*look)(void)) {
    here.is_looking = true;
    bool is_good = !setjmp(here.end_of_look);
    if (is_good)
        look();
    here.is_looking = false;
    return is_good;
}

void seed_fail(const char *format, ...) {
    va_list args;
    va_start(args, format);
    (void)vsnprintf(here.problem, sizeof here.problem, format, args);
    va_end(args);
    if (here.is_looking)
        longjmp(here.end_of_look, 1);
    longjmp(here.end, 1);
}

void seed_tell(const char *format, ...) {
    va_list args;
    size_t len = strlen(format);
    if (!here.is_telling)
        return;
    if (!here.is_in_line)
        (void)printf("%8.3f ", (double)(clock_wall_ns() % (1000 * (int64_t)NS_PER_S)) / 1e9);
    va_start(args, format);
    (void)vprintf(format, args);
    va_end(args);
    here.is_in_line = len > 0 && format[len - 1] != '\n';
}

unsigned pick(unsigned below) {
    return (unsigned)rand_below(&here.rand, below);
}

uint64_t pick_wide(uint64_t below) {
    return rand_below(&here.rand, below);
}

uint64_t seed_lines(void) {
    return here.lines;
}
