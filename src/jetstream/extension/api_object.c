/* Answers HW.OBJECT.GET: a range of an object. */
#include "base/mem.h"
#include "catalog/route/call_route.h"
#include "catalog/route/stream_route.h"
#include "jetstream/extension/hw_api.h"
#include "object/object_store.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "stream/call/call.h"
#include "stream/call/misspelt_fields.h"
#include "stream/message/messages.h"
#include "stream/message/stream_wait.h"
#include "stream/write/expired.h"
#include "stream/write/object/chunk_walk.h"

enum {
    FETCH_TRIES_MAX = 8,
    OBJECT_NAME_MAX = 16 * 1024,
};

typedef struct ObjectBody {
    Slice name;
    uint64_t offset, length;
} ObjectBody;

static const JsonField body_rows[] = {
    JSON_ROW(ObjectBody, name, "name", JSON_STRING),
    JSON_ROW(ObjectBody, offset, "offset", JSON_UINT),
    JSON_ROW(ObjectBody, length, "length", JSON_UINT),
};
static const JsonSchema body_schema = JSON_SCHEMA("ObjectGetRequest", body_rows);

typedef struct ObjectRead {
    Wait wait;
    DrainWait drain;
    ApiCall *call;
    Stream *stream;
    uint64_t meta_seq;
    Buf digest;
    uint64_t offset, length; /* as asked */
    ChunkWalk walk;          /* without a stream until the description is read */
    uint64_t size, sent;     /* of the object; in this answer */
    unsigned tries;
} ObjectRead;

typedef enum Step { STEP_NEXT, STEP_LATER, STEP_OVER } Step;

static const Slice not_found = LIT("404 Object Not Found"), is_link = LIT("409 Object Is A Link"),
                   changed = LIT("410 Object Changed"), bad_request = LIT("400 Bad Request"),
                   bad_range = LIT("416 Range Not Satisfiable"), no_bucket = LIT("404 No Bucket"),
                   damaged = LIT("500 Object Damaged"), no_leader = LIT("503"),
                   forbidden = LIT("403 Forbidden"), done = LIT("204 EOB");

static void go_on(ObjectRead *read);

/* The last message; frees read and its call. */
static void end(ObjectRead *read, Slice status) {
    ApiCall *call = read->call;
    Api *api = call->js->api;

    if (api && !api->is_closing) {
        Buf *headers = &api->headers;
        buf_clear(headers);
        header_begin(headers, status);
        header_append_u64(headers, LIT("HW-Length"), read->sent);
        header_append_u64(headers, LIT("HW-Size"), read->size);
        if (read->digest.len)
            header_append(headers, LIT("HW-Digest"), buf_slice(&read->digest));
        header_end(headers);
        api_send(api, call->account, call->reply, buf_slice(headers), (Slice){0});
    }
    chunk_walk_done(&read->walk);
    buf_done(&read->digest);
    mem_free(read);
    api_drop(call);
}

static Step wait_for(ObjectRead *read, uint64_t seq) {
    read->tries++;
    stream_fetch(read->stream, seq, &read->wait);
    return STEP_LATER;
}

static Step over(ObjectRead *read, Slice status) {
    end(read, status);
    return STEP_OVER;
}

/* What the meta message says, and where the first chunk is. */
static Step take_meta(ObjectRead *read, Slice text) {
    Stream *stream = read->stream;
    ObjectMeta meta = {0};
    Arena *turn = read->call->home->turn;

    if (object_meta_parse(text, turn, &meta) != OK)
        return over(read, damaged);
    if (meta.deleted)
        return over(read, not_found);
    if (meta.is_link)
        return over(read, is_link);
    read->size = meta.size;
    buf_append(&read->digest, meta.digest);
    if (read->offset > meta.size)
        return over(read, bad_range);
    const uint64_t rest = meta.size - read->offset;
    chunk_walk_init(&read->walk, stream, object_store_token(stream), meta.nuid, read->offset,
                    read->length && read->length < rest ? read->length : rest);
    if (meta.size && (!read->walk.cursor.count || read->walk.cursor.count != meta.chunks))
        return over(read, changed);
    return STEP_NEXT;
}

static Step read_meta(ObjectRead *read) {
    StoredMsg msg;
    Status status = stream_read_unexpired(read->stream, read->meta_seq, &msg);

    if (status == ERR_AGAIN && read->tries < FETCH_TRIES_MAX)
        return wait_for(read, read->meta_seq);
    if (status)
        return over(read, status == ERR_NOT_FOUND ? not_found : damaged);
    Step step = take_meta(read, msg.payload);
    stored_msg_done(&msg);
    return step;
}

static bool send_piece(ChunkWalk *walk, Slice piece, Shared *owner) {
    ObjectRead *read = CONTAINER_OF(walk, ObjectRead, walk);
    Api *api = read->call->js->api;
    Buf *headers = &api->headers;

    buf_clear(headers);
    header_begin(headers, (Slice){0});
    header_append_u64(headers, LIT("HW-Offset"), walk->offset);
    header_end(headers);
    api_send_stored(api, read->call->account, read->call->reply, buf_slice(headers), piece, owner);
    read->sent += piece.len;
    return true;
}

