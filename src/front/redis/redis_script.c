/* What a connection checks of the commands for scripts before they go to the leader. */
#include "front/redis/redis_private.h"
#include "redis/script/script_texts.h"

static bool admit_subcommand(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (redis_is_word(args.at[1], "load"))
        return redis_check_arity(connection, args, 3, 3, out);
    if (redis_is_word(args.at[1], "exists"))
        return redis_check_arity(connection, args, 3, SIZE_MAX, out);
    if (!redis_is_word(args.at[1], "flush"))
        redis_refuse_subcommand(connection, args, out);
    else if (redis_use_database(connection, LIT("script|flush"), REDIS_READS | REDIS_WRITES, out))
        return true;
    else
        redis_reject(connection, out);
    return false;
}

bool redis_script_admit(RedisConnection *connection, const RedisCommand *command, RedisArgs args,
                        RespOut out) {
    if (connection->worker->settings.has_scripts)
        return command->id != REDIS_COMMAND_script || admit_subcommand(connection, args, out);
    resp_write_error(out, LIT(SCRIPTS_ARE_OFF));
    redis_reject(connection, out);
    return false;
}
