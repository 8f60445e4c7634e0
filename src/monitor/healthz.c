/* /healthz: whether the server, an account's stream or its consumer is healthy. */
#include "base/mem.h"
#include "catalog/catalog.h"
#include "catalog/health/archive_watch.h"
#include "catalog/health/diagnosis_text.h"
#include "catalog/health/health.h"
#include "catalog/health/settled_check.h"
#include "catalog/meta/membership.h"
#include "cluster/cluster.h"
#include "cluster/duplicate_name.h"
#include "journal/maintenance/scrubber.h"
#include "journal/progress.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "leafnode/leafnodes.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "stream/call/group_view.h"
#include "stream/consumer/hosting.h"
#include "stream/lifecycle/read_replica_view.h"
#include "stream/write/usage.h"

/* Streams that the answer names as not ready. */
enum { NAMES_MAX = 16 };

typedef enum Probe {
    PROBE_CLUSTER,   /* the cluster can count on this server (catalog/health/health.h) */
    PROBE_READINESS, /* js-server-only: clients can use it, if only to read and to purge */
    PROBE_LIVENESS,  /* js-enabled-only: it has no fault that a restart could repair */
} Probe;

typedef struct Healthz {
    Gather gather;
    Page *page;
    const MonitorFacts *facts;
    bool details;
    Probe probe;
    Health health;
    SettledCheck settled; /* js-settled: it runs first */
    Buf diagnosis;        /* of the whole cluster; it does not decide the status */
    Buf account, stream, consumer;
    Buf waiting; /* streams that are not ready: "<account> <stream>\n" */
    bool has_stream, has_consumer;
    Status journal;
    uint64_t damaged_bytes; /* that the scrubber knows of */
    Buf offline;            /* the streams that are offline, unless they fail the probe */
    bool needs_repair, has_losses;
    bool is_memory_full;
    bool is_over_limit[2]; /* by Storage; only in a cluster */
    int64_t clock_skew_ns;
    const char *dir, *failure; /* of the log */
    bool refuses_deletes;
} Healthz;

/* All replicas of a stream keep a consumer. One with fewer num_replicas counts as present only on
 * the servers that its info names. */
static bool is_shown_here(const Stream *stream, const Consumer *consumer) {
    GroupView view;
    Slice host;

    if (hosting_host_of(consumer, &host))
        return !consumer_is_stub(consumer);
    if (!stream_view_voters(stream, &view) || view.leader.len == 0)
        return true;
    group_view_narrow(&view, view.leader, consumer_shown_replicas(consumer));
    for (size_t i = 0; i < view.count; i++)
        if (view.peers[i].is_self)
            return true;
    return false;
}

static void visit(Gather *gather, Worker *here) {
    Healthz *all = CONTAINER_OF(gather, Healthz, gather);
    JetStream *js = here->jetstream;
    if (js == NULL)
        return;
    Status status = journal_shown_health(js->journal);
    if (status != OK && all->journal != ERR_IO) {
        all->journal = status;
        all->dir = log_dir(journal_log(js->journal));
        all->failure = log_failure_text(journal_log(js->journal));
        all->refuses_deletes = log_is_failed(journal_log(js->journal));
    }
    if (status == ERR_FULL || all->probe == PROBE_READINESS || all->health.skips_stuck)
        health_write_offline(js, &all->offline);
    all->has_losses |= js->losses > 0;
    if (here->index == 0) {
        ScrubStatus scrub;
        journal_scrub_status(js->store, &scrub);
        all->damaged_bytes = scrub.damaged_bytes;
        all->needs_repair = journal_store_needs_repair(js->store);
        all->is_memory_full = journal_memory_state(js->journal) == MEMORY_FULL;
        all->clock_skew_ns = cluster_clock_skew_ns(js->clock);
        for (Storage storage = 0; storage < sizeof all->is_over_limit; storage++)
            all->is_over_limit[storage] =
                jetstream_is_clustered(js) && usage_lacks_room(js, storage, false);
    }
    Account *account = bus_account_by_name(here->bus, buf_slice(&all->account));
    if (all->probe == PROBE_CLUSTER ||
        (all->probe == PROBE_READINESS && js->catalog &&
         (catalog_is_shut_out(js->catalog) || membership_holds_most_streams(js->catalog))))
        health_visit(&all->health, js);
    if (js->catalog && all->probe == PROBE_CLUSTER)
        diagnosis_write_warning(&all->diagnosis, js->catalog, buf_slice(&all->account),
                                buf_slice(&all->stream));
    if (js->catalog && all->details)
        archive_watch_write_warning(js->catalog, &all->diagnosis);
    if (account == NULL || all->stream.len == 0)
        return;
    StreamRef *ref = jetstream_find(js, account, buf_slice(&all->stream));
    if (ref == NULL || ref->stream == NULL)
        return;
    all->has_stream = true;
    const Slice name = buf_slice(&all->consumer);
    const Consumer *consumer =
        name.len ? consumer_set_find(hosting_set_of(ref->stream, name), name) : NULL;
    if (consumer && is_shown_here(ref->stream, consumer))
        all->has_consumer = true;
}

