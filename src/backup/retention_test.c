#include "backup/retention.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void backups_expire_by_the_time_that_later_ones_span(void **state) {
    static const struct {
        int64_t keep_ns, times_ns[8];
        const char *states, *kept;
    } cases[] = {
        {30, {10, 20, 30, 40, 50, 60}, "oooooo", "2345"},
        {0, {10, 20, 30, 40, 50, 60}, "oooooo", "012345"},
        {1, {10}, "o", "0"},
        {40, {10, 20, 30, 40, 50, 9000}, "oooooo", "2345"},    /* an outage, or the clock jumps */
        {30, {910, 920, 930, 940, 10, 20}, "oooooo", "12345"}, /* it is set back */
        {20, {10, 9000, 30, 40, 50, 60}, "oooooo", "345"},
        {10, {10, 20, 30, 40, 50, 60}, "ooeeee", "0145"},
        {10, {10, 20, 30, 40, 50, 60}, "oorrrr", "0145"},
        {10, {10, 20, 30, 40, 50, 60}, "odddee", "02345"},
        {10, {10, 20, 30, 40, 50, 60}, "oeddoo", "45"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        BackupNames all = {0}, kept = {0};
        char numbers[9] = "";
        for (size_t k = 0; cases[i].states[k]; k++) {
            BackupName name = {.number = k, .time_ns = cases[i].times_ns[k]};
            while (backup_state_name(name.state)[0] != cases[i].states[k])
                name.state++;
            vec_push(&all, name);
        }
        retention_choose(&all, (RetentionRule){cases[i].keep_ns, .every_ns = 10}, &kept);
        for (size_t k = 0; k < kept.len; k++)
            numbers[k] = (char)('0' + kept.at[k].number);
        assert_string_equal(numbers, cases[i].kept);
        vec_done(&all);
        vec_done(&kept);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(backups_expire_by_the_time_that_later_ones_span)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
