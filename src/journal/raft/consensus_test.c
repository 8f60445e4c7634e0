/* The engine behind consensus.h, one replica at a time; tests/sim has whole groups. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "journal/raft/consensus.h"

enum { SELF = 7, TICKS = 40 };

extern const size_t CONSENSUS_SIZES[9]; /* src/consensus/src/abi.rs */

/* A host that writes down what it is told. */
static struct {
    uint64_t first, last, last_term, commit, voted, term;
    ConsensusRole role;
    ConsensusMessage sent;
    unsigned sends;
} host;

static uint64_t first(void *cookie) {
    (void)cookie;
    return host.first;
}

static uint64_t term(void *cookie, uint64_t index) {
    (void)cookie;
    assert_true(index <= host.last);
    return index < host.first ? CONSENSUS_BOOTSTRAP_TERM : host.last_term;
}

static uint64_t sendable(void *cookie, uint64_t from, uint64_t to) {
    (void)cookie, (void)from;
    return to;
}

static bool snapshot(void *cookie, uint64_t to, ConsensusState *out_state) {
    (void)cookie, (void)to, (void)out_state;
    return false;
}

static void role(void *cookie, ConsensusRole now, uint64_t leader, uint64_t of_term) {
    (void)cookie, (void)leader;
    host.role = now;
    host.term = of_term;
}

static void vote(void *cookie, uint64_t of_term, uint64_t vote_for, uint64_t commit) {
    (void)cookie, (void)of_term, (void)commit;
    host.voted = vote_for;
}

static void install(void *cookie, const ConsensusState *state) {
    (void)cookie;
    host.first = state->index + 1;
    host.last = state->index;
}

static void append(void *cookie, uint64_t from, const ConsensusEntry *entries, size_t count,
                   bool is_received) {
    (void)cookie, (void)is_received;
    assert_true(from <= host.last + 1);
    host.last = from + count - 1;
    host.last_term = entries[count - 1].term;
}

static void send(void *cookie, const ConsensusMessage *message) {
    (void)cookie;
    host.sent = *message;
    host.sends++;
}

static void commit(void *cookie, uint64_t index) {
    (void)cookie;
    host.commit = index;
}

static void confirmed(void *cookie, uint64_t request, uint64_t index) {
    (void)cookie, (void)request, (void)index;
}

static const ConsensusOps ops = {first,   term,   sendable, snapshot, role,     vote,
                                 install, append, send,     commit,   confirmed};

static const ConsensusMember members[] = {{.replica = SELF}, {.replica = 8}, {.replica = 9}};

static ConsensusSetup founder(size_t count) {
    memset(&host, 0, sizeof host);
    host.first = CONSENSUS_BOOTSTRAP_INDEX + 1;
    host.last = CONSENSUS_BOOTSTRAP_INDEX;
    return (ConsensusSetup){
        .replica = SELF,
        .term = CONSENSUS_BOOTSTRAP_TERM,
        .commit = CONSENSUS_BOOTSTRAP_INDEX,
        .last = CONSENSUS_BOOTSTRAP_INDEX,
        .state = {CONSENSUS_BOOTSTRAP_INDEX, CONSENSUS_BOOTSTRAP_TERM, {members, count}}};
}

static Consensus *open_group(size_t count) {
    Consensus *consensus = NULL;
    ConsensusSetup setup = founder(count);
    assert_int_equal(consensus_open(&setup, &ops, NULL, &consensus), OK);
    return consensus;
}

static uint64_t pump(Consensus *consensus) {
    uint64_t sync_id = 0;
    assert_int_equal(consensus_pump(consensus, &sync_id), OK);
    return sync_id;
}

static void both_sides_mean_the_same(void **state) {
    (void)state;
    const size_t sizes[] = {
        sizeof(ConsensusMember), sizeof(ConsensusState),   sizeof(ConsensusEntry),
        sizeof(ConsensusChange), sizeof(ConsensusMessage), sizeof(ConsensusOps),
        sizeof(ConsensusSetup),  sizeof(ConsensusView),    sizeof(ConsensusProgress),
    };
    assert_memory_equal(sizes, CONSENSUS_SIZES, sizeof sizes);
}

