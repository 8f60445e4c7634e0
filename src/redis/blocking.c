#include "redis/blocking.h"

#include "io/atomic_count.h"
#include "object/object_memory.h"
#include "redis/collection/collection.h"
#include "redis/commands/arguments.h"
#include "redis/database_private.h"
#include "stream/index/packed.h"

/* ---- which commands block ---- */

static bool parse_seconds(Slice text, uint64_t *out_ms) {
    int64_t ms;

    if (!timeout_parse(text, &ms) || ms < 0)
        return false;
    *out_ms = (uint64_t)ms;
    return true;
}

/* The options stand before STREAMS, and the last BLOCK counts. */
static bool parse_block_option(RedisArgs args, size_t first_key, uint64_t *out_ms) {
    int64_t ms = -1;

    for (size_t i = 1; i + 2 < first_key; i += 2)
        if (argument_is(args.at[i], "block") && !integer_parse(args.at[i + 1], &ms))
            return false;
    *out_ms = (uint64_t)ms;
    return ms >= 0;
}

bool blocking_parse(RedisArgs args, Blocking *out_blocking) {
    const RedisCommand *command = args.len > 2 ? redis_command_find(args.at[0]) : NULL;

    if (!command)
        return false;
    const RedisKeyRange keys = redis_command_keys(command, args);
    Blocking blocking = {COLLECTION_LIST, keys.first, keys.end - keys.first};
    bool blocks = false;
    switch (command->id) {
    case REDIS_COMMAND_blmove:
    case REDIS_COMMAND_brpoplpush:
        blocking.key_count = 1;
        [[fallthrough]];
    case REDIS_COMMAND_blpop:
    case REDIS_COMMAND_brpop:
    case REDIS_COMMAND_bzpopmax:
    case REDIS_COMMAND_bzpopmin:
        blocks = parse_seconds(args.at[args.len - 1], &blocking.timeout_ms);
        break;
    case REDIS_COMMAND_blmpop:
    case REDIS_COMMAND_bzmpop:
        blocks = parse_seconds(args.at[1], &blocking.timeout_ms);
        break;
    case REDIS_COMMAND_xread:
        blocking.type = COLLECTION_STREAM;
        blocks = parse_block_option(args, keys.first, &blocking.timeout_ms);
        break;
    default:
        break;
    }
    if (slice_starts_with(command->name, LIT("bz")))
        blocking.type = COLLECTION_ZSET;
    if (blocks)
        *out_blocking = blocking;
    return blocks;
}

/* ---- the order of arrival ---- */

/* The command would take from the first of its keys that exists. */
static bool must_give_way(Unit *unit, RedisArgs keys, CollectionType type) {
    size_t first = 0;
    Value value;

    while (first < keys.len && !unit_get(unit, keys.at[first], &value))
        first++;
    if (first == keys.len || !slice_equal(value.type, COLLECTION_TYPE_NAMES[type]))
        return false;
    const Slice key = keys.at[first];
    const uint64_t len = collection_len(collection_open(unit, key, type));
    collections_close(unit);
    if (unit_has_failed(unit) || !waiters_are_before(unit, key, type))
        return false;
    if (waiters_hold(unit, keys, type, key, len))
        unit->state = UNIT_HELD;
    return true;
}

bool unit_comes_behind_waiters(Unit *unit, RedisArgs args) {
    Blocking blocking;

    if (!unit->round || !unit->database->waiters || !blocking_parse(args, &blocking) ||
        blocking.type == COLLECTION_STREAM || blocking.key_count > BLOCKING_KEYS_MAX)
        return false;
    if (waiter_has_left(unit))
        return true;
    const RedisArgs keys = {args.at + blocking.first_key, blocking.key_count};
    for (size_t i = 0; i < keys.len; i++)
        if (waiters_are_before(unit, keys.at[i], blocking.type))
            return must_give_way(unit, keys, blocking.type);
    return false;
}

/* ---- a command that has found nothing ---- */

EntryId last_entry_id(Collection *stream) {
    const uint64_t len = collection_len(stream);
    Element last;

    return len && collection_at(stream, len - 1, &last) ? last.id : (EntryId){0};
}

/* This gives XREAD the ids that its "$" and "+" stand for now. */
static void describe_streams(Unit *unit, RedisArgs args, const Blocking *blocking, Buf *command,
                             Buf *keys) {
    Slice *resolved = arena_alloc(unit->arena, args.len * sizeof *resolved);
    Buf text = {0};

    memcpy(resolved, args.at, args.len * sizeof *resolved);
    for (size_t i = 0; i < blocking->key_count; i++) {
        const Slice key = args.at[blocking->first_key + i];
        Slice *id = &resolved[blocking->first_key + blocking->key_count + i];
        Collection *stream = collection_open(unit, key, COLLECTION_STREAM);
        const EntryId last = stream ? last_entry_id(stream) : (EntryId){0};
        packed_write_slice(keys, key);
        packed_write_u64(keys, last.ms);
        packed_write_u64(keys, last.seq);
        if (!stream || !(slice_equal(*id, LIT("$")) || slice_equal(*id, LIT("+"))))
            continue;
        buf_clear(&text);
        entry_id_write(&text, collection_last_id(stream));
        *id = arena_copy(unit->arena, buf_slice(&text));
    }
    collections_close(unit);
    request_write_args(command, (RedisArgs){resolved, args.len});
    buf_done(&text);
}

