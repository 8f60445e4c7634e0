/* Answers HW.KEYS: a stream's subjects in order, page by page, with their values if asked, now or
 * as of an earlier point. */
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/extension/hw_api.h"
#include "jetstream/extension/lease.h"
#include "jetstream/extension/object_keys.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/json_members.h"
#include "proto/json_subject.h"
#include "proto/subject.h"
#include "proto/timefmt.h"
#include "stream/call/call.h"
#include "stream/call/misspelt_fields.h"
#include "stream/index/subject_chain.h"
#include "stream/index/subject_order.h"
#include "stream/message/messages.h"
#include "stream/message/retained.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"
#include "stream/write/expired.h"
#include "stream/write/stream_keys.h"

enum {
    KEYS_LIMIT_DEFAULT = 1000,
    KEYS_LIMIT_MAX = 10000,

    /* Subjects that a request visits in one turn, and values that it reads. Once the turn's budget
     * is spent it gets a small part of that, so a short page never waits for a long one to end. */
    KEYS_PER_TURN = 4000,
    VALUES_PER_TURN = 256,
    SMALL_PARTS = 16,
    UNITS_PER_KEY = 8,
    UNITS_PER_VALUE = 64,

    /* A page ends when its text is larger, so that it fits a message. */
    PAGE_BYTES = 512 * 1024,

    FETCH_TRIES_MAX = 8,
};

typedef struct KeysBody {
    Slice filter, prefix, contains, after, from, to;
    uint64_t limit, as_of_seq;
    int64_t as_of_ns;
    bool has_as_of_time, count_only, values, revisions, expiry, deleted, folders, objects;
} KeysBody;

static const JsonField keys_rows[] = {
    JSON_ROW(KeysBody, filter, "filter", JSON_STRING),
    JSON_ROW(KeysBody, prefix, "prefix", JSON_STRING),
    JSON_ROW(KeysBody, contains, "contains", JSON_STRING),
    JSON_ROW(KeysBody, folders, "folders", JSON_BOOL),
    JSON_ROW(KeysBody, after, "after", JSON_STRING),
    JSON_ROW(KeysBody, from, "from", JSON_STRING),
    JSON_ROW(KeysBody, to, "to", JSON_STRING),
    JSON_ROW(KeysBody, limit, "limit", JSON_UINT),
    JSON_ROW(KeysBody, as_of_seq, "as_of_seq", JSON_UINT),
    JSON_TIME_ROW(KeysBody, as_of_ns, has_as_of_time, JSON_NONE, "as_of_time"),
    JSON_ROW(KeysBody, count_only, "count_only", JSON_BOOL),
    JSON_ROW(KeysBody, values, "values", JSON_BOOL),
    JSON_ROW(KeysBody, revisions, "revisions", JSON_BOOL),
    JSON_ROW(KeysBody, expiry, "expiry", JSON_BOOL),
    JSON_ROW(KeysBody, deleted, "deleted", JSON_BOOL),
    JSON_ROW(KeysBody, objects, "objects", JSON_BOOL),
};
static const JsonSchema keys_schema = JSON_SCHEMA("KeysRequest", keys_rows);

/* One request under way. */
typedef struct KeysWalk {
    Wait wait;
    ApiCall *call;
    Stream *stream;
    Arena *arena; /* of body's strings */
    KeysBody body;
    uint64_t upto; /* as of */
    Slice literal; /* the prefix of every match */
    Buf after;     /* the last subject that was visited */
    Buf list;
    uint64_t count;
    unsigned tries;
    bool has_more, is_point, is_exact;
} KeysWalk;

typedef enum Step { STEP_NEXT, STEP_PAST_FOLDER, STEP_END, STEP_WAITS, STEP_FAILS } Step;

static void walk_free(KeysWalk *walk) {
    buf_done(&walk->after);
    buf_done(&walk->list);
    arena_free(walk->arena);
    mem_free(walk);
}

