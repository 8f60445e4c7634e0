/* A Redis connection from the inside. All of this runs on the connection's worker. */
#pragma once

#include "base/map.h"
#include "bus/author.h"
#include "front/redis/redis_port.h"
#include "io/atomic_count.h"
#include "proto/redis/redis_version.h"
#include "proto/redis/resp_parse.h"
#include "redis/redis_call.h"
#include "stream/call/jetstream_root.h"

/* A connection may have so much in a call, and as much in a MULTI, without asking for memory. */
enum { REDIS_SMALL_BYTES = 16 * 1024 };

/* INFO tells these of the asker's account. Each worker counts its own connections. */
typedef struct RedisCounts {
    uint64_t connected, blocked, total_connections, commands;
} RedisCounts;

/* What a worker knows of Sentinel's master (redis_master.c). */
typedef struct KnownMaster {
    bool hears_majority, is_below_level, has_address; /* as in MasterView */
    Buf host;                                         /* The last master had this address. */
    uint16_t port;
    uint64_t switched_ns; /* 0: it has announced no change. */
    List askers;          /* They wait for an address (redis_wait_in). */
} KnownMaster;

typedef struct RedisWorker {
    Worker *home;
    RedisPort *port;
    RedisSettings settings;
    List connections;    /* They have sent something. */
    RedisStats stats;    /* Its first member stays 0. */
    Map64 counts;        /* It has the RedisCounts of each account, by redis_counts_key. */
    RespRequest request; /* It is the one that is being acted on. */
    Buf reply;           /* See redis_out. */
    Buf message_head;    /* A delivery may come while reply is in use. */
    Port marker_port;    /* It has the markers of redis/channel.h. */
    List closed_calls;   /* See redis_publish_after_close. */
    KnownMaster master;
} RedisWorker;

struct RedisPort {
    Worker *home;
    RedisFacts facts;
    uint64_t start_ns;
    AtomicCount connections;
    AtomicCount master_sure_until_ns; /* as in MasterPort */
    Port script_news;                 /* It lives on the first worker. */
    RedisWorker workers[];            /* by index */
};

/* It is what a command waits for, other than a call. It is embedded in the command's state. */
typedef struct RedisTask RedisTask;
struct RedisTask {
    void (*cancel)(RedisTask *task); /* The connection closes. */
};

typedef enum RedisLoginKind {
    REDIS_LOGIN_NONE, /* No login is under way. */
    REDIS_LOGIN_AUTH,
    REDIS_LOGIN_HELLO,
    REDIS_LOGIN_UNASKED, /* A command needs a login, and the client has given no credentials. */
    REDIS_LOGIN_OVERDUE, /* The time for a login is over, and the client has given none. */
} RedisLoginKind;

typedef struct RedisLogin {
    RedisLoginKind kind;
    unsigned failures;
    bool has_tried_unasked;
    /* The options of HELLO apply once its login has succeeded. */
    bool wants_resp3, has_name;
    Buf name;
} RedisLogin;

typedef struct RedisMulti {
    bool is_open;
    bool is_aborted; /* A command was rejected, so EXEC runs nothing. */
    unsigned flags;  /* Those of all queued commands. */
    RedisQueue queue;
    Buf watched;
    bool has_failed_watch;
    Buf bucket; /* The watched keys and the queued commands belong to it. It may be empty. */
} RedisMulti;

typedef struct RedisPipeline {
    RedisCall call;
    RedisAccess access;
    bool is_sent; /* It stays so while the call is blocked. */
    uint64_t sent_ns;
    bool ends_call;       /* Nothing more is added to it. */
    bool ends_with_watch; /* That is its last unit. */
    bool is_last;         /* the connection closes after the next answer */
    size_t units_added, units_answered;
    Buf later;       /* These are own replies that wait for those of earlier units. */
    size_t later_at; /* So many of its bytes have gone out. */
    size_t counted_bytes;
} RedisPipeline;

typedef struct RedisBlocked RedisBlocked;
typedef struct RedisSubscriptions RedisSubscriptions;

