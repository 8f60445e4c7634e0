#include "stream/config/assignment_check.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { EPOCH = 4 };

/* "1 2gl +3r": a digit is a server, with "+" its replica is new, and letters are marks: going,
 * lost, abandoned, seed, read. "." ends the change, "F" freezes, and "S" seeds in this epoch. */
static Assignment parse(const char *text, uint32_t epoch) {
    static const char marks[] = "glasr";
    Assignment one = {.epoch = epoch, .change = CHANGE_REPLACE};

    for (const char *at = text; *at; at++) {
        const uint32_t incarnation = at > text && at[-1] == '+' ? EPOCH + 2 : 1;
        if (*at >= '0' && *at <= '9')
            one.replicas[one.count++] = replica_of((uint32_t)(*at - '0'), incarnation);
        else if (one.count && strchr(marks, *at))
            one.marks[one.count - 1] |= (uint8_t)(1u << (strchr(marks, *at) - marks));
        else if (*at == '.')
            one.change = CHANGE_NONE;
        else if (*at == 'F' || *at == 'S')
            one.rescue = *at == 'F' ? RESCUE_FROZEN : RESCUE_SEEDED;
    }
    one.rescue_epoch = one.rescue == RESCUE_SEEDED ? epoch : 0;
    return one;
}

static void each_rule_is_checked(void **state) {
    static const struct {
        const char *old, *next, *broken;
    } cases[] = {
        {"1 2 3 .", "1 2 3g +4", ""},
        {"1 2 3g 4", "1 2 4 .", ""},
        {"1 2 3g 4", "1 2 3 4g", ""},
        {"1 2 3gl", "1 2 3gl +3", ""},
        {"1 2r .", "1g 2", ""},
        {"1 .", "1s +2r", ""},
        {"1gl 2 3gla F", "1s 2gl 3gla S", ""},
        {"1 2 F", "+3s S", ""},
        {"1 2l", "1 2l +3", ""}, /* it was stored so */
        {"1 2 3", "1 2", "a replica is dropped that was not leaving"},
        {"1 2", "1 2 3", "a new replica has the id of another epoch"},
        {"1 2", "1 2r", "a voter becomes a read replica"},
        {"1 2gl", "1 2", "a lost replica comes back without a rescue"},
        {"1 2gl F", "1s 2 S", "a lost replica comes back without a rescue"},
        {"1 2", "1 2ga", "an abandoned replica is not lost"},
        {"1 2", "1 2l", "a lost replica is not leaving"},
        {"1 2g", "1 2g .", "a replica is leaving, and no change is under way"},
        {"1 2", "1 2g +2", "a server has two replicas that are not lost"},
        {"1 2", "1 2 2", "a replica has no server, or is listed twice"},
        {"1 2", "1 2 +0", "a replica has no server, or is listed twice"},
        {"1g 2r", "2r", "no voter is listed"},
        {"1 2", "1 2 F .", "a rescue is under way, and no change"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const Assignment old = parse(cases[i].old, EPOCH), next = parse(cases[i].next, EPOCH + 1);
        const char *broken = assignment_check(&old, &next);
        assert_string_equal(broken ? broken : "", cases[i].broken);
        assert_string_equal(assignment_check(&old, &old), "the epoch is not the next one");
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_rule_is_checked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
