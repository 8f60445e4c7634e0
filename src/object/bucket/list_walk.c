#include "object/bucket/list_walk.h"

#include "object/bucket/name_view.h"
#include "object/object_store.h"
#include "object/version/versions.h"
#include "object/write/object_limits.h"
#include "store/log/scattered_reads.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/index/packed.h"
#include "stream/message/messages.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"
#include "stream/write/expired.h"
#include "stream/write/object/object_closing.h"
#include "stream/write/object/version_guard.h"

enum {
    /* The units are those of the worker's budget. A walk takes a small part of it in each turn,
     * even if it is spent. */
    UNITS_PER_READ = 96,
    BYTES_PER_UNIT = 16,
    VISITS_PER_TURN_MIN = 32,

    /* Descriptions that are fetched from the disk together. The log's reader keeps 64 ranges. */
    FETCHES_MAX = 32,
    FETCH_TRIES_MAX = 8,
    /* A page ends early when it is larger. Only NATS clients can make names that long. */
    PAGE_BYTES_MAX = 2 * 1024 * 1024,
    KIND_WITH_VERSION = 64,
};

/* Behind a folder's name it makes a text that follows all names in it: UTF-8 has no such byte. */
#define PAST_FOLDER '\xff'

typedef struct Walk {
    Wait wait;
    ApiCall *call;
    Stream *stream;
    const ListWalkOps *ops; /* NULL: call is an ObjectCall */
    ListQuery query;
    Buf texts;          /* has the prefix and the delimiter of query */
    bool is_closing;    /* CLOSE_VERB: the first object ends it */
    uint64_t begun_seq; /* the stream's last one when it began */
    Buf from;           /* with from_seq: where it goes on in another turn */
    uint64_t from_seq;
    bool must_seek;  /* there, as it has no cursor */
    Buf name;        /* of the description that it visits */
    uint64_t number; /* of that one if it is a noncurrent version; else NO_VERSION_NUMBER */
    /* A version moves when it stops or starts being current. So the walk remembers the last key
     * that it has met, and lists only falling numbers of it. */
    bool has_versions;
    Buf key;
    uint64_t below; /* VERSION_NULL: that version's number, which the key's description tells */
    uint64_t current_seq; /* of that description, when the walk passed it */
    Buf entries;
    uint64_t count;
    unsigned tries;      /* to fetch that description */
    unsigned reads_left; /* until it is past those that it has fetched ahead */
    bool was_deleted;    /* the last one that it has read */
    Wait ahead[FETCHES_MAX];
} Walk;

typedef enum Step { STEP_NEXT, STEP_WAITS, STEP_NO_MORE, STEP_MORE, STEP_FAILS } Step;

void list_query_write(Buf *out, const ListQuery *query) {
    packed_write_slice(out, query->prefix);
    packed_write_slice(out, query->delimiter);
    packed_write_slice(out, query->after);
    packed_write_u64(out, query->max);
    if (query->scope != LIST_CURRENT) {
        packed_write_u64(out, query->scope);
        packed_write_u64(out, query->after_version);
    }
}

static bool read_scope(Slice from, ListQuery *out) {
    uint64_t scope = LIST_CURRENT;
    out->after_version = 0;
    if (from.len && !(packed_read_u64(&from, &scope) && scope < LIST_SCOPES &&
                      packed_read_u64(&from, &out->after_version)))
        return false;
    out->scope = (ListScope)scope;
    return true;
}

static bool read_query(Slice from, ListQuery *out) {
    return packed_read_slice(&from, &out->prefix) && packed_read_slice(&from, &out->delimiter) &&
           packed_read_slice(&from, &out->after) && packed_read_u64(&from, &out->max) &&
           out->max <= LIST_ENTRIES_MAX && read_scope(from, out);
}

