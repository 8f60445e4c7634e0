/* The table of Redis commands (redis_commands.def), for the port and for the leader of a database.
 */
#pragma once

#include "proto/redis/resp_write.h"

/* A command's name and its arguments. Both the list and the bytes are borrowed. */
typedef struct RedisArgs {
    const Slice *at;
    size_t len;
} RedisArgs;

/* The numbers differ between releases, so they are never stored or sent. */
typedef enum RedisCommandId {
#define DATABASE(name, ...) REDIS_COMMAND_##name,
#define PLAIN(name, ...)    REDIS_COMMAND_##name,
#define PORT(name, ...)     REDIS_COMMAND_##name,
#define REFUSED(name)       REDIS_COMMAND_##name,
#include "proto/redis/redis_commands.def"
    REDIS_COMMAND_COUNT,
} RedisCommandId;

typedef enum RedisCommandKind {
    REDIS_KIND_DATABASE,
    REDIS_KIND_PLAIN,
    REDIS_KIND_PORT,
    REDIS_KIND_REFUSED,
} RedisCommandKind;

enum {
    REDIS_READS = 1 << 0,   /* It needs the right r. */
    REDIS_WRITES = 1 << 1,  /* It needs rw. */
    REDIS_FLUSHES = 1 << 2, /* It needs rwo. */
    REDIS_NOT_IN_SCRIPT = 1 << 3,
    REDIS_BEFORE_LOGIN = 1 << 4,
    REDIS_REPLACES = 1 << 5, /* As a rule it does not read the values of its keys. */
    /* The first or the second argument gives the number of the keys that follow it. */
    REDIS_KEY_COUNT_FIRST = 1 << 10,
    REDIS_KEY_COUNT_SECOND = 1 << 11,
    REDIS_KEYS_AFTER_STREAMS = 1 << 12, /* They are half of what follows the word STREAMS. */
    REDIS_MOVABLE_KEYS = REDIS_KEY_COUNT_FIRST | REDIS_KEY_COUNT_SECOND | REDIS_KEYS_AFTER_STREAMS,
};

typedef struct RedisCommand {
    Slice name; /* The name is in lower case. */
    RedisCommandId id;
    RedisCommandKind kind;
    int arity; /* It counts the name. A negative one is a minimum. */
    unsigned flags;
    int first_key, last_key, key_step; /* A negative last_key counts from the end. */
} RedisCommand;

extern const RedisCommand REDIS_COMMANDS[REDIS_COMMAND_COUNT];

/* The case of name does not matter. NULL means that Redis has no such command. */
const RedisCommand *redis_command_find(Slice name);

/* This finds the command of args, which are not empty, and checks their number. If the command is
 * unknown or refused, or the number is wrong, it writes the error and returns NULL. */
const RedisCommand *redis_command_check(RedisArgs args, RespOut out);

/* The arguments first, first + step and so on, below end, name keys. */
typedef struct RedisKeyRange {
    size_t first, end, step;
    bool has_destination; /* The argument 1 names a key too, as in ZUNIONSTORE. */
} RedisKeyRange;

RedisKeyRange redis_command_keys(const RedisCommand *command, RedisArgs args);

/* name is that of a command, or "command|subcommand". */
void redis_write_arity_error(RespOut out, Slice name);
/* Writes the error words, and then "(<COMMAND> is not supported)". Clients that probe for a command
 * know only the words that Redis has for one that it lacks. */
void redis_write_unsupported(RespOut out, Slice words, Slice command);
/* Refuses a command in that way, or its subcommand if that is not empty. */
void redis_write_refusal(RespOut out, Slice command, Slice subcommand);

/* This runs a command of REDIS_KIND_PLAIN that redis_command_check has passed. */
void redis_run_plain(const RedisCommand *command, RedisArgs args, int64_t now_ns, RespOut out);
