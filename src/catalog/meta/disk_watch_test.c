#include "catalog/meta/disk_watch.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* '.' idle, 'f' fast writes, 'b' a log that is never idle, 'j' fast writes and one that is late,
 * 'm' writes of 100 ms, 't' of 250 ms, 's' one of a second, 'h' no write ends, 'e' that one ends,
 * 'p' the process was paused for a minute in a write. */
static DiskSample sample_of(char tick, uint64_t pending_ms) {
    static const DiskSample samples[128] = {
        ['f'] = {10, 20, 0},   ['b'] = {25, 1000, 0}, ['j'] = {500, 1000, 500},
        ['m'] = {10, 1000, 0}, ['t'] = {4, 1000, 0},  ['s'] = {1, 1000, 0},
        ['p'] = {1, 60000, 0},
    };

    if (tick == 'h')
        return (DiskSample){0, 0, pending_ms + 1000};
    return tick == 'e' ? (DiskSample){1, pending_ms + 500, 0} : samples[(unsigned char)tick];
}

static void a_disk_is_slow_when_others_stay_much_faster(void **state) {
    static const struct {
        const char *name, *ticks, *states; /* '-' good, '~' suspect, 'S' slow */
        size_t peer_count;
        uint64_t peers_ms[4];
    } cases[] = {
        {"slow syncs", "fsssss", "-~~~SS", 2, {2, 2}},
        {"a quarter of a second", "tttt", "~~~S", 2, {2, 60}},
        {"a hang", "fhhhhh", "-~~~SS", 2, {2, 2}},
        {"rare writes", "s..s.s..s", "~~~~~~~~S", 2, {2, 2}},
        {"one long sync", "fhhhe...f", "-~~~~~~~-", 2, {2, 2}},
        {"long syncs now and then", "sssfsssfs", "~~~-~~~-~", 2, {2, 2}},
        {"a paused process", "fp..f", "-~~~-", 2, {2, 2}},
        {"a busy log", "bbbbbb", "------", 2, {0, 0}},
        {"a busy processor", "jjjjjj", "------", 2, {0, 0}},
        {"all disks are slow", "ssssss", "------", 2, {900, 400}},
        {"each majority has a slow disk", "ssssss", "------", 2, {2, 1000}},
        {"one other server is online", "hhhhhh", "------", 1, {2}},
        {"two of five are slow", "ssss", "~~~S", 4, {1000, 2, 2, 2}},
        {"a hang among slow disks", "hhhhhhh", "---~~~S", 2, {1000, 1000}},
        {"recovery", "ssssffffffffffs", "~~~SSSSSSSSSS-~", 2, {2, 2}},
        {"a relapse", "ssssfffffffffsff", "~~~SSSSSSSSSSSSS", 2, {2, 2}},
        {"idleness is no recovery", "ssssf...........", "~~~SSSSSSSSSSSSS", 2, {2, 2}},
        {"just below the limit", "ttttmmmmmmmmmmmm", "~~~SSSSSSSSSSSSS", 2, {2, 2}},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        DiskWatch watch = {0};
        for (size_t at = 0; cases[i].ticks[at]; at++) {
            watch = disk_watch_tick(watch, sample_of(cases[i].ticks[at], watch.pending_ms),
                                    cases[i].peers_ms, cases[i].peer_count);
            if ("-~S"[watch.state] != cases[i].states[at])
                fail_msg("%s: state %d at tick %zu", cases[i].name, watch.state, at);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_is_slow_when_others_stay_much_faster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
