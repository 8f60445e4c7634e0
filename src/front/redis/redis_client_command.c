/* CLIENT. Its list has the connections of this server that have the same login as the asker. */
#include "front/client/clients.h"
#include "front/redis/redis_channels.h"
#include "io/clock.h"
#include "io/memory_share.h"
#include "io/round.h"
#include "proto/url.h"

enum { NAME_BYTES_MAX = 1024, LISTED_IDS_MAX = 1024, IP_BYTES = 46, UNITS_PER_LINE = 64 };

/* It visits each worker, which appends to its text. */
typedef struct Listing {
    Round round;
    RedisTask task;
    RedisConnection *asker; /* Only the asker's worker reads it. NULL: it has closed. */
    RedisPort *port;
    size_t account;
    AuthorText author;
    VEC(uint64_t) ids; /* Without any, it lists all. */
    Buf text;          /* It is counted in SHARE_HELD. */
    bool lacks_memory;
} Listing;

static bool is_one_word(Slice text) {
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] < '!' || text.ptr[i] > '~')
            return false;
    return true;
}

static bool check_text(const char *what, Slice text, RespOut out) {
    if (!is_one_word(text))
        resp_write_errorf(out, "ERR %s cannot contain spaces, newlines or special characters.",
                          what);
    else if (text.len > NAME_BYTES_MAX)
        resp_write_errorf(out, "ERR %s cannot be longer than %d bytes.", what, NAME_BYTES_MAX);
    else
        return true;
    return false;
}

bool redis_check_name(Slice name, RespOut out) {
    return check_text("Client names", name, out);
}

void redis_show_names(RedisConnection *connection) {
    client_set_names(connection->client, buf_slice(&connection->name),
                     buf_slice(&connection->library), buf_slice(&connection->library_version));
}

static void write_line(const RedisConnection *connection, Buf *out) {
    const RedisMulti *multi = &connection->multi;
    const int64_t now_ns = clock_wall_ns();
    char ip[IP_BYTES];
    uint16_t port;
    ClientInfo info;

    client_info(connection->client, &info);
    buf_printf(out, "id=%llu addr=", (unsigned long long)info.cid);
    url_write_address(out, info.ip, info.port);
    if (conn_local(connection->conn, ip, &port) == OK) {
        buf_append_lit(out, " laddr=");
        url_write_address(out, slice_of_text(ip), port);
    }
    buf_printf(out,
               " fd=%d name=%.*s age=%lld idle=%lld flags=%s db=%zu sub=%zu psub=%zu ssub=0 "
               "multi=%lld qbuf=%zu qbuf-free=0 argv-mem=0 multi-mem=%zu obl=0 oll=0 omem=%llu "
               "tot-mem=%llu events=r cmd=%.*s user=%.*s redir=-1 resp=%d lib-name=%.*s "
               "lib-ver=%.*s\n",
               connection->conn->watch.fd, SLICE_ARG(info.name),
               (long long)((now_ns - info.start_ns) / NS_PER_S),
               (long long)((now_ns - info.last_activity_ns) / NS_PER_S),
               multi->is_open        ? "x"
               : connection->blocked ? "b"
               : info.subscriptions  ? "P"
                                     : "N",
               connection->database, redis_subscription_count(connection, CHANNEL_NAME),
               redis_subscription_count(connection, CHANNEL_PATTERN),
               multi->is_open ? (long long)multi->queue.count : -1, connection->conn->kept.len,
               multi->queue.bytes.len, (unsigned long long)info.pending_bytes,
               (unsigned long long)info.pending_bytes + connection->conn->kept.len +
                   multi->queue.bytes.len,
               SLICE_ARG(connection->last_command ? connection->last_command->name : LIT("NULL")),
               SLICE_ARG(info.user.len && is_one_word(info.user) ? info.user : LIT("default")),
               connection->is_resp3 ? 3 : 2, SLICE_ARG(info.lang), SLICE_ARG(info.version));
}

/* ---- CLIENT LIST ---- */

static bool is_listed(const Listing *listing, const RedisConnection *connection) {
    Client *client = connection->client;
    bool is_asked = listing->ids.len == 0;
    AuthorText author;

    if (!client_user(client) || account_index(client_account(client)) != listing->account)
        return false;
    for (size_t i = 0; i < listing->ids.len && !is_asked; i++)
        is_asked = listing->ids.at[i] == client_port(client)->id;
    author_text_write(&author, client_author(client_port(client)));
    return is_asked && slice_equal(author_text(&author), author_text(&listing->author));
}

static void visit(Round *round, Worker *here) {
    Listing *listing = CONTAINER_OF(round, Listing, round);

    if (here->index >= here->count)
        return;
    LIST_FOR_EACH(link, &listing->port->workers[here->index].connections) {
        const RedisConnection *connection = CONTAINER_OF(link, RedisConnection, link);
        const size_t before = listing->text.len;
        listing->lacks_memory |= before > REDIS_SMALL_BYTES && memory_share_is_short(SHARE_HELD);
        if (listing->lacks_memory)
            return;
        if (!is_listed(listing, connection))
            continue;
        write_line(connection, &listing->text);
        memory_share_take(SHARE_HELD, listing->text.len - before);
        worker_spend(here, UNITS_PER_LINE);
    }
}

