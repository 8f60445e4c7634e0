/* Turns the items of an archive into the state, consumers and messages of the restored stream. */
#include <string.h>

#include "base/limits.h"
#include "base/log.h"
#include "base/mem.h"
#include "proto/headers.h"
#include "proto/timefmt.h"
#include "stream/archive/restore_private.h"
#include "stream/message/messages.h"
#include "stream/source/source.h"
#include "stream/write/lease_ops.h"
#include "stream/write/stream_propose.h"
#include "stream/write/stream_write.h"

typedef struct State {
    uint64_t first_seq, last_seq;
    bool has_last_time;
    int64_t last_time_ns;
    Slice dues, sources, jumps;
    bool is_rolled_back;
} State;

static const JsonField state_rows[] = {
    JSON_ROW(State, first_seq, "first_seq", JSON_UINT),
    JSON_ROW(State, last_seq, "last_seq", JSON_UINT),
    JSON_TIME_ROW(State, last_time_ns, has_last_time, JSON_NONE, "last_ts"),
    JSON_ROW(State, dues, "hw_expires", JSON_RAW),
    JSON_ROW(State, sources, "hw_sources", JSON_RAW),
    JSON_ROW(State, jumps, "hw_jumps", JSON_RAW),
    JSON_ROW(State, is_rolled_back, "hw_rolled_back", JSON_BOOL),
};
static const JsonSchema state_schema = JSON_SCHEMA("StreamState", state_rows);

typedef struct Created {
    bool has_time;
    int64_t time_ns;
    Slice name;
} Created;

static const JsonField created_rows[] = {
    JSON_TIME_ROW(Created, time_ns, has_time, JSON_NONE, "Created"),
    JSON_ROW(Created, name, "name", JSON_STRING),
};
static const JsonSchema created_schema = JSON_SCHEMA("FileStreamInfo", created_rows);

static Arena *turn_of(const Restore *restore) {
    return restore->stream->group.home->turn;
}

/* 0 when it does not say. */
static int64_t created_of(const Restore *restore, Slice json) {
    Created created = {0};
    if (json_read(json, &created_schema, JSON_LOOSE, turn_of(restore), &created, NULL) != OK ||
        !created.has_time || created.time_ns == TIME_ZERO)
        return 0;
    return created.time_ns;
}

static void take_config(Restore *restore, Slice json) {
    Created created = {0};
    if (json_read(json, &created_schema, JSON_LOOSE, turn_of(restore), &created, NULL) == OK &&
        !slice_equal(created.name, stream_name(restore->stream)))
        restore_fail(restore, LIT("stream names do not match"));
    else
        restore->created_ns = created_of(restore, json);
}

static bool take_dues(Restore *restore, Slice dues) {
    Slice key, value;
    uint64_t seq, due_ns;
    if (dues.len && dues.ptr[0] != '{')
        return false;
    for (size_t at = 0; dues.len && json_next_member(dues, &at, &key, &value);) {
        if (slice_parse_u64(key, &seq) != OK || slice_parse_u64(value, &due_ns) != OK || !seq ||
            !due_ns || due_ns > INT64_MAX)
            return false;
        map64_put(&restore->dues, seq, (void *)(uintptr_t)due_ns);
    }
    return true;
}

static void take_state(Restore *restore, Slice json) {
    State state = {0};
    if (json_read(json, &state_schema, JSON_LOOSE, turn_of(restore), &state, NULL) != OK ||
        !take_dues(restore, state.dues) || !sources_note_archived(restore->stream, state.sources) ||
        !archived_jumps_parse(&restore->archived, state.jumps, turn_of(restore))) {
        restore_fail(restore, LIT("state of the archive is not understood"));
        return;
    }
    if (state.has_last_time)
        restore->state_last_ns = state.last_time_ns;
    restore->state_last_seq = state.last_seq;
    restore->archived.is_rolled_back = state.is_rolled_back;
    if (state.first_seq < UINT64_MAX) { /* an empty one begins at 1 at least */
        bool is_empty = state.first_seq > state.last_seq;
        restore->seq_last = state.first_seq ? state.first_seq - 1 : 0;
        stream_propose_skip(restore->stream, restore->seq_last,
                            is_empty ? restore->state_last_ns : TIME_ZERO);
    }
}

/* False: its time to live is over, and its sequence becomes a gap. While its marker would still be
 * there, a message is restored all the same: it expires when the stream starts, and leaves it. */
