/* Whether the bucket has room for a unit's writes, and the reserve for the workers of its queues.
 *
 * A worker needs some room before it frees any: it moves a job to a list of its own, and notes that
 * it has it. So the reserve lies beyond whichever limit has been reached: that of the bucket, the
 * account or the server, or the disk or the memory of the leader or its followers. No producer gets
 * there, whatever its protocol. The bucket repays the reserve as it shrinks. */
#include "base/arith.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "redis/database_private.h"

/* Lists stop growing this share before max_bytes. */
constexpr uint64_t WORKERS_SHARE = 16;
/* A moved job may be there twice until the sweep frees its pages, so even a small bucket has room
 * for several. Full followers take the reserve without a say, so it is no more than a step of a
 * small volume (space_budget.h). */
constexpr uint64_t RESERVE_BYTES = 4 * 1024 * 1024;
/* The part for bookkeeping is this share of the bucket, since producers can take it too. */
constexpr uint64_t BOOKKEEPING_SHARE = 32;
constexpr uint64_t BOOKKEEPING_BYTES_MIN = 512 * 1024;

/* What a unit does, which decides how much of the reserve it gets. */
typedef enum Purpose {
    PRODUCES,   /* none */
    KEEPS_BOOK, /* a part: any other write beside a queue, such as a worker's heartbeat */
    TAKES,      /* all: it takes an element from a list or sorted set, or renames a key */
    EXPIRES,    /* no bound but the number of keys, as for deletes */
} Purpose;

void unit_note_writes(Unit *unit, const RedisCommand *command, uint64_t puts) {
    switch (command->id) {
    case REDIS_COMMAND_blmove:
    case REDIS_COMMAND_blmpop:
    case REDIS_COMMAND_blpop:
    case REDIS_COMMAND_brpop:
    case REDIS_COMMAND_brpoplpush:
    case REDIS_COMMAND_lmove:
    case REDIS_COMMAND_lmpop:
    case REDIS_COMMAND_lpop:
    case REDIS_COMMAND_lrem:
    case REDIS_COMMAND_ltrim:
    case REDIS_COMMAND_rpop:
    case REDIS_COMMAND_rpoplpush:
        unit->has_taken_element = unit->database->reserve.has_workers = true;
        break;
    case REDIS_COMMAND_bzmpop:
    case REDIS_COMMAND_bzpopmax:
    case REDIS_COMMAND_bzpopmin:
    case REDIS_COMMAND_zmpop:
    case REDIS_COMMAND_zpopmax:
    case REDIS_COMMAND_zpopmin:
    case REDIS_COMMAND_zrem:
    case REDIS_COMMAND_zremrangebylex:
    case REDIS_COMMAND_zremrangebyrank:
    case REDIS_COMMAND_zremrangebyscore:
        unit->has_taken_member = unit->database->reserve.has_workers = true;
        break;
    case REDIS_COMMAND_rename:
    case REDIS_COMMAND_renamenx:
        unit->has_renamed = true;
        break;
    case REDIS_COMMAND_expire:
    case REDIS_COMMAND_expireat:
    case REDIS_COMMAND_getex:
    case REDIS_COMMAND_pexpire:
    case REDIS_COMMAND_pexpireat:
        unit->expiry_puts += puts;
        break;
    default:
        break;
    }
}

/* A job that moves from a sorted set to a list, as when it is due, is no new job. */
static bool is_producer(const Unit *unit) {
    return unit->list_growth > 0 && !unit->has_taken_member;
}

/* A new leader has seen no worker yet, but a queue that has filled anything has pages. */
static bool may_have_queue(const Database *database) {
    return database->reserve.has_workers || database->sweep.trees.len ||
           sweep_has_work(&database->sweep);
}

static Purpose purpose_of(const Unit *unit) {
    const bool only_expires = unit->round->writes.puts - unit->puts_before == unit->expiry_puts;

    if (!unit->call || is_producer(unit))
        return PRODUCES;
    if (only_expires) /* With a history, an expiry stores the whole value once more. */
        return unit_stream(unit)->config->max_msgs_per_subject == 1 ? EXPIRES : TAKES;
    if (unit->has_taken_element || unit->has_taken_member || unit->has_renamed)
        return TAKES;
    return may_have_queue(unit->database) ? KEEPS_BOOK : PRODUCES;
}

