/* For tests: journals on workers that the test steps itself, with real files and the real log
 * thread. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/map.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/dir_rig.h"
#include "io/offload.h"
#include "journal/journal.h"
#include "journal/maintenance/scrubber.h"

enum { WORKERS = 2, LIVE_MAX = 64 };

/* A group whose state is the sum of its entries, and which keeps its newest LIVE_MAX records alive.
 */
typedef struct Tally {
    JournalGroup group; /* first */
    uint64_t sum, entries, refused, lost, placed;
    Status why;
    struct {
        LogPosition place;
        uint64_t index, bytes;
    } live[LIVE_MAX];
    void *last_pointer;
    char last_data[32];
    struct Tally *echo; /* gets an entry for each one applied here, this many */
    unsigned echo_left;
    struct Tally *remove; /* leaves when an entry is applied here */
    bool is_replayed;
} Tally;

static Worker **all;
static JournalStore *store;
static Map64 tallies;
static uint64_t damaged_bytes;

static inline void tally_apply(JournalGroup *group, const Record *record, LogPosition place,
                               Shared *owner, const ProposalContext *context) {
    Tally *tally = (Tally *)group;
    uint64_t value;
    assert_int_equal(record->payload.len >= sizeof value, true);
    memcpy(&value, record->payload.ptr, sizeof value);
    assert_true(owner != NULL);
    assert_true((place == 0) == group->is_memory);
    assert_true(group->index_applied == record->index);
    tally->sum += value;
    tally->entries++;
    tally->is_replayed = context == NULL;
    if (place) {
        Log *log = journal_log(group->home->journal);
        size_t slot = record->index % LIVE_MAX;
        if (tally->live[slot].place)
            log_drop_live(log, tally->live[slot].place, tally->live[slot].bytes);
        tally->live[slot].place = place;
        tally->live[slot].index = record->index;
        tally->live[slot].bytes = record_bytes(record);
        log_add_live(log, place, tally->live[slot].bytes);
    }
    if (context) {
        tally->last_pointer = context->pointer;
        (void)snprintf(tally->last_data, sizeof tally->last_data, "%.*s", SLICE_ARG(context->data));
    }
    if (tally->echo && tally->echo_left) {
        tally->echo_left--;
        journal_append(group->home->journal, &tally->echo->group, record, NULL, false);
    }
    if (tally->remove) {
        Tally *gone = tally->remove;
        tally->remove = NULL;
        journal_remove_group(group->home->journal, &gone->group);
    }
}

static inline void tally_refused(JournalGroup *group, const Record *record,
                                 const ProposalContext *context, Status why) {
    Tally *tally = (Tally *)group;
    (void)record;
    assert_non_null(context);
    tally->refused++;
    tally->why = why;
}

static inline void tally_lost(JournalGroup *group, const Record *record, LogPosition place) {
    (void)record;
    (void)place;
    ((Tally *)group)->lost++;
}

static inline void tally_place(JournalGroup *group, const Record *record, LogPosition place) {
    Tally *tally = (Tally *)group;
    size_t slot = record->index % LIVE_MAX;
    if (tally->live[slot].index != record->index)
        return;
    assert_true(tally->live[slot].place == place);
    log_add_live(journal_log(group->home->journal), place, tally->live[slot].bytes);
    tally->placed++;
}

static inline void tally_save(JournalGroup *group, Buf *out) {
    Tally *tally = (Tally *)group;
    buf_append_bytes(out, &tally->sum, sizeof tally->sum);
    buf_append_bytes(out, &tally->entries, sizeof tally->entries);
    buf_append_bytes(out, tally->live, sizeof tally->live);
}

static bool does_load_ask_for_records;
static uint64_t sum_not_understood;

static inline Status tally_load(JournalGroup *group, Slice state) {
    Tally *tally = (Tally *)group;
    if (state.len != 16 + sizeof tally->live)
        return ERR_CORRUPT;
    memcpy(&tally->sum, state.ptr, 8);
    if (sum_not_understood && tally->sum == sum_not_understood)
        return ERR_CORRUPT;
    memcpy(&tally->entries, state.ptr + 8, 8);
    memcpy(tally->live, state.ptr + 16, sizeof tally->live);
    group->needs_log = does_load_ask_for_records;
    for (size_t i = 0; !group->needs_log && i < LIVE_MAX; i++)
        if (tally->live[i].place) /* else a checkpoint would let its segment go */
            log_add_live(journal_log(group->home->journal), tally->live[i].place,
                         tally->live[i].bytes);
    return OK;
}