/* One of the errors that details show. type: "STREAM" and the like. */
static void write_error(Buf *out, const char *type, Slice account, Slice stream, Slice consumer,
                        Slice text) {
    buf_printf(out, "{\"type\":\"%s\"", type);
    json_add_text_unless_empty(out, "account", account);
    json_add_text_unless_empty(out, "stream", stream);
    json_add_text_unless_empty(out, "consumer", consumer);
    json_add_text(out, "error", text);
    buf_append_char(out, '}');
}

static void write_not_current(Buf *text, const UnhealthyStream *stream) {
    buf_printf(text, "JetStream stream '%.*s > %.*s' is not current: %s",
               SLICE_ARG(stream->account), SLICE_ARG(stream->stream), stream->why);
}

static void write_stream_errors(Buf *out, const Health *health) {
    for (size_t i = 0; i < health->stream_count && i < HEALTH_STREAMS_MAX; i++) {
        const UnhealthyStream *stream = &health->streams[i];
        Buf text = {0};
        write_not_current(&text, stream);
        if (i > 0)
            buf_append_char(out, ',');
        write_error(out, "STREAM", stream->account, stream->stream, (Slice){0}, buf_slice(&text));
        buf_done(&text);
    }
}

/* type NULL: the details are those of the replicas that are not current. */
static void write_trouble(Healthz *all, unsigned status, const char *type, const char *state,
                          Slice text) {
    Buf *out = &all->page->body;
    all->page->status = status;
    buf_printf(out, "{\"status\":\"%s\"", all->details ? "error" : state);
    cluster_write_missing_links(all->page->home->cluster, &all->diagnosis);
    json_add_text_unless_empty(out, "warning", buf_slice(&all->diagnosis));
    if (!all->details) {
        json_add_text(out, "error", text);
        buf_append_char(out, '}');
        return;
    }
    buf_append_lit(out, ",\"errors\":[");
    if (type)
        write_error(out, type, buf_slice(&all->account), buf_slice(&all->stream),
                    buf_slice(&all->consumer), text);
    else
        write_stream_errors(out, &all->health);
    for (Slice rest = buf_slice(&all->waiting), name; slice_cut(&rest, '\n', &name);) {
        Slice account;
        if (name.len == 0 || !slice_cut(&name, ' ', &account))
            continue;
        buf_append_char(out, ',');
        write_error(out, "STREAM", account, name, (Slice){0},
                    LIT("JetStream stream is recovering"));
    }
    buf_append_lit(out, "]}");
}

/* Describes the recovery of the stream that was asked for. False: the store does not list it as
 * waiting. */
static bool write_waiting_stream(Healthz *all, Buf *text) {
    Slice account = buf_slice(&all->account), stream = buf_slice(&all->stream);
    Buf key = {0};
    buf_append(&key, account);
    buf_append_char(&key, ' ');
    buf_append(&key, stream);
    bool waits = stream.len && journal_progress_waits_for(all->facts->recovery, buf_slice(&key));
    buf_done(&key);
    if (waits) {
        buf_printf(text, "JetStream stream \"%.*s\" on account \"%.*s\" is recovering: ",
                   SLICE_ARG(stream), SLICE_ARG(account));
        journal_progress_write(all->facts->recovery, text);
    }
    return waits;
}

/* "; 3 streams are not ready: '$G > A', '$G > B' and 1 more" */
static void write_waiting(Healthz *all, Buf *text) {
    size_t count = journal_progress_names(all->facts->recovery, NAMES_MAX, &all->waiting),
           shown = 0;
    if (count == 0)
        return;
    buf_printf(text, "; %zu stream%s not ready: ", count, count == 1 ? " is" : "s are");
    for (Slice rest = buf_slice(&all->waiting), name; slice_cut(&rest, '\n', &name);) {
        Slice account;
        if (name.len && slice_cut(&name, ' ', &account))
            buf_printf(text, "%s'%.*s > %.*s'", shown++ ? ", " : "", SLICE_ARG(account),
                       SLICE_ARG(name));
    }
    if (shown < count)
        buf_printf(text, " and %zu more", count - shown);
}

