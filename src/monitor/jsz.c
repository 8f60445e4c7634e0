/* /jsz: JetStream's usage, accounts, streams and consumers. */

#include "base/sort.h"
#include "base/vec.h"
#include "catalog/health/progress_text.h"
#include "catalog/meta/meta_view.h"
#include "journal/maintenance/erase.h"
#include "journal/maintenance/scrubber.h"
#include "journal/progress.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "monitor/stream_walk.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "store/log/blob_table.h"
#include "stream/consumer/consumer_set.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/source/source.h"

enum { JOINED_BYTES_PER_STEP = 512 * 1024 };

typedef struct StreamText {
    size_t account;
    char *name;
    VEC(Buf) earlier; /* what earlier steps wrote: one buffer would be copied whenever it grows */
    Buf json;
} StreamText;

/* The stream that is being written: its consumers may take many steps. */
typedef struct Draft {
    StreamText text;   /* name is NULL before it begins */
    Buf last_consumer; /* its name; empty before the first */
    Buf groups;        /* the members of consumer_raft_groups */
} Draft;

typedef struct Jsz {
    Gather gather;
    Page *page;
    const MonitorFacts *facts;
    bool accounts, streams, consumers, config, direct_consumers, raft, servers, leader_only,
        stream_leader_only, progress;
    MetaView meta;
    int64_t offset, limit;
    Buf only; /* acc */
    JetStreamUsage sum;
    JetStreamUsage *by_account;
    size_t account_count;
    VEC(StreamText) texts;
    size_t passed; /* of them, by the accounts that are written */
    ScrubStatus scrub;
    StreamWalk walk;
    Draft draft;
    VEC(Buf) pieces; /* of the page, in order; empty until the workers were visited */
    size_t joined;   /* of them */
} Jsz;

static bool shows_groups(const Jsz *all) {
    return all->raft && all->meta.is_clustered;
}

static void write_consumer(const Jsz *all, Buf *out, Consumer *consumer) {
    buf_append_char(out, '{');
    consumer_info_write(out, consumer, all->config ? SHOW_CONFIG : SHOW_NO_CONFIG);
    if (all->progress)
        progress_add_to_info(out, consumer);
    buf_append_char(out, '}');
}

/* Writes up to max of those that follow the last one; how many, or max when the step has to end.
 * Consumers are part of their stream's group. */
static size_t write_consumers(Jsz *all, Stream *stream, size_t max) {
    Draft *draft = &all->draft;
    Buf *out = &draft->text.json, *last = &draft->last_consumer;
    Consumer **list;
    size_t from = consumer_set_index_after(stream->serving, buf_slice(last));
    size_t listed = consumer_set_page(stream->serving, from, max, &list);
    size_t n = stream_walk_counted(&all->walk, list, listed);
    for (size_t i = 0; i < n; i++) {
        buf_append(out, last->len ? LIT(",") : LIT(",\"consumer_detail\":["));
        write_consumer(all, out, list[i]);
        buf_clear(last);
        buf_append(last, consumer_name(list[i]));
        if (!shows_groups(all))
            continue;
        buf_append(&draft->groups, draft->groups.len ? LIT(",{") : LIT("{"));
        json_add_text(&draft->groups, "name", consumer_name(list[i]));
        stream_add_group_name(&draft->groups, "raft_group", stream);
        buf_append_char(&draft->groups, '}');
    }
    return n < listed ? max : n;
}

static bool is_shown(const Jsz *all, const Stream *stream) {
    return stream->is_started || !all->stream_leader_only;
}

static void begin_stream(Jsz *all, Stream *stream) {
    all->draft.text = (StreamText){.account = account_index(stream->account),
                                   .name = slice_to_text(stream_name(stream))};
    Buf *out = &all->draft.text.json;
    buf_append_char(out, '{');
    json_add_text(out, "name", stream_name(stream));
    json_add_time(out, "created", stream->created_ns);
    json_add_name(out, "cluster");
    stream_cluster_write(out, stream);
    if (all->config) {
        buf_append_lit(out, ",\"config\":");
        stream_config_write(out, stream->config, false);
    }
    buf_append_lit(out, ",\"state\":");
    stream_state_write(out, stream, NULL);
}

