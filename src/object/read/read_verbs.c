#include "object/read/read_verbs.h"

#include "base/mem.h"
#include "base/vec.h"
#include "object/object_memory.h"
#include "object/object_store.h"
#include "object/read/object_reader.h"
#include "object/version/object_report.h"
#include "object/version/versions.h"
#include "object/write/object_limits.h"
#include "store/log/scattered_reads.h"
#include "stream/index/packed.h"
#include "stream/message/messages.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"
#include "stream/write/expired.h"
#include "stream/write/object/object_pins.h"
#include "stream/write/object/version_guard.h"

enum {
    ANSWER_CHUNKS_MAX = 512,
    /* A reference keeps a whole block of the log in memory. Beyond this, or beyond its own size if
     * that is narrow, an answer copies. */
    ANSWER_HELD_BYTES_MAX = 4 * 1024 * 1024,
    /* One open looks up at most so many descriptions, each of which was cold or was replaced
     * meanwhile. */
    LOOKUPS_MAX = 16,
};

/* An open or a read, until it is answered. */
typedef struct Reading Reading;
struct Reading {
    Wait wait;
    ApiCall *call;
    Stream *stream;
    void (*go_on)(Reading *reading);
    ChunkWalk walk;
    Buf body; /* of the answer, up to its cursor */
    VEC(ObjectChunk) chunks;
    size_t held_bytes;
    uint64_t window;

    /* Only an open has a name. The slice lies in its request. */
    Slice name;
    ObjectRange range;
    uint64_t reader_id, version_id;
    Buf report;
    uint64_t description_seq, range_end;
    int64_t object_time_ns;
    Buf nuid;
    unsigned lookups;
};

static const ObjectResult MALFORMED = {OBJECT_INVALID, LIT("The internal request is malformed.")};
static const ObjectResult DAMAGED = {OBJECT_CORRUPT,
                                     LIT("The object is damaged or cannot be read from disk.")};

void chunk_cursor_write(Buf *out, const ChunkCursor *cursor) {
    packed_write_u64(out, cursor->last_seq);
    packed_write_u64(out, cursor->count);
    packed_write_u64(out, cursor->seq);
    packed_write_u64(out, cursor->offset);
}

bool chunk_cursor_read(Slice *from, ChunkCursor *out_cursor) {
    return packed_read_u64(from, &out_cursor->last_seq) &&
           packed_read_u64(from, &out_cursor->count) && packed_read_u64(from, &out_cursor->seq) &&
           packed_read_u64(from, &out_cursor->offset);
}

/* ---- what open and read share ---- */

static void forget_answer(Reading *reading) {
    for (size_t i = 0; i < reading->chunks.len; i++)
        shared_unref(reading->chunks.at[i].owner);
    vec_done(&reading->chunks);
    reading->held_bytes = 0;
    buf_done(&reading->body);
    buf_done(&reading->nuid);
    buf_done(&reading->report);
    chunk_walk_done(&reading->walk);
}

static void reading_free(Reading *reading) {
    forget_answer(reading);
    mem_free(reading);
}

static void fail(Reading *reading, ObjectResult result) {
    object_answer(reading->call, result, &(ObjectMessage){.body = buf_slice(&reading->report)});
    reading_free(reading);
}

static void answer(Reading *reading) {
    chunk_cursor_write(&reading->body, &reading->walk.cursor);
    buf_append(&reading->body, buf_slice(&reading->report));
    object_answer(
        reading->call, (ObjectResult){0},
        &(ObjectMessage){buf_slice(&reading->body), reading->chunks.at, reading->chunks.len});
    reading_free(reading);
}

static void on_wait(Wait *wait, WaitEnd end) {
    Reading *reading = CONTAINER_OF(wait, Reading, wait);
    if (end == WAIT_READY) {
        reading->go_on(reading);
        return;
    }
    object_abandon(reading->call);
    reading_free(reading);
}

static Reading *reading_new(ApiCall *call, Stream *stream) {
    Reading *reading = mem_zalloc(sizeof *reading);
    reading->call = call;
    reading->stream = stream;
    reading->wait.done = on_wait;
    return reading;
}

