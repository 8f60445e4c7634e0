#include "object/read/object_reader.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/vec.h"
#include "catalog/route/read_route.h"
#include "io/clock.h"
#include "object/object_access.h"
#include "object/object_memory.h"
#include "object/read/read_verbs.h"
#include "object/version/object_report.h"
#include "proto/bucket.h"
#include "stream/index/packed.h"
#include "stream/write/object/object_pins.h"

enum {
    LINKS_MAX = 8, /* that are followed for one name; more are taken for a loop */
    /* While no more than this waits for the owner, the reader asks for the next bytes. */
    READ_AHEAD_BYTES = READ_ANSWER_BYTES_MAX,
};

typedef enum ReaderState {
    READER_OPENING,
    READER_FETCHING, /* more bytes are to come from the bucket */
    READER_FETCHED,  /* all have come, or an error has */
    READER_ENDED,
    READER_FREED, /* during a callback */
} ReaderState;

struct ObjectReader {
    Worker *home;
    const ObjectReaderOps *ops;
    void *cookie;
    Arena *arena;
    ReaderState state;
    bool is_paused, is_in_callback;
    Task task;

    ObjectAccess access; /* of the bucket that the links have led to */
    Slice name;          /* in that bucket */
    ObjectRight right;
    RulesFetch rules;
    unsigned links;
    ObjectRange range; /* as asked */
    ObjectInfo info;
    ObjectReport report;
    ObjectResult result; /* for the owner, once the bytes before it are delivered */

    ObjectCall call;
    ChunkCursor cursor;
    uint64_t offset, left; /* of what has not come yet */
    VEC(ObjectChunk) queue;
    size_t delivered;      /* chunks of queue */
    uint64_t queued_bytes; /* of the others */
    size_t window;         /* the most that the last call has asked for */
    size_t taken_bytes;    /* of POOL_READS */

    uint64_t id;
    ObjectCall pin;
    Timer tick;
    uint64_t progress_ns;
};

static const ObjectResult MALFORMED = {OBJECT_CORRUPT, LIT("An internal answer is malformed.")};

static bool resolve_part(const ObjectInfo *info, uint64_t number, ObjectRange *out_range) {
    if (number == 0 || number > (info->part_count ? info->part_count : 1))
        return false;
    ObjectRange range = {RANGE_BYTES, 0, info->size};
    for (size_t i = 0; i < info->part_count && i < number; i++) {
        range.offset += i ? range.length : 0;
        range.length = info->parts[i].size;
        if (range.length > info->size - range.offset)
            return false;
    }
    *out_range = range;
    return true;
}

bool object_range_resolve(const ObjectInfo *info, ObjectRange range, ObjectRange *out_range) {
    uint64_t offset = range.offset;
    if (range.kind == RANGE_PART)
        return resolve_part(info, range.offset, out_range);
    if (range.kind == RANGE_NONE) {
        *out_range = (ObjectRange){RANGE_NONE, 0, 0};
        return true;
    }
    if (range.kind == RANGE_SUFFIX)
        offset = range.length < info->size ? info->size - range.length : 0;
    if (offset > 0 && offset >= info->size)
        return false;
    const uint64_t rest = info->size - offset;
    *out_range = (ObjectRange){RANGE_BYTES, offset, range.length < rest ? range.length : rest};
    return true;
}

/* ---- the pin ---- */

static void on_pinned(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    (void)call;
    (void)result; /* the next tick tries again */
    (void)answer;
}

