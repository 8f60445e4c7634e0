#include "cluster_mutants.h"

#include <string.h>

#include "catalog/health/group_health.h"
#include "catalog/health/health.h"
#include "catalog/meta/census.h"
#include "catalog/route/stream_route.h"
#include "cluster/peer_heartbeats.h"
#include "cluster_damage.h"
#include "cluster_retention.h"
#include "cluster_transfers.h"
#include "cluster_world.h"
#include "io/clock.h"
#include "journal/raft/witness_private.h"
#include "store/format/witness_file.h"
#include "stream/call/call.h"
#include "stream/config/sequence_jump.h"
#include "stream/consumer/origin_check.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/puback.h"
#include "stream/write/replica/stream_snapshot.h"
#include "stream/write/stream_parts.h"

ClusterMutation cluster_mutation;

const ClusterMutant cluster_mutants[CLUSTER_MUTATIONS] = {
    [ACK_APPEND_BEFORE_SYNC] = {"answer an append before the sync", "power_cut_and_pause"},
    [VOTE_BEFORE_SYNC] = {"vote before the sync", "voter_loses_power"},
    [COUNT_OLD_TERMS] = {"commit entries of an old term by counting",
                         "old_entry_reaches_a_majority"},
    [LEAD_BEFORE_FIRST_ENTRY] = {"lead before the first own entry is applied"},
    [APPLY_WITHOUT_COMMIT] = {"apply what is only durable"},
    [FLOOR_FROM_LOG_HEAD] = {"take a checkpoint's floor from the log's head"},
    [NO_VOID_NOTE] = {"overwrite entries without a note", "overwritten_tail_is_read_again"},
    [NO_CATALOG_COMMIT_NOTE] = {"apply entries of the catalog without a note"},
    [EXPIRE_WITHOUT_ENTRY] = {"expire messages without an entry"},
    [READ_WITHOUT_QUORUM] = {"confirm a read without a quorum", "quiet_leader_is_cut_off"},
    [REFUSE_WITHOUT_QUORUM] = {"refuse a swap without a quorum", "cut_off_leader_refuses_no_swap"},
    [DELIVER_WITHOUT_QUORUM] = {"deliver without a quorum", "deposed_leader_repeats_no_acked_job"},
    [DELIVER_BY_AN_EARLIER_QUORUM] = {"deliver by a quorum from before the decision",
                                      "leader_freezes_in_a_confirmation"},
    [DELIVER_BEFORE_COMMIT] = {"deliver before the commit despite max_deliver",
                               "max_deliver_outlives_the_leader"},
    [MISS_NO_PEER_HEARTBEAT] = {"never miss a server", "quiet_leader_dies"},
    [SNAPSHOT_WITHOUT_REMOVALS] = {"fill without the list of removed messages",
                                   "snapshot_meets_entries"},
    [RESTORED_STORE_VOTES] = {"let a store that has forgotten vote", "restored_store_votes"},
    [COPIED_STORE_VOTES] = {"take a copied store for the original", "copied_store_has_no_witness"},
    [VOTE_BEFORE_WITNESSES] = {"vote before the peers have spoken", "only_witness_is_slow"},
    [WITNESS_FORGETS] = {"forget the blocks of peers at a restart", "only_witness_speaks_and_dies"},
    [IGNORE_DROPPED_BLOCK] = {"wait for no absent voter after a dropped block",
                              "last_block_is_corrupt_and_its_copy_is_late"},
    [CAUGHT_UP_AT_A_HEARTBEAT] = {"vote freely as soon as a leader is heard",
                                  "second_election_precedes_the_catch_up"},
    [WARN_NO_PEER] = {"give a dropped block up and tell no peer", "majority_fails"},
    [GUESS_MISSED_PEERS] = {"take each written block for a vote",
                            "damaged_store_restarts_without_a_vote"},
    [FORGET_MISSED_PEERS] = {"forget a missed peer at a restart", "blind_voter_restarts"},
    [TRUST_OWN_CLOCK] = {"go by the server's own clock"},
    [TRUST_LATE_READINGS] = {"believe a clock that is read late", "paused_server_keeps_the_time"},
    [EXPIRE_EARLY] = {"expire messages early on all replicas"},
    [TRIM_TOO_MUCH] = {"keep a message less than max_msgs"},
    [WATCHER_MISSES_A_MESSAGE] = {"hide a new message from watchers"},
    [ANSWER_TWICE] = {"acknowledge a publish twice"},
    [IGNORE_IF_MATCH] = {"write an object whose ETag has changed", "objects_meet_faults"},
    [FREE_OLDER_CHUNKS] = {"free the chunks of other objects too", "objects_meet_faults"},
    [FREE_SHARED_CHUNKS] = {"free chunks that another version needs", "versions_meet_faults"},
    [EXPIRE_NEWER_OBJECT] = {"expire an object that was replaced", "rule_meets_a_newer_object"},
    [TAKE_LATE_BUCKET_CHANGES] = {"change a bucket after the answer", "late_tags_meet_newer_ones"},
    [DELETE_REOPENED_BUCKET] = {"delete a reopened bucket", "bucket_reopens_before_its_deletion"},
    [GET_FROM_A_LATE_REPLICA] = {"answer a get from a replica that is behind"},
    [IGNORE_HANDSHAKES] = {"take a peer in its handshake for down", "only_witness_is_far"},
    [HEALTHY_WITHOUT_REPLICAS] = {"be healthy before the replicas are", "operator_does_anything"},
    [SETTLED_DURING_A_CHANGE] = {"be settled while replicas change", "settled_after_a_scaling"},
    [IGNORE_A_ROLLBACK_OF_THE_ORIGIN] = {"copy on from an origin that was rolled back",
                                         "origin_is_rescued"},
    [RESCUE_WITHOUT_SURVIVOR] = {"rescue a stream as an empty one", "rescue_is_sudden"},
    [RESCUE_WITHOUT_JUMP] = {"reuse revisions after a rescue", "rescue_reuses_no_revision"},
    [PROMOTE_THE_OLDER_REPLICA] = {"promote the older replica in a failover",
                                   "newest_replica_wins_in_any_region"},
    [WRITE_WHILE_REJOINING] = {"write after hearing of a failover",
                               "returning_region_acknowledges_nothing"},
    [WRITE_WHILE_UNCONFIRMED] = {"write before a failover is ruled out",
                                 "region_returns_before_its_link"},
    [CONFIRMATION_ENDS_ALL_DOUBTS] = {"serve any copy once the region is confirmed",
                                      "confirmed_region_has_a_damaged_catalog"},
    [GET_BETWEEN_TWO_LEADERS] = {"answer any get between two leaders",
                                 "gets_show_own_puts_in_a_planned_failover"},
    [FORGET_A_COMMIT] = {"tell a held stream of an abort after a commit"},
    [NEW_LEADER_IGNORES_THE_HOLD] = {"let the next leader of a held stream write",
                                     "held_stream_loses_its_leader"},
    [ANSWER_BRINGS_NO_COMMITS] = {"answer a transaction ahead of its commits", "transfer_then_get"},
    [IGNORE_RECEIPTS] = {"run a Redis call again despite its receipt", "rounds_meet_faults"},
    [MISS_DROPPED_RECEIPTS] = {"run a Redis call whose receipt may be gone",
                               "receipt_is_dropped_for_its_age"},
    [LOAD_NO_RECEIPTS] = {"load no receipts of Redis calls", "receipt_is_in_a_checkpoint"},
    [PROPOSE_BEFORE_THE_ANSWER_ARRIVES] = {"commit a write whose large answer is still on its way",
                                           "large_reply_does_not_reach_its_sender"},
    [RUN_OVERTAKEN_ATTEMPTS] = {"run a lost Redis call beside its repeat",
                                "repeat_meets_its_lost_attempt"},
    [LET_WOKEN_WAITERS_RACE] = {"let woken Redis clients race", "waiters_are_served_in_order"},
    [RUN_EXPIRED_CALLS] = {"run a Redis call after its fence", "fence_expires_in_the_queue"},
    [RUN_ROUND_WITHOUT_PAUSE] = {"run a Redis round beside entries in flight",
                                 "rounds_meet_faults"},
    [ANSWER_CALL_WITHOUT_QUORUM] = {"answer a Redis call without a quorum",
                                    "deposed_leader_is_asked_for_a_key"},
};

