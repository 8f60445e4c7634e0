#include "bus/shadow.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "bus/ref_table.h"
#include "proto/subject.h"
#include "proto/subject_tree.h"
#include "rig/wrap.h"

enum { EXPORTER, IMPORTER, LISTED = 500 };

static Worker **all;
static Bus *bus;
static Port port;
static uint64_t delivered, comparisons, ascending, indexed;

WRAP(bool, subject_overlaps, Slice a, Slice b) {
    comparisons++;
    return __real_subject_overlaps(a, b);
}

WRAP(void, ref_table_add, RefTable *table, uint32_t hash, Ref ref) {
    static uint32_t last;
    ascending += hash > last && hash - last < UINT32_MAX / 32;
    last = hash;
    __real_ref_table_add(table, hash, ref);
}

WRAP(void, subject_tree_add, SubjectTree *tree, Slice pattern, size_t position) {
    indexed++;
    __real_subject_tree_add(tree, pattern, position);
}

static void on_deliver(Port *to, Sub *sub, const Message *message) {
    delivered++;
}

static int setup(void **state) {
    static const Slice names[] = {LIT("exporter"), LIT("importer")};
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = on_deliver};
    assert_int_equal(workers_new(1, &all), OK);
    rand_init(&all[0]->rand, 1);
    bus = bus_new(all[0], names, 2);
    port = (Port){.ops = &ops, .home = all[0]};
    return 0;
}

static int teardown(void **state) {
    workers_drain(all);
    bus_free(bus);
    workers_free(all);
    return 0;
}

static Slice numbered(const char *left, unsigned number, const char *right) {
    char text[32];
    (void)snprintf(text, sizeof text, "%s%u%s", left, number, right);
    return arena_copy(all[0]->turn, slice_of_text(text));
}

static void import_streams(const char *left, const char *right, unsigned count) {
    ImportSpec imports[LISTED];
    for (unsigned i = 0; i < count; i++) {
        const Slice subject = numbered(left, i, right);
        imports[i] = (ImportSpec){EXPORTER, subject, subject, .export = LIT(">")};
    }
    account_set_imports(bus_account(bus, IMPORTER), imports, count);
}

static void subscribe(const char *left, const char *right) {
    for (unsigned i = 0; i < LISTED; i++)
        (void)sub_add(bus_account(bus, IMPORTER), &port, numbered(left, i, right), (Slice){0},
                      (Slice){0}, false);
}

static uint64_t publish(Slice subject) {
    delivered = 0;
    (void)bus_publish(bus_account(bus, EXPORTER), subject, &(Message){.subject = subject}, NULL);
    return delivered;
}

static void a_subscription_meets_only_the_imports_that_it_overlaps(void **state) {
    import_streams("a.", ".>", LISTED);
    comparisons = 0;
    subscribe("a.", ".x");
    subscribe("b.", ".*");
    assert_int_equal(publish(LIT("a.7.x")), 1);
    assert_int_equal(publish(LIT("b.7.x")), 0);
    import_streams("b.", ".x", LISTED);
    assert_int_equal(publish(LIT("a.7.x")), 0);
    assert_int_equal(publish(LIT("b.7.x")), 1);
    import_streams("b.", ".x", 7);
    assert_int_equal(publish(LIT("b.6.x")), 1);
    assert_int_equal(publish(LIT("b.7.x")), 0);
    import_streams("", "", 0);
    assert_int_equal(publish(LIT("b.6.x")), 0);
    assert_in_range(comparisons, 0, 4 * LISTED);
}

static void the_same_imports_are_not_indexed_again(void **state) {
    import_streams("a.", ".x", LISTED);
    subscribe("a.", ".*");
    indexed = 0;
    import_streams("a.", ".x", LISTED);
    assert_int_equal(indexed, 0);
    assert_int_equal(publish(LIT("a.7.x")), 1);
    import_streams("a.", ".y", LISTED);
    assert_int_equal(publish(LIT("a.7.x")), 0);
    assert_int_equal(publish(LIT("a.7.y")), 1);
}

/* A RefTable that is filled in that order has one long run. */
static void shadows_are_not_made_in_the_order_of_their_hashes(void **state) {
    subscribe("a.0.", "");
    ascending = 0;
    import_streams("a.", ".>", 1);
    assert_int_equal(publish(LIT("a.0.7")), 1);
    assert_in_range(ascending, 0, LISTED / 4);
}

static bool may_not_receive(Port *to, const Sub *sub, Slice subject) {
    return false;
}

static void new_rights_hold_for_what_an_import_brings(void **state) {
    static const PortOps ops = {
        .kind = PORT_CLIENT, .deliver = on_deliver, .may_receive = may_not_receive};
    static Port restricted;
    restricted = (Port){.ops = &ops, .home = all[0], .has_new_rights = true};
    Account *importer = bus_account(bus, IMPORTER);
    import_streams("a.", "", 2);
    (void)sub_add(importer, &restricted, LIT("a.0"), (Slice){0}, (Slice){0}, false);
    assert_int_equal(publish(LIT("a.0")), 0);
    (void)sub_add(importer, &restricted, LIT("a.1"), LIT("q"), (Slice){0}, false);
    const Sub *allowed = sub_add(importer, &port, LIT("a.1"), LIT("q"), (Slice){0}, false);
    for (unsigned i = 0; i < LISTED; i++)
        assert_int_equal(publish(LIT("a.1")), 1);
    assert_int_equal(allowed->delivered, LISTED);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_subscription_meets_only_the_imports_that_it_overlaps),
        TEST(the_same_imports_are_not_indexed_again),
        TEST(shadows_are_not_made_in_the_order_of_their_hashes),
        TEST(new_rights_hold_for_what_an_import_brings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
