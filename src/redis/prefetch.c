/* Begins to read the keys that calls name before their turn: from the disk once a unit has had to
 * wait for it, and into the processor's caches in a large bucket. */
#include "proto/redis/redis_key.h"
#include "redis/database_private.h"
#include "stream/message/stream_ahead.h"
#include "stream/message/stream_index.h"

enum {
    KEYS_MAX = 1000, /* at a time */
    BYTES_MAX = 4 * 1024 * 1024,
    /* A key needs its blocks of the index first, and then its message. ApiCall.wait.mark counts. */
    PASSES_MAX = 3,
    AHEAD_KEYS_MAX = 32,
    AHEAD_KEY_BYTES_MAX = 256,
    AHEAD_SUBJECTS_MIN = 32 * 1024, /* A smaller index stays in the processor's caches. */
};

/* ---- from the disk ---- */

typedef struct Prefetch {
    Stream *stream;
    Buf subject;
    size_t prefix_len, keys, bytes;
} Prefetch;

static void free_wait(Wait *wait, WaitEnd end) {
    mem_free(wait);
}

static bool has_budget(const Prefetch *prefetch) {
    return prefetch->keys < KEYS_MAX && prefetch->bytes < BYTES_MAX;
}

static void fetch_key(Prefetch *prefetch, Slice key, bool needs_value) {
    Stream *stream = prefetch->stream;
    StoredMsg msg;

    prefetch->subject.len = prefetch->prefix_len;
    redis_key_encode(&prefetch->subject, slice_first(key, UINT16_MAX));
    prefetch->bytes += prefetch->subject.len;
    if (!stream_index_has_subject(stream, buf_slice(&prefetch->subject), 0) || !needs_value)
        return;
    const uint64_t seq = stream_last_of(stream, buf_slice(&prefetch->subject));
    const MsgSlot *slot = seq ? msg_index_get(stream->index, seq) : NULL;
    if (!slot || slot->is_tombstone)
        return;
    prefetch->bytes += slot->size & MSG_LEN_MASK;
    const Status status = stream_read(stream, seq, &msg);
    if (status == OK) {
        stored_msg_done(&msg);
    } else if (status == ERR_AGAIN) {
        Wait *wait = mem_alloc(sizeof *wait);
        *wait = (Wait){.done = free_wait};
        stream_fetch(stream, seq, wait);
    }
}

static void fetch_command(Prefetch *prefetch, RedisArgs args) {
    const RedisCommand *command = args.len ? redis_command_find(args.at[0]) : NULL;
    const RedisKeyRange keys = command ? redis_command_keys(command, args) : (RedisKeyRange){0};

    prefetch->keys += keys.first == keys.end;
    for (size_t i = keys.first; i < keys.end && has_budget(prefetch);
         i += keys.step, prefetch->keys++)
        fetch_key(prefetch, args.at[i], !(command->flags & REDIS_REPLACES));
}

static void fetch_call(Prefetch *prefetch, ApiCall *call, Slice units) {
    Arena *arena = prefetch->stream->group.home->turn;
    RequestItem item, queued;

    if (call->wait.mark >= PASSES_MAX)
        return;
    call->wait.mark++;
    while (has_budget(prefetch) && request_read_unit(&units, arena, &item)) {
        fetch_command(prefetch, item.args);
        while (has_budget(prefetch) && request_read_queued(&item.queue, arena, &queued))
            fetch_command(prefetch, queued.args);
    }
}

void prefetch_keys(Unit *unit) {
    Prefetch prefetch = {.stream = unit_stream(unit), .prefix_len = unit->prefix_len};
    Request request;

    if (!unit->call || unit->call->wait.mark >= PASSES_MAX)
        return;
    buf_append_bytes(&prefetch.subject, unit->subject.ptr, unit->prefix_len);
    fetch_call(&prefetch, unit->call, unit->request.units);
    for (Link *link = unit->round ? unit->round->waiting.next : NULL;
         link && link != &unit->round->waiting && has_budget(&prefetch); link = link->next) {
        ApiCall *call = CONTAINER_OF(link, ApiCall, wait.link);
        if (request_parse(object_call_request(call)->body, &request))
            fetch_call(&prefetch, call, request.units);
    }
    buf_done(&prefetch.subject);
}

/* ---- into the processor's caches ---- */

/* It is empty if the command has none. */
static Slice first_key(RedisArgs args) {
    const RedisCommand *command = args.len ? redis_command_find(args.at[0]) : NULL;
    const RedisKeyRange keys = command ? redis_command_keys(command, args) : (RedisKeyRange){0};

    return keys.first < keys.end ? args.at[keys.first] : (Slice){0};
}

void prefetch_next_units(Unit *unit) {
    Stream *stream = unit_stream(unit);
    Slice rest = unit->request.units;
    StreamAhead aheads[AHEAD_KEYS_MAX];
    size_t count = 0;
    RequestItem item;

    if (!stream || stream->state.num_subjects < AHEAD_SUBJECTS_MIN || rest.len > unit->unseen_bytes)
        return;
    for (size_t n = 0; n < AHEAD_KEYS_MAX && request_read_unit(&rest, unit->arena, &item); n++) {
        const Slice key = count || rest.len ? first_key(item.args) : (Slice){0};
        if (!key.len || key.len > AHEAD_KEY_BYTES_MAX)
            continue;
        unit->subject.len = unit->prefix_len;
        redis_key_encode(&unit->subject, key);
        aheads[count++] = (StreamAhead){stream, arena_copy(unit->arena, buf_slice(&unit->subject))};
    }
    unit->unseen_bytes = rest.len;
    for (unsigned step = 0; step < STREAM_AHEAD_STEPS; step++)
        for (size_t i = 0; i < count; i++)
            stream_ahead(&aheads[i], step);
}
