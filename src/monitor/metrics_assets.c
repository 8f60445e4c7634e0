#include "monitor/metrics_assets.h"

#include <string.h>

#include "base/mem.h"
#include "base/sort.h"
#include "monitor/metrics_text.h"
#include "proto/json.h"
#include "stream/call/group_view.h"
#include "stream/consumer/consumer_progress.h"
#include "stream/consumer/hosting.h"
#include "stream/lifecycle/read_replica_view.h"
#include "stream/source/source.h"

enum { VALUES_MAX = 11 };
enum { OF_STREAM, OF_MIRROR, OF_SOURCE, OF_CONSUMER, KINDS };

/* A stream, a mirror, a source or a consumer, copied on its worker. */
typedef struct Sample {
    char *labels; /* beside those of its stream */
    double values[VALUES_MAX];
} Sample;

struct StreamSamples {
    size_t account;
    char *name;
    Buf labels;
    VEC(Sample) of[KINDS]; /* each in the order of names */
};

/* A family of samples: which of the values. Some names end as those of parts of histograms do; that
 * is fine for what has no type. */
typedef struct Family {
    const char *name, *help;
    MetricType type;
} Family;

static const Family stream_families[] = {
    {"jetstream_stream_total_messages", "Total number of messages from a stream", METRIC_GAUGE},
    {"jetstream_stream_total_bytes", "Total stored bytes from a stream", METRIC_GAUGE},
    {"jetstream_stream_first_seq", "First sequence from a stream", METRIC_GAUGE},
    {"jetstream_stream_last_seq", "Last sequence from a stream", METRIC_GAUGE},
    {"jetstream_stream_consumer_count", "Total number of consumers from a stream", METRIC_UNTYPED},
    {"jetstream_stream_subject_count", "Total number of subjects in a stream", METRIC_UNTYPED},
    {"jetstream_stream_limit_messages", "Limit of messages of a stream, -1 when there is none",
     METRIC_GAUGE},
    {"jetstream_stream_limit_bytes", "Limit of bytes of a stream, -1 when there is none",
     METRIC_GAUGE},
    {"holdwater_stream_failed_writes_total",
     "Writes that a stream, its account or the store could not take", METRIC_COUNTER},
    {"holdwater_stream_fill_ratio",
     "Share of max_bytes or max_msgs in use, if the stream refuses writes there; else 0",
     METRIC_GAUGE},
    {"holdwater_stream_replication_lag_entries",
     "Committed entries that this replica lacks; on the leader, those that the slowest voter lacks",
     METRIC_GAUGE},
    {0},
};
static const Family consumer_families[] = {
    {"jetstream_consumer_delivered_consumer_seq", "Latest sequence number of a stream consumer",
     METRIC_GAUGE},
    {"jetstream_consumer_delivered_stream_seq", "Latest sequence number of a stream", METRIC_GAUGE},
    {"jetstream_consumer_ack_floor_consumer_seq", "Ack floor of a consumer, its own sequence",
     METRIC_GAUGE},
    {"jetstream_consumer_ack_floor_stream_seq", "Ack floor of a consumer, sequence of the stream",
     METRIC_GAUGE},
    {"jetstream_consumer_num_ack_pending", "Number of pending acks from a consumer", METRIC_GAUGE},
    {"jetstream_consumer_num_redelivered", "Number of redelivered messages from a consumer",
     METRIC_GAUGE},
    {"jetstream_consumer_num_waiting", "Number of waiting fetch requests of a pull consumer",
     METRIC_GAUGE},
    {"jetstream_consumer_num_pending", "Number of pending messages from a consumer", METRIC_GAUGE},
    {"holdwater_consumer_stuck_seconds",
     "How long a consumer that is stuck has made no progress; else 0", METRIC_GAUGE},
    {0},
};
static const Family mirror_families[] = {
    {"jetstream_stream_mirror_lag", "Number of messages a stream mirror is behind", METRIC_GAUGE},
    {0},
};
static const Family source_families[] = {
    {"jetstream_stream_source_lag", "Number of messages a stream source is behind", METRIC_GAUGE},
    {0},
};

static const Family *const families_of[KINDS] = {stream_families, mirror_families, source_families,
                                                 consumer_families};

/* What a stream's info says of its mirror and sources. */
typedef struct SourceInfo {
    Slice name, api, deliver;
    uint64_t lag;
} SourceInfo;