/* See World.garbled_replica. */
static Slice garble(const Journal *journal, Slice records) {
    Record record;
    size_t used;
    if (record_parse(records, &record, &used) != OK || record.type != RECORD_PUBLISH ||
        used != records.len)
        return records;
    char *payload = arena_alloc(journal->home->turn, record.payload.len);
    char *garbled = arena_alloc(journal->home->turn, used);
    memset(payload, '?', record.payload.len);
    record.payload.ptr = payload;
    record_write(&record, garbled);
    world.garbled_replica = 0;
    world.has_garbled = true;
    return slice_from(garbled, used);
}

WRAP(replica_sendable);
uint64_t mutant_replica_sendable(Replica *replica, uint64_t first, uint64_t last) {
    return real_replica_sendable(replica, first, world.sends_entries_singly ? first : last);
}

WRAP(replica_write_note);
void mutant_replica_write_note(Replica *replica, const ReplicaNote *note) {
    real_replica_write_note(replica, note);
    if (cluster_mutation == VOTE_BEFORE_SYNC && note->kind == REPLICA_NOTE_VOTE && note->vote &&
        note->vote != replica->id)
        replica_send(replica, &(ConsensusMessage){.type = CONSENSUS_VOTE_REPLY,
                                                  .from = replica->id,
                                                  .to = note->vote,
                                                  .term = note->term});
}

