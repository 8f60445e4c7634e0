#include "cluster_redis_clients.h"

#include <stdlib.h>

#include "cluster_redis_calls.h"
#include "cluster_redis_keys.h"

enum { UNITS_MAX = 8, OPEN_MAX = 6 };
constexpr int ECHO_BYTES = 70'000; /* too many for a receipt */

/* It has the uses of one command or MULTI, in the order of the words of its reply. */
typedef struct Step {
    KeyUse *uses[DATABASE_KEYS];
    unsigned count;
    bool has_echo; /* of its first token, as the last word */
} Step;

typedef struct Connection {
    Pipeline *pipeline;
    Buf commands;
    Step steps[UNITS_MAX];
    unsigned step_count, answered;
    unsigned account_returns;    /* of its server, when it began */
    KeyUse *last[DATABASE_KEYS]; /* that was answered */
    const KeyUse *watch;         /* It reads the watched key, and no EXEC has followed yet. */
    const KeyUse *watched;       /* Its EXEC depends on that one. */
} Connection;

static VEC(Connection *) connections;
static bool has_had_single_replica;

/* ---- answers ---- */

static bool only_frees(const Step *step) {
    for (unsigned i = 0; i < step->count; i++) {
        const Action action = step->uses[i]->action;
        if (action != ACTION_GET && action != ACTION_DELETE && action != ACTION_TAKE &&
            action != ACTION_PURGE)
            return false;
    }
    return true;
}

static void note_error(const Connection *connection, const Step *step, const char *error) {
    const SimServer *server = &world.servers[connection->pipeline->via];
    const bool has_lacked_account =
        server->has_lost_account || server->account_returns != connection->account_returns;
    /* A disk that is filled at once has no room even for deletes. */
    const bool has_met_disk_fault =
        (world.has_filled_disk && strstr(error, "insufficient storage")) ||
        (world.has_failed_log && has_had_single_replica && strstr(error, "write error on the log"));

    if (!has_lacked_account && !has_met_disk_fault &&
        (!slice_starts_with(slice_of_text(error), LIT("-OOM ")) || only_frees(step)))
        seed_fail("p%u gets %s", connection->pipeline->number, error);
    for (unsigned i = 0; i < step->count; i++)
        use_note_refusal(step->uses[i]);
}

/* A command with several keys and one word for a reply gives that word to each. */
static void note_reply(Connection *connection, const Step *step, const char *reply) {
    Slice rest = slice_of_text(reply), word = {0};

    for (unsigned i = 0; i < step->count; i++) {
        KeyUse *use = step->uses[i];
        (void)slice_cut(&rest, ' ', &word);
        if (connection->watched && slice_equal(word, LIT("aborted"))) {
            use_note_abort(use, connection->watched);
            continue;
        }
        use_note_reply(use, word, connection->last[use->key]);
        connection->last[use->key] = use;
        if (use->key == KEY_RIGHT && use->found != step->uses[i - 1]->found)
            seed_fail("u%u finds half of a transaction", use->token);
    }
    if (step->has_echo &&
        (rest.len != ECHO_BYTES || strtoul(rest.ptr, NULL, 10) != step->uses[0]->token))
        seed_fail("u%u gets a wrong echo", step->uses[0]->token);
}

/* An only replica serves reads after a failed sync, whose entry the next start may find. */
static void on_heard(Pipeline *pipeline) {
    Connection *connection = pipeline->cookie;
    const bool may_count_later = has_had_single_replica && world.has_failed_log;

    for (; connection->answered < pipeline->replies.len; connection->answered++) {
        const char *reply = pipeline->replies.at[connection->answered];
        const Step *step = &connection->steps[connection->answered];
        if (reply[0] == '-')
            note_error(connection, step, reply);
        else
            note_reply(connection, step, reply);
    }
    for (unsigned at = connection->answered; at < connection->step_count; at++)
        for (unsigned i = 0; i < connection->steps[at].count; i++) {
            KeyUse *use = connection->steps[at].uses[i];
            if (pipeline->state == PIPELINE_LOST && !may_count_later)
                use_note_loss(use);
            else if (pipeline->state == PIPELINE_OPEN && use != connection->watch)
                use_begin_again(use);
        }
}

/* ---- commands ---- */