static bool find_end(const Restore *restore, const ArchiveItem *item, CopyEnd *out_end) {
    const StreamConfig *config = restore->stream->config;
    int64_t given_ns = (int64_t)(uintptr_t)map64_get(&restore->dues, item->seq);
    PubHeaders ask = {0};
    if (item->headers.len)
        pub_headers_parse(item->headers, &ask);
    int64_t due_ns = given_ns ? given_ns : stream_ttl_flags(&ask, item->time_ns, &(uint32_t){0});
    *out_end = (CopyEnd){given_ns, stream_copy_is_leased(restore->stream, &ask)};
    int64_t marker_ns =
        stream_has_markers(restore->stream) && !ask.is_purge_operation && !ask.is_marker
            ? config->subject_delete_marker_ttl_ns
            : 0;
    return !config->allow_msg_ttl || due_ns == INT64_MAX ||
           due_ns > jetstream_now_ns(restore->js) - marker_ns;
}

static void note_expired(Restore *restore, const ArchiveItem *item) {
    if (!stream_is_bucket(restore->stream) || restore->stream->config->max_msgs_per_subject == 1)
        return;
    vec_push(&restore->expired,
             ((ExpiredValue){item->seq, restore->expired_subjects.len, item->subject.len}));
    buf_append(&restore->expired_subjects, item->subject);
}

bool restore_drop_history(Restore *restore) {
    size_t at = restore->expired.len;
    for (unsigned looked = 0; at > 0 && looked < RESTORE_EXPIRED_PER_TURN; looked++) {
        ExpiredValue *value = &restore->expired.at[--at];
        Slice subject =
            slice_from(restore->expired_subjects.ptr + value->subject_at, value->subject_len);
        uint64_t last = stream_last_of(restore->stream, subject);
        if (last && last < value->seq) {
            value->seq = last;
            stream_propose_removed(restore->stream, last);
        } else {
            vec_remove_unordered(&restore->expired, at);
        }
    }
    return restore->expired.len == 0;
}

static void note_source(Restore *restore, Slice headers) {
    Slice source;
    if (restore->stream->config->source_count && headers.len &&
        header_get(headers, LIT("Nats-Stream-Source"), &source))
        sources_note_header(restore->stream, source);
}

/* A publish may have wildcards in its subject, but nothing that ends a field of the protocol. */
static bool may_be_published(Slice subject) {
    for (size_t i = 0; i < subject.len; i++) {
        char c = subject.ptr[i];
        if (c == ' ' || c == '\t' || c == '\r' || c == '\n')
            return false;
    }
    return subject.len > 0 && subject.len <= UINT16_MAX;
}

/* The server stores markers of any size. Earlier releases did so with what a schedule fires. */
static bool is_made_by_server(const ArchiveItem *item) {
    PubHeaders ask = {0};
    if (item->headers.len)
        pub_headers_parse(item->headers, &ask);
    return ask.is_marker || ask.scheduler.len;
}

/* An update may have lowered max_msg_size below stored messages. nats-server then refuses their
 * restore, but starts with them: so does a takeover. */
static bool is_too_large(const Restore *restore, const ArchiveItem *item) {
    int64_t max = restore->local ? -1 : restore->stream->config->max_msg_size;
    uint64_t size = item->headers.len + item->payload.len;
    return item->subject.len + size > STREAM_MESSAGE_BYTES_MAX ||
           item->headers.len > LIMIT_STORED_HEADER_BYTES ||
           (max >= 0 && size > (uint64_t)max && !is_made_by_server(item));
}

static void take_message(Restore *restore, const ArchiveItem *item) {
    const StreamConfig *config = restore->stream->config;
    if (item->seq <= restore->seq_last) /* a block still has what the stream had removed */
        return;
    if (item->seq < config->first_seq || item->seq == UINT64_MAX) {
        restore_fail(restore, item->seq == UINT64_MAX
                                  ? LIT("message sequence is too large")
                                  : LIT("message sequence is below first_seq of the config"));
        return;
    }
    if (!may_be_published(item->subject)) {
        restore_fail(restore, LIT("message with a bad subject"));
        return;
    }
    if (is_too_large(restore, item)) {
        restore_fail(restore, LIT("message size exceeds maximum allowed"));
        return;
    }
    CopyEnd end;
    if (!find_end(restore, item, &end)) {
        note_expired(restore, item);
        return;
    }
    const Record record = {
        .subject = item->subject, .headers = item->headers, .payload = item->payload};
    ApiError error = stream_check_server(restore->stream, &record);
    if (api_failed(error)) {
        restore->exceeds_account = error.code == JSAccountResourcesExceededErr;
        restore_fail(restore, error.text);
        return;
    }
    restore->seq_last = item->seq;
    note_source(restore, item->headers);
    StoredMsg msg = {.seq = item->seq,
                     .time_ns = item->time_ns,
                     .subject = item->subject,
                     .headers = item->headers,
                     .payload = item->payload};
    stream_propose_copy(restore->stream, &msg, end);
}