static void write_version(Walk *walk, const ObjectInfo *info) {
    const ObjectPairs tags = info->attributes.tags;
    Buf *out = &walk->entries;
    packed_write_u64(out, walk->has_versions ? object_version_id(info) : VERSION_NULL);
    packed_write_u64(out, walk->has_versions ? info->version : 0);
    packed_write_u64(out, info->seq);
    packed_write_u64(out, walk->number != NO_VERSION_NUMBER);
    packed_write_u64(out, tags.len);
    for (size_t i = 0; i < tags.len; i++) {
        packed_write_slice(out, tags.at[i].name);
        packed_write_slice(out, tags.at[i].value);
    }
}

static bool read_version(Slice *from, Arena *arena, ListEntry *out) {
    uint64_t is_noncurrent, count;
    if (!packed_read_u64(from, &out->version_id) || !packed_read_u64(from, &out->version) ||
        !packed_read_u64(from, &out->seq) || !packed_read_u64(from, &is_noncurrent) ||
        !packed_read_u64(from, &count) || count > from->len)
        return false;
    ObjectPair *tags = count ? arena_alloc(arena, count * sizeof *tags) : NULL;
    for (size_t i = 0; i < count; i++)
        if (!packed_read_slice(from, &tags[i].name) || !packed_read_slice(from, &tags[i].value))
            return false;
    out->is_noncurrent = is_noncurrent != 0;
    out->tags = (ObjectPairs){tags, count};
    return true;
}

static void write_entry(Walk *walk, ListKind kind, Slice name, const ObjectInfo *info) {
    const bool has_version =
        kind != LIST_FOLDER && (walk->query.scope != LIST_CURRENT || walk->ops);
    Buf *out = &walk->entries;
    packed_write_u64(out, kind + (has_version ? KIND_WITH_VERSION : 0));
    packed_write_slice(out, name);
    if (kind == LIST_FOLDER)
        return;
    packed_write_slice(out, info->etag);
    packed_write_u64(out, info->size);
    packed_write_i64(out, info->time_ns);
    packed_write_u64(out, info->checksum.kind);
    packed_write_u64(out, info->checksum.is_composite);
    if (has_version)
        write_version(walk, info);
}

static bool read_entry(Slice *from, Arena *arena, ListEntry *out) {
    uint64_t kind, checksum, is_composite;

    if (!packed_read_u64(from, &kind) || kind % KIND_WITH_VERSION >= LIST_KINDS ||
        !packed_read_slice(from, &out->name))
        return false;
    out->kind = (ListKind)(kind % KIND_WITH_VERSION);
    if (kind == LIST_FOLDER)
        return true;
    if (!packed_read_slice(from, &out->etag) || !packed_read_u64(from, &out->size) ||
        !packed_read_i64(from, &out->time_ns) || !packed_read_u64(from, &checksum) ||
        !packed_read_u64(from, &is_composite))
        return false;
    out->checksum = checksum < DIGEST_KINDS ? (DigestKind)checksum : DIGEST_NONE;
    out->is_checksum_composite = is_composite != 0;
    return kind < KIND_WITH_VERSION || read_version(from, arena, out);
}

bool list_page_read(Slice answer, Arena *arena, ListPage *out_page) {
    uint64_t has_more, count;

    if (!packed_read_u64(&answer, &has_more) || !packed_read_u64(&answer, &count) ||
        count > LIST_ENTRIES_MAX)
        return false;
    ListEntry *entries = arena_zalloc(arena, (count + 1) * sizeof *entries);
    for (size_t i = 0; i < count; i++)
        if (!read_entry(&answer, arena, &entries[i]))
            return false;
    *out_page = (ListPage){entries, count, has_more && count > 0};
    return true;
}

static void walk_free(Walk *walk) {
    for (size_t i = 0; i < FETCHES_MAX; i++)
        wait_cancel(&walk->ahead[i]);
    buf_done(&walk->texts);
    buf_done(&walk->from);
    buf_done(&walk->name);
    buf_done(&walk->key);
    buf_done(&walk->entries);
    mem_free(walk);
}