static Connection *connection_new(void) {
    Connection *connection = mem_zalloc(sizeof *connection);

    vec_push(&connections, connection);
    return connection;
}

static void add_text(Connection *connection, const char *text) {
    buf_printf(&connection->commands, "%s", text);
}

/* text is the name of its first command. */
static void begin_unit(Connection *connection, const char *text) {
    ASSERT(connection->step_count < UNITS_MAX);
    buf_printf(&connection->commands, "%s%s", connection->step_count++ ? "|" : "", text);
}

static KeyUse *add_use(Connection *connection, Key key, Action action) {
    Step *step = &connection->steps[connection->step_count - 1];
    return step->uses[step->count++] = use_begin(key, action);
}

static KeyUse *add_key(Connection *connection, Key key, Action action) {
    buf_printf(&connection->commands, " %s", key_name(key));
    return add_use(connection, key, action);
}

static KeyUse *add_value(Connection *connection, KeyUse *use) {
    add_text(connection, " ");
    use_write_value(use, &connection->commands);
    return use;
}

static void add_command(Connection *connection, const char *name, Key key, Action action) {
    begin_unit(connection, name);
    (void)add_key(connection, key, action);
}

static void add_set(Connection *connection, Key key) {
    static const struct {
        Action action;
        const char *option;
    } forms[] = {{ACTION_SET, ""}, {ACTION_SWAP, " GET"}, {ACTION_CREATE, " NX"}};
    const unsigned form = pick(3);

    begin_unit(connection, "SET");
    KeyUse *use = add_value(connection, add_key(connection, key, forms[form].action));
    add_text(connection, forms[form].option);
    if (key == KEY_EXPIRING && pick(4)) {
        const unsigned ttl_ms = 1 + pick(pick(2) ? 100 : 3000);
        use_expire_after(use, ttl_ms);
        buf_printf(&connection->commands, " PX %u", ttl_ms);
    }
}

static void add_two_keys(Connection *connection) {
    const unsigned what = pick(5);

    begin_unit(connection, what < 2 ? "MULTI|INCR" : what < 4 ? "MGET" : "MSET");
    if (what < 4) {
        (void)add_key(connection, KEY_LEFT, what < 2 ? ACTION_ADD : ACTION_GET);
        add_text(connection, what < 2 ? "|INCR" : "");
        (void)add_key(connection, KEY_RIGHT, what < 2 ? ACTION_ADD : ACTION_GET);
        add_text(connection, what < 2 ? "|EXEC" : "");
    } else {
        (void)add_value(connection, add_key(connection, KEY_FIRST, ACTION_SET));
        (void)add_value(connection, add_key(connection, KEY_SECOND, ACTION_SET));
    }
}

static void add_large_reply(Connection *connection, Key key) {
    begin_unit(connection, key == KEY_COUNTER ? "MULTI|INCR" : "MULTI|GETDEL");
    const KeyUse *use = add_key(connection, key, key == KEY_COUNTER ? ACTION_ADD : ACTION_TAKE);
    buf_printf(&connection->commands, "|ECHO %0*u|EXEC", ECHO_BYTES, use->token);
    connection->steps[connection->step_count - 1].has_echo = true;
}

static void add_any_unit(Connection *connection, bool may_flush) {
    const unsigned what = pick(100);
    const Key any = pick(KEY_LEFT), with_token = pick(KEY_COUNTER);

    if (what < 22) {
        add_command(connection, "GET", any, ACTION_GET);
    } else if (what < 45) {
        add_set(connection, with_token);
    } else if (what < 57) {
        add_command(connection, "INCR", KEY_COUNTER, ACTION_ADD);
    } else if (what < 70) {
        begin_unit(connection, "APPEND");
        (void)add_value(connection, add_key(connection, KEY_LIST, ACTION_ADD));
    } else if (what < 76) {
        add_command(connection, "DEL", with_token, ACTION_DELETE);
    } else if (what < 80) {
        add_command(connection, "GETDEL", any, ACTION_TAKE);
    } else if (what < 83) { /* No clock of a run gets that far. */
        add_command(connection, "EXPIRE", pick(KEY_EXPIRING), ACTION_REWRITE);
        add_text(connection, " 100000000");
    } else if (what < 85 && may_flush) {
        begin_unit(connection, "FLUSHDB");
        for (Key key = 0; key < DATABASE_KEYS; key++)
            (void)add_use(connection, key, ACTION_PURGE);
    } else if (what >= 96) {
        add_large_reply(connection, pick(2) ? KEY_COUNTER : any);
    } else {
        add_two_keys(connection);
    }
}