/* all: the workers' findings, or NULL. facts: the source of further warnings, or NULL. */
static void write_healthy(Page *page, const Healthz *all, const MonitorFacts *facts) {
    Buf warning = {0};
    if (facts && facts->write_warning)
        facts->write_warning(facts->cookie, &warning);
    if (all && all->facts->write_backup_warning)
        all->facts->write_backup_warning(all->facts->cookie, &warning);
    if (all && all->facts->bucket_warning.len)
        buf_printf(&warning, "%s%.*s", warning.len ? "; " : "",
                   SLICE_ARG(all->facts->bucket_warning));
    if (all && all->journal == ERR_FULL)
        buf_printf(&warning, "%sJetStream store is out of space", warning.len ? "; " : "");
    if (all && all->is_memory_full)
        buf_printf(&warning, "%sthe server's memory is full: give it more, or delete data",
                   warning.len ? "; " : "");
    for (Storage storage = 0; all && storage < sizeof all->is_over_limit; storage++)
        if (all->is_over_limit[storage])
            buf_printf(&warning,
                       "%sJetStream holds or reserves more than %s, so streams that this server "
                       "leads refuse writes",
                       warning.len ? "; " : "",
                       storage == STORAGE_FILE ? "max_file_store" : "max_memory_store");
    if (all && index_file_stats().failing_files)
        buf_printf(&warning, "%sJetStream store has a damaged or missing index file: see the log",
                   warning.len ? "; " : "");
    if (all && all->damaged_bytes)
        buf_printf(&warning,
                   "%sJetStream store has %llu damaged bytes on disk, by its last scrub: check the "
                   "disk and the log, then scrub again",
                   warning.len ? "; " : "", (unsigned long long)all->damaged_bytes);
    else if (all && all->has_losses)
        buf_printf(&warning,
                   "%sJetStream store has damage, and streams with one replica may have lost "
                   "writes: see the log",
                   warning.len ? "; " : "");
    if (all && all->needs_repair)
        buf_printf(&warning, "%sJetStream store frees no space while streams are offline",
                   warning.len ? "; " : "");
    if (all && clock_skew_is_large(all->clock_skew_ns))
        buf_printf(&warning, "%sclock differs from the cluster's time by %+.1f s",
                   warning.len ? "; " : "", (double)all->clock_skew_ns / NS_PER_S);
    cluster_write_missing_links(page->home->cluster, &warning);
    duplicate_name_write_warning(page->home->cluster, &warning);
    if (all && all->offline.len)
        buf_printf(&warning, "%s%.*s", warning.len ? "; " : "",
                   SLICE_ARG(buf_slice(&all->offline)));
    if (all && all->diagnosis.len && (all->details || all->health.stuck_count))
        buf_printf(&warning, "%s%.*s", warning.len ? "; " : "",
                   SLICE_ARG(buf_slice(&all->diagnosis)));
    buf_append_lit(&page->body, "{\"status\":\"ok\"");
    json_add_text_unless_empty(&page->body, "warning", buf_slice(&warning));
    if (all && all->details && all->offline.len)
        buf_append_lit(&page->body, ",\"hw_streams_offline\":true");
    buf_append_char(&page->body, '}');
    buf_done(&warning);
    page_finish(page);
}

static void healthz_free(Healthz *all) {
    buf_done(&all->account);
    buf_done(&all->stream);
    buf_done(&all->consumer);
    buf_done(&all->waiting);
    buf_done(&all->offline);
    health_done(&all->health);
    buf_done(&all->settled.reason);
    buf_done(&all->diagnosis);
    mem_free(all);
}

/* Asks no worker: the recovery thread owns their state. */
static void answer_recovering(Healthz *all) {
    Buf text = {0};
    if (all->probe == PROBE_LIVENESS) {
        write_healthy(all->page, NULL, NULL);
        healthz_free(all);
        return;
    }
    bool is_of_stream = write_waiting_stream(all, &text);
    if (!is_of_stream) {
        buf_append_lit(&text, "JetStream is recovering: ");
        journal_progress_write(all->facts->recovery, &text);
        write_waiting(all, &text);
    }
    write_trouble(all, 503, is_of_stream ? "STREAM" : "JETSTREAM", "unavailable", buf_slice(&text));
    buf_done(&text);
    page_finish(all->page);
    healthz_free(all);
}

static bool has_store_trouble(const Healthz *all) {
    if (all->journal == ERR_FULL)
        return all->probe == PROBE_CLUSTER;
    return all->journal == ERR_IO || (all->journal != OK && all->probe != PROBE_LIVENESS);
}

