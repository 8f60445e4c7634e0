#include "stream/lifecycle/stream_lifecycle.h"

#include "base/mem.h"
#include "base/slice_list.h"
#include "io/clock.h"
#include "journal/offline.h"
#include "journal/raft/replica.h"
#include "journal/retire.h"
#include "stream/archive/restore.h"
#include "stream/archive/snapshot.h"
#include "stream/call/call.h"
#include "stream/compact/stream_move.h"
#include "stream/config/s3_metadata.h"
#include "stream/consumer/hosting.h"
#include "stream/lifecycle/restored_stream.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/lifecycle/stream_offline.h"
#include "stream/message/retained.h"
#include "stream/message/stream_subjects.h"
#include "stream/source/mirror_direct.h"
#include "stream/source/source.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/forecast/stream_forecast.h"
#include "stream/write/lease_ops.h"
#include "stream/write/loss/stream_outcome.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_closing.h"
#include "stream/write/object/version_guard.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/republish.h"
#include "stream/write/roster.h"
#include "stream/write/stream_group.h"
#include "stream/write/stream_job.h"
#include "stream/write/stream_jump.h"
#include "stream/write/stream_subscriptions.h"
#include "stream/write/usage.h"

StreamConfig *stream_take_config(Stream *stream, StreamConfig *config) {
    StreamConfig *old = stream->config;
    sources_finish_change(stream);
    usage_count_stream(stream, -1); /* it may change its tier and its reservation */
    stream->config = config;
    usage_count_stream(stream, 1);
    stream_subjects_on_config(stream);
    stream_parts_configure(stream);
    stream_blobs_configure(stream);
    sources_configure(stream);
    mirror_direct_configure(stream);
    retained_on_config(stream);
    if (!slice_list_equal(old->subjects, old->subject_count, config->subjects,
                          config->subject_count))
        stream_resubscribe(stream);
    return old;
}

static void on_damaged(Stream *stream, uint64_t seq, Slice subject, bool is_damaged) {
    consumer_set_on_damaged(stream->serving, seq, subject, is_damaged);
    if (is_damaged)
        stream_repair_start(stream, seq);
    if (journal_is_only_replica(&stream->group) && (is_damaged || stream->js->losses))
        stream->js->losses += is_damaged ? 1 : (uint64_t)-1;
}

void stream_note_reluctance(Stream *stream) {
    const bool *is_enabled = stream->js->options->account_is_enabled;
    size_t account = account_index(stream->account);
    bool is_cut_off = stream->js->cut_off && map64_get(stream->js->cut_off, account);
    journal_set_reluctant(&stream->group, stream->js->lacks_room[stream->config->storage] ||
                                              is_cut_off || (is_enabled && !is_enabled[account]));
}

Stream *stream_new(JetStream *js, Account *account, uint32_t group, StreamConfig *config,
                   int64_t created_ns) {
    Stream *stream = mem_zalloc(sizeof *stream);
    bool is_replicated = js->options->are_streams_replicated;

    stream->group = (JournalGroup){.home = js->home,
                                   .ops = &stream_group_ops,
                                   .id = group,
                                   .is_memory = stream_config_is_volatile(config)};
    link_init(&stream->group.link);
    stream->js = js;
    stream->usage = &js->usage[account_index(account)];
    stream->account = account;
    stream->config = config;
    stream_note_reluctance(stream);
    stream->created_ns = stream->clock_ns = stream->applied_ns = created_ns;
    stream->index = mem_zalloc(sizeof *stream->index);
    stream->state.first_time_ns = stream->state.last_time_ns = TIME_ZERO;
    if (config->first_seq) {
        stream->state.first_seq = config->first_seq;
        stream->state.last_seq = config->first_seq - 1;
    }
    list_init(&stream->watches);
    list_init(&stream->replica_waits);
    stream->on_damaged = on_damaged;
    stream->on_index_lost = stream_stop_unreadable;
    messages_new(stream);
    stream_blobs_new(stream);
    stream_parts_new(stream);
    stream->consumers = stream->serving = consumer_set_new(stream);
    sources_configure(stream);

    if (config->compression_s2 && stream_is_file(stream))
        journal_ask_pack(js->journal, false);
    stream->usage->streams++;
    usage_count_stream(stream, 1);
    journal_add_group(js->journal, &stream->group);
    stream_forecast_init(stream);
    map64_put(&js->streams, group, stream);
    if (is_replicated)
        stream_replicate(stream);
    return stream;
}

