#include "io/offload.h"

#include <dirent.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/assert.h"

enum { JOBS = 500 };

typedef struct Square {
    OffloadJob job;
    int number, result;
    bool was_here;
} Square;

static Square squares[JOBS];
static int done_count;

static void square_run(OffloadJob *job) {
    Square *square = CONTAINER_OF(job, Square, job);
    square->result = square->number * square->number;
}

static void square_done(Worker *here, OffloadJob *job) {
    Square *square = CONTAINER_OF(job, Square, job);
    square->was_here = here == job->home;
    done_count++;
}

static void submit_all(Offload *offload, Worker *home) {
    done_count = 0;
    for (int i = 0; i < JOBS; i++) {
        squares[i] =
            (Square){.job = {.run = square_run, .done = square_done, .home = home}, .number = i};
        offload_submit(offload, &squares[i].job);
    }
}

static void check_all(void) {
    assert_int_equal(done_count, JOBS);
    for (int i = 0; i < JOBS; i++) {
        assert_int_equal(squares[i].result, i * i);
        assert_true(squares[i].was_here);
    }
}

static int count_pool_threads(void) {
    DIR *tasks = opendir("/proc/self/task");
    int count = 0;
    assert_non_null(tasks);
    for (const struct dirent *task; (task = readdir(tasks));) {
        char path[300], name[16];
        (void)snprintf(path, sizeof path, "/proc/self/task/%s/comm", task->d_name);
        FILE *file = fopen(path, "r");
        if (file == NULL)
            continue;
        count += fgets(name, sizeof name, file) && strncmp(name, "offload-", 8) == 0;
        (void)fclose(file);
    }
    (void)closedir(tasks);
    return count;
}

static pthread_barrier_t all_have_begun;

static void meet_the_others(OffloadJob *job) {
    (void)job;
    (void)pthread_barrier_wait(&all_have_begun);
}

/* The first test: the system lists a thread for a moment after it was joined. */
static void a_pool_has_as_many_threads_as_its_jobs_need(void **state) {
    (void)state;
    enum { THREADS = 3 };
    OffloadJob jobs[THREADS];
    Worker **all;
    Offload *offload;
    assert_int_equal(workers_new(1, &all), OK);
    assert_int_equal(pthread_barrier_init(&all_have_begun, NULL, THREADS + 1), 0);
    offload = offload_new(THREADS);
    for (int i = 0; i < THREADS; i++) {
        assert_int_equal(count_pool_threads(), i);
        jobs[i] = (OffloadJob){.run = meet_the_others, .home = all[0]};
        offload_submit(offload, &jobs[i]);
    }
    submit_all(offload, all[0]);
    assert_int_equal(count_pool_threads(), THREADS);
    meet_the_others(NULL);
    offload_stop(offload);
    workers_drain(all);
    check_all();
    (void)pthread_barrier_destroy(&all_have_begun);
    workers_free(all);
}

static void jobs_are_done_when_the_system_refuses_threads(void **state) {
    (void)state;
    pthread_attr_t usual, too_large;
    Worker **all;
    Offload *offload;
    assert_int_equal(workers_new(1, &all), OK);
    assert_int_equal(pthread_getattr_default_np(&usual), 0);
    assert_int_equal(pthread_attr_init(&too_large), 0);
    assert_int_equal(pthread_attr_setstacksize(&too_large, SIZE_MAX / 4 + 1), 0);
    assert_int_equal(pthread_setattr_default_np(&too_large), 0);
    offload = offload_new(3);
    submit_all(offload, all[0]);
    assert_int_equal(pthread_setattr_default_np(&usual), 0);
    assert_int_equal(squares[JOBS - 1].result, (JOBS - 1) * (JOBS - 1));
    assert_int_equal(done_count, 0);
    while (done_count < JOBS)
        worker_turn(all[0], true);
    check_all();
    offload_stop(offload);
    (void)pthread_attr_destroy(&too_large);
    (void)pthread_attr_destroy(&usual);
    workers_free(all);
}

static void jobs_come_back_to_their_home(void **state) {
    (void)state;
    Worker **all;
    Offload *offload;
    assert_int_equal(workers_new(1, &all), OK);
    offload = offload_new(3);
    submit_all(offload, all[0]);
    while (done_count < JOBS)
        worker_turn(all[0], true);
    check_all();
    offload_stop(offload);
    workers_free(all);
}

static void stop_runs_what_is_queued(void **state) {
    (void)state;
    Worker **all;
    Offload *offload;
    assert_int_equal(workers_new(1, &all), OK);
    offload = offload_new(1);
    submit_all(offload, all[0]);
    offload_stop(offload);
    workers_drain(all);
    check_all();
    workers_free(all);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pool_has_as_many_threads_as_its_jobs_need),
        cmocka_unit_test(jobs_are_done_when_the_system_refuses_threads),
        cmocka_unit_test(jobs_come_back_to_their_home),
        cmocka_unit_test(stop_runs_what_is_queued),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