static void finish(KeysWalk *walk) {
    ApiCall *call = walk->call;
    Buf out;

    api_begin(call, &out);
    if (walk->body.count_only) {
        buf_append_lit(&out, ",\"count\":");
        buf_append_u64(&out, walk->count);
    } else {
        buf_append_lit(&out, ",\"keys\":[");
        buf_append(&out, buf_slice(&walk->list));
        buf_append_lit(&out, "],\"more\":");
        buf_append(&out, walk->has_more ? LIT("true") : LIT("false"));
        if (walk->has_more) {
            buf_append_lit(&out, ",\"last\":");
            json_write_subject(&out, buf_slice(&walk->after));
        }
    }
    buf_append_lit(&out, ",\"last_seq\":");
    buf_append_u64(&out, walk->stream->state.last_seq);
    if (walk->is_point) {
        buf_append_lit(&out, ",\"as_of_seq\":");
        buf_append_u64(&out, walk->upto);
        buf_append_lit(&out, ",\"exact\":");
        buf_append(&out, walk->is_exact ? LIT("true") : LIT("false"));
    }
    walk_free(walk);
    api_finish(call, &out);
}

/* The subject's last message as of the requested point; 0 = none. */
static uint64_t seq_of(KeysWalk *walk, SubjectId id, const SubjectEntry *entry) {
    Stream *stream = walk->stream;
    uint64_t seq = entry->count ? entry->last : 0;

    if (!walk->is_point || !entry->count)
        return seq;
    if (seq > walk->upto)
        seq = entry->first > walk->upto
                  ? 0
                  : subject_chain_upto(stream->index, &stream->subjects, id, walk->upto);
    if (walk->is_exact)
        walk->is_exact = retained_is_exact(stream, seq, walk->upto, entry->count);
    return seq;
}

static void write_value(Buf *out, const StoredMsg *msg) {
    if (msg->headers.len) {
        buf_append_lit(out, ",\"hdrs\":\"");
        base64_write(out, msg->headers);
        buf_append_char(out, '"');
    }
    buf_append_lit(out, ",\"value\":\"");
    base64_write(out, msg->payload);
    buf_append_char(out, '"');
}

static void write_expiry(Buf *out, int64_t due_ns) {
    if (due_ns == INT64_MAX)
        return;
    buf_append_lit(out, ",\"expires\":\"");
    time_write(out, due_ns);
    buf_append_char(out, '"');
}

static void write_lease(Buf *out, const Lease *lease) {
    if (!lease)
        return;
    buf_append_lit(out, ",\"lease\":{");
    if (lease_ends_at(lease) != INT64_MAX)
        json_add_time(out, "ends", lease_ends_at(lease));
    buf_append_char(out, '}');
}

/* msg: NULL when it was not needed, or is damaged. */
static void write_key(KeysWalk *walk, Slice subject, uint64_t seq, const MsgSlot *slot,
                      const StoredMsg *msg) {
    Buf *out = &walk->list;

    if (out->len)
        buf_append_char(out, ',');
    if (!walk->body.values && !walk->body.revisions) {
        json_write_subject(out, subject);
        return;
    }
    buf_append_lit(out, "{\"key\":");
    json_write_subject(out, subject);
    buf_append_lit(out, ",\"seq\":");
    buf_append_u64(out, seq);
    buf_append_lit(out, ",\"time\":\"");
    time_write(out, slot->time_ns);
    buf_append_char(out, '"');
    if (slot->is_tombstone)
        buf_append_lit(out, ",\"deleted\":true");
    if (walk->body.expiry) {
        write_expiry(out, stream_expires_at(walk->stream, seq, msg ? msg->headers : LIT("")));
        write_lease(out, lease_find(walk->stream, seq));
    }
    if (msg && walk->body.values)
        write_value(out, msg);
    else if (walk->body.values)
        buf_append_lit(out, ",\"damaged\":true");
    buf_append_char(out, '}');
}