WRAP(replica_receive);
void mutant_replica_receive(Journal *journal, uint32_t group, const ConsensusMessage *message,
                            Slice records) {
    if (group && world.drops_stream_appends && message->type == CONSENSUS_APPEND)
        return;
    const Replica *receiver = map64_get(&journal->replicas_by_group, group);
    if (group && group == world.group_without_snapshot && receiver &&
        receiver->group->index_applied == 0 && message->type != CONSENSUS_HEARTBEAT)
        return;
    if (group && message->to == world.deaf_replica)
        return;
    if (group && message->to == world.garbled_replica && message->count)
        records = garble(journal, records);
    real_replica_receive(journal, group, message, records);
    Replica *replica = map64_get(&journal->replicas_by_group, group);
    if (cluster_mutation == COUNT_OLD_TERMS && group && replica && replica->is_leading &&
        message->type == CONSENSUS_APPEND_REPLY && !message->is_rejected &&
        message->term == replica->term && message->index > replica->committed &&
        replica_tail_term(&replica->tail, message->index) < replica->term)
        replica->committed = message->index; /* two of three have it */
    if (cluster_mutation != ACK_APPEND_BEFORE_SYNC || !message->count)
        return;
    uint64_t last = message->index + message->count;
    if (replica && replica_tail_last(&replica->tail) == last)
        replica_send(replica, &(ConsensusMessage){.type = CONSENSUS_APPEND_REPLY,
                                                  .from = message->to,
                                                  .to = message->from,
                                                  .term = message->term,
                                                  .index = last});
}

WRAP(replica_apply);
uint64_t mutant_replica_apply(Replica *replica, uint64_t max) {
    JournalGroup *group = replica->group;
    bool leads_stream = group->id != 0 && replica->is_leading;
    if (cluster_mutation == NO_CATALOG_COMMIT_NOTE)
        replica->notes_commits = false;
    if (cluster_mutation == LEAD_BEFORE_FIRST_ENTRY && leads_stream &&
        !replica->has_announced_lead) {
        replica->has_announced_lead = true;
        group->ops->lead(group, true);
    }
    if (cluster_mutation == APPLY_WITHOUT_COMMIT && leads_stream &&
        replica->written == replica->returned)
        replica->committed = replica_tail_last(&replica->tail);
    if (cluster_mutation == EXPIRE_WITHOUT_ENTRY && leads_stream)
        stream_expire(CONTAINER_OF(group, Stream, group), clock_wall_ns(), STREAM_EXPIRE_PER_TICK,
                      true);
    return real_replica_apply(replica, max);
}

WRAP(replica_floor);
LogPosition mutant_replica_floor(Replica *replica, uint64_t index) {
    return cluster_mutation == FLOOR_FROM_LOG_HEAD ? 0 : real_replica_floor(replica, index);
}

