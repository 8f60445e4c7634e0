/* /clusterz: the servers of the cluster, and the streams that are not healthy. */
#include "base/mem.h"
#include "jetstream/catalog/health/diagnosis_text.h"
#include "jetstream/catalog/health/settled_check.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "proto/json_members.h"

enum { STREAMS_DEFAULT = 1024 };

typedef struct Clusterz {
    Gather gather;
    SettledCheck settled;
    Page *page;
    const MonitorFacts *facts;
    Buf account, stream;
    size_t limit;
    Diagnosis *diagnosis; /* NULL: no cluster */
} Clusterz;

static void visit(Gather *gather, Worker *here) {
    Clusterz *all = CONTAINER_OF(gather, Clusterz, gather);
    const DiagnosisQuery query = {buf_slice(&all->account), buf_slice(&all->stream), all->limit};

    if (here->jetstream && here->jetstream->catalog)
        all->diagnosis = diagnosis_new(here->jetstream->catalog, query);
}

static void write_server(Buf *out, const ServerDiagnosis *server) {
    json_add_text(out, "name", server->name);
    json_add_text_unless_empty(out, "cluster", server->cluster);
    json_add_text(out, "state", slice_of_text(fault_name(server->fault)));
    json_add_u64(out, "replicas", server->replicas);
    if (!server->has_summary)
        return;
    json_add_u64(out, "storage", server->file_bytes);
    json_add_u64(out, "memory", server->memory_bytes);
    json_add_text(out, "release", server->identity.release);
    json_add_text(out, "build", server->identity.build);
    json_add_text_unless_empty(out, "monitor_url", server->identity.monitor_url);
    if (server->backup.len) {
        json_add_name(out, "backup");
        buf_append(out, server->backup);
    }
}

static void write_stream(Buf *out, const Diagnosis *diagnosis, const StreamDiagnosis *stream) {
    Buf text = {0};

    json_add_text(out, "account", stream->account);
    json_add_text(out, "name", stream->name);
    json_add_text_unless_empty(out, "cluster", stream->cluster);
    json_add_time(out, "created", stream->created_ns);
    json_add_text(out, "state", slice_of_text(stream_condition_name(stream->condition)));
    json_add_text_unless_empty(out, "leader", stream->leader);
    json_add_u64(out, "replicas", stream->replicas);
    json_add_u64(out, "current", stream->current);
    buf_append_lit(out, ",\"waits_for\":[");
    for (size_t i = 0; i < stream->awaited.count; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "name", stream->awaited.at[i].server);
        json_add_text(out, "state", slice_of_text(fault_name(stream->awaited.at[i].fault)));
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
    if (stream->awaited_stream)
        json_add_text(out, "awaited_stream", stream->awaited_stream->name);
    diagnosis_write_cause(&text, stream);
    json_add_text(out, "cause", buf_slice(&text));
    buf_clear(&text);
    diagnosis_write_remedy(&text, diagnosis, stream);
    json_add_text_unless_empty(out, "remedy", buf_slice(&text));
    buf_done(&text);
}

static void write_clusters(Buf *out, const Diagnosis *diagnosis) {
    for (size_t i = 0; i < diagnosis->cluster_count; i++) {
        const ClusterDiagnosis *cluster = &diagnosis->clusters[i];
        buf_append(out, i ? LIT(",{") : LIT(",\"clusters\":[{"));
        json_add_text(out, "name", cluster->name);
        json_add_u64(out, "servers", cluster->servers);
        json_add_u64(out, "online", cluster->online);
        json_add_u64(out, "replicas", cluster->replicas);
        buf_append(out, i + 1 < diagnosis->cluster_count ? LIT("}") : LIT("}]"));
    }
}