static Step list_one(KeysWalk *walk, Slice subject, uint64_t seq, const MsgSlot *slot) {
    StoredMsg msg;
    Status status = ERR_NOT_FOUND;

    if (walk->body.values || (walk->body.expiry && slot->size & MSG_HAS_TTL) ||
        stream_is_expired(walk->stream, seq) == EXPIRED_MAYBE) {
        worker_spend(walk->stream->group.home, UNITS_PER_VALUE);
        status = stream_read_unexpired(walk->stream, seq, &msg);
        if (status == ERR_AGAIN && walk->tries++ < FETCH_TRIES_MAX) {
            stream_fetch(walk->stream, seq, &walk->wait);
            return STEP_WAITS;
        }
        if (status == ERR_NOT_FOUND) {
            walk->tries = 0;
            return STEP_NEXT;
        }
        if (status != OK && status != ERR_CORRUPT && !stream_is_damaged(walk->stream, seq))
            return STEP_FAILS; /* the disk may give it later */
        walk->tries = 0;
    }
    write_key(walk, subject, seq, slot, status == OK ? &msg : NULL);
    if (status == OK)
        stored_msg_done(&msg);
    walk->count++;
    return STEP_NEXT;
}

/* Lists the folder in place of all its keys; the walk continues behind them. */
static Step list_folder(KeysWalk *walk, Slice folder) {
    bool is_object = walk->body.values || walk->body.revisions;
    Buf *out = &walk->list;

    if (!walk->body.count_only) {
        buf_printf(out, "%s%s", out->len ? "," : "", is_object ? "{\"key\":" : "");
        json_write_subject(out, folder);
        buf_append(out, is_object ? LIT("}") : LIT(""));
    }
    walk->count++;
    buf_clear(&walk->after);
    buf_append(&walk->after, folder);
    return STEP_PAST_FOLDER;
}

static bool is_match(const KeysBody *body, Slice subject) {
    Slice rest = slice_from_at(subject, body->prefix.len);
    return slice_starts_with(subject, body->prefix) &&
           (!body->filter.len || subject_matches(body->filter, subject)) &&
           (!body->contains.len || slice_find_slice(rest, body->contains) < rest.len);
}

/* Where a walk stands within a turn. */
typedef struct Visit {
    KeysWalk *walk;
    bool has_cursor;
    OrderCursor cursor;
    SubjectId id; /* 0: the end */
    Slice subject;
    uint64_t seq;
    const MsgSlot *slot; /* NULL: the subject is not listed */
} Visit;

static Step take_one(KeysWalk *walk, const Visit *visit) {
    const KeysBody *body = &walk->body;
    const Slice subject = visit->subject;
    const uint64_t seq = visit->seq;
    const MsgSlot *slot = visit->slot;

    if (!slice_starts_with(subject, walk->literal) ||
        (body->to.len && subject_order_compare(subject, body->to) >= 0))
        return STEP_END;
    if (slot == NULL || (slot->is_tombstone && !body->deleted) ||
        stream_is_expired(walk->stream, seq) == EXPIRED_YES)
        return STEP_NEXT;
    if (!body->count_only && (walk->count == body->limit || walk->list.len >= PAGE_BYTES)) {
        walk->has_more = true;
        return STEP_END;
    }
    if (body->folders) {
        size_t dot = body->prefix.len + slice_find(slice_from_at(subject, body->prefix.len), '.');
        if (dot < subject.len)
            return list_folder(walk, slice_first(subject, dot + 1));
    }
    if (!body->count_only)
        return list_one(walk, subject, seq, slot);
    walk->count++;
    return STEP_NEXT;
}

static void remember(KeysWalk *walk, SubjectId id) {
    const SubjectEntry *entry = subject_index_entry(&walk->stream->subjects, id);
    buf_clear(&walk->after);
    buf_append(&walk->after, subject_entry_text(entry));
}

/* A dot sorts before all other bytes, so "a\0" is the first text behind every "a.x". */
static OrderCursor seek_past_folder(const SubjectOrder *order, Slice folder) {
    Buf next = {0};
    IndexCleanup cleanup;
    index_cleanup_push(&cleanup, &next);
    buf_append(&next, slice_first(folder, folder.len - 1));
    buf_append_char(&next, '\0');
    OrderCursor cursor = subject_order_seek(order, buf_slice(&next), false);
    index_cleanup_pop(&cleanup);
    buf_done(&next);
    return cursor;
}