/* Only what can be: in order, delivered, not acknowledged. */
static size_t sane_pending(const ArchiveConsumer *from, RestoredPending *to) {
    size_t n = 0;
    for (size_t i = 0; i < from->pending_count; i++) {
        const ArchivePending *entry = &from->pending[i];
        if (entry->is_given_up || entry->sseq <= from->floor_sseq ||
            entry->sseq > from->delivered_sseq)
            continue;
        to[n++] = (RestoredPending){entry->sseq, entry->dseq,
                                    entry->deliveries < UINT32_MAX ? (uint32_t)entry->deliveries
                                                                   : UINT32_MAX,
                                    entry->time_ns};
    }
    return n;
}

static size_t list_given_up(const ArchiveConsumer *from, uint64_t *to) {
    size_t n = 0;
    for (size_t i = 0; i < from->pending_count; i++)
        if (from->pending[i].is_given_up && from->pending[i].sseq <= from->delivered_sseq)
            to[n++] = from->pending[i].sseq;
    return n;
}

/* nats-server saves a consumer later than its stream's messages, and a power loss may take the last
 * messages only. A consumer that stayed ahead would skip the messages that get those sequences. */
static ArchiveConsumer bound_to_stream(const Restore *restore, const ArchiveItem *item,
                                       const ConsumerConfig *config) {
    ArchiveConsumer state = item->consumer;
    uint64_t start = config->opt_start_seq, first = restore->stream->config->first_seq;
    uint64_t last =
        restore->seq_last > restore->state_last_seq ? restore->seq_last : restore->state_last_seq;
    if (start < first)
        start = first;
    if (start > last)
        last = start - 1;
    if (state.delivered_sseq <= last)
        return state;
    LOG_WARNING("restored consumer was ahead of its stream",
                "account=%.*s stream=%.*s consumer=%.*s delivered=%llu last_seq=%llu "
                "next=\"it continues from the end of the stream\"",
                SLICE_ARG(account_name(restore->stream->account)),
                SLICE_ARG(stream_name(restore->stream)), SLICE_ARG(item->name),
                (unsigned long long)state.delivered_sseq, (unsigned long long)last);
    state.delivered_sseq = last;
    if (state.floor_sseq > last)
        state.floor_sseq = last;
    return state;
}

static ApiError check_consumer(Restore *restore, ConsumerConfig *config, Slice name) {
    const Stream *stream = restore->stream;
    if (config->name.len == 0 && config->durable_name.len == 0)
        config->name = arena_copy(config->arena, name);
    if (config->durable_name.len == 0 && config->inactive_threshold_ns == 0)
        config->inactive_threshold_ns = CONSUMER_EPHEMERAL_THRESHOLD_NS; /* nats-server's files */
    bool has_to_match = stream->config->retention != RETENTION_LIMITS;
    if (config->num_replicas > stream->config->num_replicas ||
        (has_to_match && config->num_replicas < stream->config->num_replicas))
        config->num_replicas = 0; /* the stream is restored with another number: it follows */
    ConfigLimits limits = stream->js->options->limits;
    limits.is_clustered = jetstream_is_clustered(stream->js);
    ApiError error = consumer_name_check(name, turn_of(restore));
    if (!api_failed(error))
        error =
            consumer_config_check(config, stream->config, NULL, &limits, false, turn_of(restore));
    return error;
}

/* An update may have given the stream the deliver subject of a consumer. nats-server then refuses a
 * restore, but starts without that consumer: so does a takeover. */
