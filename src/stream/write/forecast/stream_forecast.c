#include "stream/write/forecast/stream_forecast.h"

#include "base/arith.h"
#include "journal/store_memory.h"
#include "store/index_file/index_stack_write.h"
#include "stream/index/msg_base.h"
#include "stream/write/expiry/marker_store.h"
#include "stream/write/stream_parts.h"

enum {
    /* About what each takes in a checkpoint, without its subject. */
    MESSAGE_BYTES = 12,
    MARKER_BYTES = 112,
    MARKER_RUN_BYTES = 16,
    EDIT_BYTES = 8, /* or a move */
    CONSUMER_BYTES = 200,
    PENDING_BYTES = 8,
    /* An id takes so much less there than on the heap. */
    ID_SAVED_BYTES = 10,
    /* A count looks at so many consumers on average. */
    CONSUMERS_PER_COUNT = 8,
};

/* The texts of so many subjects. Those that were not seen are taken to have the usual length. */
static uint64_t text_bytes(const SubjectLengths *seen, uint64_t count, uint64_t usual) {
    if (count < seen->count)
        return count * (seen->bytes / seen->count + 1);
    return seen->bytes + (count - seen->count) * usual;
}

/* Keys that will expire, and leave a marker that checkpoints hold however short the room is.
 * Further markers are then derived, and take the place of their keys in the index files. */
static uint64_t count_markers_to_come(const Stream *stream) {
    const uint64_t keys = stream->state.num_subjects;

    if (!stream_has_markers(stream) || stream_never_expires(stream))
        return 0;
    const uint64_t expiring =
        stream->config->max_age_ns > 0 ? keys : least(keys, stream->parts->expiry.ttl_live);
    const uint64_t saved = journal_markers_per_entry(stream->js->journal);
    return minus_or_zero(least(expiring, saved), stream->parts->heap_count);
}

/* What each checkpoint repeats, whether or not the stream gets an index file. */
static uint64_t repeated_bytes(const Stream *stream, const MsgBase *base) {
    const DupWindow *ids = &stream->parts->duplicates;
    uint64_t bytes = stream->parts->forecast.consumer_bytes +
                     marker_runs_count(stream) * MARKER_RUN_BYTES +
                     minus_or_zero(ids->end - ids->begin, ids->len * ID_SAVED_BYTES);

    if (base)
        bytes += base->stack->layout_bytes.len +
                 (base->edits.len + base->moved.len + base->frozen.len) * EDIT_BYTES;
    return bytes;
}

Forecast stream_forecast(const Stream *stream) {
    const StreamParts *parts = stream->parts;
    const SubjectIndex *subjects = &stream->subjects;
    const MsgBase *base = stream->index->base;

    if (stream->group.is_memory)
        return (Forecast){0};
    if (base && !base->stack)
        base = NULL;
    const IndexEstimate files =
        base ? index_stack_estimate(base->stack, base->removed) : (IndexEstimate){0};
    /* A file has no text for the prefix that its subjects share, which has a bucket's name. */
    const uint64_t usual = files.subject_bytes + stream_name(stream).len;
    const uint64_t messages =
        minus_or_zero(stream->index->live, base ? base->stack->message_count - base->removed : 0);
    const uint64_t names =
        subjects->entry_count + (subjects->below ? subjects->below->entry_count : 0);
    const uint64_t texts_and_dues = text_bytes(&parts->forecast.recent, names, usual) +
                                    least(messages, parts->expiry.ttl_live) * sizeof(IndexFileDue);
    const uint64_t to_come = count_markers_to_come(stream), markers = parts->heap_count + to_come;
    const uint64_t marker_bytes =
        markers ? MARKER_BYTES + text_bytes(&parts->forecast.all, markers, usual) / markers : 0;
    Forecast forecast = {.state = repeated_bytes(stream, base) + parts->heap_count * marker_bytes,
                         .markers = to_come * marker_bytes,
                         .stale = files.stale_bytes};

    const uint64_t file_bytes = (messages + names) * INDEX_ENTRY_BYTES + texts_and_dues;
    /* An index file ends with a whole page, and the checkpoint has the messages behind it. */
    const bool gets_file =
        messages >= journal_heap_changes_max(stream->js->journal, base != NULL) + MSG_PAGE_SLOTS;

    if (gets_file) {
        forecast.unsaved = file_bytes;
        forecast.state += (MESSAGE_BYTES + texts_and_dues / messages) * MSG_PAGE_SLOTS;
    } else {
        forecast.state += MESSAGE_BYTES * messages + texts_and_dues;
    }
    if (base || gets_file)
        forecast.merge = files.merge_bytes + file_bytes;
    return forecast;
}

static Forecast count(Forecaster *forecaster) {
    StreamParts *parts = CONTAINER_OF(forecaster, StreamParts, forecast.forecaster);
    StreamForecast *forecast = &parts->forecast;
    const ConsumerSet *consumers = parts->stream->consumers;

    if (forecast->consumers_due-- == 0) {
        forecast->consumers_due = consumer_set_count(consumers) / CONSUMERS_PER_COUNT;
        forecast->consumer_bytes = consumer_set_count(consumers) * CONSUMER_BYTES +
                                   consumer_set_count_pending_acks(consumers) * PENDING_BYTES;
    }
    return stream_forecast(parts->stream);
}

void stream_forecast_init(Stream *stream) {
    forecaster_init(&stream->parts->forecast.forecaster, stream->js->journal, count);
}

void stream_forecast_done(Stream *stream) {
    forecaster_done(&stream->parts->forecast.forecaster);
}

void stream_forecast_outdate(Stream *stream) {
    forecaster_outdate(&stream->parts->forecast.forecaster);
}

void stream_forecast_note_subject(Stream *stream, size_t len) {
    StreamForecast *forecast = &stream->parts->forecast;

    forecast->all.count++;
    forecast->all.bytes += len;
    forecast->recent.count++;
    forecast->recent.bytes += len;
}

/* The subjects that stay on the heap are probably like the recent ones. */
void stream_forecast_note_index_file(Stream *stream) {
    SubjectLengths *recent = &stream->parts->forecast.recent;
    const uint64_t count = least(recent->count, stream->subjects.entry_count);

    *recent = (SubjectLengths){count, text_bytes(recent, count, 0)};
    stream_forecast_outdate(stream);
}