static OrderCursor start(const KeysWalk *walk, const SubjectOrder *order) {
    Slice after = buf_slice(&walk->after), least = walk->literal;

    if (subject_order_compare(walk->body.from, least) > 0)
        least = walk->body.from;
    if (walk->body.folders && slice_ends_with(after, LIT(".")) &&
        (slice_starts_with(least, after) || subject_order_compare(after, least) >= 0))
        return seek_past_folder(order, after);
    if (after.len && subject_order_compare(after, least) >= 0)
        return subject_order_seek(order, after, true);
    return subject_order_seek(order, least, false);
}

static void look_up_next(void *cookie) {
    Visit *visit = cookie;
    KeysWalk *walk = visit->walk;
    const SubjectIndex *subjects = &walk->stream->subjects;

    if (!visit->has_cursor)
        visit->cursor = start(walk, subjects->order);
    visit->has_cursor = true;
    visit->id = subject_order_next(subjects->order, &visit->cursor);
    if (!visit->id)
        return;
    const SubjectEntry *entry = subject_index_entry(subjects, visit->id);
    visit->subject = subject_entry_text(entry);
    const bool is_wanted =
        is_match(&walk->body, visit->subject) &&
        (!walk->body.to.len || subject_order_compare(visit->subject, walk->body.to) < 0);
    visit->seq = is_wanted ? seq_of(walk, visit->id, entry) : 0;
    visit->slot = visit->seq ? msg_index_get(walk->stream->index, visit->seq) : NULL;
}

static Step take_next(KeysWalk *walk, Visit *visit) {
    if (stream_index_try(walk->stream, look_up_next, visit))
        return visit->id ? take_one(walk, visit) : STEP_END;
    stream_index_wait(walk->stream, &walk->wait);
    return STEP_WAITS;
}

static void walk_on(KeysWalk *walk) {
    if (!stream_keys_are_ordered(walk->stream, &walk->wait))
        return;

    Visit visit = {.walk = walk};
    Worker *home = walk->stream->group.home;
    const unsigned parts = worker_is_spent(home) ? SMALL_PARTS : 1;
    const uint64_t count_max =
        walk->body.values || walk->body.expiry ? walk->count + VALUES_PER_TURN / parts : UINT64_MAX;
    size_t visits = 0;
    SubjectId last = 0;
    Step step = STEP_NEXT;
    for (; visits < KEYS_PER_TURN / parts && walk->count < count_max && step == STEP_NEXT;
         visits++) {
        step = take_next(walk, &visit);
        last = step == STEP_NEXT ? visit.id : last;
        if (step == STEP_PAST_FOLDER) {
            visit.has_cursor = false;
            last = 0;
            step = STEP_NEXT;
        }
    }
    worker_spend(home, visits * UNITS_PER_KEY);
    if (last)
        remember(walk, last);
    if (step == STEP_END) {
        finish(walk);
    } else if (step == STEP_FAILS) {
        api_reply_error(walk->call, api_error(JSClusterNotAvailErr));
        walk_free(walk);
    } else if (step == STEP_NEXT) {
        stream_wait_for_turn(walk->stream, &walk->wait);
    }
}

static void on_waited(Wait *wait, WaitEnd end) {
    KeysWalk *walk = CONTAINER_OF(wait, KeysWalk, wait);
    if (end == WAIT_READY) {
        walk_on(walk);
        return;
    }
    stream_end_call(walk->call, end);
    walk_free(walk);
}

/* The literal prefix of every subject that filter and prefix admit. */
static Slice common_begin(const KeysBody *body) {
    Slice filter = body->filter;
    size_t len = 0;

    for (size_t i = 0; i < filter.len; i++) {
        bool is_begin = i == 0 || filter.ptr[i - 1] == '.';
        bool is_token_end = i + 1 == filter.len || filter.ptr[i + 1] == '.';
        if (is_begin && is_token_end &&
            (filter.ptr[i] == '*' || (filter.ptr[i] == '>' && i + 1 == filter.len)))
            break;
        len = i + 1;
    }
    return len > body->prefix.len ? slice_first(filter, len) : body->prefix;
}

