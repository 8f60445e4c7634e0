/* Creates, configures, starts and frees a stream's StreamParts. */
#include "stream/write/stream_parts.h"
#include "base/mem.h"
#include "stream/call/call.h"
#include "stream/config/audit.h"
#include "stream/index/msg_base.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/stream_fast.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/expected_search.h"
#include "stream/write/expiry/expiry_entry.h"
#include "stream/write/handoff.h"
#include "stream/write/object/object_state.h"
#include "stream/write/puback.h"
#include "stream/write/publish_queue.h"
#include "stream/write/purge/purge_memo.h"
#include "stream/write/purge/purge_walk.h"
#include "stream/write/remains.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/stream_group.h"
#include "stream/write/stream_keys.h"
#include "stream/write/stream_subscriptions.h"
#include "stream/write/update_race.h"

static void make_transforms(Stream *stream) {
    StreamParts *parts = stream->parts;
    const StreamConfig *config = stream->config;
    transform_free(parts->intake.transform);
    transform_free(parts->republish.transform);
    parts->intake.transform = parts->republish.transform = NULL;

    /* Both were checked with the config; a failure here means "unchanged". */
    if (config->has_subject_transform &&
        transform_new(config->subject_transform.src, config->subject_transform.dest, false, NULL,
                      &parts->intake.transform))
        parts->intake.transform = NULL;
    if (config->has_republish && config->republish.dest.len &&
        transform_new(config->republish.src, config->republish.dest, false, NULL,
                      &parts->republish.transform))
        parts->republish.transform = NULL;
}

void stream_parts_new(Stream *stream) {
    StreamParts *parts = stream->parts = mem_zalloc(sizeof *parts);
    const JetStreamOptions *options = stream->js->options;
    Intake *intake = &parts->intake;
    parts->stream = stream;
    stream->on_clock_back = stream_set_clock_back;
    intake->max = options->max_in_flight ? options->max_in_flight : STREAM_IN_FLIGHT_MAX;
    intake->bytes_max =
        options->max_in_flight_bytes ? options->max_in_flight_bytes : STREAM_IN_FLIGHT_BYTES_MAX;
    parts->ack_prefix =
        puback_prefix(stream->config->name, options->domain, &parts->ack_prefix_len);
    stream_keys_init(stream);
    list_init(&parts->remains);
    stream_expiry_init(stream);
    expiry_entry_init(stream);
    republish_init(stream);
    config_retry_init(stream);
    chunk_sweep_init(stream);
    parts->intake.is_audited = audit_is_on(stream->config);
    make_transforms(stream);
}

void stream_parts_configure(Stream *stream) {
    StreamParts *parts = stream->parts;
    parts->intake.is_audited = audit_is_on(stream->config);
    make_transforms(stream);
    if (!parts->republish.transform) {
        republish_stop(stream);
        parts->republish.logged = 0;
    }
    if (stream->config->duplicate_window_ns <= 0)
        dup_window_done(&parts->duplicates);
    parts->expiry.age_seq = parts->evict_seq = 0;
    parts->expiry.due_ns = INT64_MAX;
    if (!stream->config->allow_atomic)
        stream_batches_free(stream);
    if (!stream->config->allow_batched)
        stream_fast_close_all(stream);
}

void stream_arm(Stream *stream) {
    stream_expiry_arm(stream);
    if (stream->parts->republish.transform)
        republish_arm(stream);
    if (stream->parts->schedules)
        schedules_arm(stream);
}

void stream_stop_schedules(Stream *stream) {
    schedules_stop(stream->parts->schedules);
}

void stream_parts_stop(Stream *stream) {
    stream->is_started = false;
    republish_stop(stream);
    update_race_stop(stream);
    publish_queue_close(stream);
    handoff_free(stream);
    object_states_stop(stream);
    timer_cancel(stream->group.home, &stream->parts->expiry.timer);
}

void stream_parts_abandon(Stream *stream) {
    StreamParts *parts = stream->parts;
    stream_parts_stop(stream);
    stream_allow_subscriptions(stream, true);
    parts->expiry.due_ns = INT64_MAX;
    update_race_free(parts->race);
    parts->race = NULL;
    stream_batches_free(stream);
    stream_fast_abandon(stream);
    counters_abandon(stream);
    stream_stop_schedules(stream);
    config_retry_done(stream);
    chunk_sweep_done(stream);
}

void stream_parts_leave(Stream *stream) {
    if (stream->parts->purge_call)
        api_drop(stream->parts->purge_call);
    stream->parts->purge_call = NULL;
    expected_search_free(stream);
    stream_keys_done(stream);
    config_retry_done(stream);
    chunk_sweep_done(stream);
    stream_placing_free(stream);
    if (stream->parts->build)
        stream_build_leave(stream);
}

static void free_heap_messages(Stream *stream) {
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;
    void *edit;
    const MsgBase *base = stream->index->base;
    for (size_t at = 0; base && map64_next(&base->edits, &at, &seq, &edit);) {
        slot = edit;
        if (slot->place & MSG_IN_HEAP)
            shared_unref(slot_heap(slot));
    }
    msg_scan_up(&scan, stream->index, msg_index_base_end(stream->index));
    while ((slot = msg_scan_next_up(&scan, &seq)))
        if (slot->place & MSG_IN_HEAP)
            shared_unref(slot_heap(slot));
}

void stream_parts_free(Stream *stream) {
    StreamParts *parts = stream->parts;
    object_states_free(stream);
    stream_batches_free(stream);
    counters_free(stream, parts->counters);
    stream_fast_free(stream);
    txn_state_free(stream);
    schedules_free(parts->schedules);
    free_heap_messages(stream);
    remains_orphan(stream);
    stream_repair_free(stream);
    purge_walk_free(parts->purge);
    purge_memo_free(parts->purge_memo);
    update_race_free(parts->race);
    uploads_done(&parts->uploads);
    dup_window_done(&parts->duplicates);
    expiry_entry_done(stream);
    ttl_queue_done(&parts->expiry.ttls);
    clock_step_forget_all(&parts->clock_step);
    map64_done(&parts->expiry.given);
    map64_done(&parts->intake.deletes);
    transform_free(parts->intake.transform);
    transform_free(parts->republish.transform);
    buf_done(&parts->last_msg_id);
    for (unsigned i = 0; i < DROP_AGES; i++)
        mem_free(parts->drops[i].at);
    mem_free(parts->objects);
    mem_free(parts->ack_prefix);
    stream_subscriptions_done(stream);
    mem_free(parts);
}