/* Empty: it is in none. name begins with the prefix. */
static Slice folder_of(const ListQuery *query, Slice name) {
    const Slice rest = slice_from_at(name, query->prefix.len);
    const size_t at = query->delimiter.len ? slice_find_slice(rest, query->delimiter) : rest.len;
    return slice_first(name, at < rest.len ? query->prefix.len + at + query->delimiter.len : 0);
}

static void set_from(Walk *walk, Slice name, uint64_t seq) {
    buf_clear(&walk->from);
    buf_append(&walk->from, name);
    walk->from_seq = seq;
}

/* Also past a description of that name that is written later. */
static void set_from_behind(Walk *walk, Slice name, Slice folder) {
    set_from(walk, folder.len ? folder : name, UINT64_MAX);
    if (folder.len)
        buf_append_char(&walk->from, PAST_FOLDER);
}

static void set_from_older_versions(Walk *walk) {
    set_from(walk, buf_slice(&walk->key), UINT64_MAX);
    name_view_append_version(&walk->from, walk->below);
}

static Step go_to_older_versions(Walk *walk) {
    set_from_older_versions(walk);
    walk->must_seek = true;
    return STEP_NEXT;
}

static uint64_t current_of_key(const Walk *walk) {
    return stream_last_of(walk->stream, object_store_find(walk->stream, buf_slice(&walk->key)));
}

static void enter_key(Walk *walk, Slice key, uint64_t below) {
    walk->current_seq = stream_last_of(walk->stream, object_store_find(walk->stream, key));
    buf_clear(&walk->key);
    buf_append(&walk->key, key);
    walk->below = below;
}

/* Between turns, a version that the walk has yet to list may have become the current one. */
static void return_to_changed_key(Walk *walk) {
    if (walk->key.len == 0 || walk->below == 0 || current_of_key(walk) == walk->current_seq)
        return;
    walk->current_seq = current_of_key(walk);
    set_from(walk, buf_slice(&walk->key), 0);
}

/* A read of that name would find it, and no other. */
static bool is_found_by_name(Stream *stream, Slice name, uint64_t seq) {
    return name.len && stream_last_of(stream, object_store_find(stream, name)) == seq;
}

/* An object that NATS clients list keeps its bucket, also if no name leads to it. */
static bool is_current(const Walk *walk, uint64_t seq) {
    if (walk->is_closing || walk->number != NO_VERSION_NUMBER)
        return msg_index_get(walk->stream->index, seq)->next == 0;
    return is_found_by_name(walk->stream, buf_slice(&walk->name), seq);
}

static void ignore_end(Wait *wait, WaitEnd end) {
    (void)wait;
    (void)end;
}

/* The look-ups for one description, by the rules of index_try.h. */
typedef struct Visit {
    Walk *walk;
    DescriptionOrder *order;
    DescriptionCursor cursor;
    uint64_t seq; /* the description to read; 0: none */
    bool is_at_end;
} Visit;

static void look_ahead(void *cookie) {
    Visit *ahead = cookie;
    Walk *walk = ahead->walk;
    Buf *name = &walk->name;
    const Slice folder = folder_of(&walk->query, buf_slice(name));

    ahead->seq = 0;
    if (folder.len && !walk->was_deleted) {
        name->len = folder.len;
        buf_append_char(name, PAST_FOLDER);
        ahead->cursor = description_order_seek(ahead->order, buf_slice(name), 0);
    } else {
        description_cursor_advance(&ahead->cursor);
    }
    const uint64_t seq = description_order_at(ahead->order, &ahead->cursor);
    buf_clear(name);
    if (seq && !ahead->order->name_of(ahead->order, seq, name))
        return;
    ahead->is_at_end = !seq || !slice_starts_with(buf_slice(name), walk->query.prefix);
    if (!ahead->is_at_end && walk->has_versions)
        (void)name_view_cut_version(walk->stream, seq, name);
    ahead->seq = seq;
}

/* Begins to fetch what the walk will probably read behind the cursor. It uses a copy of the cursor,
 * and leaves the walk's own invalid. */
