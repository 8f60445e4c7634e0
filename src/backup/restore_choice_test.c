#include "backup/restore_choice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "io/clock.h"

enum { SERVERS_MAX = 5, BACKUPS_MAX = 6, CLUSTER = 99 };

static Repository member_with(uint64_t store, const int64_t *times_s) {
    Repository member = {0};
    for (size_t i = 0; times_s[i]; i++)
        vec_push(
            &member.backups,
            ((BackupName){{store}, i + 1, times_s[i] * NS_PER_S, CLUSTER, .state = BACKUP_OK}));
    repository_assign_histories(&member);
    return member;
}

static void all_members_choose_the_same_point(void **state) {
    static const struct {
        int64_t times_s[SERVERS_MAX + 1][BACKUPS_MAX], point_s;
    } cases[] = {
        {{{902}, {900}, {901}}, 900},
        {{{900, 1802}, {901, 1801}, {902, 1800}}, 1800},
        /* One was down; two were removed. */
        {{{900, 1802}, {901, 1801}, {902}}, 1801},
        {{{900, 1802}, {901, 1801}, {902, 1800}, {20}, {10}}, 1800},
        /* Only one has finished the last round. */
        {{{902, 1800}, {901}, {900}}, 900},
        /* The backups of two have failed for long. */
        {{{900, 1800, 2700, 3600}, {901}, {902}}, 3600},
        /* All clocks were set back. */
        {{{9000, 902}, {9000, 901}, {9000, 901}}, 901},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Repositories all = {0};
        for (size_t k = 0; cases[i].times_s[k][0]; k++)
            vec_push(&all, member_with(k, cases[i].times_s[k]));
        for (size_t k = 0; k < all.len; k++) {
            RestoreChoice choice;
            assert_int_equal(restore_choose(&all, &all.at[k], (RestoreWish){0}, NULL, &choice), OK);
            assert_int_equal(choice.time_ns / NS_PER_S, cases[i].point_s);
            if (choice.after)
                assert_in_range(choice.after->time_ns / NS_PER_S - cases[i].point_s, 0, 2);
            else
                assert_int_equal(choice.before->number, all.at[k].backups.len);
        }
        repositories_done(&all);
    }
}

typedef struct Run {
    uint64_t server, copy;
    History history; /* in seconds */
    int64_t times_s[BACKUPS_MAX];
    uint64_t location;
} Run;

static void add_run(Repository *repository, const Run *run) {
    const Series series = {run->server, run->copy};
    const History history = {run->history.id * NS_PER_S, run->history.parent * NS_PER_S,
                             run->history.cause};
    vec_push(&repository->marks, ((HistoryMark){series, (uint64_t)run->times_s[0], history}));
    for (const int64_t *at_s = run->times_s; *at_s; at_s++)
        vec_push(&repository->backups,
                 ((BackupName){series, (uint64_t)*at_s, *at_s * NS_PER_S, CLUSTER,
                               .state = BACKUP_OK, .location = run->location}));
    backup_names_sort(&repository->backups);
    repository_assign_histories(repository);
}

static void a_restore_follows_the_history_that_has_not_ended(void **state) {
    enum { ASKS = -1, HOME = 1, SPARE = 2, LATER_S = 8 * 24 * 3600 };
    const History restored = {250, 0, HISTORY_RESTORE}, again = {550, 0, HISTORY_RESTORE};
    const History rescued = {250, 0, HISTORY_RESCUE}, failed_over = {250, 0, HISTORY_FAILOVER};
    const Run ended = {0, 0, {0}, {100, 200}}, live = {0, 0, {0}, {100, 200, 400}};
    const Run copy = {0, 1, restored, {300, 500}}, left_out = {1, 0, {0}, {100, 200, 400}};
    const Run home = {0, 0, {0}, {100, 200}, HOME}, spare = {0, 1, restored, {300, 500}, SPARE};
    const Run replacement = {0, 1, restored, {300, 500}, HOME};
    const struct {
        Run runs[5];
        int64_t at_s, backup_s; /* that server 0 is restored from */
        uint64_t history;
    } cases[] = {
        {{ended, copy}, 0, 500},
        {{ended, copy}, 150, 200},
        {{live, copy}, 0, ASKS},
        {{live, copy}, 300, ASKS},
        {{live, copy}, 150, 200},
        {{live, copy}, 0, 400, CLUSTER},
        {{live, copy}, 350, 500, 250ull * NS_PER_S},
        {{live, copy, {0, 2, again, {600}}}, 0, 600},
        /* A restore on other hosts may be a rehearsal. */
        {{home, replacement}, 0, 500},
        {{home, spare}, 0, ASKS},
        {{home, spare}, 150, 200},
        {{home, spare, {0, 2, again, {600}, HOME}}, 0, 600},
        {{home, spare, {0, 2, again, {600}, SPARE}}, 0, ASKS},
        {{home, replacement, {0, 2, again, {600}, SPARE}}, 0, ASKS},
        {{home, {0, 1, restored, {300, LATER_S}, SPARE}}, 0, LATER_S},
        /* One server has a new host, and another has kept its store. */
        {{home, spare, {1, 0, {0}, {100}, HOME}, {1, 0, restored, {500}, HOME}}, 0, 500},
        /* The first history's backups of that time have expired. */
        {{{0, 0, {0}, {800, 900}}, copy}, 300, ASKS},
        /* Only another server shows that the first history went on. */
        {{ended, copy, left_out}, 0, ASKS},
        {{ended, {0, 0, rescued, {300}}, left_out}, 0, ASKS},
        {{ended, {0, 0, rescued, {300, 500}}, left_out, {1, 0, rescued, {500}}}, 0, 500},
        {{ended, {0, 0, failed_over, {300}}, left_out}, 0, 300},
        {{ended, {0, 0, failed_over, {300}}, {1, 0, {0}, {100, 200}}}, 0, 300},
        /* Server 0 was given up. */
        {{live, {1, 0, failed_over, {300}}}, 0, 200},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const RestoreWish wish = {cases[i].at_s != 0, cases[i].at_s * NS_PER_S,
                                  .history = cases[i].history};
        Repositories all = {0};
        RestoreChoice choice;
        Buf error = {0};
        vec_push(&all, (Repository){0});
        vec_push(&all, (Repository){0});
        for (const Run *run = cases[i].runs; run->times_s[0]; run++)
            add_run(&all.at[run->server], run);
        const Status status = restore_choose(&all, &all.at[0], wish, &error, &choice);
        assert_int_equal(status, cases[i].backup_s == ASKS ? ERR_EXISTS : OK);
        if (status == OK)
            assert_int_equal((choice.after ? choice.after : choice.before)->number,
                             cases[i].backup_s);
        buf_done(&error);
        repositories_done(&all);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_members_choose_the_same_point),
        cmocka_unit_test(a_restore_follows_the_history_that_has_not_ended)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