WRAP(replica_cut);
void mutant_replica_cut(Replica *replica, uint64_t index) {
    real_replica_cut(replica, index);
    if (cluster_mutation == NO_VOID_NOTE)
        replica->log_last = index - 1;
}

WRAP(journal_confirm);
void mutant_journal_confirm(Journal *journal, JournalGroup *group, JournalRead *read) {
    real_journal_confirm(journal, group, read);
    if (!group->replica)
        return;
    if (cluster_mutation == READ_WITHOUT_QUORUM || cluster_mutation == REFUSE_WITHOUT_QUORUM ||
        cluster_mutation == ANSWER_CALL_WITHOUT_QUORUM ||
        (cluster_mutation == DELIVER_WITHOUT_QUORUM && group->id))
        read->index = group->index_applied;
    if (cluster_mutation == DELIVER_BY_AN_EARLIER_QUORUM && group->id)
        read->request = group->replica->request;
}

WRAP(consumer_limits_deliveries);
bool mutant_consumer_limits_deliveries(const Consumer *consumer) {
    return cluster_mutation != DELIVER_BEFORE_COMMIT && real_consumer_limits_deliveries(consumer);
}

WRAP(stream_snapshot_write);
Status mutant_stream_snapshot_write(JournalGroup *group, const Record *chunk) {
    bool skips = cluster_mutation == SNAPSHOT_WITHOUT_REMOVALS && chunk->type == RECORD_DELETE;
    return skips ? OK : real_stream_snapshot_write(group, chunk);
}

WRAP(witness_on_message);
void mutant_witness_on_message(Replica *replica, const ConsensusMessage *message) {
    ConsensusMessage heard = *message;
    if (cluster_mutation == RESTORED_STORE_VOTES)
        heard.hint = 0;
    if (cluster_mutation == WARN_NO_PEER)
        heard.index_term = 0;
    real_witness_on_message(replica, &heard);
}

WRAP(witness_is_waiting);
bool mutant_witness_is_waiting(const Witness *witness) {
    return cluster_mutation != VOTE_BEFORE_WITNESSES && real_witness_is_waiting(witness);
}

WRAP(witness_has_dropped_block);
bool mutant_witness_has_dropped_block(const Witness *witness) {
    return cluster_mutation != IGNORE_DROPPED_BLOCK && real_witness_has_dropped_block(witness);
}

WRAP(catch_up_is_done);
bool mutant_catch_up_is_done(const CatchUp *catch_up, uint64_t index, uint64_t term) {
    return cluster_mutation == CAUGHT_UP_AT_A_HEARTBEAT
               ? catch_up->leader_term != 0
               : real_catch_up_is_done(catch_up, index, term);
}

WRAP(witness_load);
Status mutant_witness_load(Witness *witness, const Record *note) {
    return cluster_mutation == WITNESS_FORGETS ? OK : real_witness_load(witness, note);
}

/* As if the peers had been heard last in the first run. */
static void forget_misses(WitnessFile *file) {
    for (size_t i = 0; file->runs.len && i < file->peers.len; i++)
        if (file->peers.at[i].heard_in & PEER_MISSED)
            file->peers.at[i].heard_in = file->runs.at[0].id;
    file->lacks_misses = world.reads_older_witness && cluster_mutation != FORGET_MISSED_PEERS;
}

WRAP(witness_file_read);
Status mutant_witness_file_read(const char *dir, WitnessFile *out_file) {
    Status status = real_witness_file_read(dir, out_file);
    if (status == OK && cluster_mutation == COPIED_STORE_VOTES)
        out_file->is_copy = false;
    if (status == OK && cluster_mutation == WITNESS_FORGETS)
        vec_clear(&out_file->peers);
    if (status == OK && cluster_mutation == GUESS_MISSED_PEERS)
        out_file->lacks_misses = true;
    if (status == OK && (cluster_mutation == FORGET_MISSED_PEERS || world.reads_older_witness))
        forget_misses(out_file);
    return status;
}

WRAP(peer_heartbeats_epoch);
uint64_t mutant_peer_heartbeats_epoch(const PeerHeartbeats *peer_heartbeats, Slice name) {
    return cluster_mutation == MISS_NO_PEER_HEARTBEAT
               ? 1
               : real_peer_heartbeats_epoch(peer_heartbeats, name);
}