static void fetch_ahead(Walk *walk, DescriptionOrder *order, DescriptionCursor cursor) {
    Visit ahead = {.walk = walk, .order = order, .cursor = cursor};
    StoredMsg msg;

    for (size_t i = 0; i < FETCHES_MAX && walk->count + i < walk->query.max; i++) {
        if (!stream_index_try(walk->stream, look_ahead, &ahead) || ahead.is_at_end)
            return;
        const uint64_t seq = ahead.seq;
        if (!seq)
            continue;
        const Status status = stream_read(walk->stream, seq, &msg);
        walk->reads_left++;
        if (status == OK) {
            stored_msg_done(&msg);
        } else if (status == ERR_AGAIN) {
            wait_cancel(&walk->ahead[i]);
            stream_fetch(walk->stream, seq, &walk->ahead[i]);
        }
    }
}

static Step list_object(Walk *walk, DescriptionCursor *cursor, const ObjectInfo *info) {
    const Slice name = buf_slice(&walk->name), folder = folder_of(&walk->query, name);
    if (walk->has_versions && walk->below == VERSION_NULL)
        walk->below = info->null_version;
    if (walk->has_versions && !walk->is_closing && info->version >= walk->below)
        return go_to_older_versions(walk);

    if (walk->is_closing || walk->count == walk->query.max || walk->entries.len > PAGE_BYTES_MAX)
        return STEP_MORE;
    walk->count++;
    set_from_behind(walk, name, folder);
    if (folder.len) {
        buf_clear(&walk->key);
        write_entry(walk, LIST_FOLDER, folder, NULL);
        walk->must_seek = true;
    } else {
        const ListKind kind = info->link_name.len ? LIST_LINK : LIST_OBJECT;
        write_entry(walk, info->is_deleted ? LIST_MARKER : kind, name, info);
        /* A corrupt current version has no known number, and must not hide the others. */
        if (walk->has_versions && (info->name.len || walk->number != NO_VERSION_NUMBER)) {
            walk->below = info->version;
            set_from_older_versions(walk);
        }
        description_cursor_advance(cursor);
    }
    return STEP_NEXT;
}

static bool parse_listed(const Walk *walk, const StoredMsg *msg, ObjectInfo *info) {
    Stream *stream = walk->stream;
    Arena *turn = stream->group.home->turn;
    const Status status = walk->query.scope == LIST_TAGGED_VERSIONS
                              ? object_info_parse(msg->payload, turn, info)
                              : object_info_parse_brief(msg->payload, turn, info);
    if (status != OK)
        return false;
    object_info_set_message(info, msg->seq, msg->time_ns);
    if (info->is_deleted)
        return walk->has_versions && object_is_delete_marker(info);
    return !object_limits_have_ended(stream, info);
}

/* A description that the disk has lost is listed, as an empty object: a tool that synchronises
 * would take a missing name for a deletion, and remove its own copy. */
static Step read_description(Walk *walk, DescriptionOrder *order, DescriptionCursor *cursor,
                             uint64_t seq) {
    Stream *stream = walk->stream;
    Worker *home = stream->group.home;
    ObjectInfo info = {0};
    StoredMsg msg = {0};
    const Status status = stream_read_unexpired(stream, seq, &msg);
    Step step = STEP_NEXT;

    if (status == ERR_AGAIN && walk->tries++ < FETCH_TRIES_MAX) {
        stream_fetch(stream, seq, &walk->wait);
        if (walk->reads_left == 0 && walk->tries == 1)
            fetch_ahead(walk, order, *cursor);
        return STEP_WAITS;
    }
    walk->tries = 0;
    walk->reads_left -= walk->reads_left > 0;
    worker_spend(home, UNITS_PER_READ + msg.payload.len / BYTES_PER_UNIT);
    walk->was_deleted = status == OK && !parse_listed(walk, &msg, &info);
    if (walk->was_deleted) {
        description_order_remove(order, cursor);
    } else if (status == ERR_NOT_FOUND) {
        description_cursor_advance(cursor);
    } else if (status == OK || status == ERR_CORRUPT || stream_is_damaged(stream, seq)) {
        object_info_set_message(&info, seq, msg_index_get(stream->index, seq)->time_ns);
        if (walk->number != NO_VERSION_NUMBER)
            info.version = walk->number;
        step = list_object(walk, cursor, &info);
    } else {
        step = STEP_FAILS; /* the disk may give it later */
    }
    stored_msg_done(&msg);
    return step;
}

