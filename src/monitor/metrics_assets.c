#include "monitor/metrics_assets.h"

#include <string.h>

#include "base/mem.h"
#include "base/sort.h"
#include "jetstream/call/group_view.h"
#include "jetstream/consumer/consumer_set.h"
#include "jetstream/lifecycle/stream.h"
#include "jetstream/source/source.h"
#include "monitor/metrics_text.h"
#include "proto/json.h"

enum { VALUES_MAX = 9 };

/* A stream, a consumer, a mirror or a source, copied on its worker. */
struct AssetSample {
    size_t account;
    char *stream;
    Slice leader;   /* empty: none is known */
    char *texts[3]; /* NULL: none. Which labels they are depends on the kind */
    double values[VALUES_MAX];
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
     "Entries of a stream that the store could not take, since the start", METRIC_COUNTER},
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

/* What the texts of a sample are called. */
static const char *const no_texts[3];
static const char *const consumer_texts[3] = {"consumer_name", "consumer_desc"};
static const char *const mirror_texts[3] = {"mirror_name", "mirror_api", "mirror_deliver"};
static const char *const source_texts[3] = {"source_name", "source_api", "source_deliver"};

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

static AssetSample sample_of(const Stream *stream) {
    return (AssetSample){.account = account_index(stream->account),
                         .stream = slice_to_text(stream_name(stream)),
                         .leader = leader_of(stream)};
}

static void add_stream(AssetSamples *samples, const Stream *stream) {
    const StreamState *state = &stream->state;
    const double values[VALUES_MAX] = {
        (double)state->messages,
        (double)state->bytes,
        (double)state->first_seq,
        (double)state->last_seq,
        (double)consumer_set_visible_count(stream->serving),
        (double)state->num_subjects,
        (double)stream->config->max_msgs,
        (double)stream->config->max_bytes,
        (double)stream->failed_writes,
    };
    AssetSample sample = sample_of(stream);
    memcpy(sample.values, values, sizeof values);
    vec_push(&samples->of_streams, sample);
}

static AssetSample sample_of_source(const Stream *stream, const SourceInfo *info) {
    AssetSample sample = sample_of(stream);
    const Slice texts[] = {info->name, info->api, info->deliver};
    for (size_t i = 0; i < 3; i++)
        sample.texts[i] = slice_to_text(texts[i]);
    sample.values[0] = (double)info->lag;
    return sample;
}

static void add_sources(AssetSamples *samples, Stream *stream) {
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
        vec_push(&samples->of_mirrors, sample_of_source(stream, &info.mirror));
    for (size_t i = 0; i < info.source_count; i++)
        vec_push(&samples->of_sources, sample_of_source(stream, &info.sources[i]));
    buf_done(&text);
}

