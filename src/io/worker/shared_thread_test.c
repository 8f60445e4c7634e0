/* Which thread runs a worker. The test sets the CPU time, so a busy machine changes nothing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <malloc.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/arith.h"
#include "base/mem.h"
#include "io/fiber.h"
#include "io/loop.h"

enum { WORKERS = 3, TRIES_MAX = 20 * 1000, SECONDS_MAX = 120 };

static Worker **all;
static thread_local uint64_t cpu_ns;
static sem_t answered, released;

uint64_t __wrap_thread_cpu_ns(void);
uint64_t __wrap_thread_cpu_ns(void) {
    return cpu_ns;
}

typedef struct Call {
    Mail mail;
    void (*run)(Worker *here);
    pthread_t thread;
} Call;

static void on_call(Worker *here, Mail *mail) {
    Call *call = CONTAINER_OF(mail, Call, mail);
    void (*run)(Worker *here) = call->run;

    call->thread = pthread_self();
    (void)sem_post(&answered);
    if (run)
        run(here);
}

/* This returns the thread on which run has begun. */
static pthread_t call_on(unsigned index, void (*run)(Worker *here)) {
    Call call = {.mail.arrive = on_call, .run = run};

    worker_post_now(all[index], &call.mail);
    assert_int_equal(sem_wait(&answered), 0);
    return call.thread;
}

static bool are_together(unsigned a, unsigned b) {
    return pthread_equal(call_on(a, NULL), call_on(b, NULL));
}

static void await_sharing(void) {
    for (unsigned tries = 0; !are_together(0, 1) || !are_together(1, 2); tries++) {
        assert_true(tries < TRIES_MAX);
        thread_sleep(NS_PER_MS);
    }
}

/* The calls of run go on until worker 0 has left the others. */
static void await_apart(void (*run)(Worker *here)) {
    for (unsigned tries = 0; pthread_equal(call_on(0, run), call_on(1, NULL)); tries++)
        assert_true(tries < TRIES_MAX);
}

static int set_up(void **state) {
    (void)state;
    (void)alarm(SECONDS_MAX);
    assert_int_equal(workers_new(WORKERS, &all), OK);
    assert_int_equal(workers_start(all), OK);
    await_sharing();
    return 0;
}

static int tear_down(void **state) {
    (void)state;
    workers_join(all);
    workers_free(all);
    return 0;
}

static void wait_without_cpu(Worker *here) {
    (void)here;
    thread_sleep(3 * (uint64_t)HEAVY_TURN_NS);
}

static void work_heavily(Worker *here) {
    wait_without_cpu(here);
    cpu_ns += 3 * (uint64_t)HEAVY_TURN_NS;
}

static void a_heavy_turn_moves_its_worker_away_until_it_is_calm(void **state) {
    (void)state;
    const pthread_t shared = call_on(0, wait_without_cpu);

    assert_true(pthread_equal(call_on(0, NULL), shared)); /* It has only waited for a core. */
    await_apart(work_heavily);
    assert_true(pthread_equal(call_on(1, NULL), shared));
    assert_true(pthread_equal(call_on(2, NULL), shared));
    await_sharing();
}

static void take_large_block(Worker *here) {
    (void)here;
    mem_free(mem_alloc((size_t)1024 * 1024));
}

static void large_payloads_move_their_worker_away(void **state) {
    (void)state;
    const pthread_t shared = call_on(0, take_large_block);

    assert_false(pthread_equal(call_on(0, NULL), shared));
}

static size_t heap_growth;

static void take_many_large_blocks(Worker *here) {
    (void)here;
    enum { BLOCKS = 90, BLOCK_BYTES = 256 * 1024 };
    void *blocks[BLOCKS];
    const size_t before = mallinfo2().arena;

    for (size_t i = 0; i < BLOCKS; i += 3) {
        blocks[i] = mem_alloc(BLOCK_BYTES);
        blocks[i + 1] = mem_zalloc(BLOCK_BYTES);
        blocks[i + 2] = mem_realloc(mem_alloc(1), BLOCK_BYTES);
    }
    heap_growth = minus_or_zero(mallinfo2().arena, before);
    for (size_t i = 0; i < BLOCKS; i++)
        mem_free(blocks[i]);
    (void)sem_post(&released);
}

static void large_payloads_do_not_fill_the_heap_of_the_shared_thread(void **state) {
    (void)state;
    (void)call_on(0, take_many_large_blocks);
    assert_int_equal(sem_wait(&released), 0);
    assert_in_range(heap_growth, 0, 4 * 1024 * 1024);
}

/* Each turn is light, but the thread has been busy since the last one. */
static void fill_thread(Worker *here) {
    static thread_local uint64_t last_ns;
    const uint64_t since_ns = last_ns ? here->now_ns - last_ns : 0;

    last_ns = here->now_ns;
    while (clock_mono_ns() < last_ns + (HEAVY_TURN_NS / 10))
        continue;
    cpu_ns += since_ns;
}

static void the_busiest_worker_leaves_a_full_thread(void **state) {
    (void)state;
    await_apart(fill_thread);
}

static void block(Worker *here) {
    (void)here;
    worker_will_block();
    (void)sem_wait(&released);
}

