/* AUTH, HELLO and RESET. The client listener judges a login, perhaps after a while. Nothing is read
 * meanwhile, and the call is empty. */
#include "front/client/client_logins.h"
#include "front/redis/redis_channels.h"

/* The connection is closed at so many wrong passwords. */
enum { FAILURES_MAX = 10 };

/* Redis's name for the user of a password that comes alone. */
#define DEFAULT_USER LIT("default")

static void write_hello(const RedisConnection *connection, RespOut out) {
    resp_write_map(out, 7);
    redis_write_text(out, "server");
    redis_write_text(out, "redis");
    redis_write_text(out, "version");
    redis_write_text(out, REDIS_VERSION);
    redis_write_text(out, "proto");
    resp_write_integer(out, out.is_resp3 ? 3 : 2);
    redis_write_text(out, "id");
    resp_write_integer(out, (int64_t)client_port(connection->client)->id);
    redis_write_text(out, "mode");
    redis_write_text(out, "standalone");
    redis_write_text(out, "role");
    redis_write_text(out, "master");
    redis_write_text(out, "modules");
    resp_write_array(out, 0);
}

static void finish_hello(RedisConnection *connection) {
    connection->is_resp3 = connection->login.wants_resp3;
    if (connection->login.has_name) {
        redis_set_text(&connection->name, buf_slice(&connection->login.name));
        redis_show_names(connection);
    }
    write_hello(connection, redis_out(connection));
}

void redis_on_login(RedisConnection *connection) {
    const RedisLoginKind kind = connection->login.kind;
    RedisMulti *multi = &connection->multi;

    connection->login.kind = REDIS_LOGIN_NONE;
    connection->knows_database = false;
    redis_count_for(connection, client_account(connection->client));
    /* The keys that it watches may be those of another account. */
    multi->has_failed_watch |= multi->bucket.len && connection->pipeline.access.account !=
                                                        client_account(connection->client);
    if (kind == REDIS_LOGIN_AUTH)
        resp_write_ok(redis_out(connection));
    else if (kind == REDIS_LOGIN_HELLO)
        finish_hello(connection);
    redis_send(connection, redis_out(connection));
    redis_recheck_subscriptions(connection);
}

bool redis_on_refusal(RedisConnection *connection) {
    const RedisLoginKind kind = connection->login.kind;
    const RespOut out = redis_out(connection);

    connection->login.kind = REDIS_LOGIN_NONE;
    if (kind != REDIS_LOGIN_AUTH && kind != REDIS_LOGIN_HELLO)
        return kind == REDIS_LOGIN_UNASKED;
    resp_write_error(out, LIT("WRONGPASS invalid username-password pair or user is disabled."));
    redis_send(connection, out);
    return ++connection->login.failures < FAILURES_MAX;
}

typedef struct Claim {
    Slice user, password, token;
} Claim;

/* The password of the default user may be "user:password", or a token. */
static Claim claim_of(const Client *client, Slice user, Slice password) {
    const size_t colon = slice_find(password, ':');
    const Slice name = slice_first(password, colon);
    const bool has_name = colon > 0 && colon < password.len;

    if (user.len && !slice_equal(user, DEFAULT_USER))
        return (Claim){user, password};
    if ((user.len || password.len) && client_listener_has_user(client, DEFAULT_USER) &&
        !(has_name && client_may_name_login(client, name)))
        return (Claim){DEFAULT_USER, password};
    return has_name ? (Claim){name, slice_from_at(password, colon + 1), password}
                    : (Claim){.password = password};
}

/* The listener would let the client in, and look at no password. */
static bool is_unchecked(const Client *client, Claim claim) {
    return !client_needs_login(client) &&
           !(claim.user.len && client_may_name_login(client, claim.user));
}