typedef struct RedisConnection {
    ClientDialect dialect;
    RedisPort *port;
    /* These three are NULL until the client has sent something. */
    Client *client;
    Conn *conn;
    RedisWorker *worker;
    Link link;
    RedisCounts *counts; /* It is NULL without a login. */
    RespParser parser;
    bool is_resp3;
    const RedisCommand *last_command;

    size_t database;
    bool knows_database; /* The next five are up to date. */
    Buf bucket, channel_bucket;
    bool may_publish_all;
    RedisRights rights;
    AuthorText author;
    DeclaredBucket declared; /* It has no name unless the configuration declares the bucket. */

    RedisLogin login;
    RedisMulti multi;
    RedisPipeline pipeline;
    RedisSubscriptions *subscriptions; /* It may be NULL. */
    RedisBlocked *blocked;             /* It is NULL unless a command blocks. */
    RedisTask *task;                   /* It is NULL unless a command waits. */
    Buf name, library, library_version;

    size_t admitted_bytes;   /* io/conn_share.c counts so much of an unfinished request. */
    size_t unfinished_bytes; /* This is the rest of it. */
    size_t counted_bytes;    /* in SHARE_REDIS_OPEN */
    Timer retry_timer, stall_timer;
    bool is_flushing_all;
    size_t next_flushed; /* FLUSHALL goes on with that database. */
} RedisConnection;

/* A command of REDIS_KIND_PORT writes its reply to out, or writes nothing and replies later. */
typedef void RedisHandler(RedisConnection *connection, RedisArgs args, RespOut out);

static inline bool redis_is_word(Slice arg, const char *word) {
    return slice_equal_ignoring_case(arg, slice_of_text(word));
}

static inline void redis_write_text(RespOut out, const char *text) {
    resp_write_bulk(out, slice_of_text(text));
}

static inline void redis_write_digits(RespOut out, uint64_t number) {
    char digits[20];
    resp_write_bulk(out, slice_from(digits, u64_to_decimal(number, digits)));
}

static inline void redis_set_text(Buf *to, Slice text) {
    buf_clear(to);
    buf_append(to, text);
}

static inline RedisDatabases redis_configured(const RedisConnection *connection) {
    return connection->port->facts.databases;
}

static inline uint64_t redis_counts_key(const Account *account) {
    return account_index(account) + 1;
}

/* ---- redis_connection.c ---- */

/* From now on the connection counts for that account, or with NULL for none. */
void redis_count_for(RedisConnection *connection, const Account *account);
/* The connection reads nothing until the task ends. Its call is empty. */
void redis_task_begin(RedisConnection *connection, RedisTask *task);
/* out has the command's reply. */
void redis_task_end(RedisConnection *connection, RespOut out);
/* Whether the MULTI and the watched keys may grow by so much. */
bool redis_may_keep(const RedisConnection *connection, size_t bytes);
/* Call it when they have changed. */
void redis_count_kept(RedisConnection *connection);
/* The client has so much to read that it gets no more for now. */
bool redis_is_behind(const RedisConnection *connection);

/* ---- redis_dispatch.c ---- */

/* This acts on a request of size bytes. False: it must be offered again, after the call if that is
 * not empty. */
bool redis_dispatch(RedisConnection *connection, RedisArgs args, size_t size);
/* The reply in out is an error that makes an open MULTI fail. */
void redis_reject(RedisConnection *connection, RespOut out);
/* This refuses the subcommand in args of the command that runs. */
void redis_refuse_subcommand(RedisConnection *connection, RedisArgs args, RespOut out);
/* False: the subcommand in args has too few or too many arguments, and is rejected. */
bool redis_check_arity(RedisConnection *connection, RedisArgs args, size_t min, size_t max,
                       RespOut out);

/* ---- redis_pipeline.c ---- */