/* Those of the mirrors and sources that copy the stream. */
static void write_direct_consumers(const Jsz *all, Buf *out, const Stream *stream) {
    Consumer **list;
    size_t count = consumer_set_direct(stream->serving, &list);
    for (size_t i = 0; i < count; i++) {
        buf_append(out, i ? LIT(",") : LIT(",\"direct_consumer_detail\":["));
        write_consumer(all, out, list[i]);
    }
    if (count)
        buf_append_char(out, ']');
}

static void end_stream(Jsz *all, Stream *stream) {
    Draft *draft = &all->draft;
    Buf *out = &draft->text.json;
    if (draft->last_consumer.len)
        buf_append_char(out, ']');
    if (all->consumers && all->direct_consumers)
        write_direct_consumers(all, out, stream);
    sources_info_write(out, stream);
    if (shows_groups(all))
        stream_add_group_name(out, "stream_raft_group", stream);
    if (draft->groups.len) {
        buf_append_lit(out, ",\"consumer_raft_groups\":[");
        buf_append(out, buf_slice(&draft->groups));
        buf_append_char(out, ']');
    }
    buf_append_char(out, '}');
    vec_push(&all->texts, draft->text);
    draft->text = (StreamText){0};
}

static void text_done(StreamText *text) {
    mem_free(text->name);
    for (size_t i = 0; i < text->earlier.len; i++)
        buf_done(&text->earlier.at[i]);
    vec_done(&text->earlier);
    buf_done(&text->json);
}

static void clear_draft(Draft *draft) {
    text_done(&draft->text);
    buf_done(&draft->last_consumer);
    buf_done(&draft->groups);
    *draft = (Draft){0};
}

/* A stream that has gone since the first step is left out, and so are all if js has gone. */
static void add_some_streams(Jsz *all, JetStream *js) {
    for (size_t room = WALK_ITEMS_PER_STEP; room > 0 && !stream_walk_is_over(&all->walk); room--) {
        Stream *stream = stream_walk_current(&all->walk, js);
        if (stream && is_shown(all, stream)) {
            if (!all->draft.text.name)
                begin_stream(all, stream);
            room -= all->consumers ? write_consumers(all, stream, room) : 0;
            if (room == 0) {
                if (all->draft.text.json.len)
                    vec_push(&all->draft.text.earlier, all->draft.text.json);
                all->draft.text.json = (Buf){0};
                return;
            }
            end_stream(all, stream);
        }
        clear_draft(&all->draft);
        stream_walk_advance(&all->walk);
    }
}

static void begin_worker(Jsz *all, Worker *here) {
    JetStream *js = here->jetstream;
    monitor_add_usage(here, &all->sum);
    if (here->index == 0) {
        journal_scrub_status(js->store, &all->scrub);
        meta_view_take(js->catalog, &all->meta);
    }
    for (size_t i = 0; i < all->account_count; i++) {
        const JetStreamUsage *usage = &js->usage[i];
        all->by_account[i].memory += usage->memory;
        all->by_account[i].storage += usage->storage;
        all->by_account[i].api_total += usage->api_total;
        all->by_account[i].api_errors += usage->api_errors;
    }
    if (all->streams)
        stream_walk_begin(&all->walk, js);
}

static void visit(Gather *gather, Worker *here) {
    Jsz *all = CONTAINER_OF(gather, Jsz, gather);
    if (stream_walk_is_over(&all->walk) && here->jetstream)
        begin_worker(all, here);
    add_some_streams(all, here->jetstream);
    if (!stream_walk_is_over(&all->walk))
        gather_visit_again(gather);
}

static int by_account_and_name(const void *a, const void *b) {
    const StreamText *x = a, *y = b;
    if (x->account != y->account)
        return x->account < y->account ? -1 : 1;
    return strcmp(x->name, y->name);
}

