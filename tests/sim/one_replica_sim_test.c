/* One replica of a group, on a simulated disk. The test is the consensus engine and the other
 * servers: it says what comes, and when. Scenarios that seeds of replica_sim_test seldom reach. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/vec.h"
#include "clock_sim.h"
#include "disk_sim.h"
#include "io/worker.h"
#include "journal/raft/replica_private.h"

enum { TURN_NS = 100 * 1000 * 1000, ENTRIES_MAX = 16, BOOTSTRAP = CONSENSUS_BOOTSTRAP_INDEX };

/* --- the engine --- */

struct Consensus {
    const ConsensusOps *ops;
    void *cookie;
    uint64_t told, sync_id; /* commits up to `told` */
    ConsensusEntry entries[ENTRIES_MAX];
    size_t count;         /* of them, to be named */
    uint64_t first;       /* of them */
    ConsensusState state; /* to be installed; index 0: none */
};

static Consensus engine;
static bool is_open;
static uint64_t opened_last; /* what the engine was told that is durable */
static uint64_t opened_commit;
static uint64_t commit; /* of the leader */
static const ConsensusMember members[] = {{1, false}, {2, false}, {3, false}};

bool consensus_is_built(void) {
    return true;
}

Status consensus_open(const ConsensusSetup *setup, const ConsensusOps *ops, void *cookie,
                      Consensus **out_consensus) {
    assert_false(is_open);
    engine = (Consensus){.ops = ops, .cookie = cookie, .told = setup->state.index};
    is_open = true;
    opened_last = setup->last;
    opened_commit = setup->commit;
    *out_consensus = &engine;
    return OK;
}

void consensus_close(Consensus *self) {
    is_open &= self == NULL;
}

Status consensus_receive(Consensus *self, const ConsensusMessage *message) {
    if (message->type == CONSENSUS_SNAPSHOT)
        self->state = (ConsensusState){message->index, message->index_term, message->members};
    self->first = message->index + 1;
    self->count = message->count;
    if (message->count)
        memcpy(self->entries, message->entries, message->count * sizeof *message->entries);
    return OK;
}

Status consensus_pump(Consensus *self, uint64_t *out_sync_id) {
    if (self->state.index || self->count)
        *out_sync_id = ++self->sync_id;
    if (self->state.index) {
        self->told = self->state.index;
        self->ops->install(self->cookie, &self->state);
    }
    if (self->count)
        self->ops->append(self->cookie, self->first, self->entries, self->count, true);
    self->state.index = self->count = 0;
    if (commit > self->told)
        self->ops->commit(self->cookie, self->told = commit);
    return OK;
}

void consensus_view(const Consensus *self, ConsensusView *out_view) {
    (void)self;
    *out_view = (ConsensusView){.leader = 2, .term = BOOTSTRAP};
}

Status consensus_tick(Consensus *self) {
    (void)self;
    return OK;
}

Status consensus_propose(Consensus *self, size_t count) {
    (void)self, (void)count;
    return ERR_CLOSED;
}

Status consensus_synced(Consensus *self, uint64_t sync_id) {
    (void)self, (void)sync_id;
    return OK;
}

Status consensus_fetched(Consensus *self) {
    (void)self;
    return OK;
}

Status consensus_confirm(Consensus *self, uint64_t request) {
    (void)self, (void)request;
    return OK;
}

Status consensus_change(Consensus *self, EntryKind kind, uint64_t replica) {
    (void)self, (void)kind, (void)replica;
    return ERR_CLOSED;
}

Status consensus_transfer(Consensus *self, uint64_t to) {
    (void)self, (void)to;
    return ERR_CLOSED;
}

Status consensus_report_snapshot(Consensus *self, uint64_t replica, bool is_whole) {
    (void)self, (void)replica, (void)is_whole;
    return OK;
}

Status consensus_unreachable(Consensus *self, uint64_t replica) {
    (void)self, (void)replica;
    return OK;
}

Status consensus_set_paced(Consensus *self, uint64_t replica, bool is_paced) {
    return ERR_UNSUPPORTED;
}