void stream_replicate(Stream *stream) {
    ASSERT_HOME(&stream->group);
    ASSERT(!stream->is_started);

    stream->is_replicated = true;
    stream->group.is_memory = false;
    stream_blobs_configure(stream);
}

/* A replica that gets the catalog as a snapshot is born with the latest config, and then applies
 * the log from its beginning. So the log names a config before the first message. */
static void log_first_config(Stream *stream) {
    if (stream->group.replica && stream->state.last_time_ns == TIME_ZERO)
        stream_propose_config(stream, stream_config_copy(stream->config), NULL);
}

/* A replica has a roster only if it restarted before its first checkpoint. The next one ends it. */
static void revive_consumers(Stream *stream) {
    if (!roster_exists(stream))
        return;
    roster_revive(stream);
    if (stream->assigned)
        stream->assigned->needs_checkpoint = true;
}

/* The last restore or rescue that may have taken writes from it; 0: none. A restored replica either
 * catches up or is rescued. */
static int64_t rolled_back_ns(const Stream *stream) {
    if (stream->is_replicated)
        return stream->assigned ? stream->assigned->assignment.rescue_ns : 0;
    const int64_t restored_ns = stream->js->jump_ns;
    return stream->created_ns < restored_ns && !stream->group.is_memory ? restored_ns : 0;
}

bool stream_has_missed_rollback(const Stream *stream) {
    const int64_t event_ns = rolled_back_ns(stream);
    return event_ns && !jumps_have_event(&stream->jumps, event_ns);
}

void stream_start(Stream *stream) {
    ASSERT_HOME(&stream->group);
    ASSERT(!stream->is_started);

    stream_settle_places(stream);
    stream_outcome_end_replay(stream);
    if (stream->is_replicated) /* a follower may have read its clock before it knew the time */
        stream->clock_ns = stream->applied_ns;
    stream->is_started = true;
    txn_state_start(stream);
    stream_jump_propose(stream, rolled_back_ns(stream));
    stream_jump_after_hole(stream);
    restored_stream_check(stream);
    log_first_config(stream);
    stream_expire_overdue(stream);
    stream_subscribe(stream);
    if (stream->leases)
        stream->js->leases->start(stream);
    republish_start(stream);
    chunk_sweep_start(stream);
    object_store_watch_mark(stream);
    stream->js->watch_lifecycle(stream);
    stream_reread_damaged(stream);
    stream_arm(stream);
    stream->led_ns = clock_wall_ns();
    if (stream->is_replicated)
        stream->serving = consumer_set_copy(stream->consumers);
    revive_consumers(stream);
    consumer_set_start(stream->serving);
    hosting_on_lead(stream);
    sources_start(stream);
    mirror_direct_configure(stream);
    if (stream->group.offline)
        stream_offline_log(stream);
    stream_update_serving(stream);
}

void stream_stop(Stream *stream) {
    ASSERT_HOME(&stream->group);
    ASSERT(stream->is_started && stream->is_replicated);
    ConsumerSet *served = stream->serving;

    stream_orphan_subscriptions(stream, true); /* the next leader may get the same publish */
    stream_parts_abandon(stream);
    if (stream->leases)
        stream->js->leases->stop(stream);
    stream_abandon_calls(stream);
    sources_hand_over(stream);
    mirror_direct_configure(stream);
    stream->serving = stream->consumers;
    hosting_on_lead_end(stream, served);
    consumer_set_hand_over(served);
    txn_state_stop(stream);
    stream->is_unserved = false;
}

static StreamGroupState group_state(const Stream *stream) {
    if (!stream->group.replica)
        return STREAM_WITHOUT_GROUP;
    return stream->assigned && stream->assigned->is_bootstrapping ? STREAM_BOOTSTRAP_GROUP
                                                                  : STREAM_IN_GROUP;
}

