/* Groups whose entries take several turns, on workers that the test steps itself. */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "io/dir_rig.h"
#include "journal/journal.h"

enum { GROUPS = 2 };

/* Its state: the values of its entries, one digit each. One of 9 comes `steps` times before it is
 * applied. */
typedef struct Digits {
    JournalGroup group; /* first */
    uint64_t value, refused;
    unsigned steps, steps_taken;
    struct Digits *leaves; /* when the next entry is applied */
} Digits;

static Worker **all;
static JournalStore *store;
static LogReport report;
static Digits *groups[GROUPS];

static void digits_apply(JournalGroup *group, const Record *record, LogPosition place,
                         Shared *owner, const ProposalContext *context) {
    Digits *digits = (Digits *)group;
    uint64_t value;
    (void)place;
    assert_non_null(owner);
    assert_int_equal(group->index_applied, record->index);
    memcpy(&value, record->payload.ptr, sizeof value);
    if (context) {
        char reply[16];
        (void)snprintf(reply, sizeof reply, "reply.%llu", (unsigned long long)value);
        assert_true(slice_equal(context->data, slice_of_text(reply)));
    }
    if (context && value == 9 && digits->steps_taken < digits->steps) {
        digits->steps_taken++;
        journal_apply_again(group->home->journal, group);
        return;
    }
    digits->value = digits->value * 10 + value;
    if (digits->leaves) {
        Digits *gone = digits->leaves;
        digits->leaves = NULL;
        journal_remove_group(group->home->journal, &gone->group);
    }
}

static void digits_refused(JournalGroup *group, const Record *record,
                           const ProposalContext *context, Status why) {
    (void)record, (void)context;
    assert_int_equal(why, ERR_CLOSED);
    ((Digits *)group)->refused++;
}

static void digits_save(JournalGroup *group, Buf *out) {
    buf_append_bytes(out, &((Digits *)group)->value, sizeof(uint64_t));
}

static Status digits_load(JournalGroup *group, Slice state) {
    memcpy(&((Digits *)group)->value, state.ptr, sizeof(uint64_t));
    return OK;
}

static const GroupOps digits_ops = {
    .apply = digits_apply, .refused = digits_refused, .save = digits_save, .load = digits_load};

static JournalGroup *find(void *cookie, uint32_t id) {
    (void)cookie;
    return id >= 1 && id <= GROUPS ? &groups[id - 1]->group : NULL;
}

static void open_store(bool is_memory) {
    assert_int_equal(workers_new(1, &all), OK);
    const JournalOptions options = {.log.dir = dir};
    JournalRecovery recovery = {.find = find};
    assert_int_equal(journal_store_open(&options, all, &report, &store), OK);
    for (uint32_t i = 0; i < GROUPS; i++) {
        groups[i] = mem_zalloc(sizeof *groups[i]);
        groups[i]->group =
            (JournalGroup){.home = all[0], .ops = &digits_ops, .id = i + 1, .is_memory = is_memory};
        journal_add_group(all[0]->journal, &groups[i]->group);
    }
    assert_int_equal(journal_store_recover(store, &recovery), OK);
    log_report_done(&report);
    assert_int_equal(journal_store_start(store), OK);
}

static void close_store(void) {
    journal_store_close(store);
    workers_free(all);
    for (unsigned i = 0; i < GROUPS; i++)
        mem_free(groups[i]);
}

static void append(Digits *digits, uint64_t value) {
    char reply[16];
    (void)snprintf(reply, sizeof reply, "reply.%llu", (unsigned long long)value);
    const Record draft = {.type = RECORD_PUBLISH, .payload = slice_from(&value, sizeof value)};
    const ProposalContext context = {.data = slice_of_text(reply)};
    journal_append(digits->group.home->journal, &digits->group, &draft, &context, false);
}

static void turn(void) {
    worker_turn(all[0], false);
    worker_turn(all[1], false);
}

static void others_go_on_while_an_entry_is_applied_in_steps(void **state) {
    (void)state;
    for (unsigned is_memory = 0; is_memory < 2; is_memory++) {
        open_store(is_memory);
        Digits *slow = groups[0], *quick = groups[1];
        slow->steps = UINT_MAX;
        append(slow, 1);
        append(slow, 9);
        append(slow, 2);
        while (!slow->steps_taken)
            turn();
        append(slow, 3);
        append(quick, 4);
        while (quick->group.in_flight)
            turn();
        assert_int_equal(quick->value, 4);
        assert_true(slow->value == 1 && slow->group.in_flight == 3);
        assert_int_equal(slow->group.index_applied, 1);
        slow->steps = 0;
        while (slow->group.in_flight)
            turn();
        assert_int_equal(slow->value, 1923);
        close_store();
    }
}

static void a_group_may_leave_between_the_steps_or_behind_them(void **state) {
    (void)state;
    open_store(false);
    for (unsigned i = 0; i < GROUPS; i++) {
        groups[i]->steps = 3;
        append(groups[i], 9);
        append(groups[i], 1);
        append(groups[i], 2);
    }
    while (!groups[0]->steps_taken)
        turn();
    journal_remove_group(all[0]->journal, &groups[0]->group);
    assert_true(groups[0]->refused == 3 && groups[0]->group.in_flight == 0);
    groups[1]->leaves = groups[1];
    while (groups[1]->group.in_flight)
        turn();
    assert_true(groups[1]->value == 9 && groups[1]->refused == 2);
    turn();
    close_store();
}

static void on_checkpoint(CheckpointAsk *ask) {
    ask->store = NULL;
}

/* A start finds the entry applied, or applies it: whatever was on disk by then. */
static void a_checkpoint_waits_for_the_last_step(void **state) {
    (void)state;
    open_store(false);
    Digits *slow = groups[0];
    slow->steps = UINT_MAX;
    append(slow, 9);
    append(slow, 1);
    while (!slow->steps_taken)
        turn();
    CheckpointAsk ask = {.store = store, .home = all[1], .done = on_checkpoint};
    journal_store_checkpoint(&ask);
    for (unsigned i = 0; i < 100; i++)
        turn();
    assert_non_null(ask.store);
    slow->steps = 0;
    while (ask.store)
        turn();
    assert_int_equal(slow->value, 91);
    close_store();

    open_store(false);
    assert_true(groups[0]->value == 91 && groups[0]->group.index_loaded == 2);
    groups[0]->steps = UINT_MAX;
    append(groups[0], 9);
    while (!groups[0]->steps_taken)
        turn();
    close_store(); /* in the middle */

    open_store(false);
    assert_int_equal(groups[0]->value, 919);
    close_store();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_make_dir, rig_remove_dir)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(others_go_on_while_an_entry_is_applied_in_steps),
        TEST(a_group_may_leave_between_the_steps_or_behind_them),
        TEST(a_checkpoint_waits_for_the_last_step),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