typedef struct SourcesInfo {
    SourceInfo mirror, *sources;
    size_t source_count;
    bool has_mirror;
} SourcesInfo;

static const JsonField external_fields[] = {
    JSON_ROW(SourceInfo, api, "api", JSON_STRING),
    JSON_ROW(SourceInfo, deliver, "deliver", JSON_STRING),
};
static const JsonSchema external_schema = JSON_SCHEMA("ExternalStream", external_fields);
static const JsonField source_fields[] = {
    JSON_ROW(SourceInfo, name, "name", JSON_STRING),
    JSON_ROW(SourceInfo, lag, "lag", JSON_UINT),
    JSON_OBJECT_ROW("external", &external_schema, JSON_NONE),
};
static const JsonSchema source_schema = JSON_SCHEMA("StreamSourceInfo", source_fields);
static const JsonField sources_fields[] = {
    JSON_STRUCT_ROW(SourcesInfo, mirror, has_mirror, "mirror", &source_schema),
    JSON_STRUCTS_ROW(SourcesInfo, sources, source_count, SourceInfo, "sources", &source_schema,
                     "[]*server.StreamSourceInfo"),
};
static const JsonSchema sources_schema = JSON_SCHEMA("StreamInfo", sources_fields);

/* --- on each worker --- */

static Slice leader_of(const Stream *stream) {
    uint64_t leader = journal_leader(&stream->group);
    if (!journal_replica(&stream->group))
        return stream->js->options->server_name;
    return leader ? replica_server_name(stream->js, leader) : (Slice){0};
}

static void add_leader_labels(Buf *labels, const Stream *stream, const char *leader_label,
                              const char *is_leader_label) {
    Slice leader = leader_of(stream);
    metric_label(labels, leader_label, leader);
    metric_label(labels, is_leader_label,
                 slice_equal(leader, stream->js->options->server_name) ? LIT("true")
                                                                       : LIT("false"));
}

static StreamSamples *need_current(AssetSamples *samples, const Stream *stream) {
    if (samples->current)
        return samples->current;
    StreamSamples *of = samples->current = mem_zalloc(sizeof *of);
    Slice account = account_name(stream->account);
    of->account = account_index(stream->account);
    of->name = slice_to_text(stream_name(stream));
    metric_label(&of->labels, "account", account);
    metric_label(&of->labels, "account_name", account);
    metric_label(&of->labels, "account_id", account);
    metric_label(&of->labels, "stream_name", stream_name(stream));
    add_leader_labels(&of->labels, stream, "stream_leader", "is_stream_leader");
    vec_push(&samples->of_streams, of);
    return of;
}

static double share_of(uint64_t used, int64_t limit) {
    return limit > 0 ? (double)used / (double)limit : 0;
}

/* A stream that discards old messages is meant to be at its limit. */
static double fill_ratio(const Stream *stream) {
    if (stream->config->discard != DISCARD_NEW || stream->config->sealed)
        return 0;
    const double of_bytes = share_of(stream->state.bytes, stream->config->max_bytes);
    const double of_messages = share_of(stream->state.messages, stream->config->max_msgs);
    return of_bytes > of_messages ? of_bytes : of_messages;
}

static double replication_lag(const Stream *stream) {
    GroupView view;

    if (!stream_view_voters(stream, &view))
        return 0;
    uint64_t lag = view.status.lag;
    for (size_t i = 0; stream->is_started && i < view.count; i++)
        lag = view.peers[i].lag > lag ? view.peers[i].lag : lag;
    return (double)lag;
}

static void add_stream(StreamSamples *of, const Stream *stream) {
    const StreamState *state = &stream->state;
    const Sample sample = {.values = {
                               (double)state->messages,
                               (double)state->bytes,
                               (double)state->first_seq,
                               (double)state->last_seq,
                               (double)consumer_set_visible_count(stream->serving),
                               (double)state->num_subjects,
                               (double)stream->config->max_msgs,
                               (double)stream->config->max_bytes,
                               (double)stream->failed_writes,
                               fill_ratio(stream),
                               replication_lag(stream),
                           }};
    vec_push(&of->of[OF_STREAM], sample);
}

static void add_source(StreamSamples *of, size_t kind, const SourceInfo *info) {
    const bool is_mirror = kind == OF_MIRROR;
    Buf labels = {0};
    metric_label(&labels, is_mirror ? "mirror_name" : "source_name", info->name);
    metric_label(&labels, is_mirror ? "mirror_api" : "source_api", info->api);
    metric_label(&labels, is_mirror ? "mirror_deliver" : "source_deliver", info->deliver);
    const Sample sample = {slice_to_text(buf_slice(&labels)), {(double)info->lag}};
    vec_push(&of->of[kind], sample);
    buf_done(&labels);
}