static void write_usage(Buf *out, const JetStreamUsage *usage, bool has_reserve, uint64_t accounts,
                        unsigned level) {
    buf_printf(out,
               "\"memory\":%llu,\"storage\":%llu,\"reserved_memory\":%llu,\"reserved_storage\":%"
               "llu,\"accounts\":%llu,\"ha_assets\":%llu,"
               "\"api\":{\"level\":%u,\"total\":%llu,\"errors\":%llu}",
               (unsigned long long)usage->memory, (unsigned long long)usage->storage,
               has_reserve ? (unsigned long long)usage->reserved_memory : ~0ull,
               has_reserve ? (unsigned long long)usage->reserved_storage : ~0ull,
               (unsigned long long)accounts, (unsigned long long)usage->groups, level,
               (unsigned long long)usage->api_total, (unsigned long long)usage->api_errors);
}

/* Takes what piece holds. */
static void add_piece(Jsz *all, Buf *piece) {
    vec_push(&all->pieces, *piece);
    *piece = (Buf){0};
}

static void write_account(Jsz *all, Buf *out, size_t index, Slice name) {
    const MonitorFacts *facts = all->facts;
    buf_append_char(out, '{');
    json_add_text(out, "name", facts->name_tag ? facts->name_tag(facts->cookie, name) : name);
    json_add_text(out, "id", name);
    buf_append_char(out, ',');
    write_usage(out, &all->by_account[index], false, 0, 0);
    bool is_first = true;
    for (; all->passed < all->texts.len && all->texts.at[all->passed].account <= index;
         all->passed++) {
        StreamText *text = &all->texts.at[all->passed];
        if (text->account != index)
            continue;
        buf_append(out, is_first ? LIT(",\"stream_detail\":[") : LIT(","));
        is_first = false;
        add_piece(all, out);
        for (size_t k = 0; k < text->earlier.len; k++)
            add_piece(all, &text->earlier.at[k]);
        add_piece(all, &text->json);
    }
    buf_append(out, is_first ? LIT("}") : LIT("]}"));
}

static void write_accounts(Jsz *all, Buf *out, Bus *bus) {
    int64_t skip = all->only.len ? 0 : all->offset, left = all->only.len ? 1 : all->limit;
    bool is_first = true;
    for (size_t i = 0; i < all->account_count && left > 0; i++) {
        Slice name = account_name(bus_account(bus, i));
        if (!all->facts->jetstream->account_is_enabled[i] ||
            (all->only.len && !slice_equal(name, buf_slice(&all->only))) || skip-- > 0)
            continue;
        buf_append(out, is_first ? LIT(",\"account_details\":[") : LIT(","));
        is_first = false;
        left--;
        write_account(all, out, i, name);
    }
    if (!is_first)
        buf_append_char(out, ']');
}

static uint64_t enabled_accounts(const Jsz *all) {
    uint64_t n = 0;
    for (size_t i = 0; all->facts->jetstream && i < all->account_count; i++)
        n += all->facts->jetstream->account_is_enabled[i];
    return n;
}

static void jsz_free(Jsz *all) {
    for (size_t i = 0; i < all->texts.len; i++)
        text_done(&all->texts.at[i]);
    vec_done(&all->texts);
    vec_done(&all->pieces);
    stream_walk_done(&all->walk);
    buf_done(&all->only);
    mem_free(all->by_account);
    mem_free(all);
}

/* Nothing of it is in nats-server's page: left out when there are none. */
static void write_blobs(const Jsz *all, Buf *out) {
    JetStream *js = all->page->home->all[0]->jetstream;
    BlobTotals totals = js ? blob_table_totals(js->blobs) : (BlobTotals){0};
    if (totals.blobs)
        buf_printf(out,
                   ",\"hw_chunks\":{\"messages\":%llu,\"bytes\":%llu,\"chunks\":%llu,"
                   "\"stored_bytes\":%llu,\"damaged\":%llu}",
                   (unsigned long long)all->sum.blob_messages,
                   (unsigned long long)all->sum.blob_bytes, (unsigned long long)totals.blobs,
                   (unsigned long long)totals.bytes, (unsigned long long)totals.damaged);
}