WRAP(cluster_clock_now_ns);
int64_t mutant_cluster_clock_now_ns(const ClusterClock *clock, uint64_t turn_ns) {
    return real_cluster_clock_now_ns(cluster_mutation == TRUST_OWN_CLOCK ? NULL : clock, turn_ns);
}

WRAP(cluster_clock_hear);
void mutant_cluster_clock_hear(ClusterClock *clock, Slice server, ClockReading reading) {
    if (cluster_mutation == TRUST_LATE_READINGS)
        reading.asked_ns = clock_mono_ns();
    if (world.now_ms >= world.clocks_unheard_until_ms)
        real_cluster_clock_hear(clock, server, reading);
}

WRAP(stream_expire);
bool mutant_stream_expire(Stream *stream, int64_t now_ns, uint64_t max, bool is_live) {
    if (cluster_mutation == EXPIRE_EARLY)
        now_ns += 100 * NS_PER_MS;
    return real_stream_expire(stream, now_ns, max, is_live);
}

WRAP(stream_enforce_limits);
void mutant_stream_enforce_limits(Stream *stream, SubjectId just_stored) {
    real_stream_enforce_limits(stream, just_stored);
    if (cluster_mutation == TRIM_TOO_MUCH &&
        (int64_t)stream->state.messages == stream->config->max_msgs)
        stream_drop(stream, stream->state.first_seq, true);
}

WRAP(consumer_set_on_stored);
void mutant_consumer_set_on_stored(ConsumerSet *set, const StoredMsg *msg) {
    if (cluster_mutation != WATCHER_MISSES_A_MESSAGE || msg->seq % 16 || set->all.len != 1 ||
        consumer_name(set->all.at[0]).ptr[0] != 'W')
        real_consumer_set_on_stored(set, msg);
}

WRAP(puback_send);
void mutant_puback_send(Stream *stream, Slice reply, uint64_t seq, bool is_duplicate) {
    real_puback_send(stream, reply, seq, is_duplicate);
    if (cluster_mutation == ANSWER_TWICE)
        real_puback_send(stream, reply, seq, is_duplicate);
}

WRAP(journal_is_behind);
bool mutant_journal_is_behind(const JournalGroup *group, uint32_t leader_server,
                              uint64_t leader_term) {
    return cluster_mutation != GET_FROM_A_LATE_REPLICA &&
           real_journal_is_behind(group, leader_server, leader_term);
}

WRAP(health_visit);
void mutant_health_visit(Health *health, const JetStream *js) {
    if (cluster_mutation == HEALTHY_WITHOUT_REPLICAS)
        health->scope = HEALTH_META;
    real_health_visit(health, js);
}

WRAP(group_health);
GroupReasons mutant_group_health(const GroupFacts *group) {
    return cluster_mutation == SETTLED_DURING_A_CHANGE && group->change != GROUP_STEADY
               ? GROUP_SETTLED
               : real_group_health(group);
}

WRAP(origin_check_admits);
bool mutant_origin_check_admits(Stream *stream, ApiCall *call) {
    return cluster_mutation == IGNORE_A_ROLLBACK_OF_THE_ORIGIN ||
           real_origin_check_admits(stream, call);
}

WRAP(serve_obstacles);
unsigned mutant_serve_obstacles(const ServeFacts *facts) {
    const bool is_rejoining = facts->membership == MEMBERSHIP_REJOINING;
    unsigned obstacles = real_serve_obstacles(facts);
    if (cluster_mutation == (is_rejoining ? WRITE_WHILE_REJOINING : WRITE_WHILE_UNCONFIRMED))
        obstacles &= ~(unsigned)UNSERVED_MAY_HAVE_FAILED_OVER;
    if (cluster_mutation == CONFIRMATION_ENDS_ALL_DOUBTS &&
        facts->membership == MEMBERSHIP_CONFIRMED)
        obstacles &= ~(unsigned)UNSERVED_IN_DOUBT;
    return obstacles;
}