Status consensus_send_append(Consensus *self, uint64_t replica, bool may_be_empty,
                             bool *out_has_entries) {
    *out_has_entries = false;
    return ERR_UNSUPPORTED;
}

Status consensus_gone(Consensus *self, uint64_t replica) {
    (void)self, (void)replica;
    return OK;
}

Status consensus_resign(Consensus *self) {
    (void)self;
    return OK;
}

size_t consensus_progress(const Consensus *self, ConsensusProgress *out_list, size_t max) {
    (void)self, (void)out_list, (void)max;
    return 0;
}

const char *consensus_why(const Consensus *self) {
    (void)self;
    return "";
}

/* --- the group: its state is the payload of the last entry --- */

static JournalGroup group;
static uint64_t value;
static bool is_slow;  /* its entry takes more turns */
static uint64_t work; /* of each entry */

static void on_apply(JournalGroup *self, const Record *record, LogPosition place, Shared *owner,
                     const ProposalContext *context) {
    if (is_slow)
        journal_apply_again(self->home->journal, self);
    journal_count_work(self->home->journal, work);
    (void)self, (void)place, (void)owner, (void)context;
    memcpy(&value, record->payload.ptr, sizeof value);
}

static void on_save(JournalGroup *self, Buf *out) {
    (void)self;
    buf_append_bytes(out, &value, sizeof value);
}

static Status on_load(JournalGroup *self, Slice state) {
    (void)self;
    memcpy(&value, state.ptr, sizeof value);
    return OK;
}

static const GroupOps ops = {
    .apply = on_apply, .save = on_save, .give = on_save, .load = on_load, .take = on_load};

/* --- the server --- */

static Worker **all;
static JournalStore *store;
static LogReport report;

static JournalGroup *find(void *cookie, uint32_t id) {
    (void)cookie;
    return id == group.id ? &group : NULL;
}

static void start(uint32_t id) {
    const JournalOptions options = {.log = {.dir = "/s", .segment_bytes = 64 * 1024}};
    JournalRecovery recovery = {.find = find};
    assert_int_equal(workers_new(1, &all), OK);
    assert_int_equal(journal_store_open(&options, all, &report, &store), OK);
    group = (JournalGroup){.home = all[0], .ops = &ops, .id = id};
    value = commit = 0;
    link_init(&group.link);
    journal_add_group(all[0]->journal, &group);
    assert_int_equal(journal_store_recover(store, &recovery), OK);
    log_report_done(&report);
}

static void stop(void) {
    journal_store_close(store);
    workers_free(all);
}

/* With what is not durable. */
static void cut_power(void) {
    disk_sim_fail_for(1, UINT32_MAX);
    log_commit_now(journal_log(all[0]->journal));
    stop();
    disk_sim_fail_for(0, 0);
    disk_sim_power_cut();
}

static void turn(void) {
    clock_sim_move(TURN_NS);
    worker_turn(all[0], false);
}

static void turns(unsigned count) {
    while (count-- > 0) {
        turn();
        log_commit_now(journal_log(all[0]->journal));
    }
}

/* The log refuses what it has, and what comes for a while. */
static void turns_without_disk(void) {
    disk_sim_fail_for(1, UINT32_MAX);
    turns(2);
    disk_sim_fail_for(0, 0);
}

static void begin(uint32_t id) {
    const ReplicaSetup setup = {.replica = 1, .members = {members, 3}};
    disk_sim_reset(1, 0);
    clock_sim_reset();
    start(id);
    assert_int_equal(journal_replicate(all[0]->journal, &group, &setup), OK);
    turns(3);
}

static void end(void) {
    stop();
    disk_sim_done();
}

static void on_asked(CheckpointAsk *ask) {
    ask->store = NULL;
}

static void save(void) {
    CheckpointAsk ask = {.store = store, .home = all[0], .done = on_asked};
    journal_store_checkpoint(&ask);
    for (unsigned i = 0; ask.store && i < 100; i++)
        turns(1);
    assert_null(ask.store);
}

/* --- the leader --- */

static void receive(const ConsensusMessage *message, Buf *records) {
    replica_receive(all[0]->journal, group.id, message, buf_slice(records));
    buf_done(records);
}

