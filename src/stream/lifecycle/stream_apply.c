/* Applies a stream's log entries: dispatches each by its type. */
#include "base/log.h"
#include "io/clock.h"
#include "journal/raft/replica.h"
#include "journal/store_memory.h"
#include "stream/archive/restore.h"
#include "stream/call/call.h"
#include "stream/compact/stream_move.h"
#include "stream/lifecycle/restored_stream.h"
#include "stream/lifecycle/stream_answer.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/lifecycle/stream_offline.h"
#include "stream/source/source.h"
#include "stream/write/batch/round_entry.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/stream_fast.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/clock_step.h"
#include "stream/write/counter/counters.h"
#include "stream/write/entry_blocks.h"
#include "stream/write/expected_search.h"
#include "stream/write/expired.h"
#include "stream/write/expiry/expiry_entry.h"
#include "stream/write/forecast/stream_forecast.h"
#include "stream/write/handoff.h"
#include "stream/write/lease_ops.h"
#include "stream/write/loss/index_rebuild.h"
#include "stream/write/loss/stream_outcome.h"
#include "stream/write/object/object_closing.h"
#include "stream/write/puback.h"
#include "stream/write/purge/split_purge.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/replica/stream_snapshot.h"
#include "stream/write/republish.h"
#include "stream/write/roster.h"
#include "stream/write/schedule/schedules.h"
#include "stream/write/stream_group.h"
#include "stream/write/stream_job.h"
#include "stream/write/stream_jump.h"
#include "stream/write/stream_subscriptions.h"
#include "stream/write/update_race.h"