static void write_single_copies(Buf *out, const Diagnosis *diagnosis) {
    json_add_u64(out, "single_copy_count", diagnosis->single_copy_total);
    buf_append_lit(out, ",\"single_copy_streams\":[");
    for (size_t i = 0; i < diagnosis->single_copy_count; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "account", diagnosis->single_copies[i].account);
        json_add_text(out, "stream", diagnosis->single_copies[i].name);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
    if (diagnosis->single_copy_total)
        json_add_text(
            out, "single_copy_remedy",
            LIT("Run `holdwater replicate` for all of them, or `nats stream edit NAME --replicas "
                "3` for one. Set `jetstream { min_replicas: 3 }` for new streams."));
}

static Slice status_of(const Diagnosis *diagnosis, Slice unsettled) {
    if (diagnosis->meta != META_HAS_LEADER || diagnosis->counts[CONDITION_OFFLINE] ||
        diagnosis->counts[CONDITION_NO_QUORUM] || diagnosis->counts[CONDITION_HELD])
        return LIT("outage");
    return diagnosis_is_degraded(diagnosis) || unsettled.len ? LIT("degraded") : LIT("ok");
}

/* unsettled: SettledCheck.reason */
static void write_cluster(Buf *out, const Diagnosis *diagnosis, Slice unsettled) {
    Buf summary = {0};

    diagnosis_write_summary(&summary, diagnosis);
    if (!diagnosis_is_degraded(diagnosis))
        buf_append(&summary, unsettled);
    buf_append_lit(out, ",\"cluster\":{");
    json_add_text(out, "status", status_of(diagnosis, unsettled));
    json_add_text_unless_empty(out, "summary", buf_slice(&summary));
    json_add_text_unless_empty(out, "meta_leader", diagnosis->meta_leader);
    for (StreamCondition condition = 0; condition < CONDITION_HEALTHY; condition++)
        json_add_u64(out, stream_condition_name(condition), diagnosis->counts[condition]);
    write_single_copies(out, diagnosis);
    write_clusters(out, diagnosis);
    buf_append_lit(out, ",\"servers\":[");
    for (size_t i = 0; i < diagnosis->server_count; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        write_server(out, &diagnosis->servers[i]);
        buf_append_char(out, '}');
    }
    buf_append_lit(out, "],\"streams\":[");
    for (size_t i = 0; i < diagnosis->stream_count; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        write_stream(out, diagnosis, &diagnosis->streams[i]);
        buf_append_char(out, '}');
    }
    buf_append_lit(out, "]}");
    buf_done(&summary);
}

static void finish(Gather *gather) {
    Clusterz *all = CONTAINER_OF(gather, Clusterz, gather);
    Buf *out = &all->page->body;

    buf_append_char(out, '{');
    monitor_write_head(out, all->facts);
    monitor_write_backup(out, all->facts);
    if (all->diagnosis)
        write_cluster(out, all->diagnosis, buf_slice(&all->settled.reason));
    buf_append_char(out, '}');
    page_finish(all->page);
    diagnosis_free(all->diagnosis);
    buf_done(&all->settled.reason);
    buf_done(&all->account);
    buf_done(&all->stream);
    mem_free(all);
}

static void on_checked(SettledCheck *check) {
    Clusterz *all = CONTAINER_OF(check, Clusterz, settled);
    gather_start(&all->gather, all->page->home);
}

void clusterz_page(Page *page, void *cookie) {
    uint64_t limit = STREAMS_DEFAULT;
    Slice text;

    if (!page_u64(page, LIT("limit"), &limit))
        return;
    Clusterz *all = mem_alloc(sizeof *all);
    *all = (Clusterz){.gather = {.visit = visit, .finish = finish},
                      .page = page,
                      .facts = cookie,
                      .limit = limit};
    if (page_text(page, LIT("acc"), &text))
        buf_append(&all->account, text);
    if (page_text(page, LIT("stream"), &text))
        buf_append(&all->stream, text);
    all->settled = (SettledCheck){
        .account = buf_slice(&all->account), .stream = buf_slice(&all->stream), .done = on_checked};
    if (monitor_is_recovering(all->facts)) /* the workers do not run yet */
        finish(&all->gather);
    else
        settled_check_start(&all->settled, page->home);
}
