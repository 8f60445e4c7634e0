/* WAIT and WAITAOF. A write is answered only once a majority has it, so there is nothing to wait
 * for. The replies count the other replicas of that majority. */
#include "front/redis/redis_survey.h"

/* False: it has written the error. The last two arguments are the replicas and the timeout. */
static bool check(RedisArgs args, RespOut out) {
    int64_t wanted, timeout_ms;

    if (!resp_parse_integer(args.at[args.len - 2], &wanted))
        resp_write_error(out, LIT("ERR value is not an integer or out of range"));
    else if (!resp_parse_integer(args.at[args.len - 1], &timeout_ms))
        resp_write_error(out, LIT("ERR timeout is not an integer or out of range"));
    else if (timeout_ms < 0)
        resp_write_error(out, LIT("ERR timeout is negative"));
    else
        return true;
    return false;
}

void redis_run_wait(RedisConnection *connection, RedisArgs args, RespOut out) {
    if (check(args, out))
        resp_write_integer(out, redis_replicas(connection) / 2);
}

/* In memory, or with sync_interval, no disk is known to have the writes. */
static void write_synced(const RedisConnection *connection, const RedisSizes *sizes,
                         unsigned replicas, RespOut out) {
    const JetStream *js = connection->conn->home->jetstream;
    const bool is_synced = sizes->selected.is_known && !sizes->selected.is_in_memory &&
                           js->options->journal.log.sync_interval_ns == 0;

    resp_write_array(out, 2);
    resp_write_integer(out, is_synced);
    resp_write_integer(out, is_synced ? replicas / 2 : 0);
}

void redis_run_waitaof(RedisConnection *connection, RedisArgs args, RespOut out) {
    int64_t local, wanted;

    if (!resp_parse_integer(args.at[1], &local))
        resp_write_error(out, LIT("ERR value is not an integer or out of range"));
    else if (local < 0 || local > 1)
        resp_write_error(out, LIT("ERR value is out of range, value must between 0 and 1"));
    else if (!resp_parse_integer(args.at[2], &wanted) || wanted < 0)
        resp_write_error(out, LIT("ERR value is out of range, must be positive"));
    else if (check(args, out))
        redis_survey(connection, SURVEY_SELECTED, write_synced, redis_replicas(connection), out);
}
