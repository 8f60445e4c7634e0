/* ROLE, and the questions by which the clients of Sentinel find the master. */
#include "front/redis/redis_channels.h"
#include "io/clock.h"

/* Clients ask as soon as their connection has closed, and would go back to the dead server or give
 * up. So a question waits for the next master, and is told of none only after so long. */
static constexpr uint64_t MASTER_WAIT_NS = (uint64_t)3 * NS_PER_S;

/* Any server serves any database, so each has the role of a master while it has a majority. */
void redis_run_role(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (redis_has_majority(connection->worker)) {
        resp_write_array(out, 3);
        redis_write_text(out, "master");
        resp_write_integer(out, 0);
        resp_write_array(out, 0);
        return;
    }
    resp_write_array(out, 5);
    redis_write_text(out, "slave");
    redis_write_text(out, "?");
    resp_write_integer(out, 0);
    redis_write_text(out, "connect");
    resp_write_integer(out, -1);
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

static void write_master(RedisConnection *connection, RedisArgs args, RespOut out) {
    const RedisSettings *settings = &connection->worker->settings;
    const RedisAddress master = redis_master_for(connection);

    if (master.port)
        begin_server(out, settings->service, master, "master", 4);
    else
        begin_server(out, settings->service, settings->in_cluster, "s_down,o_down,master", 4);
    redis_write_text(out, "role-reported");
    redis_write_text(out, "master");
    write_count(out, "num-slaves", 0);
    write_count(out, "num-other-sentinels", settings->peers.len);
    write_count(out, "quorum", (settings->peers.len + 1) / 2 + 1);
}

static void write_masters(RedisConnection *connection, RedisArgs args, RespOut out) {
    resp_write_array(out, 1);
    write_master(connection, args, out);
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

static void write_address(RedisConnection *connection, RedisArgs args, RespOut out) {
    const RedisAddress master = redis_master_for(connection);

    if (!master.port) {
        resp_write_null_array(out);
        return;
    }
    resp_write_array(out, 2);
    resp_write_bulk(out, master.host);
    redis_write_digits(out, master.port);
}

static void answer(RedisConnection *connection, RedisHandler *write, RespOut out) {
    RedisWorker *worker = connection->worker;

    if (redis_master_is_awaited(worker))
        redis_wait_in(connection, &worker->master.askers, MASTER_WAIT_NS, write, (RedisArgs){});
    else
        write(connection, (RedisArgs){}, out);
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
    const bool is_known = asks_all || slice_equal(args.at[2], settings->service);
    if (!is_known && asks_address)
        resp_write_null_array(out);
    else if (!is_known)
        resp_write_error(out, LIT("ERR No such master with that name"));
    else if (asks_sentinels)
        write_sentinels(settings, out);
    else if (asks_replicas)
        resp_write_array(out, 0);
    else
        answer(connection,
               asks_all      ? write_masters
               : asks_master ? write_master
                             : write_address,
               out);
}
