/* A commit loads the description of its name, judges it, and writes on the condition that its
 * sequence is unchanged. If a NATS client has written meanwhile, it starts again. */
#include "jetstream/object/write/object_commit.h"

#include "base/hash.h"
#include "base/mem.h"
#include "jetstream/message/messages.h"
#include "jetstream/object/write/chunk_writer.h"
#include "jetstream/object/write/commit_queue.h"
#include "jetstream/object/write/commit_receipt.h"
#include "jetstream/object/write/object_limits.h"
#include "jetstream/stream/object/object_pins.h"
#include "jetstream/stream/object/open_puts.h"
#include "jetstream/stream/object/piece_sweep.h"
#include "jetstream/stream/object/upload.h"

enum {
    TRIES_MAX = 100, /* then OBJECT_CONFLICT */
    FORMS_MAX = 2,
};

#define ROLLUP_HEADERS LIT("NATS/1.0\r\nNats-Rollup: sub\r\n\r\n")
#define RESULT(status) ((ObjectResult){(status), {0}})

typedef enum FormState {
    FORM_ABSENT,
    FORM_LIVE,
    FORM_ENDED,      /* the bucket's limits have removed chunks, so readers find no object */
    FORM_UNREADABLE, /* it can still be replaced or deleted */
} FormState;

/* The description on one subject of the name: the usual one, or that in Latin-1. */
typedef struct Form {
    Slice subject;
    uint64_t seq; /* of its message, which may be a delete marker; 0: there is none */
    FormState state;
    ObjectInfo info; /* with FORM_LIVE and FORM_ENDED; else zeroed */
} Form;

/* What a commit that lacks room has waited for. */
typedef enum RoomSearch { AWAITED_NOTHING, AWAITED_PURGES, AWAITED_SWEEP } RoomSearch;

typedef struct Commit {
    ObjectStep step, *owner;
    CommitTurn turn;
    ApiCall *call; /* NULL: a step has answered it */
    Stream *stream;
    ObjectCommit wanted;
    WriteReceipt receipt;
    Wait room;
    Arena *arena; /* of one try */
    Form forms[FORMS_MAX];
    unsigned form_count, at, tries;
    RoomSearch room_search;
} Commit;

typedef VEC(TxnOp) TxnOps;
typedef void StepEnd(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result);

static void start(Commit *commit);

static Arena *turn_arena(const Commit *commit) {
    return commit->stream->group.home->turn;
}

static void finish(Commit *commit, ObjectResult result) {
    commit->owner->then(commit->owner, commit->call, commit->stream, result);
    commit_queue_leave(&commit->turn);
    arena_free(commit->arena);
    mem_free(commit);
}

/* The commit whose step has ended. NULL: the step has lost the call, and the commit is over. */
static Commit *resume(ObjectStep *step, ApiCall *call, ObjectResult result) {
    Commit *commit = CONTAINER_OF(step, Commit, step);
    commit->call = call;
    if (call)
        return commit;
    finish(commit, result);
    return NULL;
}

static void write_ops(Commit *commit, TxnOps *ops, StepEnd *then) {
    commit->step.then = then;
    object_store_write(&commit->step, commit->call, commit->stream, ops->at, ops->len);
    vec_done(ops);
}

/* Goes on when all that is in flight has been applied. */
static void settle(Commit *commit, StepEnd *then) {
    TxnOps ops = {0};
    vec_push(&ops, ((TxnOp){.subject = commit->forms[0].subject}));
    write_ops(commit, &ops, then);
}

/* ---- the operations ---- */

static const Form *current(const Commit *commit) {
    const bool is_latin1 = commit->form_count > 1 && commit->forms[1].seq > commit->forms[0].seq;
    return &commit->forms[is_latin1];
}

static TxnOp expect(const Form *form) {
    return (TxnOp){.subject = form->subject, .has_expected = true, .expected = form->seq};
}

static TxnOp describe(const Commit *commit, const Form *form, const ObjectInfo *info) {
    TxnOp op = expect(form);
    Buf json = {0};
    object_info_write(&json, object_store_bucket(commit->stream), info);
    op.is_write = true;
    op.headers = ROLLUP_HEADERS;
    op.payload = arena_copy(turn_arena(commit), buf_slice(&json));
    buf_done(&json);
    return op;
}

