#include "proto/redis/redis_command.h"

#include <ctype.h>

#include "base/ascii.h"

enum {
    NAME_BYTES_MAX = 24,
    SLOTS = 2048,           /* of the hash table */
    QUOTED_BYTES_MAX = 128, /* An error quotes no more of a name, or of all arguments. */
};

#define ROW(text, id_, kind_, ...) [id_] = {{text, sizeof text - 1}, id_, kind_, __VA_ARGS__},

const RedisCommand REDIS_COMMANDS[REDIS_COMMAND_COUNT] = {
#define DATABASE(name, ...) ROW(#name, REDIS_COMMAND_##name, REDIS_KIND_DATABASE, __VA_ARGS__)
#define PLAIN(name, ...)    ROW(#name, REDIS_COMMAND_##name, REDIS_KIND_PLAIN, __VA_ARGS__)
#define PORT(name, ...)     ROW(#name, REDIS_COMMAND_##name, REDIS_KIND_PORT, __VA_ARGS__)
#define REFUSED(name)       ROW(#name, REDIS_COMMAND_##name, REDIS_KIND_REFUSED, -1)
#include "proto/redis/redis_commands.def"
};

static uint16_t slots[SLOTS]; /* Each has a command's id plus 1, or 0. */

static size_t first_slot(Slice name) {
    size_t hash = 0;

    for (size_t i = 0; i < name.len; i++)
        hash = hash * 31 + (unsigned char)ascii_lower(name.ptr[i]);
    return hash % SLOTS;
}

[[gnu::constructor]] static void fill_slots(void) {
    for (size_t id = 0; id < REDIS_COMMAND_COUNT; id++) {
        size_t slot = first_slot(REDIS_COMMANDS[id].name);
        while (slots[slot])
            slot = (slot + 1) % SLOTS;
        slots[slot] = (uint16_t)(id + 1);
    }
}

const RedisCommand *redis_command_find(Slice name) {
    if (name.len > NAME_BYTES_MAX)
        return NULL;
    for (size_t slot = first_slot(name); slots[slot]; slot = (slot + 1) % SLOTS)
        if (slice_equal_ignoring_case(REDIS_COMMANDS[slots[slot] - 1].name, name))
            return &REDIS_COMMANDS[slots[slot] - 1];
    return NULL;
}

static void append_upper(Buf *out, Slice text) {
    for (size_t i = 0; i < text.len; i++)
        buf_append_char(out, (char)toupper((unsigned char)text.ptr[i]));
}

void redis_write_unsupported(RespOut out, Slice words, Slice command) {
    Buf name = {0};

    append_upper(&name, command);
    resp_write_errorf(out, "%.*s%s(%s is not supported)", SLICE_ARG(words),
                      words.ptr[words.len - 1] == ' ' ? "" : " ", buf_text(&name));
    buf_done(&name);
}

/* refused: the command, if Redis has it. */
static void write_unknown(RespOut out, RedisArgs args, const RedisCommand *refused) {
    Buf quoted = {0}, words = {0};

    for (size_t i = 1; i < args.len && quoted.len < QUOTED_BYTES_MAX; i++)
        buf_printf(&quoted, "'%.*s' ",
                   SLICE_ARG(slice_first(args.at[i], QUOTED_BYTES_MAX - quoted.len)));
    buf_printf(&words, "ERR unknown command '%.*s', with args beginning with: %s",
               SLICE_ARG(slice_first(args.at[0], QUOTED_BYTES_MAX)), buf_text(&quoted));
    if (refused)
        redis_write_unsupported(out, buf_slice(&words), refused->name);
    else
        resp_write_errorf(out, "%s", buf_text(&words));
    buf_done(&quoted);
    buf_done(&words);
}

void redis_write_arity_error(RespOut out, Slice name) {
    resp_write_errorf(out, "ERR wrong number of arguments for '%.*s' command", SLICE_ARG(name));
}

void redis_write_refusal(RespOut out, Slice command, Slice subcommand) {
    const Slice shown = slice_first(subcommand, QUOTED_BYTES_MAX);
    Buf name = {0}, words = {0};

    if (!subcommand.len) {
        write_unknown(out, (RedisArgs){&command, 1}, redis_command_find(command));
        return;
    }
    append_upper(&name, command);
    buf_printf(&words, "ERR unknown subcommand '%.*s'. Try %s HELP.", SLICE_ARG(shown),
               buf_text(&name));
    buf_printf(&name, " %.*s", SLICE_ARG(shown));
    redis_write_unsupported(out, buf_slice(&words), buf_slice(&name));
    buf_done(&name);
    buf_done(&words);
}

const RedisCommand *redis_command_check(RedisArgs args, RespOut out) {
    const RedisCommand *command = redis_command_find(args.at[0]);

    if (!command || command->kind == REDIS_KIND_REFUSED)
        write_unknown(out, args, command);
    else if (command->arity > 0 ? args.len != (size_t)command->arity
                                : args.len < (size_t)-command->arity)
        redis_write_arity_error(out, command->name);
    else
        return command;
    return NULL;
}

static RedisKeyRange find_movable_keys(const RedisCommand *command, RedisArgs args) {
    const size_t first = command->flags & REDIS_KEY_COUNT_FIRST ? 2 : 3;
    uint64_t count;

    if (command->flags & REDIS_KEYS_AFTER_STREAMS) {
        for (size_t i = 1; i < args.len; i += 2)
            if (slice_equal_ignoring_case(args.at[i], LIT("streams")))
                return (RedisKeyRange){i + 1, i + 1 + (args.len - i - 1) / 2, 1, false};
    } else if (first <= args.len && slice_parse_u64(args.at[first - 1], &count) == OK &&
               count <= args.len - first) {
        return (RedisKeyRange){first, first + count, 1, command->first_key == 1};
    }
    return (RedisKeyRange){.step = 1};
}

RedisKeyRange redis_command_keys(const RedisCommand *command, RedisArgs args) {
    if (command->flags & REDIS_MOVABLE_KEYS)
        return find_movable_keys(command, args);
    if (!command->first_key)
        return (RedisKeyRange){.step = 1};
    const size_t end = (command->last_key < 0 ? args.len : 0) + (size_t)(command->last_key + 1);
    return (RedisKeyRange){command->first_key, end < args.len ? end : args.len, command->key_step,
                           false};
}

static void write_digits(RespOut out, uint64_t number) {
    char digits[20];
    resp_write_bulk(out, slice_from(digits, u64_to_decimal(number, digits)));
}

void redis_run_plain(const RedisCommand *command, RedisArgs args, int64_t now_ns, RespOut out) {
    enum { NS_PER_MICROSECOND = 1000, MICROSECONDS = 1000 * 1000 };

    if (command->id == REDIS_COMMAND_time) {
        resp_write_array(out, 2);
        write_digits(out, now_ns / NS_PER_MICROSECOND / MICROSECONDS);
        write_digits(out, now_ns / NS_PER_MICROSECOND % MICROSECONDS);
    } else if (args.len > 2) {
        redis_write_arity_error(out, command->name);
    } else if (args.len == 2) {
        resp_write_bulk(out, args.at[1]);
    } else {
        resp_write_simple(out, LIT("PONG"));
    }
}
