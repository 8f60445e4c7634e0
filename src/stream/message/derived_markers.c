#include "stream/message/derived_markers.h"

#include <stdckdint.h>

#include "base/mem.h"
#include "proto/bucket.h"
#include "proto/timefmt.h"
#include "stream/index/packed.h"
#include "stream/message/messages_private.h"

/* A removed run stays in the list as an empty one, until half of all are empty. The last one is
 * never empty. */
typedef struct MarkerRuns {
    VEC(MarkerRun) all;
    size_t empty_count;
} MarkerRuns;

void marker_write_headers(const Stream *stream, int64_t ttl_ns, Buf *out) {
    buf_append_lit(out, "NATS/1.0\r\nNats-Marker-Reason: MaxAge\r\nNats-TTL: ");
    duration_write(out, ttl_ns);
    buf_append_lit(out, "\r\nNats-Rollup: sub\r\n");
    /* Clients that do not know markers know this header. */
    if (bucket_is_kv_stream(stream_name(stream)))
        buf_append_lit(out, KV_OPERATION ": " KV_PURGE "\r\n");
    buf_append_lit(out, "\r\n");
}

Shared *marker_derive(const Stream *stream, uint64_t seq, Slice subject) {
    const MarkerRun *run = marker_run_of(stream, seq);
    Buf headers = {0};

    if (!run)
        return NULL;
    marker_write_headers(stream, run->ttl_ns, &headers);
    Shared *marker = heap_msg_new(subject, buf_slice(&headers), (Slice){0});
    buf_done(&headers);
    return marker;
}

/* ---- runs ---- */

static bool is_empty(const MarkerRun *run) {
    return run->first == run->end;
}

/* The number of runs that begin at seq or before it. */
static size_t count_upto(const MarkerRuns *runs, uint64_t seq) {
    size_t low = 0, high = runs->all.len;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (runs->all.at[middle].first <= seq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static MarkerRun *find(const Stream *stream, uint64_t seq) {
    const MarkerRuns *runs = stream->messages->marker_runs;
    const size_t count = runs ? count_upto(runs, seq) : 0;
    return count && seq < runs->all.at[count - 1].end ? &runs->all.at[count - 1] : NULL;
}

static MarkerRun *last_run(const Stream *stream) {
    const MarkerRuns *runs = stream->messages->marker_runs;
    return runs ? &runs->all.at[runs->all.len - 1] : NULL;
}

static void push(Stream *stream, MarkerRun run) {
    if (!stream->messages->marker_runs)
        stream->messages->marker_runs = mem_zalloc(sizeof(MarkerRuns));
    vec_push(&stream->messages->marker_runs->all, run);
}

static void drop_empty(Stream *stream) {
    MarkerRuns *runs = stream->messages->marker_runs;

    for (; runs->all.len && is_empty(last_run(stream)); runs->all.len--)
        runs->empty_count--;
    if (runs->empty_count > runs->all.len / 2) {
        size_t kept = 0;
        for (size_t i = 0; i < runs->all.len; i++)
            if (!is_empty(&runs->all.at[i]))
                runs->all.at[kept++] = runs->all.at[i];
        runs->all.len = kept;
        runs->empty_count = 0;
    }
    if (runs->all.len)
        return;
    vec_done(&runs->all);
    mem_free(runs);
    stream->messages->marker_runs = NULL;
}

uint64_t marker_runs_count(const Stream *stream) {
    const MarkerRuns *runs = stream->messages->marker_runs;
    return runs ? runs->all.len - runs->empty_count : 0;
}

uint64_t marker_runs_end(const Stream *stream) {
    const MarkerRun *last = last_run(stream);
    return last ? last->end : 0;
}

bool marker_runs_add(Stream *stream, uint64_t seq, int64_t due_ns, int64_t ttl_ns) {
    MarkerRun *last = last_run(stream);

    ASSERT(seq >= marker_runs_end(stream));
    if (last && last->end == seq && last->due_ns == due_ns && last->ttl_ns == ttl_ns) {
        last->end++;
        return false;
    }
    push(stream, (MarkerRun){seq, seq + 1, due_ns, ttl_ns});
    return true;
}

const MarkerRun *marker_run_of(const Stream *stream, uint64_t seq) {
    return find(stream, seq);
}

const MarkerRun *marker_run_after(const Stream *stream, uint64_t seq) {
    const MarkerRuns *runs = stream->messages->marker_runs;

    for (size_t i = runs ? count_upto(runs, seq) : 0; runs && i < runs->all.len; i++)
        if (!is_empty(&runs->all.at[i]))
            return &runs->all.at[i];
    return NULL;
}

uint64_t marker_run_next(const Stream *stream, uint64_t seq) {
    const MarkerRun *run = find(stream, seq);
    const uint64_t next = run ? msg_index_next(stream->index, seq + 1) : 0;
    return next && next < run->end ? next : 0;
}

void marker_run_remove(Stream *stream, uint64_t seq) {
    MarkerRun *run = find(stream, seq);

    if (!run)
        return;
    run->end = run->first;
    stream->messages->marker_runs->empty_count++;
    drop_empty(stream);
}

void marker_runs_cut(Stream *stream, uint64_t seq) {
    for (MarkerRun *last; (last = last_run(stream)) && last->end > seq;)
        if (last->first < seq)
            last->end = seq;
        else
            marker_run_remove(stream, last->first);
}

/* ---- checkpoints ---- */

void marker_runs_save(const Stream *stream, Buf *out) {
    const MarkerRuns *runs = stream->messages->marker_runs;
    MarkerRun before = {0};

    packed_write_u64(out, marker_runs_count(stream));
    for (size_t i = 0; runs && i < runs->all.len; i++) {
        const MarkerRun *run = &runs->all.at[i];
        if (is_empty(run))
            continue;
        packed_write_u64(out, run->first - before.end);
        packed_write_u64(out, run->end - run->first);
        packed_write_i64(out, (int64_t)((uint64_t)run->due_ns - (uint64_t)before.due_ns));
        packed_write_i64(out, run->ttl_ns);
        before = *run;
    }
}

bool marker_runs_load(Stream *stream, Slice from) {
    MarkerRun run = {0};
    uint64_t count, gap, len;
    int64_t later_ns;

    if (!packed_read_u64(&from, &count) || marker_runs_end(stream))
        return false;
    for (; count; count--) {
        if (!packed_read_u64(&from, &gap) || !packed_read_u64(&from, &len) ||
            !packed_read_i64(&from, &later_ns) || !packed_read_i64(&from, &run.ttl_ns) ||
            ckd_add(&run.first, run.end, gap) || ckd_add(&run.end, run.first, len) || !run.first ||
            !len || run.end - 1 > stream->state.last_seq)
            return false;
        run.due_ns = (int64_t)((uint64_t)run.due_ns + (uint64_t)later_ns);
        push(stream, run);
    }
    return true;
}
