#include "stream/source/source.h"

#include "base/mem.h"
#include "io/chore.h"
#include "io/clock.h"
#include "proto/json.h"
#include "stream/source/source_origin.h"

enum { FREES_PER_STEP = 2048 };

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
    sources_finish_change(stream);
    for (size_t i = sources->len; i-- > 0;) /* the latest timers are the cheapest to cancel */
        source_origin_stop(sources->at[i]);
}

void sources_hand_over(Stream *stream) {
    sources_finish_change(stream);
    for (size_t i = 0; stream->sources && i < stream->sources->len; i++)
        buf_clear(&stream->sources->at[i]->consumer);
    sources_stop(stream);
}

/* Sources whose stream is gone. */
typedef struct Leftovers {
    Chore chore; /* first */
    SourceOrigin **at;
    size_t len;
} Leftovers;

static bool free_some(Chore *chore) {
    Leftovers *left = (Leftovers *)chore;
    for (size_t i = 0; i < FREES_PER_STEP && left->len; i++)
        source_origin_free(left->at[--left->len]);
    return left->len == 0;
}

static void free_rest(Chore *chore) {
    while (!free_some(chore))
        continue;
    mem_free(((Leftovers *)chore)->at);
    mem_free(chore);
}

static void free_origins(const Sources *sources) {
    JetStream *js = sources->stream->js;
    Leftovers *left = mem_alloc(sizeof *left);

    *left =
        (Leftovers){{.owner = js, .step = free_some, .end = free_rest}, sources->at, sources->len};
    if (sources->len <= FREES_PER_STEP) {
        free_rest(&left->chore);
        return;
    }
    for (size_t i = sources->len; i-- > 0;)
        source_origin_cancel(sources->at[i]);
    chore_begin(js->home, &left->chore);
}

void sources_free(Sources *sources) {
    if (!sources)
        return;
    source_change_free(sources);
    free_origins(sources);
    map64_done(&sources->by_key);
    source_positions_done(&sources->positions);
    buf_done(&sources->subject);
    buf_done(&sources->headers);
    buf_done(&sources->payload);
    buf_done(&sources->mirrored_name);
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

static void write_error(ApiError error, Buf *out) {
    buf_printf(out, ",\"error\":{\"code\":%u,\"err_code\":%u,\"description\":", error.http,
               error.code);
    json_write_string(out, error.text);
    buf_append_char(out, '}');
}

static void write_state(const SourceOrigin *source, const SourceConfig *config, uint64_t position,
                        Buf *out) {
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
    if (source_has_diverged(source))
        write_error(source_diverged_error(source), out);
    else if (source->refusal.len)
        write_error(source_refusal_error(source), out);
    else if (source->error.len)
        write_error((ApiError){.http = source->error_http,
                               .code = source->error_code,
                               .text = buf_slice(&source->error)},
                    out);
    buf_append_char(out, '}');
}

static void write_source(const SourceOrigin *source, Buf *out) {
    write_state(source, source->config, source->is_mirror ? 0 : source_position(source), out);
}

/* The steps of a change have not come to this source yet. */
static void write_coming(Sources *sources, const SourceConfig *config, Buf *out) {
    static const SourceOrigin fresh;

    buf_clear(&sources->subject);
    (void)source_write_label(config, &sources->subject);
    const uint64_t key = source_key(buf_slice(&sources->subject));
    const SourceOrigin *former = source_change_find(sources, key);
    const SourcePosition *position = source_positions_find(&sources->positions, key);
    write_state(former ? former : &fresh, config, position ? position->seq : 0, out);
}

bool sources_has_stopped_mirror(const Stream *stream) {
    return stream->sources && stream->sources->len && source_has_diverged(stream->sources->at[0]);
}

void sources_info_write(Buf *out, Stream *stream) {
    Sources *sources = stream->sources;
    if (!sources || !sources->len)
        return;
    if (sources->at[0]->is_mirror) {
        buf_append_lit(out, ",\"mirror\":");
        write_source(sources->at[0], out);
        return;
    }
    buf_append_lit(out, ",\"sources\":[");
    for (size_t i = 0; i < sources->count; i++) {
        if (i)
            buf_append_char(out, ',');
        if (i < sources->len)
            write_source(sources->at[i], out);
        else
            write_coming(sources, &stream->config->sources[i], out);
    }
    buf_append_char(out, ']');
}