static TxnOp delete_if_present(const Commit *commit, const Form *form) {
    if (form->state == FORM_ABSENT)
        return expect(form);
    ObjectInfo marker = {
        .name = commit->wanted.info->name, .nuid = form->info.nuid, .is_deleted = true};
    if (marker.nuid.len == 0) /* clients refuse a description without one */
        marker.nuid = object_new_nuid(commit->stream->group.home, turn_arena(commit));
    return describe(commit, form, &marker);
}

static void add_markers(const Commit *commit, TxnOps *ops) {
    for (unsigned i = commit->form_count; i > 0; i--)
        vec_push(ops, delete_if_present(commit, &commit->forms[i - 1]));
}

static Slice chunk_subject(const Commit *commit) {
    return object_chunk_subject(turn_arena(commit), object_store_bucket(commit->stream),
                                commit->wanted.info->nuid);
}

/* A purge that is in flight removes the last chunk too, and so fails the transaction. */
static ObjectResult add_object(const Commit *commit, TxnOps *ops) {
    const ObjectCommit *wanted = &commit->wanted;
    const ObjectInfo *info = wanted->info;
    const Slice subject = chunk_subject(commit);
    const TxnOp description = describe(commit, &commit->forms[0], info);
    const ObjectResult result = object_limits_check(
        commit->stream, info->size, info->chunks, 0,
        description.subject.len + description.headers.len + description.payload.len);
    SubjectState stored;

    stream_subject_state(commit->stream, subject, &stored);
    if (result.status != OBJECT_OK)
        return result;
    if (stored.count + wanted->chunk_count != info->chunks)
        return (ObjectResult){OBJECT_CONFLICT,
                              LIT("A part of the upload was removed before it was complete.")};
    if (stored.count)
        vec_push(ops,
                 ((TxnOp){.subject = subject, .has_expected = true, .expected = stored.last_seq}));
    for (size_t i = 0; i < wanted->chunk_count; i++)
        vec_push(
            ops,
            ((TxnOp){.subject = subject, .payload = wanted->chunks[i].bytes, .is_write = true}));
    for (size_t i = 0; i < wanted->other_count; i++)
        vec_push(ops, wanted->others[i]);
    if (commit->form_count > 1) /* first, so that watchers see the name live in the end */
        vec_push(ops, delete_if_present(commit, &commit->forms[1]));
    vec_push(ops, description);
    return RESULT(OBJECT_OK);
}

static ObjectResult add_change(const Commit *commit, TxnOps *ops) {
    const ObjectInfo *wanted = commit->wanted.info;
    const Form *form = current(commit);
    ObjectInfo info = form->info;

    if (form->state != FORM_LIVE)
        return RESULT(form->state == FORM_UNREADABLE ? OBJECT_CORRUPT : OBJECT_NOT_FOUND);
    if (commit->wanted.kind == COMMIT_ATTRIBUTES) {
        if (!slice_equal(info.nuid, wanted->nuid) || info.link_bucket.len ||
            object_limits_remove_chunks(commit->stream))
            return RESULT(OBJECT_CHANGED);
        info.attributes = wanted->attributes;
        info.time_ns = info.modified_ns = 0;
    } else if (info.link_bucket.len) {
        return (ObjectResult){OBJECT_INVALID, LIT("The object is a link: tag its target.")};
    } else if (info.attributes.tags.len == 0 && wanted->attributes.tags.len == 0) {
        return RESULT(OBJECT_OK);
    } else {
        info.attributes.tags = wanted->attributes.tags;
        info.modified_ns = info.time_ns;
    }
    for (const Form *other = commit->forms; other < commit->forms + commit->form_count; other++)
        if (other != form)
            vec_push(ops, expect(other));
    vec_push(ops, describe(commit, form, &info));
    return RESULT(OBJECT_OK);
}

static ObjectStatus judge(const Form *form, ObjectCondition condition) {
    if (form->state == FORM_ABSENT || form->state == FORM_ENDED)
        return condition.etag.len ? OBJECT_NOT_FOUND : OBJECT_OK;
    const bool matches = condition.etag.len == 0 || slice_equal(condition.etag, LIT("*")) ||
                         slice_equal(condition.etag, form->info.etag);
    return matches && !condition.must_be_absent ? OBJECT_OK : OBJECT_CONDITION_FAILED;
}