static int by_labels(const void *a, const void *b) {
    return strcmp(((const Sample *)a)->labels, ((const Sample *)b)->labels);
}

/* Sources that differ only in their filters have equal labels: one series has the sum of their
 * lags. */
static void merge_equal_sources(StreamSamples *of) {
    Sample *at = of->of[OF_SOURCE].at;
    size_t kept = 0;
    sort_vec(&of->of[OF_SOURCE], by_labels);
    for (size_t i = 0; i < of->of[OF_SOURCE].len; i++) {
        if (kept == 0 || by_labels(&at[kept - 1], &at[i]) != 0) {
            at[kept++] = at[i];
            continue;
        }
        at[kept - 1].values[0] += at[i].values[0];
        mem_free(at[i].labels);
    }
    of->of[OF_SOURCE].len = kept;
}

static void add_sources(StreamSamples *of, Stream *stream) {
    SourcesInfo info = {0};
    Buf text = {0};
    if (!stream->config->has_mirror && stream->config->source_count == 0)
        return;
    buf_append_lit(&text, "{\"copies\":true");
    sources_info_write(&text, stream);
    buf_append_char(&text, '}');
    Status status = json_read(buf_slice(&text), &sources_schema, JSON_LOOSE, stream->js->home->turn,
                              &info, NULL);
    ASSERT(status == OK);
    if (info.has_mirror)
        add_source(of, OF_MIRROR, &info.mirror);
    for (size_t i = 0; i < info.source_count; i++)
        add_source(of, OF_SOURCE, &info.sources[i]);
    merge_equal_sources(of);
    buf_done(&text);
}

static double stuck_seconds(Consumer *consumer) {
    ConsumerProgress progress;

    return consumer_progress(consumer, &progress) && progress.is_stuck
               ? (double)progress.waited_ns / 1e9
               : 0;
}

static void add_consumer(StreamSamples *of, const Stream *stream, Consumer *consumer) {
    ConsumerStats stats;
    Slice host;
    Buf labels = {0};
    consumer_stats(consumer, &stats);
    metric_label(&labels, "consumer_name", consumer_name(consumer));
    metric_label(&labels, "consumer_desc", stats.description);
    if (hosting_host_of(consumer, &host)) { /* its only series, which dashboards must not hide */
        metric_label(&labels, "consumer_leader", host);
        metric_label(&labels, "is_consumer_leader", LIT("true"));
    } else {
        add_leader_labels(&labels, stream, "consumer_leader", "is_consumer_leader");
    }
    const Sample sample = {slice_to_text(buf_slice(&labels)),
                           {(double)stats.delivered_dseq, (double)stats.delivered_sseq,
                            (double)stats.floor_dseq, (double)stats.floor_sseq,
                            (double)stats.ack_pending, (double)stats.redelivered,
                            (double)stats.waiting, (double)stats.pending, stuck_seconds(consumer)}};
    vec_push(&of->of[OF_CONSUMER], sample);
    buf_done(&labels);
}

/* Takes up to max of those that follow the last one; how many, or max when the step has to end. */
static size_t add_consumers(AssetSamples *samples, Stream *stream, size_t max) {
    AssetRange *range = &samples->consumers;
    Buf *last = &samples->last_consumer;
    size_t count = consumer_set_visible_count(stream->serving);
    Consumer **list;
    if (!range->is_wanted || range->left == 0)
        return 0;
    if (range->skip >= count) {
        range->skip -= count;
        return 0;
    }
    size_t from =
        last->len ? consumer_set_index_after(stream->serving, buf_slice(last)) : range->skip;
    size_t listed =
        consumer_set_page(stream->serving, from, range->left < max ? range->left : max, &list);
    size_t n = stream_walk_counted(&samples->walk, list, listed);
    StreamSamples *of = need_current(samples, stream);
    if (n > 0)
        range->skip = 0;
    range->left -= n;
    range->taken += n;
    for (size_t i = 0; i < n; i++) {
        add_consumer(of, stream, list[i]);
        buf_clear(last);
        buf_append(last, consumer_name(list[i]));
    }
    return n < listed ? max : n;
}