static void look_up_next(void *cookie) {
    Visit *visit = cookie;
    Walk *walk = visit->walk;
    DescriptionOrder *order = visit->order;
    DescriptionCursor *cursor = &visit->cursor;

    if (walk->must_seek) {
        return_to_changed_key(walk);
        *cursor = description_order_seek(order, buf_slice(&walk->from), walk->from_seq);
        walk->must_seek = false;
    }
    const uint64_t seq = description_order_at(order, cursor);
    visit->seq = 0;
    buf_clear(&walk->name);
    if (seq && !order->name_of(order, seq, &walk->name)) {
        description_order_remove(order, cursor);
        return;
    }
    const Slice name = buf_slice(&walk->name);
    visit->is_at_end = !seq || !slice_starts_with(name, walk->query.prefix);
    if (visit->is_at_end)
        return;
    if (seq > walk->from_seq || !slice_equal(name, buf_slice(&walk->from)))
        set_from(walk, name, seq);
    if (walk->has_versions) {
        walk->number = name_view_cut_version(walk->stream, seq, &walk->name);
        if (!slice_equal(buf_slice(&walk->name), buf_slice(&walk->key)))
            enter_key(walk, buf_slice(&walk->name), NO_VERSION_NUMBER);
    }
    if (walk->name.len >= walk->query.prefix.len && is_current(walk, seq))
        visit->seq = seq;
    else
        description_cursor_advance(cursor);
}

static Step visit_next(Walk *walk, Visit *visit) {
    if (!stream_index_try(walk->stream, look_up_next, visit)) {
        stream_index_wait(walk->stream, &walk->wait);
        return STEP_WAITS;
    }
    if (visit->is_at_end)
        return STEP_NO_MORE;
    return visit->seq ? read_description(walk, visit->order, &visit->cursor, visit->seq)
                      : STEP_NEXT;
}

static ObjectResult close_unless_used(const Walk *walk, Step step) {
    if (step == STEP_NO_MORE)
        return (ObjectResult){object_store_close(walk->stream, walk->begun_seq) ? OBJECT_OK
                                                                                : OBJECT_CONFLICT};
    if (walk->has_versions)
        return (ObjectResult){OBJECT_BUCKET_NOT_EMPTY,
                              LIT("The bucket has versions or delete markers.")};
    if (is_found_by_name(walk->stream, buf_slice(&walk->name), walk->from_seq))
        return (ObjectResult){OBJECT_BUCKET_NOT_EMPTY};
    return (ObjectResult){OBJECT_BUCKET_NOT_EMPTY,
                          LIT("The bucket has an object that only NATS clients can list.")};
}

static void finish(Walk *walk, Step step) {
    ObjectResult result = {OBJECT_OK};
    Buf answer = {0};

    if (step == STEP_FAILS) {
        result = (ObjectResult){OBJECT_NOT_DONE, LIT("The disk did not return a description.")};
    } else if (walk->is_closing) {
        result = close_unless_used(walk, step);
        buf_append(&answer, object_store_deletion_mark(walk->stream));
    } else {
        packed_write_u64(&answer, step == STEP_MORE);
        packed_write_u64(&answer, walk->count);
        buf_append(&answer, buf_slice(&walk->entries));
    }
    ApiCall *call = walk->call;
    const ListWalkOps *ops = walk->ops;
    walk_free(walk);
    (ops ? ops->answer : object_answer)(call, result, &(ObjectMessage){.body = buf_slice(&answer)});
    buf_done(&answer);
}

