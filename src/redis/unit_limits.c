/* Whether the server has the memory for a unit, and the bucket has room for its writes. */
#include "journal/store_memory.h"
#include "redis/database_private.h"
#include "redis/redis_call.h"

enum {
    GRANT_BYTES = 2 * 1024 * 1024,
    /* A reply or a write is copied so often on its way to the client or the log. */
    COPIES = 3,
    COMMAND_MEMORY_BYTES_MAX = 256 * 1024 * 1024,
    /* Lists stop growing so much before max_bytes. Workers need that room to note what they take.
     */
    WORKERS_SHARE = 16,
};

void unit_check_size(Unit *unit) {
    const Writes *writes = unit->round ? &unit->round->writes : &(Writes){0};
    const size_t reply_bytes = unit->out.buf->len - unit->reply_at + unit->watched.len +
                               unit->published.len - unit->done.published.len;
    const size_t bytes = reply_bytes + writes->unit_bytes + unit->held_bytes / COPIES;
    const Stream *stream = unit_stream(unit);

    if (writes->of_unit.len > REDIS_UNIT_WRITES_MAX)
        unit_fail(unit, "ERR a command, MULTI or script may write at most %d keys and pages",
                  REDIS_UNIT_WRITES_MAX);
    if (bytes <= unit->granted_bytes + GRANT_BYTES)
        return;
    unit->granted_bytes = bytes;
    if (reply_bytes > REDIS_UNIT_BYTES_MAX)
        unit_fail(unit, "ERR the reply would exceed %d MiB", REDIS_UNIT_BYTES_MAX >> 20);
    else if (writes->unit_bytes > REDIS_UNIT_BYTES_MAX)
        unit_fail(unit, "ERR a command, MULTI or script may write at most %d MiB",
                  REDIS_UNIT_BYTES_MAX >> 20);
    else if (stream &&
             COPIES * (bytes + GRANT_BYTES) > journal_measure_memory(stream->js->journal).for_merge)
        unit_fail(unit, "OOM the server lacks the memory for so large a command or reply");
}

void unit_check_memory(Unit *unit, size_t bytes) {
    const Stream *stream = unit_stream(unit);

    if (bytes > COMMAND_MEMORY_BYTES_MAX)
        unit_fail(unit, "ERR the command would need more than %d MiB of memory",
                  COMMAND_MEMORY_BYTES_MAX >> 20);
    else if (stream && bytes > GRANT_BYTES &&
             bytes > journal_measure_memory(stream->js->journal).for_merge)
        unit_fail(unit, "OOM the server lacks the memory for so large a command or reply");
}

void unit_refuse(Unit *unit, ApiError error) {
    if (object_result_of(error).status == OBJECT_FULL)
        unit_fail(unit, "OOM command not allowed: %.*s", SLICE_ARG(error.text));
    else if (error.code == JSStreamStoreFailedF && !unit_stream(unit)->is_replicated)
        unit_fail(unit, "ERR %.*s", SLICE_ARG(error.text));
    else if (!unit_has_failed(unit))
        unit->state = UNIT_UNSERVED;
}

/* A write that is not counted yet is taken to replace nothing. */
static ApiError find_lack(const Round *round, Stream *stream) {
    const StreamConfig *config = stream->config;
    const Writes *writes = &round->writes;
    uint64_t bytes = stream->state.bytes + writes->bytes - writes->replaced_bytes;
    const uint64_t messages =
        stream->state.messages + writes->all.len - writes->removals - writes->replaced_messages;

    if (round->admission != ADMITS_ALL)
        return round->refusal;
    if (config->discard == DISCARD_NEW && config->max_msgs > 0 &&
        messages > (uint64_t)config->max_msgs)
        return (ApiError){.code = JSStreamStoreFailedF, .text = LIT("maximum messages exceeded")};
    if (config->discard == DISCARD_NEW && config->max_bytes > 0 && round->unit.list_growth > 0)
        bytes += (uint64_t)config->max_bytes / WORKERS_SHARE;
    if (config->max_bytes > 0 &&
        (config->discard == DISCARD_NEW ? bytes : writes->unit_bytes) > (uint64_t)config->max_bytes)
        return (ApiError){.code = JSStreamStoreFailedF, .text = LIT("maximum bytes exceeded")};
    return stream_find_server_refusal(
        stream, &(Record){.type = RECORD_ROUND, .payload.len = writes->bytes});
}

static void count_next(void *cookie) {
    Unit *unit = cookie;
    writes_count_next(&unit->round->writes, unit_stream(unit));
}

void unit_check_room(Unit *unit) {
    Round *round = unit->round;
    Stream *stream = unit_stream(unit);

    if (!api_failed(find_lack(round, stream))) {
        round->may_grow = true;
        return;
    }
    while (round->writes.counted < round->writes.all.len && unit_look_up(unit, count_next, unit))
        unit_count_work(unit, 1);
    if (unit_has_failed(unit))
        return;
    const ApiError lack = find_lack(round, stream);
    if (!api_failed(lack)) {
        round->may_grow = true;
    } else if (round->admission == ADMITS_NONE || object_result_of(lack).status != OBJECT_FULL ||
               writes_unit_grows(&round->writes)) {
        stream->failed_writes++;
        unit_refuse(unit, lack);
    }
}