static void send_pin(ObjectReader *reader, ObjectCall *call, uint64_t duration_ms) {
    Buf body = {0};
    packed_write_u64(&body, reader->id);
    packed_write_slice(&body, reader->info.nuid);
    packed_write_u64(&body, duration_ms);
    object_call_cancel(&reader->pin);
    object_call_send(call, &reader->access, &OBJECT_PIN_VERB,
                     &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
}

/* How much longer the pin lasts without progress. An owner that pauses has its own timeout. */
static uint64_t patience_ms(const ObjectReader *reader) {
    const uint64_t idle_ms =
        reader->is_paused ? 0 : (clock_mono_ns() - reader->progress_ns) / NS_PER_MS;
    return idle_ms < OBJECT_PIN_MS_MAX ? OBJECT_PIN_MS_MAX - idle_ms : 0;
}

static void tick_later(ObjectReader *reader) {
    timer_set(reader->home, &reader->tick,
              clock_mono_ns() + (uint64_t)OBJECT_PIN_RENEW_MS * NS_PER_MS);
}

static void note_progress(ObjectReader *reader) {
    reader->progress_ns = clock_mono_ns();
    if (reader->state == READER_FETCHING && !timer_is_set(&reader->tick))
        tick_later(reader);
}

static void stop_fetching(ObjectReader *reader, ObjectResult result) {
    timer_cancel(reader->home, &reader->tick);
    send_pin(reader, NULL, 0);
    reader->state = READER_FETCHED;
    reader->result = (ObjectResult){result.status, arena_copy(reader->arena, result.reason)};
}

/* ---- the bytes ---- */

/* A chunk keeps all of its owner in memory. */
static void count_memory(ObjectReader *reader) {
    const ObjectChunk *queue = reader->queue.at;
    size_t bytes = reader->call.open ? reader->window : 0;

    for (size_t i = reader->delivered; i < reader->queue.len; i++)
        if (i == reader->delivered || queue[i].owner != queue[i - 1].owner)
            bytes += shared_len(queue[i].owner);
    object_memory_give(POOL_READS, reader->taken_bytes);
    object_memory_take(POOL_READS, bytes);
    reader->taken_bytes = bytes;
}

/* Ends body with the window, and frees it. wanted: no more bytes can come. */
static void ask(ObjectReader *reader, const ObjectVerb *verb, Buf *body, uint64_t wanted) {
    const size_t window =
        object_memory_is_short(POOL_READS) ? OBJECT_NARROW_BYTES : READ_ANSWER_BYTES_MAX;

    reader->window = wanted < window ? (size_t)wanted : window;
    packed_write_u64(body, reader->window);
    if (verb != &OBJECT_READ_VERB && reader->access.version)
        packed_write_u64(body, reader->access.version);
    object_call_send(&reader->call, &reader->access, verb,
                     &(ObjectMessage){.body = buf_slice(body)});
    buf_done(body);
    count_memory(reader);
}

static void reader_free(ObjectReader *reader) {
    object_memory_give(POOL_READS, reader->taken_bytes);
    for (size_t i = reader->delivered; i < reader->queue.len; i++)
        shared_unref(reader->queue.at[i].owner);
    vec_done(&reader->queue);
    arena_free(reader->arena); /* it lies there itself */
}

/* False: the owner has freed the reader. */
static bool leave_callback(ObjectReader *reader) {
    reader->is_in_callback = false;
    if (reader->state != READER_FREED)
        return true;
    reader_free(reader);
    return false;
}

/* body: what is left of the answer's. False: it does not fit the request. */
static bool take_bytes(ObjectReader *reader, Slice body, const ObjectMessage *answer) {
    if (!chunk_cursor_read(&body, &reader->cursor) || (reader->left && !answer->chunk_count))
        return false;
    reader->queue.len -= reader->delivered;
    if (reader->delivered)
        memmove(reader->queue.at, reader->queue.at + reader->delivered,
                reader->queue.len * sizeof(ObjectChunk));
    reader->delivered = 0;
    for (size_t i = 0; i < answer->chunk_count; i++) {
        ObjectChunk chunk = answer->chunks[i];
        if (chunk.bytes.len == 0 || chunk.bytes.len > reader->left)
            return false;
        if (chunk.owner) {
            shared_ref(chunk.owner);
        } else {
            chunk.owner = shared_new(chunk.bytes.len);
            chunk.bytes.ptr = memcpy(shared_bytes(chunk.owner), chunk.bytes.ptr, chunk.bytes.len);
        }
        vec_push(&reader->queue, chunk);
        reader->queued_bytes += chunk.bytes.len;
        reader->offset += chunk.bytes.len;
        reader->left -= chunk.bytes.len;
    }
    return true;
}

static void read_ahead(ObjectReader *reader) {
    if (reader->state != READER_FETCHING || reader->call.open ||
        reader->queued_bytes > READ_AHEAD_BYTES ||
        (reader->is_paused && object_memory_is_short(POOL_READS)))
        return;
    Buf body = {0};
    packed_write_slice(&body, reader->info.nuid);
    chunk_cursor_write(&body, &reader->cursor);
    packed_write_u64(&body, reader->offset);
    packed_write_u64(&body, reader->left);
    ask(reader, &OBJECT_READ_VERB, &body, reader->left);
}

static void pump(ObjectReader *reader) {
    while (!reader->is_paused && reader->delivered < reader->queue.len) {
        const ObjectChunk chunk = reader->queue.at[reader->delivered++];
        reader->queued_bytes -= chunk.bytes.len;
        reader->is_in_callback = true;
        reader->is_paused = !reader->ops->on_data(reader->cookie, chunk);
        shared_unref(chunk.owner);
        if (!leave_callback(reader))
            return;
    }
    count_memory(reader);
    read_ahead(reader);
    if (reader->state == READER_FETCHED && reader->queued_bytes == 0) {
        reader->state = READER_ENDED;
        reader->is_in_callback = true;
        reader->ops->on_end(reader->cookie, reader->result);
        (void)leave_callback(reader);
    }
}

static void on_read(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ObjectReader *reader = CONTAINER_OF(call, ObjectReader, call);
    if (result.status == OBJECT_NOT_DONE && patience_ms(reader))
        return; /* the next tick asks again */
    if (result.status == OBJECT_OK && !take_bytes(reader, answer->body, answer))
        result = MALFORMED;
    if (result.status != OBJECT_OK || reader->left == 0)
        stop_fetching(reader, result);
    note_progress(reader);
    pump(reader);
}

/* Reads from a local replica do not reach the leader, and a new leader knows of no pin. */
static void on_tick(Timer *timer) {
    ObjectReader *reader = CONTAINER_OF(timer, ObjectReader, tick);
    const uint64_t duration_ms = patience_ms(reader);
    if (duration_ms) {
        send_pin(reader, &reader->pin, duration_ms);
        tick_later(reader);
    }
    read_ahead(reader);
}

/* ---- open ---- */

static void fail_open(ObjectReader *reader, ObjectResult result) {
    if (result.status == OBJECT_NOT_FOUND &&
        !object_would_be_permitted(&reader->access, MAY_LIST, reader->name))
        result = (ObjectResult){OBJECT_DENIED};
    reader->state = READER_ENDED;
    reader->is_in_callback = true;
    reader->ops->on_open(reader->cookie, result,
                         result.status == OBJECT_BAD_RANGE ? &reader->info : NULL,
                         (ObjectRange){0});
    (void)leave_callback(reader);
}

static void run_task(Task *task) {
    ObjectReader *reader = CONTAINER_OF(task, ObjectReader, task);
    if (reader->state == READER_OPENING)
        fail_open(reader, reader->result);
    else
        pump(reader);
}

/* A far leader describes and pins the object, and sends the least that an answer can have. The read
 * replica sends the rest. */
static uint64_t wanted_with_open(const ObjectReader *reader) {
    JetStream *js = reader->access.js;
    const Slice stream = bucket_object_stream(reader->home->turn, reader->access.bucket);
    uint64_t wanted = reader->range.kind == RANGE_PART ? UINT64_MAX : reader->range.length;

    if (reader->access.is_anonymous && wanted > OBJECT_ANONYMOUS_OPEN_BYTES)
        wanted = OBJECT_ANONYMOUS_OPEN_BYTES;
    return wanted && read_route_is_open(js, jetstream_find(js, reader->access.account, stream))
               ? 1
               : wanted;
}

static void send_open(ObjectReader *reader, Slice name) {
    reader->name = name;
    if (object_needs_rules(&reader->access, reader->right, name)) {
        object_fetch_rules(&reader->rules, &reader->access, reader->right, reader->arena);
        return;
    }
    if (!object_is_permitted(&reader->access, reader->right, name)) {
        reader->result.status = OBJECT_DENIED;
        if (reader->links)
            reader->result.reason = LIT("The object is a link to one that you may not read.");
        worker_run_next_turn(reader->home, &reader->task);
        return;
    }
    Buf body = {0};
    packed_write_u64(&body, reader->id);
    packed_write_slice(&body, name);
    packed_write_u64(&body, reader->range.kind);
    packed_write_u64(&body, reader->range.offset);
    packed_write_u64(&body, reader->range.length);
    ask(reader,
        reader->access.version > VERSION_NULL ? &OBJECT_OPEN_VERSION_VERB : &OBJECT_OPEN_VERB,
        &body, wanted_with_open(reader));
}

static void on_rules(RulesFetch *fetch, ObjectResult result) {
    ObjectReader *reader = CONTAINER_OF(fetch, ObjectReader, rules);
    reader->access.rules = fetch->access.rules;
    if (result.status == OBJECT_OK)
        send_open(reader, reader->name);
    else
        fail_open(reader, result);
}

/* The name becomes a token of the subjects whose permissions are checked. */
static bool is_bucket_name(Slice name) {
    for (size_t i = 0; i < name.len; i++) {
        const char c = ascii_lower(name.ptr[i]);
        if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') && c != '-' && c != '_')
            return false;
    }
    return name.len + sizeof OBJECT_STREAM_PREFIX - 1 <= LIMIT_NAME_BYTES;
}

static void follow_link(ObjectReader *reader) {
    const ObjectInfo *link = &reader->info;
    reader->access.version = 0;
    const char *refusal =
        link->link_name.len == 0             ? "The key is a link to a bucket, not an object."
        : !is_bucket_name(link->link_bucket) ? "The object is a link with an invalid bucket name."
        : reader->links++ == LINKS_MAX       ? "The object is a link that leads to too many links."
                                             : NULL;
    if (refusal) {
        fail_open(reader, (ObjectResult){OBJECT_INVALID, slice_of_text(refusal)});
        return;
    }
    if (link->link_bucket.len)
        reader->access.bucket = link->link_bucket;
    send_open(reader, link->link_name);
}

static void read_report(ObjectReader *reader, Slice bytes) {
    if (reader->links == 0 && bytes.len)
        reader->report = object_report_read(arena_copy(reader->arena, bytes));
}

static bool read_description(ObjectReader *reader, Slice *body) {
    uint64_t seq;
    int64_t time_ns;
    Slice json;
    if (!packed_read_u64(body, &seq) || !packed_read_i64(body, &time_ns) ||
        !packed_read_slice(body, &json) ||
        object_info_parse(arena_copy(reader->arena, json), reader->arena, &reader->info) != OK)
        return false;
    object_info_set_message(&reader->info, seq, time_ns);
    Slice rest = *body;
    if (chunk_cursor_read(&rest, &(ChunkCursor){0}))
        read_report(reader, rest);
    return true;
}

static void begin_range(ObjectReader *reader, ObjectRange range, Slice body,
                        const ObjectMessage *answer) {
    reader->offset = range.offset;
    reader->left = range.length;
    if (!take_bytes(reader, body, answer)) {
        fail_open(reader, MALFORMED);
        return;
    }
    reader->state = reader->left ? READER_FETCHING : READER_FETCHED;
    reader->call.done = on_read;
    note_progress(reader);
    reader->is_in_callback = true;
    reader->ops->on_open(reader->cookie, (ObjectResult){0}, &reader->info, range);
    if (leave_callback(reader))
        pump(reader);
}

static void on_opened(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ObjectReader *reader = CONTAINER_OF(call, ObjectReader, call);
    Slice body = answer->body;
    ObjectRange range;
    if (result.status == OBJECT_NOT_FOUND)
        read_report(reader, body);
    if (reader->links && (result.status == OBJECT_NOT_FOUND || result.status == OBJECT_NO_BUCKET))
        result =
            (ObjectResult){OBJECT_NOT_FOUND, LIT("The object is a link whose target is gone.")};

    if (result.status != OBJECT_OK)
        fail_open(reader, result);
    else if (!read_description(reader, &body))
        fail_open(reader, MALFORMED);
    else if (object_is_link(&reader->info))
        follow_link(reader);
    else if (!object_range_resolve(&reader->info, reader->range, &range))
        fail_open(reader, (ObjectResult){.status = OBJECT_BAD_RANGE});
    else
        begin_range(reader, range, body, answer);
}

ObjectReader *object_reader_open(const ObjectAccess *access, ObjectRight right, Slice name,
                                 ObjectRange range, const ObjectReaderOps *ops, void *cookie) {
    Arena *arena = arena_new_small();
    Worker *home = access->js->home;
    ObjectReader *reader = arena_alloc(arena, sizeof *reader);
    *reader = (ObjectReader){.home = home,
                             .ops = ops,
                             .cookie = cookie,
                             .arena = arena,
                             .access = *access,
                             .right = right,
                             .rules.done = on_rules,
                             .range = range,
                             .call.done = on_opened,
                             .id = rand_u64(&home->rand),
                             .pin.done = on_pinned};
    task_init(&reader->task, run_task);
    timer_init(&reader->tick, on_tick);
    send_open(reader, arena_copy(arena, name));
    return reader;
}

bool object_reader_may_get_tags(const ObjectReader *reader) {
    return object_would_be_permitted(&reader->access, MAY_GET_TAGS, reader->name);
}

const ObjectReport *object_reader_report(const ObjectReader *reader) {
    return &reader->report;
}

void object_reader_resume(ObjectReader *reader) {
    ASSERT_HOME(reader);
    if (!reader->is_paused)
        return;
    reader->is_paused = false;
    note_progress(reader);
    worker_run_next_turn(reader->home, &reader->task);
}

void object_reader_free(ObjectReader *reader) {
    if (!reader)
        return;
    ASSERT_HOME(reader);
    const bool may_have_pin =
        reader->state == READER_FETCHING || (reader->call.open && reader->range.kind != RANGE_NONE);
    object_call_cancel(&reader->call);
    rules_wait_cancel(&reader->rules.wait);
    task_cancel(&reader->task);
    if (may_have_pin)
        stop_fetching(reader, (ObjectResult){0});
    reader->state = READER_FREED;
    if (!reader->is_in_callback)
        reader_free(reader);
}