static bool has_object(const Commit *commit) {
    return commit->forms[0].state != FORM_ABSENT || commit->forms[1].state != FORM_ABSENT;
}

/* The first chunks may have overtaken the check. */
static uint64_t bytes_to_come(const Commit *commit) {
    const ObjectInfo *info = commit->wanted.info;
    SubjectState stored = {0};

    if (info->chunks)
        stream_subject_state(commit->stream, chunk_subject(commit), &stored);
    return stored.count < info->chunks ? info->size - stored.count * OBJECT_CHUNK_BYTES : 0;
}

/* Adds no operation if there is nothing to store. */
static ObjectResult plan(const Commit *commit, TxnOps *ops) {
    const ObjectInfo *info = commit->wanted.info;
    const ObjectStatus status = judge(current(commit), commit->wanted.condition);
    if (status != OBJECT_OK)
        return RESULT(status);
    switch (commit->wanted.kind) {
    case COMMIT_OBJECT:
        return add_object(commit, ops);
    case COMMIT_CHECK:
        return object_limits_check(commit->stream, info->size, info->chunks, bytes_to_come(commit),
                                   0);
    case COMMIT_DELETE:
        if (has_object(commit))
            add_markers(commit, ops);
        return RESULT(OBJECT_OK);
    default:
        return add_change(commit, ops);
    }
}

/* For the entry with which the write takes effect. */
static const WriteReceipt *final_receipt(Commit *commit) {
    const Slice nuid = current(commit)->info.nuid;
    const bool replaces =
        commit->wanted.kind == COMMIT_OBJECT || commit->wanted.kind == COMMIT_DELETE;

    commit->receipt.replaced = replaces && nuid.len ? hash_checksum(nuid.ptr, nuid.len) : 0;
    return &commit->receipt;
}

static void write_with_receipt(Commit *commit, TxnOps *ops, StepEnd *then) {
    commit->step.then = then;
    object_store_commit(&commit->step, commit->call, commit->stream, ops->at, ops->len,
                        final_receipt(commit));
    vec_done(ops);
}

static void release_replaced(const Commit *commit) {
    const CommitKind kind = commit->wanted.kind;
    for (const Form *form = commit->forms; form < commit->forms + commit->form_count; form++)
        if (form->info.nuid.len &&
            (kind == COMMIT_DELETE ||
             (kind == COMMIT_OBJECT && !slice_equal(form->info.nuid, commit->wanted.info->nuid))))
            object_chunks_release(commit->stream, form->info.nuid);
}

/* ---- a delete without room for its marker ----
 *
 * Purges pass all limits. So the description is purged, and then the chunks. That makes room for
 * the marker, which only watchers need. */

static void on_marked(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Commit *commit = resume(step, call, result);
    if (commit)
        finish(commit, RESULT(OBJECT_OK));
}

static void on_room_made(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Commit *commit = resume(step, call, result);
    TxnOps ops = {0};
    if (!commit)
        return;
    add_markers(commit, &ops);
    write_ops(commit, &ops, on_marked);
}

static void on_purged(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result);

/* The older form goes first, or it would be the current one for a moment. */
static void purge_next(Commit *commit) {
    const Form *oldest = NULL;
    for (const Form *form = commit->forms; form < commit->forms + commit->form_count; form++)
        if (form->seq && (!oldest || form->seq < oldest->seq))
            oldest = form;
    if (!oldest) {
        release_replaced(commit);
        settle(commit, on_room_made);
        return;
    }
    commit->at = (unsigned)(oldest - commit->forms);
    commit->step.then = on_purged;
    object_store_commit_purge(
        &commit->step, commit->call, commit->stream, oldest->subject, oldest->seq + 1,
        oldest == current(commit) ? final_receipt(commit) : &(WriteReceipt){0});
}