static void add_record(Buf *out, const Record *record) {
    record_write(record, buf_reserve(out, record_bytes(record)));
    out->len += record_bytes(record);
}

/* Entries first to last; what an entry says is its index, many times. */
static void receive_entries(uint64_t first, uint64_t last) {
    Buf records = {0};
    for (uint64_t index = first; index <= last; index++) {
        const uint64_t payload[] = {index, ~index, index, ~index};
        add_record(&records, &(Record){.type = RECORD_PUBLISH,
                                       .group = group.id,
                                       .term = BOOTSTRAP,
                                       .index = index,
                                       .subject = LIT("x"),
                                       .payload = slice_from(payload, sizeof payload)});
    }
    receive(&(ConsensusMessage){.type = CONSENSUS_APPEND,
                                .from = 2,
                                .to = 1,
                                .term = BOOTSTRAP,
                                .index = first - 1,
                                .index_term = BOOTSTRAP,
                                .count = last + 1 - first},
            &records);
}

static void receive_state(uint64_t index) {
    Buf records = {0};
    add_record(&records, &(Record){.type = RECORD_SNAPSHOT,
                                   .flags = REPLICA_SNAPSHOT_STATE,
                                   .group = group.id,
                                   .payload = slice_from(&index, sizeof index)});
    receive(&(ConsensusMessage){.type = CONSENSUS_SNAPSHOT,
                                .from = 2,
                                .to = 1,
                                .term = BOOTSTRAP,
                                .index = index,
                                .index_term = BOOTSTRAP,
                                .members = {members, 3}},
            &records);
}

/* --- tests --- */

static void damage(const void *wanted, size_t size) {
    const char *name;
    for (size_t i = 0; (name = disk_sim_name(i)) != NULL; i++) {
        uint64_t len;
        const char *bytes = disk_sim_bytes(name, &len);
        const char *at = bytes ? memmem(bytes, len, wanted, size) : NULL;
        if (at) {
            assert_true(disk_sim_flip(name, (uint64_t)(at - bytes), 8));
            return;
        }
    }
    fail();
}

static void damage_entry(uint64_t index) {
    const uint64_t payload[] = {index, ~index, index, ~index};
    damage(payload, sizeof payload);
}

/* It may have forgotten a vote, also when checkpoints have what came later. */
static void a_damaged_replica_stays_damaged(void **state) {
    (void)state;
    begin(7);
    receive_entries(BOOTSTRAP + 1, BOOTSTRAP + 1);
    turns(3);
    stop();
    damage_entry(BOOTSTRAP + 1);
    for (unsigned i = 0; i < 4; i++) {
        start(7);
        turns(3);
        assert_false(is_open);
        save();
        save();
        stop();
    }
    disk_sim_done();
}

/* The start finds no replica, and is asked for one again. */
static void a_replica_whose_first_note_is_lost_does_not_vote_anew(void **state) {
    (void)state;
    ReplicaSetup setup = {.replica = 0x51f0b3d7a9c2e684, .members = {members, 3}};
    disk_sim_reset(1, 0);
    clock_sim_reset();
    start(7);
    assert_int_equal(journal_replicate(all[0]->journal, &group, &setup), OK);
    turns(3);
    stop();
    damage(&setup.replica, sizeof setup.replica);
    setup.is_repeat = true;
    for (unsigned i = 0; i < 3; i++) {
        start(7);
        if (!group.replica)
            assert_int_equal(journal_replicate(all[0]->journal, &group, &setup), OK);
        turns(3);
        assert_false(is_open);
        save();
        save();
        stop();
    }
    disk_sim_done();
}

/* The catalog applies what its notes say: one that the log refused is written again. */
static void a_commit_whose_note_was_refused_is_applied(void **state) {
    (void)state;
    begin(0);
    receive_entries(BOOTSTRAP + 1, BOOTSTRAP + 3);
    turns(3);
    commit = BOOTSTRAP + 3;
    turns_without_disk();
    assert_int_equal(group.index_applied, BOOTSTRAP);
    turns(50);
    assert_true(is_open);
    assert_int_equal(group.index_applied, BOOTSTRAP + 3);
    end();
}