static void add_consumers(AssetSamples *samples, Stream *stream) {
    AssetRange *range = &samples->consumers;
    size_t count = consumer_set_visible_count(stream->serving);
    Consumer **list;
    if (!range->is_wanted || range->left == 0)
        return;
    if (range->skip >= count) {
        range->skip -= count;
        return;
    }
    size_t n = consumer_set_page(stream->serving, range->skip, range->left, &list);
    range->skip = 0;
    range->left -= n;
    range->taken += n;
    for (size_t i = 0; i < n; i++) {
        ConsumerStats stats;
        consumer_stats(list[i], &stats);
        const double values[VALUES_MAX] = {
            (double)stats.delivered_dseq, (double)stats.delivered_sseq, (double)stats.floor_dseq,
            (double)stats.floor_sseq,     (double)stats.ack_pending,    (double)stats.redelivered,
            (double)stats.waiting,        (double)stats.pending,
        };
        AssetSample sample = sample_of(stream);
        sample.texts[0] = slice_to_text(consumer_name(list[i]));
        sample.texts[1] = slice_to_text(stats.description);
        memcpy(sample.values, values, sizeof values);
        vec_push(&samples->of_consumers, sample);
    }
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

/* Groups are numbered as streams are made. */
static int by_age(const void *a, const void *b) {
    const Stream *const *left = a, *const *right = b;
    uint32_t x = (*left)->group.id, y = (*right)->group.id;
    return x < y ? -1 : x > y;
}

void asset_samples_take(AssetSamples *samples, Worker *here) {
    VEC(Stream *) all = {0};
    void *value;
    uint64_t group;
    for (size_t at = 0; map64_next(&here->jetstream->streams, &at, &group, &value);) {
        Stream *stream = value;
        bool is_asked = samples->account.len == 0 ||
                        slice_equal(account_name(stream->account), samples->account);
        if (is_asked && !stream->is_hidden)
            vec_push(&all, stream);
    }
    sort_vec(&all, by_age);
    for (size_t i = 0; i < all.len; i++) {
        if (takes(&samples->streams)) {
            add_stream(samples, all.at[i]);
            add_sources(samples, all.at[i]);
        }
        add_consumers(samples, all.at[i]);
    }
    vec_done(&all);
}

/* --- the text --- */

static int by_name(const void *a, const void *b) {
    const AssetSample *left = a, *right = b;
    int order = left->account < right->account ? -1 : left->account > right->account;
    if (order == 0)
        order = strcmp(left->stream, right->stream);
    return order || left->texts[0] == NULL ? order : strcmp(left->texts[0], right->texts[0]);
}

typedef struct Kind {
    const Family *families;
    const char *const *texts;
} Kind;

static void write_labels(const Kind *kind, const MonitorFacts *facts, Bus *bus,
                         const AssetSample *sample, Buf *out) {
    Slice account = account_name(bus_account(bus, sample->account));
    metric_label(out, "account", account);
    metric_label(out, "account_name", account);
    metric_label(out, "account_id", account);
    metric_label(out, "stream_name", slice_of_text(sample->stream));
    Slice leads = slice_equal(sample->leader, facts->server_name) ? LIT("true") : LIT("false");
    metric_label(out, "stream_leader", sample->leader);
    metric_label(out, "is_stream_leader", leads);
    for (size_t i = 0; i < 3 && kind->texts[i]; i++)
        metric_label(out, kind->texts[i], slice_of_text(sample->texts[i]));
    if (kind->texts != consumer_texts)
        return;
    metric_label(out, "consumer_leader", sample->leader);
    metric_label(out, "is_consumer_leader", leads);
}

/* All samples of a family stand together. */
static void write_samples(Kind kind, AssetSample *at, size_t count, const MonitorFacts *facts,
                          Bus *bus, Slice common, Buf *out) {
    Buf labels = {0};
    if (count == 0)
        return;
    sort_array(at, count, by_name);
    for (size_t f = 0; kind.families[f].name; f++) {
        const Family *family = &kind.families[f];
        metric_family(out, family->name, family->type, family->help);
        for (size_t i = 0; i < count; i++) {
            buf_clear(&labels);
            buf_append(&labels, common);
            write_labels(&kind, facts, bus, &at[i], &labels);
            buf_printf(out, "%s{", family->name);
            buf_append(out, buf_slice(&labels));
            buf_printf(out, "} %.17g\n", at[i].values[f]);
        }
    }
    buf_done(&labels);
}

void asset_samples_write(AssetSamples *samples, const MonitorFacts *facts, Bus *bus, Slice labels,
                         Buf *out) {
    write_samples((Kind){stream_families, no_texts}, samples->of_streams.at,
                  samples->of_streams.len, facts, bus, labels, out);
    write_samples((Kind){mirror_families, mirror_texts}, samples->of_mirrors.at,
                  samples->of_mirrors.len, facts, bus, labels, out);
    write_samples((Kind){source_families, source_texts}, samples->of_sources.at,
                  samples->of_sources.len, facts, bus, labels, out);
    write_samples((Kind){consumer_families, consumer_texts}, samples->of_consumers.at,
                  samples->of_consumers.len, facts, bus, labels, out);
}

static void free_samples(AssetSample *at, size_t count) {
    for (size_t i = 0; i < count; i++) {
        mem_free(at[i].stream);
        for (size_t k = 0; k < 3; k++)
            mem_free(at[i].texts[k]);
    }
    mem_free(at);
}

void asset_samples_done(AssetSamples *samples) {
    free_samples(samples->of_streams.at, samples->of_streams.len);
    free_samples(samples->of_consumers.at, samples->of_consumers.len);
    free_samples(samples->of_mirrors.at, samples->of_mirrors.len);
    free_samples(samples->of_sources.at, samples->of_sources.len);
}