static void on_purged(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Commit *commit = resume(step, call, result);
    if (!commit)
        return;
    Form *form = &commit->forms[commit->at];
    if (result.status != OBJECT_OK) {
        finish(commit, result);
    } else if (stream_last_of(stream, form->subject)) {
        start(commit);
    } else {
        form->seq = 0;
        purge_next(commit);
    }
}

/* ---- a write that is repeated ---- */

static void succeed_again(Commit *commit, uint64_t seq, int64_t time_ns) {
    commit->owner->seq = seq;
    commit->owner->time_ns = time_ns;
    finish(commit, RESULT(OBJECT_OK));
}

/* A client's retry has stored its chunks again. After an attempt of unknown outcome they may be the
 * ones that were committed, which only the sweep can tell. */
static void remove_spare_chunks(const Commit *commit) {
    if (commit->wanted.kind != COMMIT_OBJECT ||
        commit->wanted.info->chunks == commit->wanted.chunk_count)
        return;
    if (object_call_history(commit->call)->may_have_stored)
        piece_sweep_request(commit->stream);
    else
        upload_purge(commit->stream, chunk_subject(commit), 0);
}

/* True: the write has taken effect before, or may have, and the commit is over. The expected
 * sequences of `others` tell that by themselves. */
static bool ends_as_repeated(Commit *commit) {
    const ObjectCommit *wanted = &commit->wanted;
    if (!write_id_is_set(commit->receipt.id) || wanted->other_count)
        return false;
    const WriteReceipt *found = write_receipts_find(commit->stream, commit->receipt.id);
    const WriteHistory *history = object_call_history(commit->call);
    const ObjectInfo *present = &current(commit)->info;
    const bool is_check = wanted->kind == COMMIT_CHECK;

    if (wanted->kind == COMMIT_OBJECT && slice_equal(present->nuid, wanted->info->nuid)) {
        succeed_again(commit, present->seq, present->time_ns);
    } else if (found && (is_check || found->content == commit->receipt.content)) {
        remove_spare_chunks(commit);
        succeed_again(commit, found->seq, found->time_ns);
    } else if (!is_check && history->may_have_stored &&
               history->receipts_end < write_receipts_first(commit->stream)) {
        finish(commit, RESULT(OBJECT_OUTCOME_UNKNOWN));
    } else {
        return false;
    }
    return true;
}

/* ---- the usual way ---- */

static void on_settled(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Commit *commit = resume(step, call, result);
    if (commit && result.status == OBJECT_OK)
        start(commit);
    else if (commit)
        finish(commit, result);
}

/* A delete is answered before its chunks are purged. The next write must find that room. True: the
 * commit starts again after the purges. */
static bool await_purges(Commit *commit) {
    if (commit->room_search != AWAITED_NOTHING || upload_purges_in_flight(commit->stream) == 0)
        return false;
    commit->room_search = AWAITED_PURGES;
    settle(commit, on_settled);
    return true;
}

/* If the leadership has ended, the step ends the call. */
static void on_swept(Wait *wait, WaitEnd end) {
    settle(CONTAINER_OF(wait, Commit, room), on_settled);
}

/* True: the commit starts again when the bucket has removed what nobody needs. */
static bool await_room(Commit *commit) {
    if (await_purges(commit))
        return true;
    if (commit->room_search == AWAITED_SWEEP)
        return false;
    commit->room_search = AWAITED_SWEEP;
    commit->room.done = on_swept;
    return open_puts_await_room(commit->stream, &commit->room);
}

static bool has_changed(const Commit *commit) {
    for (const Form *form = commit->forms; form < commit->forms + commit->form_count; form++)
        if (stream_last_of(commit->stream, form->subject) != form->seq)
            return true;
    return false;
}

static void on_written(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Commit *commit = resume(step, call, result);
    if (!commit)
        return;
    if (result.status == OBJECT_OK) {
        commit->owner->seq = step->seq;
        commit->owner->time_ns = step->time_ns;
        release_replaced(commit);
        finish(commit, result);
    } else if (result.status == OBJECT_CONFLICT && has_changed(commit)) {
        start(commit);
    } else if (result.status == OBJECT_FULL && commit->wanted.kind == COMMIT_DELETE) {
        purge_next(commit);
    } else if (result.status != OBJECT_FULL || !await_room(commit)) {
        finish(commit, result);
    }
}