/* As in Redis, a default user without a password takes any. */
static void log_in(RedisConnection *connection, RedisLoginKind kind, Slice user, Slice password) {
    const Claim claim = claim_of(connection->client, user, password);

    connection->login.kind = kind;
    connection->dialect.login_ns = connection->conn->home->now_ns;
    if (claim.user.len + claim.password.len > RESP_STRANGER_BYTES_MAX ||
        (user.len && !slice_equal(user, DEFAULT_USER) && is_unchecked(connection->client, claim))) {
        if (!redis_on_refusal(connection))
            client_close(connection->client, CLOSE_AUTH_FAILURE, NULL);
        return;
    }
    client_log_in(connection->client, claim.user, claim.password, claim.token);
}

bool redis_log_in_unasked(RedisConnection *connection, RedisLoginKind kind) {
    if (connection->login.has_tried_unasked || connection->login.kind != REDIS_LOGIN_NONE)
        return false;
    connection->login.has_tried_unasked = true;
    log_in(connection, kind, (Slice){0}, (Slice){0});
    return true;
}

void redis_run_auth(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (args.len > 3)
        resp_write_error(out, LIT("ERR syntax error"));
    else if (args.len == 2 &&
             is_unchecked(connection->client, claim_of(connection->client, (Slice){0}, args.at[1])))
        resp_write_error(out, LIT("ERR AUTH <password> called without any password configured for "
                                  "the default user. Are you sure your configuration is correct?"));
    else
        log_in(connection, REDIS_LOGIN_AUTH, args.len == 3 ? args.at[1] : (Slice){0},
               args.at[args.len - 1]);
}

/* out_auth gets the user and the password, if there are any. False: it has written the error. */
static bool read_hello(RedisConnection *connection, RedisArgs args, const Slice **out_auth,
                       RespOut out) {
    enum { SHOWN_BYTES_MAX = 128 };
    RedisLogin *login = &connection->login;
    int64_t version = connection->is_resp3 ? 3 : 2;

    if (args.len > 1 && !resp_parse_integer(args.at[1], &version)) {
        resp_write_error(out, LIT("ERR Protocol version is not an integer or out of range"));
        return false;
    }
    if (version != 2 && version != 3) {
        resp_write_error(out, LIT("NOPROTO unsupported protocol version"));
        return false;
    }
    login->wants_resp3 = version == 3;
    login->has_name = false;
    for (size_t i = 2; i < args.len; i++) {
        if (redis_is_word(args.at[i], "auth") && i + 2 < args.len) {
            *out_auth = &args.at[i + 1];
            i += 2;
        } else if (redis_is_word(args.at[i], "setname") && i + 1 < args.len) {
            if (!redis_check_name(args.at[++i], out))
                return false;
            redis_set_text(&login->name, args.at[i]);
            login->has_name = true;
        } else {
            resp_write_errorf(out, "ERR Syntax error in HELLO option '%.*s'",
                              SLICE_ARG(slice_first(args.at[i], SHOWN_BYTES_MAX)));
            return false;
        }
    }
    return true;
}

void redis_run_hello(RedisConnection *connection, RedisArgs args, RespOut out) {
    const Slice *auth = NULL;

    if (!read_hello(connection, args, &auth, out))
        return;
    if (auth)
        log_in(connection, REDIS_LOGIN_HELLO, auth[0], auth[1]);
    else if (client_user(connection->client))
        finish_hello(connection);
    else if (!redis_log_in_unasked(connection, REDIS_LOGIN_UNASKED))
        resp_write_error(out, LIT("NOAUTH HELLO must be called with the client already "
                                  "authenticated, otherwise the HELLO <proto> AUTH <user> <pass> "
                                  "option can be used to authenticate the client and select the "
                                  "RESP protocol version at the same time"));
}

void redis_run_reset(RedisConnection *connection, RedisArgs args, RespOut out) {
    redis_multi_clear(connection);
    redis_forget_subscriptions(connection);
    connection->is_resp3 = connection->knows_database = false;
    connection->database = 0;
    buf_done(&connection->name);
    if (client_user(connection->client)) {
        redis_show_names(connection);
        client_log_out(connection->client);
        redis_count_for(connection, NULL);
        connection->login.has_tried_unasked = false;
    }
    resp_write_simple(out, LIT("RESET"));
}