/* What the files of the log and of index files take, beside what is accounted. */
static void write_store(Jsz *all, Buf *out) {
    const JetStream *js = all->page->home->all[0]->jetstream;
    JournalSpace space;
    journal_store_space(js->store, &space);
    buf_printf(out,
               ",\"hw_store\":{\"log_bytes\":%llu,\"spare_bytes\":%llu,\"live_bytes\":%llu,"
               "\"dead_bytes\":%llu,\"index_bytes\":%llu,\"moved_records\":%llu,"
               "\"moved_bytes\":%llu,\"packed_bytes\":%llu,\"frame_bytes\":%llu,\"erasing\":%s},"
               "\"hw_at_rest\":%s",
               (unsigned long long)space.log_bytes, (unsigned long long)space.spare_bytes,
               (unsigned long long)space.live_bytes, (unsigned long long)space.dead_bytes,
               (unsigned long long)space.index_bytes, (unsigned long long)space.moved_records,
               (unsigned long long)space.moved_bytes, (unsigned long long)space.packed_bytes,
               (unsigned long long)space.frame_bytes,
               journal_store_is_erasing(js->store) ? "true" : "false",
               journal_store_is_at_rest(js->store) ? "true" : "false");
}

static void write_count(Buf *out, const char *name, uint64_t n, uint64_t led) {
    buf_printf(out, ",\"%s\":%llu", name, (unsigned long long)n);
    if (led)
        buf_printf(out, ",\"%s_leader\":%llu", name, (unsigned long long)led);
}

static void write_disabled(Page *page, const MonitorFacts *facts) {
    buf_append_lit(&page->body, "{\"memory\":0,\"storage\":0,\"reserved_memory\":0,\"reserved_"
                                "storage\":0,\"accounts\":0,\"ha_assets\":0,"
                                "\"api\":{\"level\":0,\"total\":0,\"errors\":0}");
    monitor_write_head(&page->body, facts);
    buf_append_lit(&page->body, ",\"disabled\":true,\"streams\":0,\"consumers\":0,\"messages\":"
                                "0,\"bytes\":0,\"total\":0}");
    page_finish(page);
}

static void write_pieces(Jsz *all) {
    Buf text = {0}, *out = &text;
    uint64_t accounts = enabled_accounts(all);
    buf_append_char(out, '{');
    write_usage(out, &all->sum, true, accounts, 5);
    monitor_write_head(out, all->facts);
    monitor_write_js_config(out, all->facts, true);
    monitor_write_js_limits(out, all->facts);
    write_count(out, "streams", all->sum.streams, all->raft ? all->sum.streams_led : 0);
    write_count(out, "consumers", all->sum.consumers, all->raft ? all->sum.consumers_led : 0);
    buf_printf(out, ",\"messages\":%llu,\"bytes\":%llu", (unsigned long long)all->sum.messages,
               (unsigned long long)all->sum.bytes);
    meta_view_write_with_peers(out, "meta_cluster", &all->meta);
    if (all->servers)
        meta_view_write_servers(out, "hw_servers", &all->meta);
    write_blobs(all, out);
    write_store(all, out);
    sort_vec(&all->texts, by_account_and_name);
    if (all->accounts)
        write_accounts(all, out, all->page->home->all[0]->bus);
    monitor_write_backup(out, all->facts);
    buf_append_lit(out, ",\"scrub\":{");
    monitor_write_scrub(out, &all->scrub);
    buf_printf(out, "},\"total\":%llu}", (unsigned long long)accounts);
    add_piece(all, out);
}

/* True: the page is whole. */
static bool join_some(Jsz *all) {
    Buf *out = &all->page->body;
    for (size_t end = out->len + JOINED_BYTES_PER_STEP;
         out->len < end && all->joined < all->pieces.len; all->joined++) {
        buf_append(out, buf_slice(&all->pieces.at[all->joined]));
        buf_done(&all->pieces.at[all->joined]);
    }
    return all->joined == all->pieces.len;
}