/* This lends the worker's buffer, which is empty, for one reply. */
RespOut redis_out(const RedisConnection *connection);
/* This sends what out has, after the replies to all earlier requests, and empties it. */
void redis_send(RedisConnection *connection, RespOut out);
void redis_pipeline_init(RedisConnection *connection);
/* False: a unit of that size must wait, for the call or for memory. */
bool redis_pipeline_has_room(RedisConnection *connection, size_t bytes);
/* A unit was added to the call. */
static inline void redis_pipeline_count_unit(RedisConnection *connection) {
    connection->pipeline.units_added++;
}
static inline bool redis_pipeline_is_empty(const RedisConnection *connection) {
    return redis_call_is_empty(&connection->pipeline.call);
}
/* This sends the call, which is not empty. Nothing is read until all of it is answered. */
void redis_pipeline_send(RedisConnection *connection);
/* False: the login may not run its call any more, and this has closed the connection. */
bool redis_pipeline_recheck(RedisConnection *connection);
void redis_pipeline_on_drained(RedisConnection *connection);
/* As DialectOps.delays_shutdown. */
bool redis_pipeline_delays_shutdown(RedisConnection *connection);
void redis_pipeline_done(RedisConnection *connection);

/* ---- redis_select.c ---- */

/* This checks that commands with those flags may run on the selected database, and prepares the
 * call for it. False: it has written the error. */
bool redis_use_database(RedisConnection *connection, Slice command, unsigned flags, RespOut out);
/* A FLUSHDB of FLUSHALL has that reply. This adds the next one to the call, or replies. */
void redis_on_flushed(RedisConnection *connection, Slice reply);
/* It is 0 if the selected database does not exist. */
unsigned redis_replicas(RedisConnection *connection);
/* NULL: this server knows no such bucket. */
const StreamRef *redis_find_bucket(const RedisConnection *connection, Slice bucket);
RedisHandler redis_run_select, redis_run_flushall;

/* ---- redis_login.c ---- */

/* This tries once to log in without credentials. False: that was tried before. */
bool redis_log_in_unasked(RedisConnection *connection, RedisLoginKind kind);
void redis_on_login(RedisConnection *connection);
/* As DialectOps.on_refusal. */
bool redis_on_refusal(RedisConnection *connection);
RedisHandler redis_run_auth, redis_run_hello, redis_run_reset;

/* ---- redis_multi.c ---- */

/* These queue a command of size bytes, or the reply in out, and write the reply to that. */
void redis_multi_add_command(RedisConnection *connection, const RedisCommand *command,
                             RedisArgs args, size_t size, RespOut out);
void redis_multi_add_reply(RedisConnection *connection, RespOut out);
/* False: it has written why this WATCH of size bytes cannot be sent. */
bool redis_multi_may_watch(RedisConnection *connection, size_t size, RespOut out);
/* This ends the MULTI, and forgets the watched keys. */
void redis_multi_clear(RedisConnection *connection);
RedisHandler redis_run_multi, redis_run_exec, redis_run_discard, redis_run_unwatch;

/* ---- redis_script.c ---- */

/* False: the command for scripts must not go to the leader, and is rejected. */
bool redis_script_admit(RedisConnection *connection, const RedisCommand *command, RedisArgs args,
                        RespOut out);

/* ---- the commands that tell of the server ---- */

/* False: it has written why the text is no name of a client. */
bool redis_check_name(Slice name, RespOut out);
/* This gives monitoring the names of the client and its library. */
void redis_show_names(RedisConnection *connection);
RedisHandler redis_run_client, redis_run_command, redis_run_config, redis_run_info, redis_run_role,
    redis_run_sentinel, redis_run_wait, redis_run_waitaof;

/* ---- redis_master.c ---- */

/* The worker has new settings. */
void redis_master_on_settings(RedisWorker *worker);
/* False: this server fails the checks of load balancers. */
bool redis_has_majority(const RedisWorker *worker);
/* The master that this client is told of. None: there is none now. */
RedisAddress redis_master_for(const RedisConnection *connection);
/* There is none now, and one may be known soon. */
bool redis_master_is_awaited(const RedisWorker *worker);
/* A client that connects again may still be on its way from the former master. */
bool redis_master_has_just_changed(const RedisWorker *worker);
/* The payload of +reset-master, in the turn's arena. */
Slice redis_master_reset_event(const RedisConnection *connection);

/* ---- redis_connection.c, for the port ---- */

ClientDialect *redis_connection_new(RedisPort *port);
