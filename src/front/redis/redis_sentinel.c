/* ROLE, and the questions by which the clients of Sentinel find a server. Any server of a cluster
 * serves any database, so each names itself as the master while it can. */
#include "front/redis/redis_private.h"

enum { IP_BYTES = 46 };

void redis_run_role(RedisConnection *connection, RedisArgs args, RespOut out) {
    resp_write_array(out, 3);
    redis_write_text(out, "master");
    resp_write_integer(out, 0);
    resp_write_array(out, 0);
}

static bool can_serve(const RedisWorker *worker) {
    const JetStream *js = worker->home->jetstream;

    if (worker->settings.is_stopping || !js || js->is_stopping ||
        js->membership != MEMBERSHIP_CONFIRMED || jetstream_is_yet_to_join(js))
        return false;
    return !jetstream_is_clustered(js) ||
           atomic_count_get(&worker->home->all[0]->jetstream->meta_leader) != 0;
}

static RedisAddress own_address(const RedisConnection *connection) {
    RedisAddress own = connection->worker->settings.own;
    char ip[IP_BYTES];
    uint16_t port;

    if (own.host.len == 0 && conn_local(connection->conn, ip, &port) == OK)
        own.host = arena_copy(connection->conn->home->turn, slice_of_text(ip));
    return own;
}

/* False: it knows of no server that can serve, and out_master is this one. The client then asks
 * the next. */
static bool choose_master(const RedisConnection *connection, RedisAddress *out_master) {
    RedisWorker *worker = connection->worker;
    const size_t peers = worker->settings.peers.len;

    *out_master = own_address(connection);
    if (can_serve(worker))
        return true;
    if (peers)
        *out_master = worker->settings.peers.at[rand_below(&worker->home->rand, peers)];
    return peers > 0;
}

static void write_count(RespOut out, const char *field, uint64_t number) {
    redis_write_text(out, field);
    redis_write_digits(out, number);
}

/* The caller writes more fields. */
static void begin_server(RespOut out, Slice name, RedisAddress address, const char *flags,
                         size_t more) {
    resp_write_map(out, 4 + more);
    redis_write_text(out, "name");
    resp_write_bulk(out, name);
    redis_write_text(out, "ip");
    resp_write_bulk(out, address.host);
    write_count(out, "port", address.port);
    redis_write_text(out, "flags");
    redis_write_text(out, flags);
}

static void write_master(const RedisConnection *connection, RespOut out) {
    const RedisSettings *settings = &connection->worker->settings;
    RedisAddress master;
    const bool is_up = choose_master(connection, &master);

    begin_server(out, settings->service, master, is_up ? "master" : "s_down,o_down,master", 4);
    redis_write_text(out, "role-reported");
    redis_write_text(out, "master");
    write_count(out, "num-slaves", 0);
    write_count(out, "num-other-sentinels", settings->peers.len);
    write_count(out, "quorum", (settings->peers.len + 1) / 2 + 1);
}

static void write_sentinels(const RedisSettings *settings, RespOut out) {
    Buf name = {0};

    resp_write_array(out, settings->peers.len);
    for (size_t i = 0; i < settings->peers.len; i++) {
        const RedisAddress peer = settings->peers.at[i];
        buf_clear(&name);
        buf_printf(&name, "%.*s:%u", SLICE_ARG(peer.host), peer.port);
        begin_server(out, buf_slice(&name), peer, "sentinel", 0);
    }
    buf_done(&name);
}

static void write_address(const RedisConnection *connection, bool is_known, RespOut out) {
    RedisAddress master;

    if (!is_known || !choose_master(connection, &master)) {
        resp_write_null_array(out);
        return;
    }
    resp_write_array(out, 2);
    resp_write_bulk(out, master.host);
    redis_write_digits(out, master.port);
}

void redis_run_sentinel(RedisConnection *connection, RedisArgs args, RespOut out) {
    const RedisSettings *settings = &connection->worker->settings;
    const Slice question = args.at[1];
    const bool asks_all = redis_is_word(question, "masters"),
               asks_master = redis_is_word(question, "master"),
               asks_address = redis_is_word(question, "get-master-addr-by-name"),
               asks_sentinels = redis_is_word(question, "sentinels"),
               asks_replicas =
                   redis_is_word(question, "replicas") || redis_is_word(question, "slaves");
    const size_t arity = asks_all ? 2 : 3;

    if (!asks_all && !asks_master && !asks_address && !asks_sentinels && !asks_replicas) {
        redis_refuse_subcommand(connection, args, out);
        return;
    }
    if (!redis_check_arity(connection, args, arity, arity, out))
        return;
    if (asks_all) {
        resp_write_array(out, 1);
        write_master(connection, out);
    } else if (asks_address) {
        write_address(connection, slice_equal(args.at[2], settings->service), out);
    } else if (!slice_equal(args.at[2], settings->service)) {
        resp_write_error(out, LIT("ERR No such master with that name"));
    } else if (asks_master) {
        write_master(connection, out);
    } else if (asks_sentinels) {
        write_sentinels(settings, out);
    } else {
        resp_write_array(out, 0);
    }
}