static bool read_window(Reading *reading, Slice *from) {
    return packed_read_u64(from, &reading->window) && reading->window <= READ_ANSWER_BYTES_MAX;
}

/* Then the log reads no further either: that would take megabytes for each reader. */
static bool is_narrow(const Reading *reading) {
    return reading->window <= OBJECT_NARROW_BYTES;
}

static bool take(ChunkWalk *walk, Slice bytes, Shared *owner) {
    Reading *reading = CONTAINER_OF(walk, Reading, walk);
    const size_t count = reading->chunks.len;
    const uint64_t held_max = is_narrow(reading) ? reading->window : ANSWER_HELD_BYTES_MAX;
    if (count && reading->chunks.at[count - 1].owner == owner) {
        shared_ref(owner);
    } else if (reading->held_bytes + shared_len(owner) <= held_max) {
        reading->held_bytes += shared_len(shared_ref(owner));
    } else {
        owner = shared_new(bytes.len);
        bytes.ptr = memcpy(shared_bytes(owner), bytes.ptr, bytes.len);
    }
    vec_push(&reading->chunks, ((ObjectChunk){bytes, owner}));
    return reading->chunks.len < ANSWER_CHUNKS_MAX;
}

static void begin_walk(Reading *reading, Slice nuid, uint64_t offset, uint64_t length) {
    chunk_walk_init(&reading->walk, reading->stream, object_store_token(reading->stream), nuid,
                    offset, length < reading->window ? length : reading->window);
}

/* WALK_DONE: the answer is full. WALK_PAUSED, WALK_FETCHING: reading waits. */
static WalkEnd gather(Reading *reading) {
    LogReader *log = journal_reader(reading->stream->js->journal);

    log_reader_set_scattered(log, is_narrow(reading));
    const WalkEnd end = chunk_walk_run(&reading->walk, take, &reading->wait);
    log_reader_set_scattered(log, false);
    if (end != WALK_PAUSED)
        return end;
    if (reading->chunks.len == ANSWER_CHUNKS_MAX)
        return WALK_DONE;
    stream_wait_for_turn(reading->stream, &reading->wait);
    return end;
}

/* ---- open ---- */

static void look_up(Reading *reading);

static uint64_t current_description(const Reading *reading) {
    return stream_last_of(reading->stream, object_store_find(reading->stream, reading->name));
}

static uint64_t noncurrent_description(const Reading *reading, uint64_t number) {
    Stream *stream = reading->stream;
    return stream_last_of(stream, version_subject(stream->group.home->turn, reading->name, number));
}

static Status read_at(Reading *reading, uint64_t seq, StoredMsg *out_msg) {
    reading->description_seq = seq;
    return seq ? stream_read_unexpired(reading->stream, seq, out_msg) : ERR_NOT_FOUND;
}

/* This reads the description of the version that is asked for. ERR_AGAIN means that description_seq
 * has to be fetched first. */
static Status read_description(Reading *reading, StoredMsg *out_msg) {
    const uint64_t id = reading->version_id;
    ObjectInfo current = {0};
    if (!id || !stream_is_versioned(reading->stream))
        return read_at(reading, id > VERSION_NULL ? 0 : current_description(reading), out_msg);
    const uint64_t seq = id == VERSION_NULL ? 0 : noncurrent_description(reading, id);
    if (seq)
        return read_at(reading, seq, out_msg);
    const Status status = read_at(reading, current_description(reading), out_msg);
    if (status != OK ||
        object_info_parse_brief(out_msg->payload, reading->stream->group.home->turn, &current) !=
            OK ||
        version_number_of(id, &current) == current.version)
        return status;
    stored_msg_done(out_msg);
    return read_at(reading, noncurrent_description(reading, version_number_of(id, &current)),
                   out_msg);
}

static bool is_still_described(const Reading *reading) {
    return reading->version_id && stream_is_versioned(reading->stream)
               ? msg_index_get(reading->stream->index, reading->description_seq) != NULL
               : current_description(reading) == reading->description_seq;
}

static void set_report(Reading *reading, const ObjectInfo *info) {
    ObjectReport report = object_report_of(reading->stream, info);
    if (!reading->version_id && !info->is_deleted)
        report.expiry = object_expiry(reading->stream, info);
    object_report_write(&reading->report, &report);
}