static void a_lone_voter_commits_what_is_durable(void **state) {
    (void)state;
    Consensus *consensus = open_group(1);
    for (int i = 0; i < TICKS; i++)
        assert_int_equal(consensus_tick(consensus), OK);
    uint64_t sync_id = pump(consensus);
    assert_int_equal(host.role, CONSENSUS_LEADER);
    assert_int_equal(host.voted, SELF);
    assert_int_equal(host.last, CONSENSUS_BOOTSTRAP_INDEX + 1); /* how a leader begins */
    assert_int_equal(consensus_propose(consensus, 3), OK);
    uint64_t second = pump(consensus);
    assert_true(second > sync_id);
    assert_int_equal(host.commit, 0);
    assert_int_equal(consensus_synced(consensus, sync_id), OK);
    assert_int_equal(pump(consensus), 0);
    assert_int_equal(host.commit, CONSENSUS_BOOTSTRAP_INDEX + 1);
    assert_int_equal(consensus_synced(consensus, second), OK);
    assert_int_equal(pump(consensus), 0);
    assert_int_equal(host.commit, CONSENSUS_BOOTSTRAP_INDEX + 4);
    consensus_close(consensus);
}

static void a_vote_is_given_when_it_is_durable(void **state) {
    (void)state;
    Consensus *consensus = open_group(3);
    ConsensusMessage ask = {.type = CONSENSUS_VOTE,
                            .from = 8,
                            .to = SELF,
                            .term = CONSENSUS_BOOTSTRAP_TERM + 1,
                            .index = CONSENSUS_BOOTSTRAP_INDEX,
                            .index_term = CONSENSUS_BOOTSTRAP_TERM};
    assert_int_equal(consensus_receive(consensus, &ask), OK);
    uint64_t sync_id = pump(consensus);
    assert_int_equal(host.voted, 8);
    assert_int_equal(host.sends, 0);
    assert_int_equal(consensus_synced(consensus, sync_id), OK);
    assert_int_equal(pump(consensus), 0);
    assert_int_equal(host.sends, 1);
    assert_int_equal(host.sent.type, CONSENSUS_VOTE_REPLY);
    assert_false(host.sent.is_rejected);
    consensus_close(consensus);
}

static void a_replica_without_a_vote_forgets_a_silent_leader(void **state) {
    (void)state;
    Consensus *consensus = NULL;
    ConsensusSetup setup = founder(3);
    ConsensusView view;
    setup.state.members = (ConsensusMembers){members + 1, 2};
    assert_int_equal(consensus_open(&setup, &ops, NULL, &consensus), OK);
    const ConsensusMessage heartbeat = {
        .type = CONSENSUS_HEARTBEAT, .from = 8, .to = SELF, .term = CONSENSUS_BOOTSTRAP_TERM + 1};
    for (int i = 0; i < TICKS; i++) {
        assert_int_equal(consensus_receive(consensus, &heartbeat), OK);
        assert_int_equal(consensus_tick(consensus), OK);
        consensus_view(consensus, &view);
        assert_int_equal(view.leader, 8);
    }
    for (int i = 0; i < TICKS; i++)
        assert_int_equal(consensus_tick(consensus), OK);
    consensus_view(consensus, &view);
    assert_int_equal(view.leader, 0);
    consensus_close(consensus);
}

enum {
    RUN = 50,
    RUN_TERM = CONSENSUS_BOOTSTRAP_TERM + 1,
    RUN_AFTER = CONSENSUS_BOOTSTRAP_INDEX + 1
};

