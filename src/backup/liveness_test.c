#include "backup/liveness.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "backup/histories.h"
#include "io/clock.h"

enum { BACKUPS_MAX = 7, CLUSTER = 99, HOME = 1, SPARE = 2, DAY_S = 24 * 3600 };

/* The backups of one store. */
typedef struct Run {
    int64_t every_s, times_s[BACKUPS_MAX];
    uint64_t location, began_s;
    HistoryCause cause;
} Run;

static void add_run(Repository *repository, uint64_t copy, const Run *run) {
    const uint64_t store = run->cause == HISTORY_FIRST ? 1 + copy : 1;
    const Series series = {store, copy};
    const uint64_t first = (uint64_t)run->times_s[0];
    const uint64_t origin = CLUSTER + store;
    vec_push(&repository->marks,
             ((HistoryMark){series, first, {run->began_s * NS_PER_S, 0, run->cause}}));
    if (run->every_s)
        vec_push(&repository->schedules, ((ScheduleMark){series, first, run->every_s * NS_PER_S}));
    for (const int64_t *at_s = run->times_s; *at_s; at_s++)
        vec_push(&repository->backups,
                 ((BackupName){series, (uint64_t)*at_s, *at_s * NS_PER_S, origin,
                               .state = BACKUP_OK, .location = run->location}));
    backup_names_sort(&repository->backups);
    repository_assign_histories(repository);
}

static char letter_of(Liveness liveness) {
    return liveness == LIVENESS_ALIVE ? 'a' : liveness == LIVENESS_UNKNOWN ? '?' : '-';
}

static void a_server_is_alive_for_two_intervals(void **state) {
    static const struct {
        Run run;
        int64_t age_s;
        char liveness;
    } cases[] = {
        {{900, {900}}, 1805, 'a'},
        {{900, {900}}, 1815, '-'},
        {{900, {900}}, -DAY_S, 'a'},
        {{DAY_S, {900, 1800, 2700}}, DAY_S, 'a'},
        /* No schedule is recorded. */
        {{0, {900, 1801, 2700}}, 1805, 'a'},
        {{0, {900, 1801, 2700}}, 1815, '-'},
        {{0, {900, 1800, 2700, 2800, 2900}}, 1805, 'a'}, /* two more by hand */
        {{0, {900, 1800, 2700, 90000}}, 1815, '-'},      /* after an outage */
        {{0, {900, 905, 910, 915}}, 13 * DAY_S, '?'},
        {{0, {900, 1800}}, 13 * DAY_S, '?'},
        {{0, {900}}, 15 * DAY_S, '-'},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Repository repository = {0};
        add_run(&repository, 0, &cases[i].run);
        const BackupName *last = &repository.backups.at[repository.backups.len - 1];
        const int64_t now_ns = last->time_ns + cases[i].age_s * NS_PER_S;
        assert_int_equal(letter_of(liveness_of(&repository, last, now_ns)), cases[i].liveness);
        repository_done(&repository);
    }
}

static void a_history_is_alive_until_it_is_overdue_or_replaced(void **state) {
    enum { ASKS = -1 };
    const Run home = {100, {100, 200}, HOME}, went_on = {100, {100, 200, 900}, HOME};
    const Run spare = {100, {300, 900}, SPARE, 250, HISTORY_RESTORE};
    const Run by_hand = {0, {100, 205}, HOME};
    const struct {
        Run runs[2];
        int64_t now_s;
        const char *liveness;
        int chosen; /* for a drill */
    } cases[] = {
        {{home, {100, {300}, SPARE, 250, HISTORY_RESTORE}}, 350, "aa", ASKS},
        {{home, spare}, 950, "-a", 1},
        {{home, spare}, 2000, "--", ASKS},
        {{went_on, spare}, 950, "aa", ASKS},
        {{went_on, {100, {300}, SPARE, 250, HISTORY_RESTORE}}, 950, "a-", 0},
        /* Production's backups have stopped during a rehearsal. */
        {{{100, {100, 400}, HOME}, spare}, 950, "-a", ASKS},
        /* The stores were replaced, or only given up. */
        {{home, {100, {300}, HOME, 250, HISTORY_RESTORE}}, 350, "-a", 1},
        {{home, {100, {300}, HOME}}, 350, "-a", ASKS},
        {{home, {100, {300}, SPARE, 250, HISTORY_FAILOVER}}, 350, "aa", 1},
        {{went_on, {100, {300, 900}, HOME, 250, HISTORY_RESTORE}}, 950, "aa", ASKS},
        /* Below level 11, backups do not tell their hosts. */
        {{{100, {100, 200}}, {100, {300}, 0, 250, HISTORY_RESTORE}}, 350, "aa", 1},
        /* Without schedules, the order of the backups decides. */
        {{by_hand, {0, {300}, SPARE, 250, HISTORY_RESTORE}}, 350, "??", ASKS},
        {{by_hand, {0, {300}, HOME, 250, HISTORY_RESTORE}}, 350, "-?", 1},
        {{{0, {100, 400}, HOME}, {0, {300}, SPARE, 250, HISTORY_RESTORE}}, 450, "?-", ASKS},
        {{went_on, {0, {300}, SPARE, 250, HISTORY_RESTORE}}, 950, "a-", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const int64_t now_ns = cases[i].now_s * NS_PER_S;
        Repositories all = {0};
        Buf error = {0};
        vec_push(&all, (Repository){0});
        for (size_t k = 0; k < 2; k++)
            add_run(&all.at[0], k, &cases[i].runs[k]);
        Histories found = histories_find(&all, &all.at[0]);
        assert_int_equal(found.len, 2);
        for (size_t k = 0; k < 2; k++)
            assert_int_equal(letter_of(history_liveness(&all, &found, &found.at[k], now_ns)),
                             cases[i].liveness[k]);
        const KnownHistory *chosen = histories_choose(&all, &found, INT64_MAX, now_ns, &error);
        assert_int_equal(chosen ? chosen - found.at : ASKS, cases[i].chosen);
        vec_done(&found);
        buf_done(&error);
        repositories_done(&all);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_is_alive_for_two_intervals),
        cmocka_unit_test(a_history_is_alive_until_it_is_overdue_or_replaced)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
