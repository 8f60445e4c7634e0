/* Begins to read the keys that calls name, once a unit has had to wait for the disk. */
#include "proto/redis/redis_key.h"
#include "redis/database_private.h"
#include "stream/message/stream_index.h"

enum {
    KEYS_MAX = 1000, /* at a time */
    BYTES_MAX = 4 * 1024 * 1024,
    /* A key needs its blocks of the index first, and then its message. ApiCall.wait.mark counts. */
    PASSES_MAX = 3,
};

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
