/* The master that a worker names to the clients of Sentinel, and the announcement of a change. Each
 * server tells its own subscribers, as each Sentinel does. */
#include "catalog/meta/redis_master.h"

#include "base/bytes.h"
#include "front/redis/redis_channels.h"
#include "stream/client/requests.h"

/* Libraries wait up to 30 s between two attempts to connect. */
static constexpr uint64_t JUST_CHANGED_NS = (uint64_t)60 * NS_PER_S;

enum { IP_BYTES = 46 };

typedef struct ViewMail {
    Mail mail;
    RedisWorker *worker;
    MasterView view;
    char host[];
} ViewMail;

static bool is_alone(const JetStream *js) {
    return !jetstream_is_clustered(js) && !jetstream_is_yet_to_join(js);
}

/* After a pause of the process, the reports look old for a moment, and the meta leader does not. */
bool redis_has_majority(const RedisWorker *worker) {
    const JetStream *js = worker->home->jetstream;

    if (!js || js->membership == MEMBERSHIP_REMOVED || js->membership == MEMBERSHIP_REJOINING)
        return false;
    return is_alone(js) || worker->master.hears_majority ||
           atomic_count_get(&worker->home->all[0]->jetstream->meta_leader) != 0;
}

static bool names_itself(const RedisWorker *worker) {
    return worker->master.is_below_level || is_alone(worker->home->jetstream);
}

static RedisAddress last_master(const RedisWorker *worker) {
    return (RedisAddress){buf_slice(&worker->master.host), worker->master.port};
}

/* For a server that agrees with no other. One that is leaving keeps to one peer. */
static RedisAddress own_choice(const RedisWorker *worker) {
    const RedisSettings *settings = &worker->settings;

    if (!settings->is_stopping && worker->home->jetstream->membership == MEMBERSHIP_CONFIRMED)
        return settings->own;
    for (size_t i = 0; i < settings->peers.len; i++)
        if (redis_address_equal(settings->peers.at[i], last_master(worker)))
            return settings->peers.at[i];
    return settings->peers.len ? settings->peers.at[0] : (RedisAddress){};
}

static RedisAddress current_master(const RedisWorker *worker) {
    if (!redis_has_majority(worker))
        return (RedisAddress){};
    if (names_itself(worker))
        return own_choice(worker);
    return worker->master.has_address &&
                   worker->home->now_ns < atomic_count_get(&worker->port->master_sure_until_ns)
               ? last_master(worker)
               : (RedisAddress){};
}

/* An address without a host is this server's, and gets the host that the client has reached. */
static RedisAddress as_seen_by(const RedisConnection *connection, RedisAddress address) {
    char ip[IP_BYTES];
    uint16_t port;

    if (address.port && !address.host.len && conn_local(connection->conn, ip, &port) == OK)
        address.host = arena_copy(connection->conn->home->turn, slice_of_text(ip));
    return address;
}

RedisAddress redis_master_for(const RedisConnection *connection) {
    return as_seen_by(connection, current_master(connection->worker));
}

bool redis_master_is_awaited(const RedisWorker *worker) {
    return redis_has_majority(worker) && !names_itself(worker) && !current_master(worker).port;
}

/* ---- events ---- */

bool redis_master_has_just_changed(const RedisWorker *worker) {
    return worker->master.switched_ns &&
           worker->home->now_ns < worker->master.switched_ns + JUST_CHANGED_NS;
}

Slice redis_master_reset_event(const RedisConnection *connection) {
    const RedisWorker *worker = connection->worker;
    const RedisAddress master = as_seen_by(connection, last_master(worker));

    return turn_printf(worker->home, "master %.*s %.*s %u", SLICE_ARG(worker->settings.service),
                       SLICE_ARG(master.host), master.port);
}

static void announce(RedisWorker *worker, RedisAddress next) {
    worker->master.switched_ns = worker->home->now_ns;
    LIST_FOR_EACH(link, &worker->connections) {
        RedisConnection *connection = CONTAINER_OF(link, RedisConnection, link);
        if (!connection->subscriptions)
            continue;
        const RedisAddress from = as_seen_by(connection, last_master(worker)),
                           to = as_seen_by(connection, next);
        if (!redis_address_equal(from, to))
            redis_deliver_event(connection, LIT("+switch-master"),
                                turn_printf(worker->home, "%.*s %.*s %u %.*s %u",
                                            SLICE_ARG(worker->settings.service),
                                            SLICE_ARG(from.host), from.port, SLICE_ARG(to.host),
                                            to.port));
    }
}

/* agreed: the address in the last view. */
static void note_master(RedisWorker *worker, RedisAddress agreed) {
    KnownMaster *master = &worker->master;
    const RedisAddress next =
        worker->home->jetstream && names_itself(worker) ? own_choice(worker) : agreed;

    if (next.port && !redis_address_equal(next, last_master(worker))) {
        if (master->port)
            announce(worker, next);
        redis_set_text(&master->host, next.host);
        master->port = next.port;
    }
    if (!redis_master_is_awaited(worker))
        redis_wake_all(worker->home, &master->askers);
}

/* ---- what the catalog says ---- */

static void view_arrives(Worker *here, Mail *mail) {
    ViewMail *sent = CONTAINER_OF(mail, ViewMail, mail);
    KnownMaster *master = &sent->worker->master;

    master->hears_majority = sent->view.hears_majority;
    master->is_below_level = sent->view.is_below_level;
    master->has_address = sent->view.address.port != 0;
    note_master(sent->worker, sent->view.address);
    mem_free(sent);
}

static void on_view(void *cookie, const MasterView *view) {
    RedisPort *port = cookie;
    Worker *here = port->workers[0].home;

    for (unsigned i = 0; i < here->count; i++) {
        ViewMail *sent = mem_alloc(sizeof *sent + view->address.host.len);
        *sent = (ViewMail){{.arrive = view_arrives}, &port->workers[i], *view};
        sent->view.address.host = bytes_keep(&(char *){sent->host}, view->address.host);
        worker_post(here, here->all[i], &sent->mail);
    }
}

void redis_master_on_settings(RedisWorker *worker) {
    const JetStream *js = worker->home->jetstream;
    const MasterPort port = {.address = worker->settings.in_cluster,
                             .is_leaving = worker->settings.is_stopping,
                             .on_view = on_view,
                             .cookie = worker->port,
                             .sure_until_ns = &worker->port->master_sure_until_ns};

    if (js && js->catalog)
        redis_master_set_port(js->catalog, &port);
    note_master(worker, (RedisAddress){});
}