/* The log forgets what is applied, and an engine that knew less would ask for it. */
static void an_engine_that_opens_anew_knows_what_is_being_applied(void **state) {
    (void)state;
    begin(7);
    receive_entries(BOOTSTRAP + 1, BOOTSTRAP + 3);
    turns(3);
    is_slow = true;
    commit = BOOTSTRAP + 3;
    receive_entries(BOOTSTRAP + 4, BOOTSTRAP + 4);
    turns_without_disk();
    commit = 0;
    turns(50);
    is_slow = false;
    turns(3);
    assert_int_equal(group.index_applied, BOOTSTRAP + 3);
    assert_int_equal(opened_commit, BOOTSTRAP + 3);
    end();
}

static void a_turn_applies_fewer_entries_when_they_make_much_work(void **state) {
    (void)state;
    begin(7);
    work = 1000;
    receive_entries(BOOTSTRAP + 1, BOOTSTRAP + ENTRIES_MAX);
    turns(3);
    commit = BOOTSTRAP + ENTRIES_MAX;
    receive_entries(commit + 1, commit + 1);
    for (unsigned i = 0; i < ENTRIES_MAX; i++) {
        const uint64_t before = group.index_applied;
        turns(1);
        assert_in_range(group.index_applied - before, 0, 3);
    }
    work = 0;
    assert_int_equal(group.index_applied, commit);
    end();
}

/* The engine answers as if all that it was opened with were durable: then it must be. */
static void check_that_the_state_is_durable_first(uint64_t index) {
    turns_without_disk();
    for (unsigned i = 0; i < 100 && !is_open; i++) {
        log_commit_now(journal_log(all[0]->journal));
        turn();
    }
    assert_true(is_open);
    assert_int_equal(opened_last, index);
    cut_power();
    start(7);
    assert_int_equal(group.index_applied, index);
    assert_int_equal(value, index);
    turns(3);
    assert_true(is_open);
    end();
}

static void a_state_that_was_refused_is_durable_before_it_counts(void **state) {
    (void)state;
    begin(7);
    receive_state(20);
    check_that_the_state_is_durable_first(20);
}

static void an_older_note_does_not_stand_for_a_state(void **state) {
    (void)state;
    begin(7);
    receive_state(20);
    journal_hand_over(all[0]->journal);
    receive_state(30);
    log_commit_now(journal_log(all[0]->journal)); /* the first one */
    check_that_the_state_is_durable_first(30);
}

/* Else the floor of the log stays there until the next start. */
static void a_state_pays_for_what_was_cut_before(void **state) {
    (void)state;
    begin(7);
    receive_entries(BOOTSTRAP + 1, BOOTSTRAP + 2);
    turns_without_disk();
    turns(50);
    receive_state(20);
    turns(3);
    receive_entries(21, 22);
    turns(3);
    assert_int_equal(replica_floor(group.replica, 22), 0);

    receive_entries(22, 22); /* a note of that is refused, and so is the state */
    receive_state(30);
    turns_without_disk();
    turns(50);
    receive_entries(31, 31);
    turns(3);
    assert_int_equal(group.index_last, 31);
    assert_int_equal(replica_floor(group.replica, 31), 0);
    end();
}

static void a_start_keeps_no_state_that_the_checkpoint_has(void **state) {
    (void)state;
    begin(7);
    receive_state(20);
    turns(3);
    save();
    stop();
    start(7);
    assert_int_equal(group.index_loaded, 20);
    assert_null(group.replica->snapshot.ptr);
    end();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_replica_stays_damaged),
        cmocka_unit_test(a_replica_whose_first_note_is_lost_does_not_vote_anew),
        cmocka_unit_test(a_commit_whose_note_was_refused_is_applied),
        cmocka_unit_test(an_engine_that_opens_anew_knows_what_is_being_applied),
        cmocka_unit_test(a_turn_applies_fewer_entries_when_they_make_much_work),
        cmocka_unit_test(a_state_that_was_refused_is_durable_before_it_counts),
        cmocka_unit_test(an_older_note_does_not_stand_for_a_state),
        cmocka_unit_test(a_state_pays_for_what_was_cut_before),
        cmocka_unit_test(a_start_keeps_no_state_that_the_checkpoint_has),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
