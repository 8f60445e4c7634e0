#include "catalog/meta/cluster_history.h"

#include "base/bytes.h"
#include "base/log.h"
#include "catalog/meta/catalog_cluster.h"
#include "io/offload.h"

/* The command repeats a failover's steps. Those within this time begin no further history. */
#define FAILOVER_NS ((uint64_t)10 * NS_PER_S)

typedef struct Saving {
    OffloadJob job;
    ClusterHistory *owner; /* NULL: it was freed */
    const char *dir;
    History history;
    Status status;
} Saving;

struct ClusterHistory {
    Catalog *catalog;
    History own;
    History offered; /* by the cluster below, while this server was no member */
    uint64_t offering_cluster;
    uint64_t saved_id, warned_id;
    Saving *saving;
    Timer timer; /* begins a save. Messages may still arrive when the offload threads have ended */
};

static void on_timer(Timer *timer);

ClusterHistory *cluster_history_new(Catalog *catalog) {
    ClusterHistory *history = mem_zalloc(sizeof *history);

    history->catalog = catalog;
    timer_init(&history->timer, on_timer);
    /* Any member's message replaces a file that is unreadable. */
    if (history_file_read(catalog->js->options->journal.log.dir, &history->own) == OK)
        history->saved_id = history->own.id;
    return history;
}

void cluster_history_free(ClusterHistory *history) {
    timer_cancel(history->catalog->js->home, &history->timer);
    if (history->saving)
        history->saving->owner = NULL;
    mem_free(history);
}

/* ---- the file ---- */

static void write_file(OffloadJob *job) {
    Saving *saving = CONTAINER_OF(job, Saving, job);
    saving->status = history_file_write(saving->dir, saving->history);
}

static void on_written(Worker *here, OffloadJob *job) {
    Saving *saving = CONTAINER_OF(job, Saving, job);
    ClusterHistory *history = saving->owner;

    if (history && saving->status == OK) {
        history->saved_id = saving->history.id;
    } else if (history && history->warned_id != saving->history.id) {
        history->warned_id = saving->history.id;
        LOG_WARNING("The file HISTORY cannot be written:", "%s; the server keeps trying",
                    status_text(saving->status));
    }
    if (history)
        history->saving = NULL;
    mem_free(saving);
}

static void on_timer(Timer *timer) {
    ClusterHistory *history = CONTAINER_OF(timer, ClusterHistory, timer);
    const JetStream *js = history->catalog->js;

    history->saving = mem_alloc(sizeof(Saving));
    *history->saving = (Saving){{.run = write_file, .done = on_written, .home = js->home},
                                history,
                                js->options->journal.log.dir,
                                history->own};
    offload_submit(js->options->journal.log.offload, &history->saving->job);
}

static void save(ClusterHistory *history) {
    Worker *home = history->catalog->js->home;

    if (!history->saving && history->saved_id != history->own.id)
        timer_set(home, &history->timer, home->now_ns);
}

/* ---- CATALOG_HISTORY: u64 the cluster's id | the history as text ---- */

static History current(const ClusterHistory *history) {
    const Members *members = history->catalog->members;
    const bool has_joined = members && members_cluster(members) == history->offering_cluster;
    return has_joined && history->offered.id > history->own.id ? history->offered : history->own;
}

void cluster_history_tell(ClusterHistory *history) {
    const Catalog *catalog = history->catalog;
    const RemoteOps *remote = catalog->js->remote_ops;
    Buf body = {0};

    history->own = current(history);
    if (!history->own.id)
        return;
    save(history);
    bytes_append_u64(&body, catalog->members ? members_cluster(catalog->members)
                                             : catalog->cluster->single_id);
    history_write(&body, history->own);
    remote->tell(remote->cookie, (Slice){0}, CATALOG_HISTORY, buf_slice(&body));
    buf_done(&body);
}

void cluster_history_on_message(ClusterHistory *history, Slice server, Slice body) {
    const Members *members = history->catalog->members;
    History told;

    if (body.len < sizeof(uint64_t) || !history_parse(slice_from_at(body, sizeof(uint64_t)), &told))
        return;
    const uint64_t cluster = bytes_get_u64(body.ptr);
    if (!members) {
        history->offered = told;
        history->offering_cluster = cluster;
        return;
    }
    /* A server that was left out may have gone on by itself. */
    const Member *sender = members_find_peer(members, server);
    if (cluster == members_cluster(members) && sender &&
        sender->state != MEMBER_WITHOUT_META_REPLICA && told.id > history->own.id) {
        history->own = told;
        save(history);
    }
}

void cluster_history_begin(const Catalog *catalog, HistoryCause cause) {
    ClusterHistory *history = catalog->cluster->history;
    const History parent = current(history), next = history_begin(parent, cause);

    if (cause == HISTORY_FAILOVER && parent.cause == cause && next.id - parent.id < FAILOVER_NS)
        return;
    history->own = next;
    cluster_history_tell(history);
}

History cluster_history_of(const Catalog *catalog) {
    return catalog->cluster ? current(catalog->cluster->history) : (History){0};
}