static const GroupOps tally_ops = {.apply = tally_apply,
                                   .refused = tally_refused,
                                   .lost = tally_lost,
                                   .place = tally_place,
                                   .save = tally_save,
                                   .load = tally_load};

static inline Tally *tally_new(uint32_t id, unsigned worker, bool is_memory) {
    Tally *tally = mem_zalloc(sizeof *tally);
    tally->group.home = all[worker];
    tally->group.ops = &tally_ops;
    tally->group.id = id;
    tally->group.is_memory = is_memory;
    (void)map64_put(&tallies, id, tally);
    journal_add_group(all[worker]->journal, &tally->group);
    return tally;
}

static inline void append_bytes(Tally *tally, uint64_t value, size_t extra) {
    Journal *journal = tally->group.home->journal;
    char *payload = mem_zalloc(8 + extra);
    memcpy(payload, &value, 8);
    Record draft = {.type = RECORD_PUBLISH, .subject = LIT("x"), .time_ns = 1};
    draft.payload = slice_from(payload, 8 + extra);
    char text[32];
    int len = snprintf(text, sizeof text, "reply.%llu", (unsigned long long)value);
    ProposalContext context = {1, slice_from(text, (size_t)len), &all[0]};
    journal_append(journal, &tally->group, &draft, &context, false);
    mem_free(payload);
}

static inline void append(Tally *tally, uint64_t value) {
    append_bytes(tally, value, 0);
}

static inline void turns_until_applied(Tally *tally) {
    while (tally->group.in_flight)
        for (unsigned i = 0; i <= WORKERS; i++)
            worker_turn(all[i], false);
}

static inline JournalGroup *find(void *cookie, uint32_t id) {
    (void)cookie;
    return map64_get(&tallies, id);
}

static inline void on_damaged(void *cookie, LogPosition at, uint64_t bytes) {
    (void)cookie;
    (void)at;
    damaged_bytes += bytes;
}

static LogReport report;

static uint64_t sync_interval_ns, clean_ns;
static Offload *offload; /* NULL: what others would do is done at once */

static inline void open_store(uint64_t segment_bytes) {
    assert_int_equal(workers_new(WORKERS, &all), OK);
    JournalOptions options = {
        .log = {.dir = dir,
                .segment_bytes = segment_bytes,
                .sync_interval_ns = sync_interval_ns,
                .offload = offload},
        .checkpoint_bytes = 4 * segment_bytes,
        .clean_ns = clean_ns,
        .is_cleaned = true,
    };
    assert_int_equal(journal_store_open(&options, all, &report, &store), OK);
}

static inline void start(void) {
    JournalRecovery recovery = {.find = find, .damaged = on_damaged};
    assert_int_equal(journal_store_recover(store, &recovery), OK);
    log_report_done(&report);
    assert_int_equal(journal_store_start(store), OK);
}

static inline void close_store(void) {
    journal_store_close(store);
    workers_free(all);
    uint64_t id;
    void *tally;
    for (size_t at = 0; map64_next(&tallies, &at, &id, &tally);)
        mem_free(tally);
    map64_done(&tallies);
}

static inline void turns(unsigned count) {
    while (count--)
        for (unsigned i = 0; i <= WORKERS; i++)
            worker_turn(all[i], false);
}

static inline void on_asked_for(CheckpointAsk *ask) {
    ask->store = NULL;
}

static inline void ask_for_checkpoint(void) {
    CheckpointAsk ask = {.store = store, .home = all[WORKERS], .done = on_asked_for};
    journal_store_checkpoint(&ask);
    while (ask.store)
        for (unsigned i = 0; i <= WORKERS; i++)
            worker_turn(all[i], false);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_make_dir, rig_remove_dir)