static void decide(Commit *commit) {
    if (ends_as_repeated(commit))
        return;
    TxnOps ops = {0};
    const ObjectResult result = plan(commit, &ops);
    if (ops.len) {
        write_with_receipt(commit, &ops, on_written);
        return;
    }
    const bool may_exceed_quota =
        commit->wanted.kind == COMMIT_CHECK && object_limits_has_quota(commit->stream);
    const bool waits = result.status == OBJECT_FULL ? await_room(commit)
                                                    : may_exceed_quota && await_purges(commit);
    if (waits)
        return;
    commit->stream->failed_writes += result.status == OBJECT_FULL;
    finish(commit, result);
}

static void read_form(Commit *commit, Form *form, const ObjectStep *loaded) {
    const CommitKind kind = commit->wanted.kind;
    const Slice json = arena_copy(commit->arena, loaded->payload);
    ObjectInfo info;
    const Status status = kind == COMMIT_TAGS || kind == COMMIT_ATTRIBUTES
                              ? object_info_parse(json, commit->arena, &info)
                              : object_info_parse_brief(json, commit->arena, &info);
    form->seq = loaded->seq;
    form->state = status != OK ? FORM_UNREADABLE : info.is_deleted ? FORM_ABSENT : FORM_LIVE;
    if (form->state != FORM_LIVE)
        return;
    object_info_set_message(&info, loaded->seq, loaded->time_ns);
    form->info = info;
    if (object_limits_have_ended(commit->stream, &info))
        form->state = FORM_ENDED;
}

static void on_loaded(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Commit *commit = resume(step, call, result);
    if (!commit)
        return;
    Form *form = &commit->forms[commit->at++];
    if (result.status == OBJECT_OK) {
        read_form(commit, form, step);
    } else if (result.status == OBJECT_NOT_FOUND || result.status == OBJECT_CORRUPT) {
        /* A message that has expired, or is damaged, still has its sequence. */
        form->seq = stream_last_of(stream, form->subject);
        form->state = result.status == OBJECT_CORRUPT ? FORM_UNREADABLE : FORM_ABSENT;
    } else {
        finish(commit, result);
        return;
    }
    if (commit->at < commit->form_count)
        object_store_load(step, call, stream, commit->forms[commit->at].subject);
    else
        decide(commit);
}

static void start(Commit *commit) {
    const Slice bucket = object_store_bucket(commit->stream), name = commit->wanted.info->name;
    if (commit->tries++ == TRIES_MAX) {
        finish(commit, RESULT(OBJECT_CONFLICT));
        return;
    }
    arena_free(commit->arena);
    commit->arena = arena_new_small();
    commit->forms[0] = (Form){.subject = object_description_subject(commit->arena, bucket, name)};
    commit->forms[1] = (Form){.subject = object_latin1_subject(commit->arena, bucket, name)};
    commit->form_count = commit->forms[1].subject.len ? 2 : 1;
    commit->at = 0;
    commit->step.then = on_loaded;
    object_store_load(&commit->step, commit->call, commit->stream, commit->forms[0].subject);
}

static void on_turn(Wait *wait, WaitEnd end) {
    Commit *commit = CONTAINER_OF(wait, Commit, turn.wait);
    if (end == WAIT_READY) {
        start(commit);
        return;
    }
    ApiCall *call = commit->call;
    commit->call = NULL;
    finish(commit, RESULT(OBJECT_NOT_DONE));
    object_abandon(call);
}

void object_commit(ObjectStep *step, ApiCall *call, Stream *stream, const ObjectCommit *wanted) {
    Commit *commit = mem_alloc(sizeof *commit);
    *commit = (Commit){.owner = step,
                       .turn.wait.done = on_turn,
                       .call = call,
                       .stream = stream,
                       .wanted = *wanted,
                       .receipt = commit_receipt_of(call, wanted)};
    step->seq = 0;
    step->time_ns = 0;
    if (wanted->kind == COMMIT_CHECK)
        start(commit);
    else if (!commit_queue_join(stream, wanted->info->name, &commit->turn))
        finish(commit, (ObjectResult){OBJECT_NOT_DONE, LIT("Too many writes wait for this key.")});
}