static ObjectResult incomplete(const Reading *reading) {
    return object_limits_may_have_ended(reading->stream, reading->object_time_ns)
               ? (ObjectResult){.status = OBJECT_NOT_FOUND}
               : (ObjectResult){OBJECT_CORRUPT, LIT("Chunks of the object are missing.")};
}

/* The first run is in the turn that has read the description, so no purge comes before the pin. */
static void gather_first(Reading *reading) {
    Stream *stream = reading->stream;
    const WalkEnd end = gather(reading);
    const bool waits = end == WALK_PAUSED || end == WALK_FETCHING;
    if (waits || (end == WALK_DONE && reading->walk.offset < reading->range_end))
        object_pin(stream, reading->reader_id, buf_slice(&reading->nuid), OBJECT_PIN_MS_MAX);
    else
        object_unpin(stream, reading->reader_id);

    if (end == WALK_DONE)
        answer(reading);
    else if (end == WALK_DAMAGED)
        fail(reading, DAMAGED);
    else if (end == WALK_CHANGED && is_still_described(reading))
        fail(reading, incomplete(reading));
    else if (end == WALK_CHANGED) {
        forget_answer(reading);
        reading->go_on = look_up;
        stream_wait_for_turn(stream, &reading->wait);
    }
}

static bool has_chunk_blocks(Stream *stream, Slice nuid) {
    Buf subject = {0};
    if (!stream->index->base)
        return true;
    object_subject_write(&subject, object_store_token(stream), OBJECT_CHUNK, nuid);
    const bool has_blocks = stream_index_has_subject(stream, buf_slice(&subject), 0);
    buf_done(&subject);
    return has_blocks;
}

static void open_described(Reading *reading, const StoredMsg *description) {
    Arena *turn = reading->stream->group.home->turn;
    ObjectInfo info;
    ObjectRange range;
    const Status status = reading->range.kind == RANGE_PART || bucket_rules(reading->stream)
                              ? object_info_parse(description->payload, turn, &info)
                              : object_info_parse_brief(description->payload, turn, &info);
    if (status != OK) {
        fail(reading, (ObjectResult){OBJECT_CORRUPT, LIT("The object's description is invalid.")});
        return;
    }
    if (info.size && !has_chunk_blocks(reading->stream, info.nuid)) {
        reading->lookups--;
        stream_index_wait(reading->stream, &reading->wait);
        return;
    }
    object_info_set_message(&info, description->seq, description->time_ns);
    set_report(reading, &info);
    if (info.is_deleted) {
        fail(reading, (ObjectResult){.status = OBJECT_NOT_FOUND});
        return;
    }
    packed_write_u64(&reading->body, description->seq);
    packed_write_i64(&reading->body, description->time_ns);
    packed_write_slice(&reading->body, description->payload);
    if (object_is_link(&info) || info.size == 0 ||
        !object_range_resolve(&info, reading->range, &range)) {
        answer(reading);
        return;
    }
    reading->object_time_ns = info.time_ns;
    begin_walk(reading, info.nuid, range.offset, range.length);
    /* The description of a corrupt object can be read: tools ask for it before they delete. */
    if (reading->walk.cursor.count != info.chunks &&
        (range.length || object_limits_may_have_ended(reading->stream, info.time_ns))) {
        fail(reading, incomplete(reading));
        return;
    }
    buf_append(&reading->nuid, info.nuid);
    reading->range_end = range.offset + range.length;
    reading->go_on = gather_first;
    gather_first(reading);
}

static void find_descriptions(void *cookie) {
    const Reading *reading = cookie;
    (void)current_description(reading);
    if (reading->version_id > VERSION_NULL)
        (void)noncurrent_description(reading, reading->version_id);
}