/* False: the point is not reached yet. */
static bool find_point(KeysWalk *walk) {
    Stream *stream = walk->stream;
    const KeysBody *body = &walk->body;

    walk->is_point = body->as_of_seq || body->has_as_of_time;
    walk->upto = body->as_of_seq;
    if (body->has_as_of_time) {
        if (body->as_of_ns >= stream_clock(stream))
            return false;
        walk->upto = stream_seq_at_time(stream, body->as_of_ns + 1) - 1;
    }
    if (walk->upto > stream->state.last_seq)
        return false;
    walk->is_exact = walk->is_point && retained_has_all_subjects(stream, walk->upto);
    return true;
}

/* A filter would narrow the permission that the request needs (bus/extensions.c), and not the list.
 */
static bool can_list_objects(const KeysWalk *walk) {
    const KeysBody *body = &walk->body;
    return bucket_is_object_stream(walk->call->stream) && !body->filter.len &&
           !body->contains.len && !body->from.len && !body->to.len && !body->as_of_seq &&
           !body->has_as_of_time && !body->count_only && !body->values && !body->expiry &&
           !(body->deleted && body->folders);
}

static void list_objects(KeysWalk *walk) {
    const KeysBody *body = &walk->body;
    const ObjectKeysQuery query = {body->prefix, body->after, body->limit, body->folders,
                                   body->deleted};

    object_keys_answer(walk->call, walk->stream, &query);
    walk_free(walk);
}

static void read_subjects(KeysBody *body, Arena *arena) {
    Slice *const subjects[] = {&body->filter, &body->prefix, &body->contains,
                               &body->after,  &body->from,   &body->to};

    for (size_t i = 0; i < sizeof subjects / sizeof subjects[0]; i++)
        *subjects[i] = json_subject_of(*subjects[i], arena);
}

void api_on_hw_keys(ApiCall *call) {
    Stream *stream = api_call_stream(call);
    if (stream && !stream->config->allow_direct && hw_call_is_limited(call)) {
        hw_refuse_limited(call, "STREAM.MSG.GET");
        return;
    }
    if (stream && stream_confirm_lead(stream, call))
        return;
    KeysWalk *walk = mem_zalloc(sizeof *walk);
    Buf why = {0};

    walk->arena = arena_new();
    walk->call = call;
    walk->stream = stream;
    walk->wait.done = on_waited;

    const ApiError misspelt = misspelt_fields_check(call, &keys_schema);
    ApiError error = API_OK;
    if (!walk->stream)
        error = api_error(JSStreamNotFoundErr);
    else if (api_failed(misspelt))
        error = misspelt;
    else if (json_read(call->body, &keys_schema, JSON_STRICT, walk->arena, &walk->body, &why))
        error = api_error_with(api_arena(call), JSInvalidJSONErr, buf_slice(&why));
    else if ((walk->body.filter.len && !subject_is_valid(walk->body.filter)) ||
             (walk->body.as_of_seq && walk->body.has_as_of_time) ||
             (walk->body.objects && !can_list_objects(walk)))
        error = api_error(JSBadRequestErr);
    else if (!find_point(walk))
        error = api_error_with_u64(api_arena(call), HWSequenceNotReachedF,
                                   walk->stream->state.last_seq);
    buf_done(&why);
    if (api_failed(error)) {
        walk_free(walk);
        api_reply_error(call, error);
        return;
    }
    if (walk->body.limit == 0)
        walk->body.limit = KEYS_LIMIT_DEFAULT;
    if (walk->body.limit > KEYS_LIMIT_MAX)
        walk->body.limit = KEYS_LIMIT_MAX;
    if (walk->body.objects) {
        list_objects(walk);
        return;
    }
    read_subjects(&walk->body, walk->arena);
    walk->body.revisions |= walk->body.expiry;
    walk->literal = common_begin(&walk->body);
    buf_append(&walk->after, walk->body.after);
    walk_on(walk);
}