static void nobody_waits_behind_a_worker_that_blocks(void **state) {
    (void)state;
    const pthread_t blocked = call_on(0, block);

    for (uint64_t end_ns = clock_mono_ns() + (NS_PER_S / 2); clock_mono_ns() < end_ns;) {
        assert_false(pthread_equal(call_on(1, NULL), blocked));
        assert_false(pthread_equal(call_on(2, NULL), blocked));
        thread_sleep(NS_PER_MS);
    }
    assert_int_equal(sem_post(&released), 0);
    await_sharing();
}

static Fiber *fiber;

static void yield_once(void *cookie) {
    (void)cookie;
    fiber_yield(fiber);
}

static void resume_fiber(Worker *here) {
    (void)here;
    (void)fiber_resume(fiber);
}

static pthread_t interrupted_on;
static unsigned interruptions;

static void interrupt(void *cookie) {
    (void)cookie;
    interrupted_on = pthread_self();
    interruptions += fiber_resume(fiber);
}

static void a_worker_keeps_its_thread_while_a_fiber_is_under_way(void **state) {
    (void)state;
    fiber = fiber_new(yield_once, interrupt, NULL);
    const pthread_t first = call_on(0, resume_fiber);

    await_apart(work_heavily);
    assert_true(pthread_equal(call_on(0, resume_fiber), first));
    assert_false(pthread_equal(call_on(0, NULL), first));
    fiber_free(fiber);
}

static void restart_during_a_fiber(void) {
    fiber = fiber_new(yield_once, interrupt, NULL);
    interruptions = 0;
    const pthread_t first = call_on(0, resume_fiber);

    workers_join(all);
    assert_int_equal(interruptions, 1);
    assert_true(pthread_equal(interrupted_on, first));
    fiber_free(fiber);
    assert_int_equal(workers_start(all), OK);
}

static void a_fiber_ends_on_its_thread_before_its_worker_quits(void **state) {
    (void)state;
    restart_during_a_fiber();
    await_sharing();
    await_apart(work_heavily);
    restart_during_a_fiber();
}

static Watch watch;
static Timer timer;

static void on_timer(Timer *fired) {
    (void)fired;
    (void)sem_post(&released);
}

static void on_input(Watch *fired, uint32_t events) {
    (void)events;
    watch_remove(all[1], fired);
    timer_init(&timer, on_timer);
    timer_set(all[1], &timer, all[1]->now_ns + NS_PER_MS);
}

static void add_watch(Worker *here) {
    ASSERT(watch_add(here, &watch, EPOLLIN) == OK);
}

static void input_and_timers_wake_the_shared_thread(void **state) {
    (void)state;
    watch = (Watch){.fd = eventfd(0, 0), .fire = on_input};
    (void)call_on(1, add_watch);
    assert_int_equal(eventfd_write(watch.fd, 1), 0);
    assert_int_equal(sem_wait(&released), 0);
    assert_int_equal(close(watch.fd), 0);
}

/* Each worker sends numbers to the next one, which counts those that come in order. */
typedef struct Number {
    Mail mail;
    uint64_t value;
} Number;

static uint64_t sent[WORKERS], in_order[WORKERS];

static void on_number(Worker *here, Mail *mail) {
    in_order[here->index] += CONTAINER_OF(mail, Number, mail)->value == in_order[here->index];
    mem_free(mail);
}

static void send_number(Worker *here) {
    Number *number = mem_alloc(sizeof *number);
    *number = (Number){{.arrive = on_number}, sent[here->index]++};
    worker_post(here, all[(here->index + 1) % WORKERS], &number->mail);
}

static void mail_keeps_its_order_while_workers_move_and_restart(void **state) {
    (void)state;
    unsigned rounds = 0;

    for (unsigned moves = 0; moves < WORKERS; moves++) {
        (void)call_on(moves, work_heavily);
        do {
            for (unsigned i = 0; i < WORKERS; i++)
                (void)call_on(i, send_number);
            assert_true(++rounds < WORKERS * TRIES_MAX);
            thread_sleep(NS_PER_MS);
        } while (!are_together(0, 1) || !are_together(1, 2));
        workers_join(all);
        assert_int_equal(workers_start(all), OK);
        await_sharing();
    }
    workers_join(all);
    workers_drain(all);
    for (unsigned i = 0; i < WORKERS; i++)
        assert_int_equal(in_order[i], rounds);
}

int main(void) {
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
        TEST(a_heavy_turn_moves_its_worker_away_until_it_is_calm),
        TEST(large_payloads_move_their_worker_away),
        TEST(large_payloads_do_not_fill_the_heap_of_the_shared_thread),
        TEST(the_busiest_worker_leaves_a_full_thread),
        TEST(nobody_waits_behind_a_worker_that_blocks),
        TEST(a_worker_keeps_its_thread_while_a_fiber_is_under_way),
        TEST(a_fiber_ends_on_its_thread_before_its_worker_quits),
        TEST(input_and_timers_wake_the_shared_thread),
        TEST(mail_keeps_its_order_while_workers_move_and_restart),
    };
    if (sem_init(&answered, 0, 0) != 0 || sem_init(&released, 0, 0) != 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
