/* COMMAND, which describes the commands that the port serves. */
#include "front/redis/redis_private.h"

static const RedisCommand *find_served(Slice name) {
    const RedisCommand *command = redis_command_find(name);
    return command && command->kind != REDIS_KIND_REFUSED ? command : NULL;
}

static size_t count_served(void) {
    size_t count = 0;

    for (size_t id = 0; id < REDIS_COMMAND_COUNT; id++)
        count += REDIS_COMMANDS[id].kind != REDIS_KIND_REFUSED;
    return count;
}

static void write_flags(const RedisCommand *command, RespOut out) {
    const Slice all[] = {
        command->flags & REDIS_WRITES  ? LIT("write")
        : command->flags & REDIS_READS ? LIT("readonly")
                                       : (Slice){0},
        command->kind == REDIS_KIND_PORT || (command->flags & REDIS_NOT_IN_SCRIPT) ? LIT("noscript")
                                                                                   : (Slice){0},
        command->flags & REDIS_BEFORE_LOGIN ? LIT("no_auth") : (Slice){0},
        command->flags & REDIS_MOVABLE_KEYS ? LIT("movablekeys") : (Slice){0},
    };
    size_t count = 0;

    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        count += all[i].len > 0;
    resp_write_set(out, count);
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        if (all[i].len)
            resp_write_simple(out, all[i]);
}

static void write_info(const RedisCommand *command, RespOut out) {
    /* They are ACL categories, tips, key specifications and subcommands. */
    enum { EMPTY_LISTS = 4 };

    if (!command) {
        resp_write_null(out);
        return;
    }
    resp_write_array(out, 6 + EMPTY_LISTS);
    resp_write_bulk(out, command->name);
    resp_write_integer(out, command->arity);
    write_flags(command, out);
    resp_write_integer(out, command->first_key);
    resp_write_integer(out, command->last_key);
    resp_write_integer(out, command->key_step);
    for (size_t i = 0; i < EMPTY_LISTS; i++)
        resp_write_set(out, 0);
}

static void write_name(const RedisCommand *command, RespOut out) {
    resp_write_bulk(out, command->name);
}

static void write_all(void (*write)(const RedisCommand *command, RespOut out), RespOut out) {
    resp_write_array(out, count_served());
    for (size_t id = 0; id < REDIS_COMMAND_COUNT; id++)
        if (REDIS_COMMANDS[id].kind != REDIS_KIND_REFUSED)
            write(&REDIS_COMMANDS[id], out);
}

/* The port has no texts. After an error redis-cli shows its own hints, and after an empty reply it
 * shows none. */
static void write_docs(RedisArgs names, RespOut out) {
    size_t count = 0;

    if (names.len == 0) {
        resp_write_error(out, LIT("ERR unknown subcommand 'DOCS'. Try COMMAND HELP. (COMMAND DOCS "
                                  "without names is not supported)"));
        return;
    }
    for (size_t i = 0; i < names.len; i++)
        count += find_served(names.at[i]) != NULL;
    resp_write_map(out, count);
    for (size_t i = 0; i < names.len; i++) {
        const RedisCommand *command = find_served(names.at[i]);
        if (!command)
            continue;
        write_name(command, out);
        resp_write_map(out, 0);
    }
}

static void write_keys(RedisArgs args, RespOut out) {
    const RedisCommand *command = find_served(args.at[0]);

    if (!command) {
        resp_write_error(out, LIT("ERR Invalid command specified"));
        return;
    }
    const RedisKeyRange keys = redis_command_keys(command, args);
    const bool has_arity = command->arity > 0 ? args.len == (size_t)command->arity
                                              : args.len >= (size_t)-command->arity;
    if (!has_arity) {
        resp_write_error(out, LIT("ERR Invalid number of arguments specified for command"));
    } else if (keys.first >= keys.end) {
        resp_write_error(out, LIT("ERR The command has no key arguments"));
    } else {
        resp_write_array(out, (keys.end - keys.first + keys.step - 1) / keys.step +
                                  keys.has_destination);
        if (keys.has_destination)
            resp_write_bulk(out, args.at[1]);
        for (size_t i = keys.first; i < keys.end; i += keys.step)
            resp_write_bulk(out, args.at[i]);
    }
}

void redis_run_command(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (args.len == 1 || (args.len == 2 && redis_is_word(args.at[1], "info"))) {
        write_all(write_info, out);
        return;
    }
    const RedisArgs rest = {args.at + 2, args.len - 2};
    if (redis_is_word(args.at[1], "info")) {
        if (!redis_check_arity(connection, args, 2, 2 + REDIS_COMMAND_COUNT, out))
            return;
        resp_write_array(out, rest.len);
        for (size_t i = 0; i < rest.len; i++)
            write_info(find_served(rest.at[i]), out);
    } else if (redis_is_word(args.at[1], "count")) {
        if (redis_check_arity(connection, args, 2, 2, out))
            resp_write_integer(out, (int64_t)count_served());
    } else if (redis_is_word(args.at[1], "list") && rest.len == 0) {
        write_all(write_name, out);
    } else if (redis_is_word(args.at[1], "list")) {
        resp_write_error(out, LIT("ERR syntax error (COMMAND LIST FILTERBY is not supported)"));
    } else if (redis_is_word(args.at[1], "docs")) {
        write_docs(rest, out);
    } else if (redis_is_word(args.at[1], "getkeys")) {
        if (redis_check_arity(connection, args, 3, SIZE_MAX, out))
            write_keys(rest, out);
    } else {
        redis_refuse_subcommand(connection, args, out);
    }
}