unsigned stream_obstacles(const Stream *stream) {
    const JetStream *js = stream->js;
    const bool *is_enabled = js->options->account_is_enabled;
    const Assignment *assignment = stream->assigned ? &stream->assigned->assignment : NULL;

    return serve_obstacles(&(ServeFacts){
        .membership = js->membership,
        .start_phase = js->start_phase,
        .is_account_enabled = !is_enabled || is_enabled[account_index(stream->account)],
        .group = group_state(stream),
        .is_offline = stream->group.offline != OFFLINE_NONE,
        .is_leaving = stream->is_leaving,
        .predates_start = stream->predates_start,
        .has_other_founder = stream_is_outdated(stream),
        .has_read_replicas = assignment && assignment_voters(assignment) < assignment->count});
}

static void set_served(Stream *stream, bool is_served) {
    ASSERT_HOME(&stream->group);

    if (!stream->is_started || stream->is_unserved == !is_served)
        return;
    stream->is_unserved = !is_served;
    if (is_served) {
        (void)stream_jump_retry(stream);
        stream_subscribe(stream);
        sources_start(stream);
        stream_arm(stream);
    } else {
        stream_unsubscribe(stream);
        sources_stop(stream);
        stream_stop_schedules(stream);
    }
    if (stream->leases)
        (is_served ? stream->js->leases->start : stream->js->leases->stop)(stream);
    mirror_direct_configure(stream);
    consumer_set_serve(stream->serving, is_served);
}

void stream_update_serving(Stream *stream) {
    set_served(stream, stream_obstacles(stream) == 0);
}

void streams_update_serving(JetStream *js) {
    uint64_t group;
    void *stream;

    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);)
        stream_update_serving(stream);
}

void stream_on_account(Stream *stream) {
    stream->usage = &stream->js->usage[account_index(stream->account)];
    stream_note_reluctance(stream);
    stream_blobs_configure(stream);
}

void stream_hide(Stream *stream) {
    stream->is_hidden = true;
    stream->usage->streams--;
}

void stream_reveal(Stream *stream) {
    stream->is_hidden = false;
    stream->usage->streams++;
}

/* Adds (sign 1) the stream to the usage of its account, or takes it back (-1). */
static void count_in_usage(Stream *stream, int sign) {
    JetStreamUsage *usage = stream->usage;
    const uint64_t times = (uint64_t)sign;
    usage_count_stream(stream, sign);
    usage->messages += times * stream->state.messages;
    usage->streams += times * !stream->is_hidden;
}

static void set_account(Stream *stream, Account *account) {
    count_in_usage(stream, -1);
    stream_blobs_hand_over(stream, account_index(account));
    stream->account = account;
    stream_on_account(stream);
    count_in_usage(stream, 1);
    consumer_set_on_account(stream->consumers);
}

void stream_change_account(Stream *stream, Account *account) {
    const bool is_enabled = stream->js->options->account_is_enabled[account_index(account)];

    stream_orphan_subscriptions(stream, true);
    set_served(stream, false); /* in the account that it leaves */
    snapshot_end_all(stream, LIT("500 stream was transferred"));
    hosting_release(stream);
    set_account(stream, account);
    consumer_set_on_account(stream->serving);
    if (is_enabled && stream->is_started)
        stream_subscribe_in_steps(stream);
    stream_update_serving(stream);
}

bool stream_may_unpark(const Stream *stream) {
    return !stream->is_hidden &&
           (!stream->is_started || stream->group.index_applied == stream->group.index_last);
}

void stream_unpark(Stream *stream, Account *account) {
    if (stream->is_started && !stream->group.replica) { /* a transfer has parked it */
        stream_change_account(stream, account);
        return;
    }
    const bool leads = stream->is_started; /* a parked replica leads when no other one does */

    if (leads)
        stream_stop(stream);
    set_account(stream, account);
    if (leads)
        stream_start(stream);
}