/* Until the next turn, or until the client has read what was sent. */
static void rest(ObjectRead *read) {
    if (!bus_is_congested(read->call->account, read->call->reply)) {
        stream_wait_for_turn(read->stream, &read->wait);
        return;
    }
    stream_wait_for_end(read->stream, &read->wait);
    bus_wait_for_drain(account_bus(read->call->account), &read->drain);
}

static void go_on(ObjectRead *read) {
    if (!read->walk.stream && read_meta(read) != STEP_NEXT)
        return;
    const WalkEnd how = chunk_walk_run(&read->walk, send_piece, &read->wait);
    if (how == WALK_PAUSED)
        rest(read);
    else if (how != WALK_FETCHING)
        end(read, how == WALK_DONE ? done : how == WALK_CHANGED ? changed : damaged);
}

static void on_ready(Wait *wait, WaitEnd how) {
    ObjectRead *read = CONTAINER_OF(wait, ObjectRead, wait);
    if (how == WAIT_READY) {
        go_on(read);
        return;
    }
    bus_cancel_wait(&read->drain);
    end(read, how == WAIT_GONE ? no_bucket : no_leader);
}

static void on_drained(DrainWait *drain) {
    ObjectRead *read = CONTAINER_OF(drain, ObjectRead, drain);
    wait_cancel(&read->wait);
    rest(read);
}

static ObjectRead *new_read(ApiCall *call, Stream *stream, const ObjectBody *body) {
    ObjectRead *read = mem_zalloc(sizeof *read);
    read->call = call;
    read->stream = stream;
    read->offset = body->offset;
    read->length = body->length;
    read->wait = (Wait){.done = on_ready};
    read->drain = (DrainWait){.drained = on_drained};
    link_init(&read->drain.link);
    return read;
}

static void settled(ApiCall *call, Stream *stream, const ObjectBody *body) {
    ObjectRead *read = new_read(call, stream, body);
    read->meta_seq = stream_last_of(stream, object_store_find(stream, body->name));
    if (read->meta_seq)
        go_on(read);
    else
        end(read, not_found);
}

/* stream NULL: there is no such bucket. */
static void answer(ApiCall *call, Stream *stream) {
    ObjectBody body = {0};
    bool is_good =
        json_read(call->body, &body_schema, JSON_LOOSE, api_arena(call), &body, NULL) == OK &&
        body.name.len > 0 && body.name.len <= OBJECT_NAME_MAX;
    if (!stream || !is_good || (!stream->config->allow_direct && hw_call_is_limited(call))) {
        Slice status = !is_good ? bad_request : stream ? forbidden : no_bucket;
        api_send_status(call->js->api, call->account, call->reply, status);
        api_drop(call);
        return;
    }
    settled(call, stream, &body);
}

static void on_led(ApiCall *call) {
    answer(call, api_call_stream(call));
}

/* As a call that names the stream, it waits for a leader like any other, and only the meta leader
 * says that there is no such stream. */
static void send_to_leader(ApiCall *call, Slice name) {
    static const ApiEndpoint led = {
        .scope = API_STREAM, .flags = API_NO_JSON | API_READS_NEARBY, .run = on_led};
    ApiCall *next = api_call_make(call->js->api, call->account, &led, call->subject, name,
                                  call->reply, call->body);
    next->hops = call->hops;
    if (hw_call_is_limited(call))
        next->headers = LIT("NATS/1.0\r\n" EXTENSION_IF_STANDARD ": 1\r\n\r\n");
    api_drop(call);
    api_move(next, next->home->all[0]);
}

static void refuse_misspelt(ApiCall *call, Slice why) {
    Buf headers = {0};
    header_begin(&headers, bad_request);
    header_append(&headers, LIT("HW-Error"), why);
    header_end(&headers);
    api_send(call->js->api, call->account, call->reply, buf_slice(&headers), (Slice){0});
    buf_done(&headers);
    api_drop(call);
}

/* The subject names the bucket; its stream may live on another worker. Without a leader a whole
 * replica answers, as it answers direct gets. */
void api_on_hw_object_get(ApiCall *call) {
    const ApiError misspelt = misspelt_fields_check(call, &body_schema);
    if (api_failed(misspelt)) {
        refuse_misspelt(call, misspelt.text);
        return;
    }
    Buf name = {0};
    buf_append_lit(&name, OBJECT_STREAM_PREFIX);
    buf_append(&name, call->stream);
    StreamRef *ref = jetstream_find(call->js, call->account, buf_slice(&name));
    Route route = stream_route(call->js, ref, NEED_LEADER);

    if (route == ROUTE_AWAIT_LEADER)
        route = stream_route(call->js, ref, NEED_REPLICA);
    if (ref && route == ROUTE_OTHER_WORKER)
        api_move(call, ref->home);
    else if (route == ROUTE_HERE || route == ROUTE_NO_STREAM)
        answer(call, ref ? ref->stream : NULL);
    else
        send_to_leader(call, buf_slice(&name));
    buf_done(&name);
}