static void refuse_consumer(Restore *restore, Slice name, ApiError error) {
    if (restore->local && error.code == JSConsumerDeliverCycleErr) {
        LOG_WARNING("consumer is not taken over", "account=%.*s stream=%.*s consumer=%.*s why=%.*s",
                    SLICE_ARG(account_name(restore->account)),
                    SLICE_ARG(stream_name(restore->stream)), SLICE_ARG(name),
                    SLICE_ARG(error.text));
        return;
    }
    Buf why = {0};
    buf_append_lit(&why, "failed to add consumer ");
    json_write_string(&why, name);
    buf_printf(&why, ": %.*s (%u)", SLICE_ARG(error.text), (unsigned)error.code);
    restore_fail(restore, buf_slice(&why));
    buf_done(&why);
}

/* False: the restore has failed. */
static bool take_name(Restore *restore, Slice name) {
    if (map_get(&restore->names, name)) {
        Buf why = {0};
        buf_append_lit(&why, "archive has two consumers named ");
        json_write_string(&why, name);
        restore_fail(restore, buf_slice(&why));
        buf_done(&why);
        return false;
    }
    char *kept = slice_to_text(name);
    map_put(&restore->names, slice_from(kept, name.len), kept);
    return true;
}

static void take_consumer(Restore *restore, const ArchiveItem *item) {
    ConsumerConfig *config;
    if (!take_name(restore, item->name))
        return;
    if (item->json.len == 0 || consumer_config_parse_stored(item->json, &config) != OK ||
        item->consumer.delivered_sseq == UINT64_MAX) {
        restore_fail(restore, LIT("consumer of the archive is not understood"));
        return;
    }
    ApiError error = check_consumer(restore, config, item->name);
    if (api_failed(error)) {
        refuse_consumer(restore, item->name, error);
        consumer_config_free(config);
        return;
    }
    const ArchiveConsumer state = bound_to_stream(restore, item, config);
    RestoredPending *pending = mem_alloc((state.pending_count + 1) * sizeof *pending);
    uint64_t *given_up = mem_alloc((state.pending_count + 1) * sizeof *given_up);
    int64_t created_ns = created_of(restore, item->json), now_ns = jetstream_now_ns(restore->js);
    RestoredConsumer consumer = {
        .name = item->name,
        .config = config,
        .created_ns = created_ns ? created_ns : now_ns,
        .now_ns = now_ns,
        .delivered_dseq = state.delivered_dseq,
        .delivered_sseq = state.delivered_sseq,
        .floor_dseq = state.floor_dseq,
        .floor_sseq = state.floor_sseq,
        .pending = pending,
        .pending_count = sane_pending(&state, pending),
        .given_up = given_up,
        .given_up_count = config->max_deliver > 0 ? list_given_up(&state, given_up) : 0,
    };
    buf_clear(&restore->consumer);
    consumer_restore_write(&restore->consumer, &consumer);
    if (restore->consumer.len > STREAM_MESSAGE_BYTES_MAX)
        restore_fail(restore, LIT("consumer with too many pending messages"));
    else
        stream_propose_restored(restore->stream, buf_slice(&restore->consumer));
    mem_free(pending);
    mem_free(given_up);
    consumer_config_free(config);
}

/* The archive has ended: proposes the last sequence that its state names. */
static void take_end(Restore *restore) {
    restore->is_whole = true;
    sources_propose_noted(restore->stream);
    if (restore->state_last_seq > restore->seq_last && restore->state_last_seq < UINT64_MAX)
        stream_propose_skip(restore->stream, restore->state_last_seq, restore->state_last_ns);
    archived_jumps_propose(&restore->archived, restore->stream, restore->created_ns);
}

void restore_take(Restore *restore, const ArchiveItem *item) {
    switch (item->kind) {
    case ARCHIVE_STATE:
        take_state(restore, item->json);
        break;
    case ARCHIVE_CONFIG:
        take_config(restore, item->json);
        break;
    case ARCHIVE_CONSUMER:
        take_consumer(restore, item);
        break;
    case ARCHIVE_MESSAGE:
        take_message(restore, item);
        break;
    case ARCHIVE_REMOVED:
        if (item->seq <= restore->seq_last) {
            stream_propose_removed(restore->stream, item->seq);
        } else if (item->seq < UINT64_MAX) {
            restore->seq_last = item->seq;
            stream_propose_skip(restore->stream, item->seq, item->time_ns);
        }
        break;
    case ARCHIVE_SOURCE:
        sources_note_position(restore->stream, item->name, item->seq, item->subject);
        break;
    case ARCHIVE_END:
        take_end(restore);
        break;
    }
}
