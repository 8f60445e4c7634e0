/* /streamz: the streams with their state, limits, the lag of mirrors and sources, and writes that
 * failed. */
#include <string.h>

#include "base/sort.h"
#include "base/vec.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "monitor/stream_walk.h"
#include "proto/json_members.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/source/source.h"

typedef struct StreamRow {
    char *key; /* account and name, for the order */
    char *json;
} StreamRow;

typedef struct Streamz {
    Gather gather;
    Page *page;
    const MonitorFacts *facts;
    Buf account, stream; /* as asked for; empty = all */
    int64_t offset, limit;
    uint64_t failed_writes;
    StreamWalk walk;
    VEC(StreamRow) rows;
} Streamz;

/* -1 = no limit, as in configs. */
static void write_limits(Buf *out, const StreamConfig *config) {
    buf_printf(out,
               ",\"limits\":{\"max_msgs\":%lld,\"max_bytes\":%lld,\"max_age\":%lld,"
               "\"max_msgs_per_subject\":%lld,\"max_msg_size\":%lld,\"max_consumers\":%lld}",
               (long long)config->max_msgs, (long long)config->max_bytes,
               (long long)config->max_age_ns, (long long)config->max_msgs_per_subject,
               (long long)config->max_msg_size, (long long)config->max_consumers);
}

static void write_stream(Buf *out, Stream *stream) {
    buf_append_char(out, '{');
    json_add_text(out, "account", account_name(stream->account));
    json_add_text(out, "name", stream_name(stream));
    json_add_time(out, "created", stream->created_ns);
    json_add_text(out, "storage", stream->group.is_memory ? LIT("memory") : LIT("file"));
    buf_append_lit(out, ",\"state\":");
    stream_state_write(out, stream, NULL);
    write_limits(out, stream->config);
    sources_info_write(out, stream);
    json_add_u64(out, "failed_writes", stream->failed_writes);
    buf_append_char(out, '}');
}

static void add_row(Streamz *all, Stream *stream) {
    Slice account = account_name(stream->account), name = stream_name(stream);
    if ((all->account.len && !slice_equal(account, buf_slice(&all->account))) ||
        (all->stream.len && !slice_equal(name, buf_slice(&all->stream))))
        return;
    Buf key = {0}, json = {0};
    buf_printf(&key, "%.*s %.*s", SLICE_ARG(account), SLICE_ARG(name));
    write_stream(&json, stream);
    all->failed_writes += stream->failed_writes;
    (void)buf_text(&key);
    (void)buf_text(&json);
    vec_push(&all->rows, ((StreamRow){key.ptr, json.ptr}));
}

static void visit(Gather *gather, Worker *here) {
    Streamz *all = CONTAINER_OF(gather, Streamz, gather);
    if (stream_walk_is_over(&all->walk) && here->jetstream)
        stream_walk_begin(&all->walk, here->jetstream);
    for (size_t i = 0; i < WALK_ITEMS_PER_STEP && !stream_walk_is_over(&all->walk); i++) {
        Stream *stream = stream_walk_current(&all->walk, here->jetstream);
        if (stream)
            add_row(all, stream);
        stream_walk_advance(&all->walk);
    }
    if (!stream_walk_is_over(&all->walk))
        gather_visit_again(gather);
}

static int by_key(const void *a, const void *b) {
    return strcmp(((const StreamRow *)a)->key, ((const StreamRow *)b)->key);
}

static void streamz_free(Streamz *all) {
    for (size_t i = 0; i < all->rows.len; i++) {
        mem_free(all->rows.at[i].key);
        mem_free(all->rows.at[i].json);
    }
    vec_done(&all->rows);
    stream_walk_done(&all->walk);
    buf_done(&all->account);
    buf_done(&all->stream);
    mem_free(all);
}

static void finish(Gather *gather) {
    Streamz *all = CONTAINER_OF(gather, Streamz, gather);
    Buf *out = &all->page->body;
    size_t total = all->rows.len;
    size_t from = (uint64_t)all->offset < total ? (size_t)all->offset : total;
    size_t to = (uint64_t)all->limit < total - from ? from + (size_t)all->limit : total;
    sort_array(all->rows.at, total, by_key);
    buf_append_char(out, '{');
    monitor_write_head(out, all->facts);
    json_add_u64(out, "failed_writes", all->failed_writes);
    buf_printf(out, ",\"total\":%zu,\"offset\":%lld,\"limit\":%lld,\"streams\":[", total,
               (long long)all->offset, (long long)all->limit);
    for (size_t i = from; i < to; i++) {
        buf_append(out, i > from ? LIT(",") : LIT(""));
        buf_append(out, slice_of_text(all->rows.at[i].json));
    }
    buf_append_lit(out, "]}");
    page_finish(all->page);
    streamz_free(all);
}

void streamz_page(Page *page, void *cookie) {
    Streamz *all = mem_zalloc(sizeof *all);
    Slice text;
    *all = (Streamz){
        .gather = {.visit = visit, .finish = finish}, .page = page, .facts = cookie, .limit = 1024};
    if (page_text(page, LIT("acc"), &text))
        buf_append(&all->account, text);
    if (page_text(page, LIT("stream"), &text))
        buf_append(&all->stream, text);
    if (!page_int(page, LIT("offset"), &all->offset) ||
        !page_int(page, LIT("limit"), &all->limit)) {
        streamz_free(all);
        return;
    }
    all->offset = all->offset < 0 ? 0 : all->offset;
    all->limit = all->limit <= 0 ? 1024 : all->limit;
    gather_start(&all->gather, page->home);
}