static void listing_free(Listing *listing) {
    memory_share_give(SHARE_HELD, listing->text.len);
    buf_done(&listing->text);
    vec_done(&listing->ids);
    mem_free(listing);
}

static void end_listing(Round *round) {
    Listing *listing = CONTAINER_OF(round, Listing, round);

    if (listing->asker) {
        const RespOut out = redis_out(listing->asker);
        if (listing->lacks_memory)
            resp_write_error(out, LIT("OOM the server has no memory for such a long list now"));
        else
            resp_write_verbatim(out, buf_slice(&listing->text));
        redis_task_end(listing->asker, out);
    }
    listing_free(listing);
}

static void cancel_listing(RedisTask *task) {
    CONTAINER_OF(task, Listing, task)->asker = NULL;
}

/* False: it has written the reply. */
static bool read_filter(Listing *listing, RedisArgs args, RespOut out) {
    if (args.len == 2 ||
        (args.len == 4 && redis_is_word(args.at[2], "type") && redis_is_word(args.at[3], "normal")))
        return true;
    if (args.len < 4 || !redis_is_word(args.at[2], "id")) {
        resp_write_error(out, LIT("ERR CLIENT LIST supports only the filters ID and TYPE normal"));
        return false;
    }
    for (size_t i = 3; i < args.len; i++) {
        int64_t id;
        if (!resp_parse_integer(args.at[i], &id)) {
            resp_write_error(out, LIT("ERR Invalid client ID"));
            return false;
        }
        vec_push(&listing->ids, (uint64_t)id);
    }
    return true;
}

static void run_list(RedisConnection *connection, RedisArgs args, RespOut out) {
    Listing *listing = mem_alloc(sizeof *listing);

    *listing = (Listing){.task.cancel = cancel_listing,
                         .asker = connection,
                         .port = connection->port,
                         .account = account_index(client_account(connection->client))};
    if (!read_filter(listing, args, out)) {
        listing_free(listing);
        return;
    }
    author_text_write(&listing->author, client_author(client_port(connection->client)));
    redis_task_begin(connection, &listing->task);
    round_begin_visits(&listing->round, connection->conn->home, visit, end_listing);
}

/* ---- the others ---- */

static void run_id(RedisConnection *connection, RedisArgs args, RespOut out) {
    resp_write_integer(out, (int64_t)client_port(connection->client)->id);
}

static void run_info(RedisConnection *connection, RedisArgs args, RespOut out) {
    Buf line = {0};

    write_line(connection, &line);
    resp_write_verbatim(out, buf_slice(&line));
    buf_done(&line);
}

static void run_getname(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (connection->name.len)
        resp_write_bulk(out, buf_slice(&connection->name));
    else
        resp_write_null(out);
}

static void set_text(RedisConnection *connection, Buf *to, Slice text, RespOut out) {
    redis_set_text(to, text);
    redis_show_names(connection);
    resp_write_ok(out);
}

static void run_setname(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (redis_check_name(args.at[2], out))
        set_text(connection, &connection->name, args.at[2], out);
}

static void run_setinfo(RedisConnection *connection, RedisArgs args, RespOut out) {
    const bool is_name = redis_is_word(args.at[2], "lib-name");

    if (!is_name && !redis_is_word(args.at[2], "lib-ver"))
        resp_write_errorf(out, "ERR Unrecognized option '%.*s'",
                          SLICE_ARG(slice_first(args.at[2], NAME_BYTES_MAX)));
    else if (check_text(is_name ? "lib-name" : "lib-ver", args.at[3], out))
        set_text(connection, is_name ? &connection->library : &connection->library_version,
                 args.at[3], out);
}

void redis_run_client(RedisConnection *connection, RedisArgs args, RespOut out) {
    static const struct {
        const char *name;
        size_t args_min, args_max;
        RedisHandler *run;
    } subcommands[] = {
        {"id", 2, 2, run_id},           {"info", 2, 2, run_info},
        {"getname", 2, 2, run_getname}, {"setname", 3, 3, run_setname},
        {"setinfo", 4, 4, run_setinfo}, {"list", 2, 3 + LISTED_IDS_MAX, run_list},
    };

    for (size_t i = 0; i < sizeof subcommands / sizeof subcommands[0]; i++) {
        if (!redis_is_word(args.at[1], subcommands[i].name))
            continue;
        if (redis_check_arity(connection, args, subcommands[i].args_min, subcommands[i].args_max,
                              out))
            subcommands[i].run(connection, args, out);
        return;
    }
    if (!redis_is_word(args.at[1], "maint_notifications")) {
        redis_refuse_subcommand(connection, args, out);
        return;
    }
    /* Libraries try this on each connection and go on without it, so it is no refusal to count. */
    resp_write_error(out, LIT("ERR unknown subcommand 'MAINT_NOTIFICATIONS'. Try CLIENT HELP."));
    redis_reject(connection, out);
}