static Status receive_entries(Consensus *consensus, uint64_t index, size_t count) {
    ConsensusEntry entries[RUN];
    for (size_t i = 0; i < count; i++)
        entries[i] = (ConsensusEntry){.term = RUN_TERM};
    const ConsensusMessage message = {.type = CONSENSUS_APPEND,
                                      .from = 8,
                                      .to = SELF,
                                      .term = RUN_TERM,
                                      .index = index,
                                      .index_term =
                                          index < RUN_AFTER ? CONSENSUS_BOOTSTRAP_TERM : RUN_TERM,
                                      .commit = index + count / 2,
                                      .entries = entries,
                                      .count = count};
    return consensus_receive(consensus, &message);
}

static void pump_and_sync(Consensus *consensus) {
    assert_int_equal(consensus_synced(consensus, pump(consensus)), OK);
    assert_int_equal(pump(consensus), 0);
}

static Consensus *open_follower(void) {
    Consensus *consensus = open_group(3);
    assert_int_equal(receive_entries(consensus, RUN_AFTER - 1, 1), OK);
    pump_and_sync(consensus);
    return consensus;
}

static void no_entry_of_a_run_counts_before_its_sync(void **state) {
    (void)state;
    Consensus *consensus = open_follower();
    assert_int_equal(receive_entries(consensus, RUN_AFTER, RUN), OK);
    assert_int_equal(receive_entries(consensus, RUN_AFTER + RUN, RUN), ERR_BUSY);
    uint64_t sync_id = pump(consensus);
    assert_int_equal(host.last, RUN_AFTER + RUN);
    assert_int_equal(host.commit, RUN_AFTER);
    assert_int_equal(host.sent.index, RUN_AFTER);
    assert_int_equal(consensus_synced(consensus, sync_id), OK);
    assert_int_equal(pump(consensus), 0);
    assert_int_equal(host.commit, RUN_AFTER + RUN / 2);
    assert_int_equal(host.sent.index, RUN_AFTER + RUN);
    consensus_close(consensus);
}

static void a_run_behind_a_gap_is_rejected_and_a_repeated_one_adds_nothing(void **state) {
    (void)state;
    Consensus *consensus = open_follower();
    assert_int_equal(receive_entries(consensus, RUN_AFTER + 1, RUN), OK);
    pump_and_sync(consensus);
    assert_true(host.sent.is_rejected);
    assert_int_equal(host.last, RUN_AFTER);
    for (int i = 0; i < 2; i++) {
        ConsensusView view;
        assert_int_equal(receive_entries(consensus, RUN_AFTER, RUN), OK);
        pump_and_sync(consensus);
        consensus_view(consensus, &view);
        assert_int_equal(view.last, RUN_AFTER + RUN);
    }
    consensus_close(consensus);
}

static void a_leader_sends_a_run_of_any_length_in_one_append(void **state) {
    (void)state;
    static const ConsensusMessageType election[] = {CONSENSUS_TIMEOUT_NOW, CONSENSUS_VOTE_REPLY,
                                                    CONSENSUS_APPEND_REPLY};
    Consensus *consensus = open_group(2);
    for (size_t i = 0; i < 3; i++) {
        const ConsensusMessage message = {.type = election[i],
                                          .from = 8,
                                          .to = SELF,
                                          .term = i ? RUN_TERM : CONSENSUS_BOOTSTRAP_TERM,
                                          .index = host.last};
        assert_int_equal(consensus_receive(consensus, &message), OK);
        pump_and_sync(consensus);
    }
    for (size_t count = 1; count <= RUN; count++) {
        const uint64_t before = host.last;
        assert_int_equal(consensus_propose(consensus, count), OK);
        pump_and_sync(consensus);
        assert_int_equal(host.last, before + count);
        assert_int_equal(host.sent.index, before);
        assert_int_equal(host.sent.count, count);
    }
    assert_int_equal(host.commit, RUN_AFTER);
    consensus_close(consensus);
}

static void hear(Consensus *consensus, ConsensusMessage message) {
    message.from = 8;
    message.to = SELF;
    message.term = message.term ? message.term : RUN_TERM;
    assert_int_equal(consensus_receive(consensus, &message), OK);
    pump_and_sync(consensus);
}