/* Deleting data would free nothing while a stream is offline. */
static void write_out_of_space(Healthz *all, Buf *text) {
    buf_append_lit(text, "JetStream store is out of space");
    if (all->offline.len)
        buf_printf(text, ", and frees none because %s", buf_text(&all->offline));
    else if (all->refuses_deletes)
        buf_append_lit(text, ", even for deletes: remove snapshots or other files from the volume, "
                             "or enlarge it");
    else
        buf_append_lit(text, ": " STORE_SPACE_REMEDY);
}

static void finish(Gather *gather) {
    Healthz *all = CONTAINER_OF(gather, Healthz, gather);
    Buf text = {0};
    Slice account = buf_slice(&all->account), stream = buf_slice(&all->stream),
          consumer = buf_slice(&all->consumer);
    if (has_store_trouble(all)) {
        if (all->journal == ERR_FULL)
            write_out_of_space(all, &text);
        else
            buf_printf(&text,
                       "JetStream log in %s failed (%s): streams and consumers refuse writes until "
                       "the disk works again",
                       all->dir, all->failure);
        write_trouble(all, 503, "CONN", "unavailable", buf_slice(&text));
    } else if (all->health.meta_trouble) {
        write_trouble(all, 503, "JETSTREAM", "unavailable",
                      slice_of_text(all->health.meta_trouble));
    } else if (account.len && all->facts->is_expired &&
               all->facts->is_expired(all->facts->cookie, account)) {
        buf_printf(&text, "JetStream account '%.*s' is expired", SLICE_ARG(account));
        write_trouble(all, 503, "ACCOUNT", "unavailable", buf_slice(&text));
    } else if (all->health.stream_count) {
        write_not_current(&text, &all->health.streams[0]);
        write_trouble(all, 503, NULL, "unavailable", buf_slice(&text));
    } else if (all->settled.reason.len) {
        buf_printf(&text, "Take no server away: %s", buf_text(&all->settled.reason));
        write_trouble(all, 503, "JETSTREAM", "unavailable", buf_slice(&text));
    } else if (all->facts->awaits_buckets && all->probe != PROBE_LIVENESS) {
        const Slice why = all->facts->bucket_warning;
        write_trouble(all, 503, "JETSTREAM", "unavailable",
                      why.len ? why : LIT("the declared buckets are not created yet"));
    } else if (account.len && bus_account_by_name(all->page->home->all[0]->bus, account) == NULL) {
        buf_printf(&text, "JetStream account \"%.*s\" not found", SLICE_ARG(account));
        write_trouble(all, 404, "ACCOUNT", "unavailable", buf_slice(&text));
    } else if (stream.len && !all->has_stream) {
        buf_printf(&text, "JetStream stream \"%.*s\" not found on account \"%.*s\"",
                   SLICE_ARG(stream), SLICE_ARG(account));
        write_trouble(all, 404, "STREAM", "unavailable", buf_slice(&text));
    } else if (consumer.len && !all->has_consumer) {
        buf_printf(&text,
                   "JetStream consumer \"%.*s\" not found for stream \"%.*s\" on account \"%.*s\"",
                   SLICE_ARG(consumer), SLICE_ARG(stream), SLICE_ARG(account));
        write_trouble(all, 404, "CONSUMER", "unavailable", buf_slice(&text));
    } else {
        write_healthy(all->page, all, all->details ? all->facts : NULL);
        buf_done(&text);
        healthz_free(all);
        return;
    }
    buf_done(&text);
    page_finish(all->page);
    healthz_free(all);
}

static void on_checked(SettledCheck *check) {
    Healthz *all = CONTAINER_OF(check, Healthz, settled);
    gather_start(&all->gather, all->page->home);
}

static void fail(Page *page, unsigned status, const char *type, bool details, const char *text) {
    page->status = status;
    buf_append_lit(&page->body, "{\"status\":\"error\"");
    if (details)
        buf_printf(&page->body, ",\"errors\":[{\"type\":\"%s\"", type);
    buf_append_lit(&page->body, ",\"error\":");
    json_write_string(&page->body, slice_of_text(text));
    buf_append(&page->body, details ? LIT("}]}") : LIT("}"));
    page_finish(page);
}

static void refuse(Page *page, bool details, const char *text) {
    fail(page, 400, "BAD_REQUEST", details, text);
}

enum { ENABLED_ONLY, ENABLED, SERVER_ONLY, META_ONLY, SETTLED, REMOTES, CONDITION_COUNT };
static const Slice CONDITIONS[CONDITION_COUNT] = {
    LIT("js-enabled-only"), LIT("js-enabled"), LIT("js-server-only"),
    LIT("js-meta-only"),    LIT("js-settled"), LIT("leaf-remotes-connected")};