static void walk_on(Walk *walk) {
    DescriptionOrder *order =
        walk->has_versions ? name_view_with_versions(walk->stream) : name_view_get(walk->stream);
    const Worker *home = walk->stream->group.home;
    Step step = STEP_NEXT;

    if (order) {
        LogReader *reader = journal_reader(walk->stream->js->journal);
        log_reader_set_scattered(reader, true);
        Visit visit = {.walk = walk, .order = order};
        walk->must_seek = true;
        for (size_t i = 0; step == STEP_NEXT && (i < VISITS_PER_TURN_MIN || !worker_is_spent(home));
             i++)
            step = visit_next(walk, &visit);
        log_reader_set_scattered(reader, false);
    }
    if (!order)
        stream_index_wait_for_step(walk->stream, &walk->wait);
    else if (step == STEP_NEXT)
        stream_wait_for_turn(walk->stream, &walk->wait);
    else if (step != STEP_WAITS)
        finish(walk, step);
}

static void on_waited(Wait *wait, WaitEnd end) {
    Walk *walk = CONTAINER_OF(wait, Walk, wait);
    ApiCall *call = walk->call;

    if (end == WAIT_READY &&
        (walk->stream->is_started || stream_is_cut_off_read_replica(walk->stream))) {
        walk_on(walk);
        return;
    }
    const ListWalkOps *ops = walk->ops;
    walk_free(walk);
    if (ops)
        ops->abandon(call, end == WAIT_READY ? WAIT_ABANDONED : end);
    else
        object_abandon(call);
}

static Walk *walk_new(ApiCall *call, Stream *stream, ListQuery query) {
    Walk *walk = mem_alloc(sizeof *walk);

    *walk = (Walk){.wait.done = on_waited,
                   .call = call,
                   .stream = stream,
                   .query = query,
                   .number = NO_VERSION_NUMBER,
                   .has_versions = query.scope != LIST_CURRENT && stream_is_versioned(stream),
                   .begun_seq = stream->state.last_seq};
    for (size_t i = 0; i < FETCHES_MAX; i++) {
        walk->ahead[i].done = ignore_end;
        link_init(&walk->ahead[i].link);
    }
    return walk;
}

/* A folder that is not behind `after` is left out whole, as in S3. */
void list_walk_run(ApiCall *call, Stream *stream, ListQuery query, const ListWalkOps *ops) {
    Walk *walk = walk_new(call, stream, query);

    walk->ops = ops;
    buf_append(&walk->texts, query.prefix);
    buf_append(&walk->texts, query.delimiter);
    walk->query.prefix = slice_first(buf_slice(&walk->texts), query.prefix.len);
    walk->query.delimiter = slice_from_at(buf_slice(&walk->texts), query.prefix.len);
    walk->query.after = (Slice){0};
    if (slice_starts_with(query.after, query.prefix))
        set_from_behind(walk, query.after, folder_of(&query, query.after));
    else
        set_from(walk, slice_compare(query.after, query.prefix) > 0 ? query.after : query.prefix,
                 0);
    if (walk->has_versions && query.after.len && slice_equal(buf_slice(&walk->from), query.after)) {
        buf_append(&walk->key, query.after); /* return_to_changed_key looks it up */
        walk->below = query.after_version;
        walk->from_seq = 0;
    }
    if (query.max == 0)
        finish(walk, STEP_NO_MORE);
    else
        walk_on(walk);
}

static void run_list(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    ListQuery query;

    if (read_query(request->body, &query))
        list_walk_run(call, stream, query, NULL);
    else
        object_answer(call, (ObjectResult){OBJECT_INVALID}, NULL);
}

static void run_close(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    Walk *walk =
        walk_new(call, stream, (ListQuery){.max = LIST_ENTRIES_MAX, .scope = LIST_VERSIONS});

    (void)request;
    walk->is_closing = true;
    walk_on(walk);
}

const ObjectVerb LIST_VERB = {LIT("list"), VERB_READS, run_list, .runs_cut_off = true};
const ObjectVerb CLOSE_VERB = {LIT("bucket.close"), VERB_READS, run_close};