static void look_up(Reading *reading) {
    StoredMsg msg;
    if (reading->stream->index->base &&
        !stream_index_try(reading->stream, find_descriptions, reading)) {
        stream_index_wait(reading->stream, &reading->wait);
        return;
    }
    if (reading->lookups++ == LOOKUPS_MAX) {
        fail(reading, (ObjectResult){.status = OBJECT_NOT_DONE});
        return;
    }
    const Status status = read_description(reading, &msg);
    if (status == ERR_AGAIN) {
        stream_fetch(reading->stream, reading->description_seq, &reading->wait);
    } else if (status == ERR_IO) {
        fail(reading, OBJECT_NOT_READ);
    } else if (status != OK) {
        set_report(reading, &(ObjectInfo){.is_deleted = true});
        fail(reading,
             status == ERR_NOT_FOUND ? (ObjectResult){.status = OBJECT_NOT_FOUND} : DAMAGED);
    } else {
        open_described(reading, &msg);
        stored_msg_done(&msg);
    }
}

static void run_open(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    Reading *reading = reading_new(call, stream);
    Slice body = request->body;
    uint64_t kind;
    if (!packed_read_u64(&body, &reading->reader_id) || !packed_read_slice(&body, &reading->name) ||
        !packed_read_u64(&body, &kind) || kind > RANGE_PART ||
        !packed_read_u64(&body, &reading->range.offset) ||
        !packed_read_u64(&body, &reading->range.length) || !read_window(reading, &body)) {
        fail(reading, MALFORMED);
        return;
    }
    (void)packed_read_u64(&body, &reading->version_id);
    reading->range.kind = (RangeKind)kind;
    reading->go_on = look_up;
    look_up(reading);
}

/* ---- read ---- */

/* What a follower lacks, the leader may have. */
static void fail_read(Reading *reading, ObjectResult result) {
    fail(reading, reading->stream->is_started ? result : (ObjectResult){.status = OBJECT_NOT_DONE});
}

static void gather_more(Reading *reading) {
    const WalkEnd end = reading->stream->state.last_seq < reading->walk.cursor.last_seq
                            ? WALK_CHANGED
                            : gather(reading);
    if (end == WALK_DONE)
        answer(reading);
    else if (end == WALK_DAMAGED)
        fail_read(reading, DAMAGED);
    else if (end == WALK_CHANGED)
        fail_read(reading,
                  (ObjectResult){OBJECT_CHANGED, LIT("The object was removed while it was read.")});
}

static void run_read(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    Reading *reading = reading_new(call, stream);
    Slice body = request->body, nuid;
    ChunkCursor cursor;
    uint64_t offset, length;
    if (!packed_read_slice(&body, &nuid) || !chunk_cursor_read(&body, &cursor) ||
        !packed_read_u64(&body, &offset) || !packed_read_u64(&body, &length) ||
        !read_window(reading, &body)) {
        fail(reading, MALFORMED);
        return;
    }
    begin_walk(reading, nuid, offset, length);
    reading->walk.cursor = cursor;
    reading->go_on = gather_more;
    gather_more(reading);
}

/* ---- pin ---- */

static void run_pin(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    Slice body = request->body, nuid;
    uint64_t reader_id, duration_ms;
    if (!packed_read_u64(&body, &reader_id) || !packed_read_slice(&body, &nuid) ||
        !packed_read_u64(&body, &duration_ms)) {
        object_answer(call, MALFORMED, NULL);
        return;
    }
    if (duration_ms)
        object_pin(stream, reader_id, nuid, duration_ms);
    else
        object_unpin(stream, reader_id);
    object_answer(call, (ObjectResult){0}, NULL);
}

const ObjectVerb OBJECT_OPEN_VERB = {LIT("open"), VERB_READS, run_open, .runs_cut_off = true};
const ObjectVerb OBJECT_OPEN_VERSION_VERB = {LIT("open.version"), VERB_READS, run_open,
                                             .runs_cut_off = true};
const ObjectVerb OBJECT_READ_VERB = {LIT("read"), VERB_READS_REPLICA, run_read};
const ObjectVerb OBJECT_PIN_VERB = {LIT("pin"), VERB_UPKEEP, run_pin};

const ObjectVerb *const OBJECT_READ_VERBS[] = {&OBJECT_OPEN_VERB, &OBJECT_OPEN_VERSION_VERB,
                                               &OBJECT_READ_VERB, &OBJECT_PIN_VERB, NULL};