static void a_late_rejection_takes_no_acknowledgement_back(void **state) {
    (void)state;
    Consensus *consensus = open_group(2);
    hear(consensus,
         (ConsensusMessage){.type = CONSENSUS_TIMEOUT_NOW, .term = CONSENSUS_BOOTSTRAP_TERM});
    hear(consensus, (ConsensusMessage){.type = CONSENSUS_VOTE_REPLY});
    const uint64_t matched = host.last;
    hear(consensus, (ConsensusMessage){.type = CONSENSUS_APPEND_REPLY, .index = matched});
    assert_int_equal(consensus_propose(consensus, 1), OK);
    pump_and_sync(consensus);
    assert_int_equal(consensus_unreachable(consensus, 8), OK);
    hear(consensus, (ConsensusMessage){.type = CONSENSUS_APPEND_REPLY,
                                       .is_rejected = true,
                                       .index = matched,
                                       .hint = matched - 1});
    hear(consensus, (ConsensusMessage){.type = CONSENSUS_HEARTBEAT_REPLY});
    assert_int_equal(host.sent.type, CONSENSUS_APPEND);
    assert_int_equal(host.sent.index, matched);
    consensus_close(consensus);
}

static void what_no_replica_sends_is_refused(void **state) {
    (void)state;
    Consensus *consensus = open_group(3);
    ConsensusMessage message = {.type = 99, .from = 8, .to = SELF, .term = 9};
    assert_int_equal(consensus_receive(consensus, &message), ERR_SYNTAX);
    message.type = CONSENSUS_APPEND;
    message.count = 3; /* and no entries */
    assert_int_equal(consensus_receive(consensus, &message), ERR_SYNTAX);
    message.to = SELF + 1; /* of another incarnation */
    message.type = CONSENSUS_HEARTBEAT;
    assert_int_equal(consensus_receive(consensus, &message), OK);
    assert_int_equal(pump(consensus), 0);
    assert_int_equal(host.sends, 0);
    assert_int_equal(consensus_propose(consensus, 1), ERR_CLOSED);
    consensus_close(consensus);
}

static void what_is_lost_ends_the_replica_and_is_told(void **state) {
    (void)state;
    Consensus *consensus = open_group(3);
    ConsensusMessage message = {.type = CONSENSUS_HEARTBEAT,
                                .from = 8,
                                .to = SELF,
                                .term = CONSENSUS_BOOTSTRAP_TERM + 1,
                                .commit = CONSENSUS_BOOTSTRAP_INDEX + 3};
    assert_int_equal(consensus_receive(consensus, &message), ERR_CORRUPT);
    assert_string_equal(consensus_why(consensus), "entry 8 was acknowledged, the last one is 5");
    assert_int_equal(consensus_tick(consensus), ERR_CORRUPT);
    consensus_close(consensus);

    ConsensusSetup setup = founder(3);
    setup.commit += 2;
    assert_int_equal(consensus_open(&setup, &ops, NULL, &consensus), ERR_CORRUPT);
    assert_string_equal(consensus_why(consensus), "entry 7 was committed, the last one is 5");
    consensus_close(consensus);
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_sides_mean_the_same),
        cmocka_unit_test(a_lone_voter_commits_what_is_durable),
        cmocka_unit_test(a_vote_is_given_when_it_is_durable),
        cmocka_unit_test(a_replica_without_a_vote_forgets_a_silent_leader),
        cmocka_unit_test(no_entry_of_a_run_counts_before_its_sync),
        cmocka_unit_test(a_run_behind_a_gap_is_rejected_and_a_repeated_one_adds_nothing),
        cmocka_unit_test(a_leader_sends_a_run_of_any_length_in_one_append),
        cmocka_unit_test(a_late_rejection_takes_no_acknowledgement_back),
        cmocka_unit_test(what_no_replica_sends_is_refused),
        cmocka_unit_test(what_is_lost_ends_the_replica_and_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