/* ---- the reserve ---- */

static uint64_t reserve_bytes(const Stream *stream, Purpose purpose) {
    const uint64_t share =
        stream->config->max_bytes > 0
            ? (uint64_t)stream->config->max_bytes / BOOKKEEPING_SHARE
            : most(stream->state.bytes / BOOKKEEPING_SHARE, BOOKKEEPING_BYTES_MIN);
    return purpose == TAKES ? RESERVE_BYTES : least(share, RESERVE_BYTES / 2);
}

/* Each bucket and each new leader has a reserve, so the server's own floors bound their sum. */
static bool is_above_floors(const Stream *stream, Purpose purpose) {
    const Journal *journal = stream->js->journal;
    const MemoryRoom memory = journal_memory_room(journal);

    if (purpose == KEEPS_BOOK)
        return memory.need < memory_budget(memory.limit).follow &&
               journal_has_room_when_full(journal, false);
    return !journal_is_out_of_memory(journal) && journal_has_room_when_full(journal, true);
}

/* All writes of the round are counted. */
static bool draw(Unit *unit) {
    Round *round = unit->round;
    Reserve *reserve = &unit->database->reserve;
    const Stream *stream = unit_stream(unit);
    const Purpose purpose = purpose_of(unit);

    if (purpose == PRODUCES || !is_above_floors(stream, purpose))
        return false;
    if (purpose == EXPIRES)
        return true;
    const uint64_t freed = minus_or_zero(reserve->bucket_bytes, stream->state.bytes);
    reserve->drawn_bytes = minus_or_zero(reserve->drawn_bytes, freed);
    reserve->bucket_bytes = stream->state.bytes;
    if (reserve->drawn_bytes + round->writes.bytes >
        round->writes.replaced_bytes + reserve_bytes(stream, purpose))
        return false;
    round->has_drawn = true;
    return true;
}

void reserve_on_applied(Round *round) {
    Reserve *reserve = &round->unit.database->reserve;
    const uint64_t bytes = unit_stream(&round->unit)->state.bytes;

    if (round->has_drawn) {
        reserve->drawn_bytes = minus_or_zero(reserve->drawn_bytes + bytes, reserve->bucket_bytes);
        reserve->bucket_bytes = bytes;
    } else if (round->may_grow) {
        reserve->drawn_bytes = 0;
    }
}

/* ---- the limits ---- */

/* The bucket would evict the unit's own writes. */
static bool exceeds_cache(const Round *round, const StreamConfig *config) {
    return config->discard == DISCARD_OLD && config->max_bytes > 0 &&
           round->writes.unit_bytes > (uint64_t)config->max_bytes;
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
    if (config->max_bytes > 0 && is_producer(&round->unit))
        bytes += (uint64_t)config->max_bytes / WORKERS_SHARE;
    if ((config->discard == DISCARD_NEW && config->max_bytes > 0 &&
         bytes > (uint64_t)config->max_bytes) ||
        exceeds_cache(round, config))
        return (ApiError){.code = JSStreamStoreFailedF, .text = LIT("maximum bytes exceeded")};
    return stream_find_server_refusal(
        stream, &(Record){.type = RECORD_ROUND, .payload.len = writes->bytes});
}

static void count_next(void *cookie) {
    Unit *unit = cookie;
    writes_count_next(&unit->round->writes, unit_stream(unit));
}

static bool passes_lack(Unit *unit, ApiError lack) {
    const Round *round = unit->round;

    if (round->admission == ADMITS_NONE || object_result_of(lack).status != OBJECT_FULL)
        return false;
    return !writes_unit_grows(&round->writes) ||
           (!exceeds_cache(round, unit_stream(unit)->config) && draw(unit));
}

static void refuse(Unit *unit, ApiError error) {
    if (object_result_of(error).status == OBJECT_FULL)
        unit_fail(unit, "OOM command not allowed: %.*s", SLICE_ARG(error.text));
    else if (error.code == JSStreamStoreFailedF && !unit_stream(unit)->is_replicated)
        unit_fail(unit, "ERR %.*s", SLICE_ARG(error.text));
    else if (!unit_has_failed(unit))
        unit->state = UNIT_UNSERVED;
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
    } else if (!passes_lack(unit, lack)) {
        stream->failed_writes++;
        refuse(unit, lack);
    }
}