/* True: the page has ended without what was gathered. */
static bool ends_early(Jsz *all) {
    if (all->facts->jetstream == NULL) { /* switched off meanwhile */
        write_disabled(all->page, all->facts);
        return true;
    }
    if (all->leader_only && !meta_view_leads(&all->meta)) {
        all->page->is_for_leader = true;
        page_fail(all->page, 400, "filtered response: not leader");
        return true;
    }
    if (all->meta.is_removed) {
        write_disabled(all->page, all->facts);
        return true;
    }
    return false;
}

static void finish(Gather *gather) {
    Jsz *all = CONTAINER_OF(gather, Jsz, gather);
    if (all->pieces.len == 0) {
        if (ends_early(all)) {
            jsz_free(all);
            return;
        }
        write_pieces(all);
    }
    if (!join_some(all)) {
        gather_finish_again(gather);
        return;
    }
    page_finish(all->page);
    jsz_free(all);
}

static bool read_parameters(Page *page, Jsz *all) {
    Slice only = {0};
    if (page_text(page, LIT("acc"), &only))
        buf_append(&all->only, only);
    return page_bool(page, LIT("accounts"), &all->accounts) &&
           page_bool(page, LIT("streams"), &all->streams) &&
           page_bool(page, LIT("consumers"), &all->consumers) &&
           page_bool(page, LIT("config"), &all->config) &&
           page_bool(page, LIT("direct-consumers"), &all->direct_consumers) &&
           page_bool(page, LIT("leader-only"), &all->leader_only) &&
           page_bool(page, LIT("stream-leader-only"), &all->stream_leader_only) &&
           page_bool(page, LIT("hw-servers"), &all->servers) &&
           page_bool(page, LIT("hw-progress"), &all->progress) &&
           page_bool(page, LIT("raft"), &all->raft) &&
           page_int(page, LIT("offset"), &all->offset) && page_int(page, LIT("limit"), &all->limit);
}

/* What can be said while the store is read: nothing of the workers is looked at. */
static void write_recovering(Page *page, const MonitorFacts *facts) {
    Buf *out = &page->body, stage = {0};
    JetStreamUsage none = {0};
    size_t streams = journal_progress_names(facts->recovery, 0, out);
    buf_append_char(out, '{');
    write_usage(out, &none, true, 0, 5);
    monitor_write_head(out, facts);
    monitor_write_js_config(out, facts, true);
    monitor_write_js_limits(out, facts);
    buf_append_lit(out, ",\"streams\":0,\"consumers\":0,\"messages\":0,\"bytes\":0,"
                        "\"hw_recovering\":{\"stage\":");
    journal_progress_write(facts->recovery, &stage);
    json_write_string(out, buf_slice(&stage));
    buf_printf(out, ",\"streams_not_ready\":%zu},\"total\":0}", streams);
    buf_done(&stage);
    page_finish(page);
}

void jsz_page(Page *page, void *cookie) {
    const MonitorFacts *facts = cookie;
    if (facts->jetstream == NULL) {
        Jsz unused = {0};
        if (read_parameters(page, &unused))
            write_disabled(page, facts);
        buf_done(&unused.only);
        return;
    }
    if (monitor_is_recovering(facts)) {
        write_recovering(page, facts);
        return;
    }
    Jsz *all = mem_zalloc(sizeof *all);
    *all = (Jsz){.gather = {.visit = visit, .finish = finish}, .page = page, .facts = facts};
    all->account_count = bus_account_count(page->home->all[0]->bus);
    all->by_account = mem_zalloc(all->account_count * sizeof *all->by_account);
    if (!read_parameters(page, all)) {
        jsz_free(all);
        return;
    }
    all->streams |= all->consumers;
    all->accounts |= all->streams || all->only.len > 0;
    all->offset = all->offset < 0 ? 0 : all->offset;
    all->limit = all->limit <= 0 ? 1024 : all->limit;
    gather_start(&all->gather, page->home);
}