/* One clock ranks all waiters, whichever servers they use. */
static void write_arrival(Unit *unit, Buf *keys) {
    Database *database = unit->database;

    if (!database)
        return;
    int64_t arrival_ns = unit->round && database->waiters ? waiter_arrival_ns(unit) : 0;
    if (!arrival_ns)
        arrival_ns = database_next_arrival(database, unit->now_ns);
    if (jetstream_has_level(unit_stream(unit)->js, SECOND_REDIS_LEVEL))
        packed_write_i64(keys, arrival_ns);
}

/* It reads the command anew, as a script has used the arena in which its arguments were. */
void unit_block_if_null(Unit *unit) {
    const Slice reply = slice_from_at(buf_slice(unit->out.buf), unit->reply_at);
    Slice units = unit->request.units;
    Buf command = {0}, keys = {0};
    RequestItem item;
    Blocking blocking;

    if (unit_has_failed(unit) ||
        !(slice_equal(reply, LIT("*-1\r\n")) || slice_equal(reply, LIT("$-1\r\n")) ||
          slice_equal(reply, LIT("_\r\n"))) ||
        !request_read_unit(&units, unit->arena, &item) || !blocking_parse(item.args, &blocking))
        return;
    const RedisArgs args = item.args;
    if (blocking.key_count > BLOCKING_KEYS_MAX) {
        unit_fail(unit, "ERR a command may wait for at most %d keys", BLOCKING_KEYS_MAX);
        return;
    }
    packed_write_u64(&keys, blocking.type);
    packed_write_u64(&keys, blocking.key_count);
    if (blocking.type == COLLECTION_STREAM)
        describe_streams(unit, args, &blocking, &command, &keys);
    for (size_t i = 0; blocking.type != COLLECTION_STREAM && i < blocking.key_count; i++) {
        packed_write_slice(&keys, args.at[blocking.first_key + i]);
        packed_write_u64(&keys, 0);
        packed_write_u64(&keys, 0);
    }
    if (!unit_has_failed(unit)) {
        unit->state = UNIT_BLOCKED;
        write_arrival(unit, &keys);
        packed_write_slice(&unit->awaited, buf_slice(&command));
        buf_append(&unit->awaited, buf_slice(&keys));
    }
    buf_done(&command);
    buf_done(&keys);
}

/* ---- waits ---- */

bool blocking_read_key(Slice *keys, Slice *out_name, uint64_t *out_ms, uint64_t *out_seq) {
    return packed_read_slice(keys, out_name) && packed_read_u64(keys, out_ms) &&
           packed_read_u64(keys, out_seq);
}

int64_t blocking_arrival_ns(Slice keys, int64_t otherwise) {
    uint64_t count, unused;
    int64_t arrival_ns;

    if (!packed_read_u64(&keys, &unused) || !packed_read_u64(&keys, &count))
        return otherwise;
    while (count && blocking_read_key(&keys, &(Slice){0}, &unused, &unused))
        count--;
    return !count && packed_read_i64(&keys, &arrival_ns) ? arrival_ns : otherwise;
}

void blocking_send_wait(ObjectCall *call, const ObjectAccess *access, const WaitRequest *request) {
    Buf body = {0};

    packed_write_u64(&body, request->waiter);
    packed_write_u64(&body, request->server);
    packed_write_i64(&body, request->arrival_ns);
    packed_write_u64(&body, request->hold_ms);
    buf_append(&body, request->keys);
    object_call_send(call, access, &REDIS_WAIT_VERB, &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
}

bool wait_request_parse(Slice body, WaitRequest *out_request) {
    WaitRequest request;

    if (!packed_read_u64(&body, &request.waiter) || !packed_read_u64(&body, &request.server) ||
        !packed_read_i64(&body, &request.arrival_ns) || !packed_read_u64(&body, &request.hold_ms))
        return false;
    request.keys = body;
    *out_request = request;
    return true;
}

void blocking_send_leave(const ObjectAccess *access, uint64_t waiter) {
    Buf body = {0};

    packed_write_u64(&body, waiter);
    object_call_send(NULL, access, &REDIS_LEAVE_VERB, &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
}

static AtomicCount taken_bytes;

bool blocking_take_memory(size_t bytes) {
    if (atomic_count_get(&taken_bytes) + bytes > object_memory_size(POOL_CALLS) / 2)
        return false;
    (void)atomic_count_add(&taken_bytes, bytes);
    return true;
}

void blocking_give_memory(size_t bytes) {
    (void)atomic_count_sub(&taken_bytes, bytes);
}
