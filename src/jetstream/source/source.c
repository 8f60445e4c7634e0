#include "jetstream/source/source.h"

#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/source/source_origin.h"
#include "proto/json.h"

static SourceOrigin *take(Map64 *by_key, uint64_t key, bool is_mirror) {
    SourceOrigin *source = map64_get(by_key, key);
    if (!source || source->is_mirror != is_mirror)
        return NULL;
    if (source->twin)
        (void)map64_put(by_key, key, source->twin);
    else
        (void)map64_remove(by_key, key);
    return source;
}

static void give_up_all(Map64 *by_key) {
    uint64_t key;
    void *first;
    for (size_t at = 0; map64_next(by_key, &at, &key, &first);)
        for (SourceOrigin *source = first, *twin; source; source = twin) {
            twin = source->twin;
            source_origin_stop(source);
            source_origin_free(source);
        }
    map64_done(by_key);
}

static bool has_same_consumer(const SourceConfig *a, const SourceConfig *b) {
    return a->has_consumer == b->has_consumer && slice_equal(a->consumer_name, b->consumer_name) &&
           slice_equal(a->consumer_deliver, b->consumer_deliver);
}

static void put(Sources *sources, Map64 *old, const SourceConfig *config, bool is_mirror,
                Buf *label) {
    buf_clear(label);
    const size_t origin_len = source_write_label(config, label);
    SourceOrigin *source = take(old, source_key(buf_slice(label)), is_mirror);
    if (source && !has_same_consumer(source->config, config))
        source_origin_stop(source); /* a consumer that it leaves behind would hold a work queue */
    if (source)
        source->config = config;
    else
        source = source_origin_new(sources, config, buf_slice(label), origin_len, is_mirror);
    sources->at[sources->len++] = source;
}

void sources_configure(Stream *stream) {
    const StreamConfig *config = stream->config;
    Sources *sources = stream->sources;

    if (!sources && !config->has_mirror && !config->source_count)
        return;
    if (!sources) {
        sources = stream->sources = mem_zalloc(sizeof *sources);
        sources->stream = stream;
        sources->is_started = stream->is_started;
    }
    Buf label = {0};
    Map64 old = sources->by_key;
    sources->by_key = (Map64){0};
    mem_free(sources->at);
    sources->at = mem_zalloc((config->source_count + 1) * sizeof(SourceOrigin *));
    sources->len = 0;
    if (config->has_mirror)
        put(sources, &old, &config->mirror, true, &label);
    for (size_t i = 0; i < config->source_count; i++)
        put(sources, &old, &config->sources[i], false, &label);
    buf_done(&label);
    for (size_t i = sources->len; i-- > 0;)
        sources->at[i]->twin = map64_put(&sources->by_key, sources->at[i]->key, sources->at[i]);
    give_up_all(&old);
    for (size_t i = 0, started = 0; sources->is_started && i < sources->len; i++)
        if (sources->at[i]->state == SOURCE_STOPPED)
            source_origin_start(sources->at[i], started++);
}

void sources_start(Stream *stream) {
    Sources *sources = stream->sources;
    if (!sources)
        return;
    sources->is_started = true;
    for (size_t i = 0; i < sources->len; i++)
        source_origin_start(sources->at[i], i);
}

void sources_stop(Stream *stream) {
    Sources *sources = stream->sources;
    if (!sources)
        return;
    sources->is_started = false;
    for (size_t i = 0; i < sources->len; i++)
        source_origin_stop(sources->at[i]);
}

void sources_hand_over(Stream *stream) {
    for (size_t i = 0; stream->sources && i < stream->sources->len; i++)
        buf_clear(&stream->sources->at[i]->consumer);
    sources_stop(stream);
}

void sources_free(Sources *sources) {
    if (!sources)
        return;
    for (size_t i = 0; i < sources->len; i++)
        source_origin_free(sources->at[i]);
    mem_free(sources->at);
    map64_done(&sources->by_key);
    source_positions_done(&sources->positions);
    buf_done(&sources->subject);
    buf_done(&sources->headers);
    buf_done(&sources->payload);
    mem_free(sources);
}

static Sources *need_copies(Stream *stream) {
    if (!stream->sources) {
        stream->sources = mem_zalloc(sizeof *stream->sources);
        stream->sources->stream = stream;
    }
    return stream->sources;
}

void sources_save(Stream *stream, Buf *out) {
    if (stream->sources)
        source_positions_save(&stream->sources->positions, out);
}

Status sources_load(Stream *stream, Slice bytes) {
    return source_positions_load(&need_copies(stream)->positions, bytes);
}

/* Info */

static void write_external(const SourceConfig *config, Buf *out) {
    buf_append_lit(out, ",\"external\":{\"api\":");
    json_write_string(out, config->external_api);
    buf_append_lit(out, ",\"deliver\":");
    json_write_string(out, config->external_deliver);
    buf_append_char(out, '}');
}

static void write_transforms(const SourceConfig *config, Buf *out) {
    buf_append_lit(out, ",\"subject_transforms\":[");
    for (size_t i = 0; i < config->transform_count; i++) {
        buf_append(out, i ? LIT(",{\"src\":") : LIT("{\"src\":"));
        json_write_string(out, config->transforms[i].src);
        buf_append_lit(out, ",\"dest\":");
        json_write_string(out, config->transforms[i].dest);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

static void write_error(const SourceOrigin *source, Buf *out) {
    buf_printf(out, ",\"error\":{\"code\":%u,\"err_code\":%u,\"description\":", source->error_http,
               source->error_code);
    json_write_string(out, buf_slice(&source->error));
    buf_append_char(out, '}');
}

static void write_source(const SourceOrigin *source, Buf *out) {
    const SourceConfig *config = source->config;
    uint64_t position = source->is_mirror ? 0 : source_position(source);
    buf_append_lit(out, "{\"name\":");
    json_write_string(out, config->name);
    if (config->has_external)
        write_external(config, out);
    buf_append_lit(out, ",\"lag\":");
    buf_append_u64(out, source->lag);
    if (position)
        buf_printf(out, ",\"seq\":%llu", (unsigned long long)position);
    buf_append_lit(out, ",\"active\":");
    if (source->heard_ns)
        buf_append_u64(out, clock_mono_ns() - source->heard_ns);
    else
        buf_append_lit(out, "-1");
    /* As nats-server: of a mirror, once it has been asked for. */
    if (config->filter_subject.len && (!source->is_mirror || source->tried_ns)) {
        buf_append_lit(out, ",\"filter_subject\":");
        json_write_string(out, config->filter_subject);
    }
    if (config->transform_count)
        write_transforms(config, out);
    if (source->error.len)
        write_error(source, out);
    buf_append_char(out, '}');
}

void sources_info_write(Buf *out, Stream *stream) {
    const Sources *sources = stream->sources;
    if (!sources || !sources->len)
        return;
    if (sources->at[0]->is_mirror) {
        buf_append_lit(out, ",\"mirror\":");
        write_source(sources->at[0], out);
        return;
    }
    buf_append_lit(out, ",\"sources\":[");
    for (size_t i = 0; i < sources->len; i++) {
        if (i)
            buf_append_char(out, ',');
        write_source(sources->at[i], out);
    }
    buf_append_char(out, ']');
}