static void apply_config(Stream *stream, const Record *record, const ProposalContext *context) {
    ApiCall *call = context ? context->pointer : NULL;
    if (context)
        stream_config_completed(stream);
    StreamConfig *config, *old;
    if (stream_config_parse_stored(record->payload, &config)) {
        LOG_ERR("stream config unreadable",
                "account=%.*s stream=%.*s index=%llu "
                "next=\"the previous config stays; repeat the update\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                (unsigned long long)record->index);
        if (call)
            api_reply_error(call, api_error_with(stream->group.home->turn, JSStreamUpdateErrF,
                                                 LIT("stored configuration is unreadable")));
        return;
    }
    old = stream_take_config(stream, config);
    if (config->compression_s2 && !old->compression_s2 && stream_is_file(stream)) {
        stream->is_unpackable = false;
        journal_ask_pack(stream->js->journal, true);
    }
    if (old->has_mirror && !config->has_mirror && stream->leases)
        stream->js->leases->restart(stream, record->time_ns);
    stream_job_add_trim(stream, old, record->time_ns);
    if ((record->flags & RECORD_DROPS_CONSUMED) && old->retention == RETENTION_LIMITS &&
        config->retention == RETENTION_INTEREST)
        stream_job_add_consumed(stream);
    sources_release_config(stream, old);
}

/* The stream is within its new limits. */
static void finish_config(Stream *stream, ApiCall *call) {
    stream_log_consumers_for(stream, stream->config); /* some may be newer than the proposal */
    consumer_set_on_config(stream->serving);
    object_store_watch_mark(stream);
    stream->js->watch_lifecycle(stream);
    if (stream->lacks_replicas) /* it may want fewer now */
        restored_stream_check(stream);
    if (call)
        stream_answer_update(stream, call);
}

/* Restored messages come by themselves, others from a mirror's or source's origin. */
static bool is_restored(const Record *record) {
    return !(record->flags & (SOURCE_OF_MIRROR | SOURCE_OF_SOURCE));
}

static void apply_copy(Stream *stream, const Entry *entry) {
    if (is_restored(entry->record))
        stream_apply_copy(stream, entry);
    else
        source_apply(stream, entry);
}

/* Its blob did not become durable. */
static void refuse_unbacked(Stream *stream, const Entry *entry) {
    if (entry->record->type == RECORD_PUBLISH)
        stream_refuse_unbacked(stream, entry);
    else if (entry->context && is_restored(entry->record))
        restore_refused(stream, ERR_FULL);
    else if (entry->context)
        source_refused(stream, entry->record);
}

/* A message whose payload is a blob. */
static void apply_ref(Stream *stream, const Entry *entry) {
    bool is_live = entry->context != NULL;
    BlobRef ref;
    if (!blob_ref_open(stream, entry->record, entry->place, entry->owner, is_live, &ref))
        return;
    const Entry whole = {.record = &ref.message,
                         .place = entry->place | MSG_REF,
                         .owner = ref.owner,
                         .context = entry->context,
                         .ref = &ref};
    if (!ref.is_backed)
        refuse_unbacked(stream, &whole);
    else if (entry->record->type == RECORD_COPY)
        apply_copy(stream, &whole);
    else
        (void)stream_apply_publish(stream, &whole, false);
    blob_ref_close(stream, &ref, is_live);
}

static void apply_blob(Stream *stream, const Entry *entry) {
    const ProposalContext *context = entry->context;
    stream_apply_blob(stream, entry->record, entry->place, entry->owner, context);
    if (!context || context->kind != PROPOSED_MOVED)
        return;
    stream_blob_forget_fresh(stream);
    stream_move_completed(stream, OK);
}

static void apply_move(Stream *stream, const Entry *entry) {
    const Record *record = entry->record;
    if (record->type == RECORD_MOVED)
        stream_apply_moved(stream, record, entry->place);
    else if (record->type == RECORD_FRAME)
        stream_apply_frame(stream, record, entry->place);
    else
        stream_apply_shared(stream, record, entry->place, entry->context != NULL);
    if (entry->context)
        stream_move_completed(stream, OK);
}

/* The leader knows already what it delivered; the followers learn it from the entry. */
static void apply_consumer(Stream *stream, const Record *record, const ProposalContext *context) {
    ApiCall *call = context ? context->pointer : NULL;
    Slice ack_replies = context ? context->data : (Slice){0};
    consumer_set_apply(stream->serving, record, call, ack_replies, !context);
    if (stream->serving != stream->consumers)
        consumer_set_apply(stream->consumers, record, NULL, (Slice){0}, true);
    if (stream->assigned && record->type != RECORD_CONSUMER_STATE)
        roster_follow(stream, record);
}

/* A server that runs does not stand still for one entry; a start reads on when all is done. */
static bool may_take_steps(const Entry *entry, const Stream *stream) {
    return entry->context || stream->group.replica;
}

/* False: a search comes first. */
static bool apply_prepared(Stream *stream, const Entry *entry) {
    if (entry->record->type == RECORD_CONSUMER_PUT && may_take_steps(entry, stream) &&
        !consumer_set_prepare(stream->consumers, entry->record))
        return false;
    apply_consumer(stream, entry->record, entry->context);
    consumer_set_forget_prepared(stream->consumers);
    return true;
}

/* It returns false if a search comes first. */
static bool apply_published_ref(Stream *stream, const Entry *entry) {
    PubHeaders ask;
    if (entry->record->headers.len && may_take_steps(entry, stream)) {
        pub_headers_parse(entry->record->headers, &ask);
        if (!expected_search_prepare(stream, entry->record->index, &ask))
            return false;
    }
    apply_ref(stream, entry);
    expected_search_free(stream);
    return true;
}

/* It returns false if a search comes first. */
static bool apply_publish(Stream *stream, const Entry *entry) {
    if (entry->record->flags & RECORD_FIRED) {
        stream_apply_fired(stream, entry);
        return true;
    }
    return entry->record->flags & RECORD_REF
               ? apply_published_ref(stream, entry)
               : stream_apply_publish(stream, entry, may_take_steps(entry, stream));
}

/* It returns false if a search comes first. */
static bool apply_batch(Stream *stream, const Entry *entry) {
    if (may_take_steps(entry, stream) && !expected_search_prepare_batch(stream, entry->record))
        return false;
    (entry->record->type == RECORD_BATCH ? stream_apply_batch : txn_state_apply)(stream, entry);
    expected_search_free(stream);
    return true;
}

static void log_unknown(const Stream *stream, const Record *record) {
    LOG_WARNING("unknown entry of a stream is skipped",
                "account=%.*s stream=%.*s type=%d "
                "next=\"this replica may lack a change; run holdwater check-store, and compare "
                "the releases of the servers\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                (int)record->type);
}

/* False: there is more to do than one turn should. */
static bool apply_by_type(Stream *stream, const Entry *entry) {
    const Record *record = entry->record;
    const ProposalContext *context = entry->context;
    ApiCall *call = context ? context->pointer : NULL;
    switch (record->type) {
    case RECORD_PUBLISH:
        return apply_publish(stream, entry);
    case RECORD_COPY:
        if (record->flags & RECORD_REF)
            apply_ref(stream, entry);
        else
            apply_copy(stream, entry);
        break;
    case RECORD_BLOB:
        apply_blob(stream, entry);
        break;
    case RECORD_SKIP:
        stream_apply_skip(stream, record);
        break;
    case RECORD_JUMP:
        stream_jump_apply(stream, record);
        break;
    case RECORD_BATCH:
    case RECORD_TXN:
    case RECORD_TXN_PART:
    case RECORD_TXN_OUTCOME:
    case RECORD_TXN_PRIVATE:
        return apply_batch(stream, entry);
    case RECORD_ROUND:
        round_entry_apply(stream, entry);
        break;
    case RECORD_MOVED:
    case RECORD_FRAME:
    case RECORD_SHARED:
        apply_move(stream, entry);
        break;
    case RECORD_EXPIRE:
        republish_apply_position(stream, record->payload);
        stream_apply_forget_ids(stream, record);
        stream_expire_completed(stream);
        break;
    case RECORD_DELETE:
        stream_apply_delete(stream, record, call);
        break;
    case RECORD_REFRESH:
        stream->js->leases->apply_refresh(stream, record, call);
        break;
    case RECORD_PURGE:
        return stream_apply_purge(stream, record, call, may_take_steps(entry, stream));
    case RECORD_SCHEDULE_FIRE:
        schedules_apply_fire(stream, record);
        break;
    case RECORD_COUNTER_BASE:
        counters_apply_base(stream, record);
        break;
    case RECORD_STREAM_CONFIG:
        apply_config(stream, record, context);
        break;
    case RECORD_CONSUMER_PUT:
    case RECORD_CONSUMER_DELETE:
    case RECORD_CONSUMER_STATE:
    case RECORD_CONSUMER_RESTORE:
        return apply_prepared(stream, entry);
    default: /* an entry of a later version does nothing here */
        log_unknown(stream, record);
    }
    return true;
}

static void apply_note(Stream *stream, const Entry *entry) {
    uint8_t kind = entry->context ? entry->context->kind : 0;
    if (kind == PROPOSED_SNAPSHOT)
        stream_snapshot_apply(stream, entry->record, entry->place);
    else if (kind == PROPOSED_REPAIR)
        stream_repair_apply(stream, entry->record, entry->place);
    else
        (void)apply_by_type(stream, entry);
}

/* An outcome overtakes the entries that wait for it, so the stream's time does not go by its own.
 */
static bool tells_time(const Record *record) {
    return record->type != RECORD_TXN_OUTCOME;
}

static bool causes_expiry(const Stream *stream, const Record *record) {
    return tells_time(record) && (!stream_has_markers(stream) || record->type == RECORD_EXPIRE);
}

/* What was due before the entry came is gone; where that leaves markers, an entry of its own says
 * so. */
static bool expire_before(Stream *stream, const Record *record, bool is_live) {
    return !causes_expiry(stream, record) || expiry_apply(stream, record, is_live);
}

/* False: some are left for later turns. */
static bool run_jobs(Stream *stream, const Entry *entry) {
    while (!stream_jobs_step(stream)) {
        if (may_take_steps(entry, stream))
            return false;
        if (stream_jobs_trim_now(stream))
            journal_relieve_start(stream->js->journal);
    }
    return true;
}

/* The entry is applied but for its jobs. False: some are left for later turns. */
static bool finish_jobs(Stream *stream, const Entry *entry) {
    const ProposalContext *context = entry->context;
    stream_jobs_bind(stream, entry->record->index);
    if (!run_jobs(stream, entry)) {
        stream->group.is_resumable = stream_jobs_are_resumable(stream);
        return false;
    }
    if (entry->record->type == RECORD_STREAM_CONFIG)
        finish_config(stream, context ? context->pointer : NULL);
    else if (context && context->kind == PROPOSED_PUBLISH)
        puback_send(stream, context->data, stream->state.last_seq, false);
    return true;
}

/* False: the entry is to be applied again. */
static bool apply_step(Stream *stream, const Entry *entry) {
    const Record *record = entry->record;
    if (__builtin_expect(stream->is_searched, 0) && may_take_steps(entry, stream))
        return false;
    stream->group.is_resumable = false;
    if (__builtin_expect(stream->jobs != NULL, 0)) {
        if (stream_jobs_are_of(stream, record->index))
            return finish_jobs(stream, entry);
        if (!run_jobs(stream, entry))
            return false;
    }
    if (!expire_before(stream, record, may_take_steps(entry, stream)))
        return false;
    if (!(record->flags & RECORD_REF))
        stream_blob_forget_fresh(stream);
    return apply_by_type(stream, entry) && (!stream->jobs || finish_jobs(stream, entry));
}

static void on_apply(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                     const ProposalContext *context) {
    Stream *stream = (Stream *)group;
    const Entry entry = {.record = record, .place = place, .owner = owner, .context = context};

    stream_forecast_outdate(stream);
    if (record_is_note(record)) {
        apply_note(stream, &entry);
        return;
    }
    if (stream->unseen)
        stream_settle_places(stream);
    if (!context && record->time_ns > stream->clock_ns && tells_time(record))
        stream->clock_ns = record->time_ns;
    if (tells_time(record))
        clock_step_on_entry(stream, record);
    stream_outcome_begin(stream, &entry);
    if (!apply_step(stream, &entry)) {
        journal_apply_again(stream->js->journal, group);
        return;
    }
    stream_outcome_end(stream, &entry);
    if (context && context->kind == PROPOSED_COPY && is_restored(record)) {
        stream_copy_completed(stream, record);
        restore_completed(stream);
    }
    stream_arm(stream);
    if (stream->has_waits)
        stream_wake(stream);
    stream_end_congestion(stream);
}

/* Most of the time of a replay would be waited for memory. */
static void on_soon(const JournalGroup *group, const Record *record, unsigned step) {
    const Stream *stream = (const Stream *)group;
    if (record->type == RECORD_PUBLISH)
        subject_index_soon(&stream->subjects, record->subject, step);
}

static bool is_ready(JournalGroup *group, const Record *record) {
    Stream *stream = (Stream *)group;
    if ((group->is_resumable || record->type == RECORD_EXPIRE || record->type == RECORD_PURGE) &&
        expiry_holds_entry(stream, record))
        return false;
    if (!stream->index->base || group->is_retired)
        return true;
    const bool has_blocks =
        !stream_index_is_lost(stream) && entry_has_blocks(stream, record) &&
        (!stream_may_expire(stream) || !causes_expiry(stream, record) ||
         expiry_has_blocks(stream, record->time_ns, expiry_step_messages(stream)));
    return stream_index_may_apply(stream, has_blocks);
}

static void on_fetch(JournalGroup *group, const Record *record) {
    (void)entry_has_blocks((Stream *)group, record);
}

static ApiError refusal(Stream *stream, Status why) {
    if (why == ERR_FULL && journal_lacks_memory(stream->js->journal, &stream->group))
        return api_error_no_memory();
    if (why == ERR_FULL)
        return api_error(JSStorageResourcesExceededErr);
    if (why == ERR_DENIED)
        return stream_offline_error(stream);
    if (why == ERR_CLOSED)
        return api_error(JSStreamNotFoundErr);
    if (why == ERR_LEAD_LOST)
        return api_error(JSClusterNotLeaderErr); /* for traces only */
    ApiError error = api_error_with(stream->group.home->turn, JSStreamStoreFailedF,
                                    LIT("write error on the log"));
    error.is_unsure = why == ERR_UNSURE;
    return error;
}

/* Else the stream ends here, or is led elsewhere: nobody waits for an answer, or may get one. */
static bool is_told(Status why) {
    return why != ERR_CLOSED && why != ERR_LEAD_LOST;
}

/* A successor may have room for the message, so that refusal needs a confirmed lead. */
static void refuse_publish(Stream *stream, Slice reply, Status why) {
    Intake *intake = &stream->parts->intake;
    const bool was_checking = intake->is_checking;

    if (!is_told(why) || (why == ERR_FULL && stream->group.replica && !stream->is_started))
        return;
    intake->is_checking |= why == ERR_FULL;
    puback_refuse(stream, reply, refusal(stream, why));
    intake->is_checking = was_checking;
    if (why == ERR_FULL && journal_lacks_memory(stream->js->journal, &stream->group))
        stream_forget_ids(&stream->group); /* followers that lack it cannot */
}

static void refuse_call(Stream *stream, const Record *record, ApiCall *call, Status why) {
    /* The catalog has decided an update, so the next leader may store its config and answer. */
    bool is_repeatable = record->type == RECORD_STREAM_CONFIG && stream->js->api;
    SplitPurge *split = split_purge_of(stream, call);

    if (split) /* the next leader would also purge what was published meanwhile */
        split_purge_on_part(
            split, why == ERR_LEAD_LOST ? api_error(JSClusterNotAvailErr) : refusal(stream, why),
            0);
    else if (call->endpoint->on_refused)
        call->endpoint->on_refused(call, stream, record, why);
    else if (why == ERR_LEAD_LOST && !stream->is_leaving &&
             stream_keep_purge_call(stream, record, call))
        return;
    else if (why == ERR_LEAD_LOST)
        api_on_lead_lost(call, is_repeatable ? &(Record){0} : record);
    else if (why == ERR_CLOSED)
        api_on_stream_gone(call);
    else
        api_reply_error(call, refusal(stream, why));
}

static void refuse_restored(Stream *stream, const Record *record, Status why) {
    stream_copy_completed(stream, record);
    if (is_told(why))
        restore_refused(stream, why);
}

static void refuse_other(Stream *stream, const Record *record, const ProposalContext *context,
                         Status why) {
    if (context->kind == PROPOSED_MOVED)
        stream_move_completed(stream, why);
    else if (context->kind == PROPOSED_SNAPSHOT)
        journal_snapshot_failed(&stream->group);
    else if (context->kind == PROPOSED_REPAIR)
        stream_repair_apply(stream, record, 0);
    else if (context->kind == PROPOSED_JUMP)
        stream_jump_refused(stream);
    else if (context->kind == PROPOSED_ROUND)
        round_entry_refused(stream, record, context->pointer, why);
}

static void on_refused(JournalGroup *group, const Record *record, const ProposalContext *context,
                       Status why) {
    Stream *stream = (Stream *)group;
    Record whole;
    if (stream->jobs && stream_jobs_are_of(stream, record->index) &&
        record->type != RECORD_STREAM_CONFIG)
        return; /* it is applied, and its context is spent */
    if (why == ERR_CLOSED && stream->is_leaving && context->pointer &&
        (context->kind == PROPOSED_CALL || context->kind == PROPOSED_CONSUMER))
        why = ERR_LEAD_LOST; /* the caller must not hear that the stream is gone */
    /* An expiry is nobody's write, and is tried again and again. */
    stream->failed_writes += is_told(why) && context->kind != PROPOSED_EXPIRE;
    switch (context->kind) {
    case PROPOSED_PUBLISH:
        stream_blob_refused(stream, record);
        whole = *record;
        (void)stream_unwrap(&whole, &(uint64_t){0});
        stream_note_completed(stream, &whole);
        if (record->flags & RECORD_COUNTED)
            counters_completed(stream, record);
        refuse_publish(stream, context->data, why);
        stream_tell_trace(stream, context, record, NULL,
                          &(PubVerdict){.error = refusal(stream, why)});
        if (why != ERR_CLOSED)
            update_race_on_refused(stream, record->subject, record->index);
        break;
    case PROPOSED_BATCH:
        stream_note_completed(stream, record);
        counters_completed_batch(stream, record);
        refuse_publish(stream, context->data, why);
        stream_tell_batch_trace(stream, context->pointer,
                                &(BatchVerdict){.verdict.error = refusal(stream, why)});
        break;
    case PROPOSED_FAST:
        stream_note_completed(stream, record);
        if (record->flags & RECORD_COUNTED)
            counters_completed(stream, record);
        stream_tell_trace(stream, context, record, NULL,
                          &(PubVerdict){.error = refusal(stream, why)});
        stream_fast_applied(stream, context->pointer, &(PubVerdict){.error = refusal(stream, why)});
        if (is_told(why))
            stream_fast_drain(stream);
        break;
    case PROPOSED_CALL:
        if (context->pointer)
            refuse_call(stream, record, context->pointer, why);
        if (record->type == RECORD_STREAM_CONFIG && is_told(why))
            stream_retry_config(stream, record->payload);
        else if (record->type == RECORD_STREAM_CONFIG) /* the next leader asks the catalog */
            stream_config_completed(stream);
        break;
    case PROPOSED_TXN:
        txn_state_refused(stream, record, context->pointer, why);
        break;
    case PROPOSED_CONSUMER:
        consumer_set_refused(stream->serving, record, context->pointer, why);
        break;
    case PROPOSED_COPY:
        stream_blob_refused(stream, record);
        if (is_restored(record))
            refuse_restored(stream, record, why);
        else
            source_refused(stream, record);
        break;
    case PROPOSED_FIRED:
        stream_note_completed(stream, record);
        schedules_completed(stream, context->pointer);
        stream_arm(stream);
        break;
    case PROPOSED_EXPIRE:
        stream_expire_completed(stream);
        stream_arm(stream);
        break;
    case PROPOSED_BLOB: /* its message, the next entry, tells */
        stream_blob_completed(stream, record);
        break;
    default:
        refuse_other(stream, record, context, why);
    }
    if (stream->has_waits)
        stream_wake(stream);
    stream_end_congestion(stream);
}

static void tell_lead(Stream *stream) {
    if (stream->js->on_lead)
        stream->js->on_lead(stream, stream->is_started);
}

static void begin_lead(Stream *stream) {
    handoff_before_lead(stream);
    stream_subscribe_in_steps(stream);
    stream_start(stream);
    handoff_after_lead(stream);
    tell_lead(stream);
}

/* While very many consumers are copied the stream stays a follower, so it appends nothing. */
static void on_lead(JournalGroup *group, bool leads) {
    Stream *stream = (Stream *)group;
    consumer_set_cancel_copy(stream->consumers);
    if (stream_end_bootstrap(stream, leads) || stream->is_started == leads || stream->is_hidden)
        return;
    if (!leads) {
        stream_stop(stream);
        tell_lead(stream);
        return;
    }
    if (!consumer_set_copy_ahead(stream->consumers, begin_lead))
        begin_lead(stream);
}

/* A leader that does not know the cluster's time would expire messages by its own clock. Without a
 * link no reading may ever come, so only a stream that could not serve anyway waits for one. */
static bool may_lead_alone(const JournalGroup *group) {
    const Stream *stream = (const Stream *)group;
    const ClusterClock *clock = stream->js->clock;

    return !cluster_clock_is_awaited(clock) ||
           (!cluster_clock_has_had_link(clock) &&
            !(stream_obstacles(stream) & UNSERVED_MAY_HAVE_FAILED_OVER));
}

static void on_leader(JournalGroup *group) {
    Stream *stream = (Stream *)group;
    stream_reread_damaged(stream);
    stream_repair_start(stream, 0);
    if (journal_leader(group))
        stream->unled_ns = 0;
    else if (!stream->unled_ns)
        stream->unled_ns = clock_wall_ns();
}

static void on_placed(JournalGroup *group) {
    stream_settle_places((Stream *)group);
}

static void on_rolled_back(JournalGroup *group) {
    const Stream *stream = (Stream *)group;

    stream->js->losses++;
    LOG_ERR("stream with one replica may have lost its last writes",
            "account=%.*s stream=%.*s "
            "next=\"check the disk, and the messages from just before this start\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)));
}

static void describe(const JournalGroup *group, Buf *out) {
    const Stream *stream = (const Stream *)group;
    buf_printf(out, "account=%.*s stream=%.*s", SLICE_ARG(account_name(stream->account)),
               SLICE_ARG(stream_name(stream)));
}

const GroupOps stream_group_ops = {
    .apply = on_apply,
    .refused = on_refused,
    .appended = stream_predict,
    .lead = on_lead,
    .may_lead_alone = may_lead_alone,
    .leader = on_leader,
    .accepts = stream_accepts,
    .describe = describe,
    .soon = on_soon,
    .is_ready = is_ready,
    .fetch = on_fetch,
    .place = stream_place,
    .placed = on_placed,
    .lost = stream_lost,
    .rolled_back = on_rolled_back,
    .save = stream_save,
    .freeze = stream_freeze,
    .write_index = index_rebuild_relieve_heap,
    .forget_expired = stream_forget_ids,
    .index_files = stream_state_index_files,
    .move = stream_move,
    .load = stream_load,
    .give = stream_give,
    .take = stream_take,
    .snapshot = &stream_snapshot_ops,
};
