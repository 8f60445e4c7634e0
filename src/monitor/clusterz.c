/* /clusterz: the findings, the servers of the cluster, and the streams that are not healthy. */
#include "base/mem.h"
#include "catalog/health/diagnosis_text.h"
#include "catalog/health/risk_text.h"
#include "catalog/health/settled_check.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "monitor/verdict.h"
#include "proto/json_members.h"

enum { STREAMS_DEFAULT = 1024 };

typedef struct Clusterz {
    Gather gather;
    SettledCheck settled;
    Verdict verdict;
    Page *page;
    const MonitorFacts *facts;
    Buf account, stream;
    size_t limit;
    unsigned parts;
    RedisUse redis;
    Diagnosis *diagnosis; /* NULL: no cluster */
} Clusterz;

static void visit(Gather *gather, Worker *here) {
    Clusterz *all = CONTAINER_OF(gather, Clusterz, gather);
    const DiagnosisQuery query = {buf_slice(&all->account), buf_slice(&all->stream), all->limit};

    if (!here->jetstream)
        return;
    verdict_visit(&all->verdict, here->jetstream);
    if (all->facts->add_redis_use)
        all->facts->add_redis_use(all->facts->cookie, here, &all->redis);
    if (here->jetstream->catalog)
        all->diagnosis = diagnosis_new_with(here->jetstream->catalog, query, all->parts);
}

static void write_use(Buf *out, const ResourceUse *use) {
    buf_append_lit(out, ",\"use\":{");
    if (use->disk_size) {
        json_add_u64(out, "disk_used_bytes", use->disk_used);
        json_add_u64(out, "disk_size_bytes", use->disk_size);
    }
    if (use->memory_size) {
        json_add_u64(out, "memory_used_bytes", use->memory_used);
        json_add_u64(out, "memory_limit_bytes", use->memory_size);
    }
    buf_append_char(out, '}');
}

static void write_redis(Buf *out, const RedisUse *use) {
    if (!use->has_port)
        return;
    buf_append_lit(out, ",\"redis\":{");
    json_add_u64(out, "connections", use->connections);
    json_add_u64(out, "commands", use->commands);
    json_add_u64(out, "refused_commands", use->refused_commands);
    buf_append_char(out, '}');
}

static void write_server(Buf *out, const Diagnosis *diagnosis, const ServerDiagnosis *server) {
    json_add_text(out, "name", server->name);
    json_add_text_unless_empty(out, "cluster", server->cluster);
    json_add_text(out, "state", slice_of_text(fault_name(server->fault)));
    json_add_u64(out, "replicas", server->replicas);
    if (server->down_ns)
        json_add_time(out, "down_since", diagnosis->now_ns - (int64_t)server->down_ns);
    json_add_true_if(out, "down_longer", server->is_down_longer);
    json_add_true_if(out, "cannot_evacuate", server->cannot_evacuate);
    if (server->is_evacuated) {
        Buf text = {0};
        diagnosis_write_evacuation(&text, server);
        buf_append_char(&text, '.');
        diagnosis_write_evacuation_remedy(&text, server);
        json_add_bool(out, "evacuated", true);
        json_add_text(out, "remedy", buf_slice(&text));
        buf_done(&text);
    }
    if (!server->has_summary)
        return;
    json_add_u64(out, "storage", server->file_bytes);
    json_add_u64(out, "memory", server->memory_bytes);
    json_add_text(out, "release", server->identity.release);
    json_add_text(out, "build", server->identity.build);
    json_add_text_unless_empty(out, "monitor_url", server->identity.monitor_url);
    if (server->has_report)
        write_use(out, &server->facts.use);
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
    if (diagnosis->single_copy_total) {
        Buf remedy = {0};
        diagnosis_write_single_copy_remedy(&remedy, diagnosis);
        json_add_text(out, "single_copy_remedy", buf_slice(&remedy));
        buf_done(&remedy);
    }
}

