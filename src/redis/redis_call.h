/* RedisCall: what one connection has pipelined for one database, on its way to the leader of that
 * bucket. It consists of units: commands, and MULTIs with their commands. Each unit is atomic, and
 * takes effect once, even if the leader changes meanwhile.
 *
 * The owner adds units, sends the call, and adds nothing until it is answered. The leader may
 * answer only the first units. The call keeps the others, and the owner sends it again.
 *
 * A missing bucket reads as empty, and the first write creates it. Rights are the owner's job. */
#pragma once

#include "object/bucket/stream_request.h"
#include "proto/redis/redis_command.h"

enum {
    /* A call with so many commands or bytes is full. */
    REDIS_CALL_COMMANDS_MAX = 1000,
    REDIS_CALL_BYTES_MAX = 1024 * 1024,
    /* One unit may have so many bytes, write so many, and reply with so many. It may write so many
     * keys. Beyond that it gets an error, and writes nothing. The owner checks the first limit. */
    REDIS_UNIT_BYTES_MAX = 32 * 1024 * 1024,
    REDIS_UNIT_WRITES_MAX = 65536,
    REDIS_HOST_BYTES = 64,
};

/* It says who calls which database. It is borrowed until the call is answered or cancelled. */
typedef struct RedisAccess {
    JetStream *js; /* of the caller's worker */
    Account *account;
    Slice bucket;
    /* The configuration declares the bucket so, which counts if the first write has to create it.
     * It may be NULL. */
    const struct DeclaredBucket *declared;
    Slice channel_bucket;        /* It is that of database 0 (channel.h). */
    Slice author;                /* as author_text gives it */
    char host[REDIS_HOST_BYTES]; /* the client's IP address, for the log */
    uint64_t value_bytes_max;
    bool is_resp3;
    bool may_write;   /* Its scripts get no process that has run those of a login without this. */
    bool may_flush;   /* A script may call FLUSHDB. */
    bool may_publish; /* A script may publish, to any channel. */
    bool may_create;  /* Without it, a write to a missing bucket gets NOPERM. */
} RedisAccess;

/* Its bytes are borrowed for the callback. */
typedef struct RedisAnswer {
    /* No leader was found in time, or the outcome of a write is unknown. No reply would be true, so
     * the owner closes its connection. The other fields are empty. */
    bool is_lost;
    bool is_undone; /* It is lost, and none of its units has taken effect. */
    Slice reason;   /* It says for the log why the call is lost. */
    size_t units;   /* So many of the first units are answered: at least one, unless it blocks. */
    Slice replies;  /* Each of them has one reply, in the protocol of the access. */
    /* The WATCH commands among them have seen these. The owner appends them to those that it has
     * for this database, and gives all to redis_call_add_multi. */
    Slice watched;
    Slice published; /* The owner publishes these messages of the units now (request.h). */
    Slice awaited;   /* Unless it is empty, the next unit blocks on these keys (blocking.h). */
} RedisAnswer;

/* It is embedded in its owner. Zeroed but for done, it is empty and idle. */
typedef struct RedisCall RedisCall;
struct RedisCall {
    /* It runs once for each send, and never within the send. It may add to, send or free the call.
     * When JetStream shuts down, it does not run. */
    void (*done)(RedisCall *call, const RedisAnswer *answer);
    uint64_t waiter; /* The owner sets it while the first unit is blocked. */
    /* The rest is private. */
    Buf units;
    size_t command_count;
    bool writes, may_publish, may_flush, has_created, has_scripts, has_texts;
    const RedisAccess *access;
    ObjectAccess bucket;
    ObjectCall sent;
    StreamRequest creation;
    Buf config;
};

/* The command is of REDIS_KIND_DATABASE or REDIS_KIND_PLAIN, and redis_command_check has passed
 * it. This copies args. */
void redis_call_add_command(RedisCall *call, const RedisCommand *command, RedisArgs args);

/* It has the commands between MULTI and EXEC. Zeroed, it is empty; buf_done frees its bytes. */
typedef struct RedisQueue {
    Buf bytes;
    size_t count;
    bool writes, may_publish, may_flush, has_scripts;
} RedisQueue;

/* The command is as for redis_call_add_command, but no WATCH. The owner has checked the
 * permission for a PUBLISH. */
void redis_queue_add_command(RedisQueue *queue, const RedisCommand *command, RedisArgs args);
/* This queues a reply that the connection has made itself, so that it has its place among the
 * others. */
void redis_queue_add_reply(RedisQueue *queue, Slice reply);
/* The unit's reply is that of EXEC. This copies the queue and watched. */
void redis_call_add_multi(RedisCall *call, const RedisQueue *queue, Slice watched);

static inline bool redis_call_is_empty(const RedisCall *call) {
    return call->units.len == 0;
}

static inline bool redis_call_is_full(const RedisCall *call) {
    return call->command_count >= REDIS_CALL_COMMANDS_MAX ||
           call->units.len >= REDIS_CALL_BYTES_MAX;
}

/* The call is idle and not empty. */
void redis_call_send(RedisCall *call, const RedisAccess *access);
/* These two are for a call that has been sent, and is idle and not empty. */
bool redis_call_first_blocks(const RedisCall *call, uint64_t *out_timeout_ms);
/* This runs done as if the leader had given that reply to the first unit. */
void redis_call_answer_first(RedisCall *call, Slice reply);
/* This cancels the call and frees its units, so it is empty and idle. The leader may still act. */
void redis_call_done(RedisCall *call);