void stream_delete(Stream *stream) {
    ASSERT_HOME(&stream->group);

    stream_orphan_subscriptions(stream, false);
    stream_parts_stop(stream);
    stream_end_waits(stream, WAIT_GONE);
    snapshot_end_all(stream, LIT("500 stream deleted"));
    sources_stop(stream);
    mirror_direct_configure(stream);
    consumer_set_stop(stream->serving);
    stream_drop_log_bytes(stream);
    journal_end_offline(stream->js->journal, &stream->group);
    stream_free(stream);
}

void stream_delete_replica(Stream *stream) {
    stream->is_leaving = true;
    if (stream->is_started && stream->is_replicated)
        stream_stop(stream);
    hosting_end(stream);
    stream_end_waits(stream, WAIT_ABANDONED);
    stream_delete(stream);
}

void stream_retire(Stream *stream) {
    stream->is_leaving = true;
    if (stream->is_started && stream->is_replicated)
        stream_stop(stream);
    hosting_end(stream);
    stream_update_serving(stream);
    stream_orphan_subscriptions(stream, true); /* a successor has some too */
    stream_parts_abandon(stream);
    txn_state_stop(stream);
    stream_hide(stream);
    stream_end_waits(stream, WAIT_ABANDONED);
    snapshot_end_all(stream, LIT("500 stream deleted"));
    if (stream->move)
        stream_move_leave(stream);
    stream_assignment_free(stream);
    stream_settle_places(stream);
    roster_drop(stream->js, stream->group.id);
    journal_retire_group(stream->js->journal, &stream->group);
    map64_remove(&stream->js->streams, stream->group.id);
}

void stream_free(Stream *stream) {
    if (!stream)
        return;

    stream->js->former_failed_writes += stream->failed_writes;
    stream_parts_stop(stream);
    stream_end_waits(stream, WAIT_ABANDONED);
    snapshot_end_all(stream, (Slice){0});
    restore_free(stream->restore);
    stream_acceptance_free(stream);
    waits_end(&stream->replica_waits, WAIT_ABANDONED);
    if (stream->leases)
        stream->js->leases->free(stream);
    stream_parts_leave(stream);
    if (stream->move)
        stream_move_leave(stream);
    stream_blob_refuse_waiting(stream);
    if (!stream->group.is_retired)
        roster_drop(stream->js, stream->group.id);
    journal_remove_group(stream->js->journal, &stream->group);
    stream_forecast_done(stream);
    if (!stream->group.is_retired)
        map64_remove(&stream->js->streams, stream->group.id);
    stream_assignment_free(stream);
    if (stream->jobs)
        stream_jobs_free(stream);
    if (stream->serving != stream->consumers)
        consumer_set_free(stream->serving);
    consumer_set_free(stream->consumers);
    sources_free(stream->sources);
    mirror_direct_free(stream->mirror_direct);
    mem_free(stream->direct_mirrors);
    messages_free(stream);
    count_in_usage(stream, -1);
    stream_parts_free(stream);
    stream_blobs_free(stream);
    msg_index_done(stream->index);
    mem_free(stream->index);
    subject_index_done(&stream->subjects);
    jumps_done(&stream->jumps);
    stream_config_free(stream->config);
    mem_free(stream);
}

void stream_propose_config(Stream *stream, StreamConfig *config, ApiCall *call) {
    ASSERT_HOME(&stream->group);
    Buf json = {0};
    /* After a restart this server's catalog may be older than the mark. So only a request that the
     * meta leader has decided reopens a bucket. */
    if (!call && object_store_deletion_mark(stream).len)
        s3_metadata_set(config, S3_DELETING_KEY, object_store_deletion_mark(stream));
    if (stream_is_versioned(stream) && !versioning_of(config)) { /* such an older config */
        stream_config_free(config);
        config = stream_config_copy(stream->config);
    }
    if (stream_may_flag_rules(stream)) /* else finish_config does it */
        stream_log_consumers_for(stream, config);
    stream_config_write(&json, config, false);
    stream_config_free(config);
    stream_append_config(stream, buf_slice(&json), call);
    buf_done(&json);
}