static bool takes(AssetRange *range) {
    if (!range->is_wanted || range->left == 0)
        return false;
    if (range->skip > 0) {
        range->skip--;
        return false;
    }
    range->left--;
    range->taken++;
    return true;
}

static bool wants_more(const AssetRange *range) {
    return range->is_wanted && range->left > 0;
}

void asset_samples_begin(AssetSamples *samples, const JetStream *js) {
    if (wants_more(&samples->streams) || wants_more(&samples->consumers))
        stream_walk_begin(&samples->walk, js);
}

bool asset_samples_take_some(AssetSamples *samples, const JetStream *js) {
    StreamWalk *walk = &samples->walk;
    for (size_t room = WALK_ITEMS_PER_STEP; room > 0 && !stream_walk_is_over(walk); room--) {
        Stream *stream = stream_walk_current(walk, js);
        if (stream && (samples->account.len == 0 ||
                       slice_equal(account_name(stream->account), samples->account))) {
            if (!samples->current && takes(&samples->streams)) {
                add_stream(need_current(samples, stream), stream);
                add_sources(samples->current, stream);
            }
            room -= add_consumers(samples, stream, room);
            if (room == 0)
                return false;
        }
        samples->current = NULL;
        buf_clear(&samples->last_consumer);
        stream_walk_advance(walk);
    }
    return stream_walk_is_over(walk);
}

/* --- the text --- */

static int by_name(const void *a, const void *b) {
    const StreamSamples *left = *(StreamSamples *const *)a, *right = *(StreamSamples *const *)b;
    if (left->account != right->account)
        return left->account < right->account ? -1 : 1;
    return strcmp(left->name, right->name);
}

void asset_samples_sort(AssetSamples *samples) {
    sort_vec(&samples->of_streams, by_name);
}

static void write_sample(const Family *family, Slice common, const StreamSamples *of,
                         const char *labels, double value, Buf *out) {
    buf_append(out, slice_of_text(family->name));
    buf_append_char(out, '{');
    buf_append(out, common);
    buf_append_char(out, ',');
    buf_append(out, buf_slice(&of->labels));
    if (labels) {
        buf_append_char(out, ',');
        buf_append(out, slice_of_text(labels));
    }
    buf_append_lit(out, "} ");
    if (value < 0x1p53 && value == (double)(int64_t)value) /* most are whole, and printf is slow */
        buf_append_i64(out, (int64_t)value);
    else
        buf_printf(out, "%.17g", value);
    buf_append_char(out, '\n');
}

/* All samples of a family stand together. The last family frees their labels, so that this goes in
 * steps too. False: out has reached end before the last sample. */
static bool write_family(AssetSamples *samples, Slice common, size_t end, Buf *out) {
    SampleCursor *at = &samples->cursor;
    const Family *family = &families_of[at->kind][at->family];
    for (; at->stream < samples->of_streams.len; at->stream++, at->sample = 0) {
        StreamSamples *of = samples->of_streams.at[at->stream];
        for (; at->sample < of->of[at->kind].len; at->sample++) {
            Sample *sample = &of->of[at->kind].at[at->sample];
            if (out->len >= end)
                return false;
            if (!at->has_head)
                metric_family(out, family->name, family->type, family->help);
            at->has_head = true;
            write_sample(family, common, of, sample->labels, sample->values[at->family], out);
            if (family[1].name == NULL)
                mem_free(sample->labels);
        }
    }
    return true;
}

bool asset_samples_write_some(AssetSamples *samples, Slice labels, Buf *out) {
    SampleCursor *at = &samples->cursor;
    const size_t end = out->len + ASSET_BYTES_PER_STEP;
    while (at->kind < KINDS && write_family(samples, labels, end, out)) {
        bool is_last = families_of[at->kind][at->family + 1].name == NULL;
        *at = (SampleCursor){.kind = at->kind + is_last, .family = is_last ? 0 : at->family + 1};
    }
    return at->kind == KINDS;
}

void asset_samples_done(AssetSamples *samples) {
    for (size_t i = 0; i < samples->of_streams.len; i++) {
        StreamSamples *of = samples->of_streams.at[i];
        for (size_t kind = 0; kind < KINDS; kind++)
            vec_done(&of->of[kind]);
        buf_done(&of->labels);
        mem_free(of->name);
        mem_free(of);
    }
    vec_done(&samples->of_streams);
    stream_walk_done(&samples->walk);
    buf_done(&samples->last_consumer);
}
