#include "server/backup/restore_choice.h"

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

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_members_choose_the_same_point)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
