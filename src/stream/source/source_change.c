/* Brings a stream's sources to what its config says, in steps if they are very many.
 *
 * First each source of the config is taken from the former ones, or made. Then the former ones that
 * are left go. Until its step a source goes on by its old config. The stream applies no entry
 * meanwhile, so that is as if its messages had been in flight at the change. */
#include "base/mem.h"
#include "stream/source/source_origin.h"
#include "stream/write/stream_job.h"

enum { SOURCES_PER_STEP = 1024 };

struct SourceChange {
    Map64 former;         /* as Sources.by_key */
    StreamConfig *config; /* theirs; NULL: sources_release_config has not brought it yet */
    size_t former_at;     /* once the config has all its sources: those before it are gone */
    size_t started;
};

static size_t count_of(const StreamConfig *config) {
    return config->has_mirror + config->source_count;
}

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

static bool has_same_consumer(const SourceConfig *a, const SourceConfig *b) {
    return a->has_consumer == b->has_consumer && slice_equal(a->consumer_name, b->consumer_name) &&
           slice_equal(a->consumer_deliver, b->consumer_deliver);
}

static void index_by_key(Sources *sources, SourceOrigin *source) {
    SourceOrigin *first = map64_get(&sources->by_key, source->key);
    source->twin = NULL;
    if (first)
        first->last_twin->twin = source;
    else
        (void)map64_put(&sources->by_key, source->key, first = source);
    first->last_twin = source;
}

static void add_next(Sources *sources, Buf *label) {
    const StreamConfig *all = sources->stream->config;
    const bool is_mirror = all->has_mirror && sources->len == 0;
    const SourceConfig *config =
        is_mirror ? &all->mirror : &all->sources[sources->len - all->has_mirror];

    buf_clear(label);
    const size_t origin_len = source_write_label(config, label);
    SourceOrigin *source = take(&sources->change->former, source_key(buf_slice(label)), is_mirror);
    if (source && !has_same_consumer(source->config, config))
        source_origin_stop(source); /* a consumer that it leaves behind would hold a work queue */
    if (source)
        source->config = config;
    else
        source = source_origin_new(sources, config, buf_slice(label), origin_len, is_mirror);
    sources->at[sources->len++] = source;
    index_by_key(sources, source);
    if (sources->is_started && source->state == SOURCE_STOPPED)
        source_origin_start(source, sources->change->started++);
}

/* True: none is left. */
static bool remove_former(SourceChange *change, size_t max, bool gives_up_consumers) {
    for (size_t removed = 0; removed < max;) {
        Map64Slot *slot = map64_next_slot(&change->former, &change->former_at);
        if (!slot)
            return true;
        for (SourceOrigin *source = slot->value, *twin; source; source = twin, removed++) {
            twin = source->twin;
            if (gives_up_consumers)
                source_origin_stop(source);
            source_origin_free(source);
        }
    }
    return false;
}

void source_change_free(Sources *sources) {
    SourceChange *change = sources->change;
    if (!change)
        return;
    (void)remove_former(change, SIZE_MAX, false);
    map64_done(&change->former);
    stream_config_free(change->config);
    mem_free(change);
    sources->change = NULL;
}

/* True: the change is over. */
static bool step(Stream *stream) {
    Sources *sources = stream->sources;
    if (!sources || !sources->change)
        return true;
    Buf label = {0};
    size_t left = SOURCES_PER_STEP;
    for (; left && sources->len < sources->count; left--)
        add_next(sources, &label);
    buf_done(&label);
    if (!remove_former(sources->change, left, true))
        return false;
    source_change_free(sources);
    return true;
}

void sources_finish_change(Stream *stream) {
    while (!step(stream))
        continue;
}

SourceOrigin *source_change_find(const Sources *sources, uint64_t key) {
    const bool may_stay = sources->change && sources->len < sources->count;
    return may_stay ? map64_get(&sources->change->former, key) : NULL;
}

void sources_configure(Stream *stream) {
    Sources *sources = stream->sources;

    if (!sources && count_of(stream->config) == 0)
        return;
    if (!sources) {
        sources = stream->sources = mem_zalloc(sizeof *sources);
        sources->stream = stream;
        sources->is_started = stream->is_started;
    }
    ASSERT(!sources->change);
    sources->change = mem_alloc(sizeof *sources->change);
    *sources->change = (SourceChange){.former = sources->by_key};
    sources->by_key = (Map64){0};
    sources->len = 0;
    sources->count = count_of(stream->config);
    mem_free(sources->at);
    sources->at = mem_alloc((sources->count + 1) * sizeof(SourceOrigin *));
    if (!step(stream))
        stream_job_add_steps(stream, step);
}

void sources_release_config(Stream *stream, StreamConfig *old) {
    if (stream->sources && stream->sources->change)
        stream->sources->change->config = old;
    else
        stream_config_free(old);
}