/* The names of conditions have a hyphen. Other parameters are ignored, as probes add their own.
 * True: the page has failed. */
static bool refuse_unknown_condition(Page *page, bool details) {
    for (Slice rest = page->query, value, name; slice_cut(&rest, '&', &value);) {
        (void)slice_cut(&value, '=', &name);
        bool is_unknown =
            slice_find(name, '-') < name.len &&
            (slice_equal_ignoring_case(value, LIT("true")) ||
             slice_equal_ignoring_case(value, LIT("t")) || slice_equal(value, LIT("1")));
        for (size_t i = 0; i < CONDITION_COUNT; i++)
            is_unknown &= !slice_equal(name, CONDITIONS[i]);
        if (is_unknown) {
            Buf text = {0};
            buf_printf(&text, "unknown condition \"%.*s\"", SLICE_ARG(name));
            refuse(page, details, buf_text(&text));
            buf_done(&text);
            return true;
        }
    }
    return false;
}

void healthz_page(Page *page, void *cookie) {
    const MonitorFacts *facts = cookie;
    bool values[CONDITION_COUNT] = {false}, details = false;
    Slice account = {0}, stream = {0}, consumer = {0};
    page->is_compact = true;
    for (size_t i = 0; i < CONDITION_COUNT; i++)
        if (!page_bool(page, CONDITIONS[i], &values[i]))
            return;
    if (!page_bool(page, LIT("details"), &details) || refuse_unknown_condition(page, details))
        return;
    (void)page_text(page, LIT("account"), &account);
    (void)page_text(page, LIT("stream"), &stream);
    (void)page_text(page, LIT("consumer"), &consumer);
    if (account.len == 0 && stream.len)
        return refuse(page, details, "\"account\" must not be empty when checking stream health");
    if (stream.len == 0 && consumer.len)
        return refuse(page, details, "\"stream\" must not be empty when checking consumer health");
    if (values[SETTLED] &&
        (values[ENABLED_ONLY] || values[ENABLED] || values[SERVER_ONLY] || values[META_ONLY]))
        return refuse(page, details, "\"js-settled\" excludes the other \"js-\" parameters");
    if (values[SETTLED] && facts->jetstream == NULL)
        return refuse(page, details, "\"js-settled\" needs a server with JetStream");
    /* A lame duck is not ready, but alive: a liveness probe must not restart it before its clients
     * have left. */
    if (facts->is_lame_duck && !values[ENABLED_ONLY] && !values[ENABLED])
        return fail(page, 500, "CONNECTION", details, "not ready for connections: lame duck mode");
    if (!values[ENABLED_ONLY] && !values[ENABLED] && !values[SERVER_ONLY] &&
        facts->lacks_accounts && facts->lacks_accounts(facts->cookie))
        return fail(page, 503, "ACCOUNT", details,
                    "the account resolver is fetching the JWTs of the other servers");
    if (values[REMOTES] && leafnodes_lack_remote(page->home->leafnodes))
        return fail(page, 503, "CONNECTION", details, "a leafnode remote is not connected");
    if (facts->jetstream == NULL) { /* JetStream is off, so it cannot be unhealthy */
        write_healthy(page, NULL, details ? facts : NULL);
        return;
    }
    Healthz *all = mem_zalloc(sizeof *all);
    *all = (Healthz){.gather = {.visit = visit, .finish = finish},
                     .page = page,
                     .facts = facts,
                     .details = details};
    if (values[ENABLED_ONLY] || values[ENABLED]) {
        all->probe = PROBE_LIVENESS;
    } else if (values[SERVER_ONLY]) {
        all->probe = PROBE_READINESS;
        all->health.scope = HEALTH_META;
    } else {
        buf_append(&all->account, account);
        buf_append(&all->stream, stream);
        buf_append(&all->consumer, consumer);
        all->health =
            (Health){.account = buf_slice(&all->account),
                     .stream = buf_slice(&all->stream),
                     .scope = values[META_ONLY] ? HEALTH_META : HEALTH_SERVER,
                     .skips_stuck = !account.len && !values[META_ONLY] && !values[SETTLED]};
        all->settled = (SettledCheck){
            .account = all->health.account, .stream = all->health.stream, .done = on_checked};
    }
    if (monitor_is_recovering(facts))
        answer_recovering(all);
    else if (values[SETTLED])
        settled_check_start(&all->settled, page->home);
    else
        gather_start(&all->gather, page->home);
}