static void write_stream_set(Buf *out, const StreamSet *set) {
    json_add_u64(out, "count", set->count);
    buf_append_lit(out, ",\"streams\":[");
    for (size_t i = 0; i < set->count && i < STREAM_SET_NAMES_MAX; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "account", set->named[i].account);
        json_add_text(out, "stream", set->named[i].name);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

static void write_risks(Buf *out, const Diagnosis *diagnosis) {
    for (const Risk *risk = diagnosis->risks; risk; risk = risk->next) {
        Buf cause = {0};
        risk_write_cause(&cause, risk);
        buf_append(out, risk == diagnosis->risks ? LIT(",\"risks\":[{") : LIT(",{"));
        json_add_text(out, "kind", slice_of_text(risk_name(risk->kind)));
        json_add_bool(out, "warning", risk->kind <= RISK_LAST_WARNING);
        json_add_text(out, "cause", buf_slice(&cause));
        json_add_text(out, "remedy", slice_of_text(risk_remedy(risk->kind)));
        if (risk->lacking_bytes) {
            json_add_text(out, "server", risk->place);
            json_add_u64(out, "lacking_bytes", risk->lacking_bytes);
        }
        write_stream_set(out, &risk->streams);
        buf_append(out, risk->next ? LIT("}") : LIT("}]"));
        buf_done(&cause);
    }
}

static void write_moves(Buf *out, const Diagnosis *diagnosis) {
    if (diagnosis->move_total)
        json_add_u64(out, "move_count", diagnosis->move_total);
    for (size_t i = 0; i < diagnosis->move_count; i++) {
        const ReplicaMove *move = &diagnosis->moves[i];
        buf_append(out, i ? LIT(",{") : LIT(",\"moves\":[{"));
        json_add_text(out, "account", move->account);
        json_add_text(out, "stream", move->name);
        json_add_text_unless_empty(out, "from", move->from);
        json_add_text_unless_empty(out, "to", move->to);
        json_add_u64(out, "bytes", move->bytes);
        json_add_time(out, "since", move->since_ns);
        buf_append(out, i + 1 < diagnosis->move_count ? LIT("}") : LIT("}]"));
    }
}

static void write_losses(Buf *out, const Diagnosis *diagnosis) {
    static const char *const kinds[DOMAIN_KINDS] = {"server", "zone", "region"};
    static const char *const effects[LOSS_EFFECTS] = {"no_copy", "only_read_replica",
                                                      "no_majority"};

    for (size_t i = 0; i < diagnosis->loss_count; i++) {
        const DomainLoss *loss = &diagnosis->losses[i];
        buf_append(out, i ? LIT(",{") : LIT(",\"losses\":[{"));
        json_add_text(out, "kind", slice_of_text(kinds[loss->kind]));
        json_add_text(out, "name", loss->name);
        json_add_bool(out, "stops_meta_group", loss->stops_meta_group);
        for (LossEffect effect = 0; effect < LOSS_EFFECTS; effect++) {
            buf_printf(out, ",\"%s\":{", effects[effect]);
            write_stream_set(out, &loss->streams[effect]);
            buf_append_char(out, '}');
        }
        buf_append(out, i + 1 < diagnosis->loss_count ? LIT("}") : LIT("}]"));
    }
}

static Slice status_of(const Diagnosis *diagnosis, Slice unsettled) {
    if (diagnosis_is_outage(diagnosis))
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
    write_risks(out, diagnosis);
    write_moves(out, diagnosis);
    write_losses(out, diagnosis);
    buf_append_lit(out, ",\"servers\":[");
    for (size_t i = 0; i < diagnosis->server_count; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        write_server(out, diagnosis, &diagnosis->servers[i]);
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

/* A check that covers only some streams gives no status of the whole. */
static void write_verdict(Buf *out, Clusterz *all) {
    Verdict *verdict = &all->verdict;

    verdict_finish(verdict, buf_slice(&all->settled.reason));
    if (all->account.len == 0 && all->stream.len == 0) {
        json_add_text(out, "status", verdict_status(verdict));
        json_add_bool(out, "may_take_server_away", verdict_lets_server_go(verdict));
    }
    json_add_name(out, "findings");
    findings_write_json(out, &verdict->own.findings);
    write_use(out, &verdict->own.facts.use);
}

static void finish(Gather *gather) {
    Clusterz *all = CONTAINER_OF(gather, Clusterz, gather);
    Buf *out = &all->page->body;

    buf_append_char(out, '{');
    monitor_write_head(out, all->facts);
    write_verdict(out, all);
    monitor_write_backup(out, all->facts);
    write_redis(out, &all->redis);
    if (all->diagnosis)
        write_cluster(out, all->diagnosis, buf_slice(&all->settled.reason));
    buf_append_char(out, '}');
    page_finish(all->page);
    verdict_done(&all->verdict);
    diagnosis_free(all->diagnosis);
    buf_done(&all->settled.reason);
    buf_done(&all->account);
    buf_done(&all->stream);
    mem_free(all);
}

static void on_checked(SettledCheck *check) {
    Clusterz *all = CONTAINER_OF(check, Clusterz, settled);
    verdict_begin(&all->verdict);
    if (monitor_is_recovering(all->facts)) /* the workers do not run yet */
        finish(&all->gather);
    else
        gather_start(&all->gather, all->page->home);
}

void clusterz_page(Page *page, void *cookie) {
    uint64_t limit = STREAMS_DEFAULT;
    bool details = false;
    Slice text;

    if (!page_u64(page, LIT("limit"), &limit) || !page_bool(page, LIT("details"), &details))
        return;
    Clusterz *all = mem_alloc(sizeof *all);
    *all = (Clusterz){.gather = {.visit = visit, .finish = finish},
                      .page = page,
                      .facts = cookie,
                      .limit = limit};
    if (details)
        all->parts = DIAGNOSE_READ_REPLICAS | DIAGNOSE_PLACEMENT | DIAGNOSE_LOSSES;
    if (page_text(page, LIT("acc"), &text))
        buf_append(&all->account, text);
    if (page_text(page, LIT("stream"), &text))
        buf_append(&all->stream, text);
    all->settled = (SettledCheck){.account = buf_slice(&all->account),
                                  .stream = buf_slice(&all->stream),
                                  .is_for_findings = true,
                                  .done = on_checked};
    if (monitor_is_recovering(all->facts))
        on_checked(&all->settled);
    else
        settled_check_start(&all->settled, page->home);
}