WRAP(stream_awaits_next_leader);
bool mutant_stream_awaits_next_leader(const Stream *stream) {
    return cluster_mutation != GET_BETWEEN_TWO_LEADERS && real_stream_awaits_next_leader(stream);
}

static void hide_newer_read_replicas(Census *census, const ReplicaReports *reports) {
    const ReplicaReport *oldest = NULL;

    for (unsigned i = 0; i < ASSIGNED_MAX; i++)
        if (census->whole_read >> i & 1 &&
            (!oldest || reports->at[i].last_index < oldest->last_index))
            oldest = &reports->at[i];
    if (!oldest)
        return;
    census->whole_read = 1u << (oldest - reports->at);
    census->best = census->best_whole = oldest;
}

WRAP(census_take);
Census mutant_census_take(const Assignment *assignment, const ReplicaReports *reports,
                          uint64_t now_ns) {
    Census census = real_census_take(assignment, reports, now_ns);
    if (cluster_mutation == RESCUE_WITHOUT_SURVIVOR && assignment->rescue == RESCUE_FROZEN)
        census.best = NULL;
    if (cluster_mutation == PROMOTE_THE_OLDER_REPLICA && assignment->rescue == RESCUE_FROZEN)
        hide_newer_read_replicas(&census, reports);
    return census;
}

WRAP(sequence_jump_is_wanted);
bool mutant_sequence_jump_is_wanted(const StreamConfig *config) {
    return cluster_mutation != RESCUE_WITHOUT_JUMP && real_sequence_jump_is_wanted(config);
}

WRAP(txn_on_applied);
void mutant_txn_on_applied(Stream *stream, ApiCall *call, const Record *record,
                           const TxnResult *result) {
    TxnResult told = *result;
    if (cluster_mutation == FORGET_A_COMMIT && record->type == RECORD_TXN_OUTCOME &&
        record->flags == TXN_OPEN && told.outcome == TXN_COMMITTED)
        told.outcome = TXN_ABORTED;
    if (transfer_faults.loses_outcomes && told.outcome != TXN_OPEN)
        api_drop(call);
    else
        real_txn_on_applied(stream, call, record, &told);
}

WRAP(txn_on_overdue);
void mutant_txn_on_overdue(Stream *stream, const TxnChain *chain) {
    real_txn_on_overdue(stream, chain);
    if (transfer_faults.asks_twice)
        real_txn_on_overdue(stream, chain);
}

WRAP(journal_lock_first);
void mutant_journal_lock_first(Journal *journal, JournalGroup *group, uint64_t key) {
    if (cluster_mutation != NEW_LEADER_IGNORES_THE_HOLD)
        real_journal_lock_first(journal, group, key);
}

WRAP(journal_note_commit);
void mutant_journal_note_commit(JournalGroup *group, uint64_t index) {
    if (cluster_mutation != ANSWER_BRINGS_NO_COMMITS)
        real_journal_note_commit(group, index);
}

/* ---- no mutations: what cluster_damage.c and cluster_retention.c have to see ---- */

WRAP(replica_diverged);
void mutant_replica_diverged(Replica *replica, const char *why) {
    if (replica_doubts_leader(replica))
        damage_check_warning(replica->group->id);
    real_replica_diverged(replica, why);
}

WRAP(retained_on_removed);
void mutant_retained_on_removed(Stream *stream, uint64_t seq, uint64_t first_of_subject,
                                bool is_by_subject_limit) {
    retention_on_removal(stream, seq);
    real_retained_on_removed(stream, seq, first_of_subject, is_by_subject_limit);
}

extern const GroupOps real_stream_ops __asm__("__real_stream_group_ops");
GroupOps observed_stream_ops __asm__("__wrap_stream_group_ops");

static void apply_observed(JournalGroup *group, const Record *record, LogPosition place,
                           Shared *owner, const ProposalContext *context) {
    Stream *stream = CONTAINER_OF(group, Stream, group);
    bool is_entry = !record_is_note(record);
    if (is_entry)
        retention_begin_entry(stream, record);
    real_stream_ops.apply(group, record, place, owner, context);
    if (is_entry)
        retention_end_entry(stream);
}

void cluster_mutants_init(void) {
    observed_stream_ops = real_stream_ops;
    observed_stream_ops.apply = apply_observed;
}