static void add_watch(Connection *connection) {
    static const Key keys[] = {KEY_FIRST, KEY_SECOND, KEY_COUNTER, KEY_LEFT};
    const Key key = keys[pick(sizeof keys / sizeof keys[0])];

    begin_unit(connection, "WATCH ");
    add_text(connection, key_name(key));
    begin_unit(connection, "GET");
    connection->watch = add_key(connection, key, ACTION_GET);
}

static void send(Connection *connection, unsigned via, const Pipeline *earlier) {
    connection->account_returns = world.servers[via].account_returns;
    connection->pipeline = pipeline_begin(via, buf_text(&connection->commands), earlier, on_heard);
    connection->pipeline->cookie = connection;
    buf_done(&connection->commands);
}

/* It writes only if the watched key still has the value that was read. */
static void send_exec(Connection *earlier, unsigned via) {
    Connection *connection = connection_new();
    const KeyUse *watch = connection->watched = earlier->watch;

    earlier->watch = NULL;
    begin_unit(connection, "MULTI");
    for (Key key = watch->key; key <= (watch->key == KEY_LEFT ? KEY_RIGHT : watch->key); key++) {
        add_text(connection, "|SET");
        KeyUse *use = add_key(connection, key, ACTION_SET);
        use_expect(use, watch->found);
        (void)add_value(connection, use);
    }
    add_text(connection, "|EXEC");
    send(connection, via, earlier->pipeline);
}

static bool may_exec(const Connection *connection) {
    const Pipeline *pipeline = connection->pipeline;

    return connection->watch && pipeline->state == PIPELINE_ANSWERED &&
           pipeline->replies.at[pipeline->replies.len - 2][0] != '-' &&
           connection->last[connection->watch->key] == connection->watch;
}

void redis_clients_use(unsigned via, bool may_flush) {
    Connection *watcher = NULL, *open = NULL;
    unsigned open_count = 0;

    for (size_t i = 0; i < connections.len; i++) {
        Connection *one = connections.at[i];
        watcher = may_exec(one) ? one : watcher;
        open = one->pipeline->state == PIPELINE_OPEN ? one : open;
        open_count += open == one;
    }
    if (open && pick(40) == 0)
        pipeline_close(open->pipeline);
    if (open_count >= OPEN_MAX || !keys_have_room())
        return;
    if (watcher && pick(4)) {
        send_exec(watcher, via);
        return;
    }
    Connection *connection = connection_new();
    for (unsigned count = 1 + pick(2) * pick(UNITS_MAX - 3); count > 0; count--)
        add_any_unit(connection, may_flush);
    if (pick(5) == 0)
        add_watch(connection);
    send(connection, via, NULL);
}

void redis_clients_note_single_replica(void) {
    has_had_single_replica = true;
}

/* ---- after the last fault ---- */

static void audit_server(unsigned via) {
    Connection *connection = connection_new();

    begin_unit(connection, "MGET");
    for (Key key = 0; key < DATABASE_KEYS; key++)
        (void)add_key(connection, key, ACTION_GET);
    add_command(connection, "INCR", KEY_COUNTER, ACTION_ADD);
    send(connection, via, NULL);
    if (pipeline_wait(connection->pipeline) != PIPELINE_ANSWERED || !connection->last[KEY_LIST] ||
        connection->last[KEY_COUNTER]->action != ACTION_ADD)
        seed_fail("the database does not serve through n%u", via);
}

void redis_clients_audit(void) {
    for (size_t i = 0; i < connections.len; i++)
        (void)pipeline_wait(connections.at[i]->pipeline);
    for (unsigned n = 0; n < world.count; n++)
        audit_server(n);
}

void redis_clients_forget(void) {
    for (size_t i = 0; i < connections.len; i++) {
        pipeline_close(connections.at[i]->pipeline);
        mem_free(connections.at[i]);
    }
    vec_clear(&connections);
}
