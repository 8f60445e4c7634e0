/* A commit loads the description of its name, judges it, and writes on the condition that its
 * sequence is unchanged. If a NATS client has written meanwhile, it starts again. */
#include "object/write/object_commit.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/clock.h"
#include "object/version/client_writes.h"
#include "object/version/object_report.h"
#include "object/version/versions.h"
#include "object/write/commit_private.h"
#include "object/write/commit_receipt.h"
#include "object/write/object_limits.h"
#include "stream/call/change_log.h"
#include "stream/config/audit.h"
#include "stream/message/messages.h"
#include "stream/message/stream_wait.h"
#include "stream/write/object/chunk_publish.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_pins.h"
#include "stream/write/object/open_puts.h"
#include "stream/write/object/upload.h"

enum { TRIES_MAX = 100 }; /* then OBJECT_CONFLICT */

typedef void StepEnd(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result);

static void start(Commit *commit);

static void report_expiry(const Commit *commit) {
    ObjectInfo info = *commit->wanted.info;
    info.time_ns = commit->owner->time_ns;
    if (commit->wanted.kind == COMMIT_ATTRIBUTES)
        info.size = commit_current(commit)->info.size;
    commit->owner->report.expiry = object_expiry(commit->stream, &info);
}

static void finish(Commit *commit, ObjectResult result) {
    if (result.status == OBJECT_OK &&
        (commit->wanted.kind == COMMIT_OBJECT || commit->wanted.kind == COMMIT_ATTRIBUTES))
        report_expiry(commit);
    commit->owner->then(commit->owner, commit->call, commit->stream, result);
    commit_queue_leave(&commit->turn);
    arena_free(commit->arena);
    mem_free(commit);
}

static void abandon(Commit *commit) {
    ApiCall *call = commit->call;
    commit->call = NULL;
    finish(commit, RESULT(OBJECT_NOT_DONE));
    object_abandon(call);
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

/* For the entry with which the write takes effect. */
static const WriteReceipt *final_receipt(Commit *commit) {
    const Slice nuid = commit->versioning ? commit->released : commit_current(commit)->info.nuid;
    const bool replaces =
        commit->wanted.kind == COMMIT_OBJECT || commit->wanted.kind == COMMIT_DELETE;

    commit->receipt.replaced = replaces && nuid.len ? hash_checksum(nuid.ptr, nuid.len) : 0;
    /* Only a receipt tells the next leader that these chunks are not an upload in progress. */
    if (!write_id_is_set(commit->receipt.id) && commit->released.len &&
        chunk_sweep_needs_release(commit->stream, commit->released)) {
        Rand *rand = &commit->stream->group.home->rand;
        commit->receipt.id.high = rand_u64(rand);
        commit->receipt.id.low = rand_u64(rand);
    }
    commit_receipt_set_report(&commit->receipt, &commit->owner->report);
    return &commit->receipt;
}

/* A marker on a marker or on an absent key would let a full bucket grow without end. */
static bool deletes_object(const Commit *commit) {
    const Form *current = commit_current(commit);
    return commit->wanted.kind == COMMIT_DELETE && !commit->wanted.version &&
           current->state != FORM_ABSENT && current->state != FORM_MARKER;
}

static void write_with_receipt(Commit *commit, TxnOps *ops, StepEnd *then) {
    commit->step.then = then;
    object_store_commit(&commit->step, commit->call, commit->stream, ops->at, ops->len,
                        final_receipt(commit), deletes_object(commit));
    vec_done(ops);
}

static void release_version(const Commit *commit) {
    if (commit->released.len)
        chunk_sweep_release(commit->stream, commit->released);
    if (commit_is_of_client(commit))
        client_write_note_kept(commit->stream, commit_current(commit)->info.nuid);
}

static void release_replaced(const Commit *commit) {
    const CommitKind kind = commit->wanted.kind;
    if (commit->versioning) {
        release_version(commit);
        return;
    }
    for (const Form *form = commit->forms; form < commit->forms + commit->form_count; form++)
        if (form->info.nuid.len &&
            (kind == COMMIT_DELETE ||
             (kind == COMMIT_OBJECT && !slice_equal(form->info.nuid, commit->wanted.info->nuid))))
            object_chunks_release(commit->stream, form->info.nuid);
}

/* ---- a delete without room for its marker ----
 *
 * This happens below INTEGRITY_LEVEL, and if the marker exceeds max_msg_size.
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
    commit_add_deletes(commit, &ops);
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
        oldest == commit_current(commit) ? final_receipt(commit) : &(WriteReceipt){0});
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
    if (commit->wanted.kind != COMMIT_OBJECT || commit_is_of_client(commit) ||
        commit->wanted.info->chunks == commit->wanted.chunk_count)
        return;
    if (object_call_history(commit->call)->may_have_stored)
        chunk_sweep_request(commit->stream);
    else
        upload_purge(commit->stream, commit_chunk_subject(commit), 0);
}

/* True: the write has taken effect before, or may have, and the commit is over. The expected
 * sequences of `others` tell that by themselves. */
static bool ends_as_repeated(Commit *commit) {
    const ObjectCommit *wanted = &commit->wanted;
    if (!write_id_is_set(commit->receipt.id) || wanted->other_count)
        return false;
    const WriteReceipt *found = write_receipts_find(commit->stream, commit->receipt.id);
    const WriteHistory *history = object_call_history(commit->call);
    const ObjectInfo *present = &commit_current(commit)->info;
    const bool is_check = wanted->kind == COMMIT_CHECK;

    if (wanted->kind == COMMIT_OBJECT && !commit_is_of_client(commit) &&
        slice_equal(present->nuid, wanted->info->nuid)) {
        commit->owner->report =
            found ? commit_receipt_report(found) : object_report_of(commit->stream, present);
        succeed_again(commit, present->seq, present->time_ns);
    } else if (found && (is_check || found->content == commit->receipt.content)) {
        remove_spare_chunks(commit);
        commit->owner->report = commit_receipt_report(found);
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
    settle(CONTAINER_OF(wait, Commit, wait), on_settled);
}

/* True: the commit starts again when the bucket has removed what nobody needs. */
static bool await_room(Commit *commit) {
    if (await_purges(commit))
        return true;
    if (commit->room_search == AWAITED_SWEEP || commit->wanted.origin == FROM_RULE)
        return false;
    commit->room_search = AWAITED_SWEEP;
    commit->wait.done = on_swept;
    return open_puts_await_room(commit->stream, &commit->wait);
}

static bool has_changed(const Commit *commit) {
    for (const Form *form = commit->forms; form < commit->forms + commit->form_count; form++)
        if (stream_last_of(commit->stream, form->subject) != form->seq)
            return true;
    return false;
}

/* No message is left that could have the author. */
static void log_deleted_version(const Commit *commit, int64_t time_ns) {
    const ObjectCommit *wanted = &commit->wanted;
    const Stream *stream = commit->stream;

    if (wanted->kind == COMMIT_DELETE && wanted->version && commit->versioning &&
        wanted->origin != FROM_RULE && audit_is_on(stream->config))
        change_log_version_deletion(&(LoggedChange){account_name(stream->account),
                                                    stream_name(stream), time_ns, commit->call},
                                    wanted->info->name,
                                    version_id_text(commit->arena, wanted->version));
}

static void on_written(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Commit *commit = resume(step, call, result);
    if (!commit)
        return;
    if (result.status == OBJECT_OK) {
        commit->owner->seq = step->seq;
        commit->owner->time_ns = step->time_ns;
        log_deleted_version(commit, step->time_ns);
        release_replaced(commit);
        finish(commit, result);
    } else if (result.status == OBJECT_CONFLICT && has_changed(commit)) {
        start(commit);
    } else if (result.status == OBJECT_FULL && commit->wanted.kind == COMMIT_DELETE &&
               !commit->versioning) {
        purge_next(commit);
    } else if (result.status == OBJECT_FULL && commit->wanted.version &&
               commit->room_search == AWAITED_NOTHING) {
        commit->room_search = AWAITED_PURGES; /* a key's last version then goes without a message */
        settle(commit, on_settled);
    } else if (result.status != OBJECT_FULL || !await_room(commit)) {
        finish(commit, result);
    }
}

static void on_pause_over(Timer *timer) {
    Commit *commit = CONTAINER_OF(timer, Commit, pause);
    wait_cancel(&commit->wait);
    if (commit->stream->is_started)
        start(commit);
    else
        abandon(commit);
}

static void on_end_in_pause(Wait *wait, WaitEnd end) {
    Commit *commit = CONTAINER_OF(wait, Commit, wait);
    timer_cancel(commit->stream->group.home, &commit->pause);
    abandon(commit);
}

/* For the millisecond that its version takes. */
static void pause_commit(Commit *commit) {
    timer_init(&commit->pause, on_pause_over);
    timer_set(commit->stream->group.home, &commit->pause, clock_mono_ns() + NS_PER_MS);
    commit->wait.done = on_end_in_pause;
    stream_wait_for_end(commit->stream, &commit->wait);
}

static void decide(Commit *commit) {
    if (commit->versioning != versioning_of(commit->stream->config)) {
        start(commit);
        return;
    }
    if (commit->tries == 1 && commit_outruns_clock(commit)) {
        pause_commit(commit);
        return;
    }
    /* A client need not wait for the acknowledgements of its chunks. */
    if (commit_is_of_client(commit) &&
        chunk_publish_in_flight(commit->stream, commit_chunk_subject(commit))) {
        settle(commit, on_settled);
        return;
    }
    if (ends_as_repeated(commit))
        return;
    TxnOps ops = {0};
    const ObjectResult result = commit_plan(commit, &ops);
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
    const Status status = commit->versioning || kind == COMMIT_TAGS || kind == COMMIT_ATTRIBUTES
                              ? object_info_parse(json, commit->arena, &info)
                              : object_info_parse_brief(json, commit->arena, &info);
    form->seq = loaded->seq;
    if (loaded->time_ns >= audit_since_ns(commit->stream->config))
        author_text_of_headers(loaded->headers, &form->author);
    form->state = status != OK ? FORM_UNREADABLE : info.is_deleted ? FORM_ABSENT : FORM_LIVE;
    if (status == OK && commit->versioning && object_is_delete_marker(&info))
        form->state = FORM_MARKER;
    else if (form->state != FORM_LIVE)
        return;
    object_info_set_message(&info, loaded->seq, loaded->time_ns);
    form->info = info;
    if (object_limits_have_ended(commit->stream, &info))
        form->state = FORM_ENDED;
}

static void on_view_turn(Wait *wait, WaitEnd end);

static void load_noncurrent(Commit *commit) {
    if (!commit_find_noncurrent(commit)) {
        commit->wait.done = on_view_turn;
        stream_wait_for_turn(commit->stream, &commit->wait);
    } else if (commit->noncurrent.subject.len) {
        object_store_load(&commit->step, commit->call, commit->stream, commit->noncurrent.subject);
    } else {
        decide(commit);
    }
}

static void on_view_turn(Wait *wait, WaitEnd end) {
    Commit *commit = CONTAINER_OF(wait, Commit, wait);
    if (end == WAIT_READY && commit->stream->is_started)
        load_noncurrent(commit);
    else
        abandon(commit);
}

static void on_loaded(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Commit *commit = resume(step, call, result);
    if (!commit)
        return;
    Form *form =
        commit->at < commit->form_count ? &commit->forms[commit->at++] : &commit->noncurrent;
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
    else if (commit->versioning && !stream->is_started)
        abandon(commit);
    else if (commit->versioning && form != &commit->noncurrent)
        load_noncurrent(commit);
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
    commit->form_count = 0;
    for (NameForm form = 0; form < NAME_FORMS; form++) {
        const Slice subject = object_form_subject(commit->arena, bucket, name, form);
        if (subject.len && commit->wanted.origin == commit_origin_of_client(form))
            commit->own_form = commit->form_count;
        if (subject.len)
            commit->forms[commit->form_count++] = (Form){.subject = subject};
    }
    commit->at = 0;
    commit->versioning = versioning_of(commit->stream->config);
    commit->noncurrent = (Form){0};
    commit->released = (Slice){0};
    commit->step.then = on_loaded;
    object_store_load(&commit->step, commit->call, commit->stream, commit->forms[0].subject);
}

static void on_turn(Wait *wait, WaitEnd end) {
    Commit *commit = CONTAINER_OF(wait, Commit, turn.wait);
    if (end == WAIT_READY)
        start(commit);
    else
        abandon(commit);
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
    step->report = (ObjectReport){0};
    if (wanted->kind == COMMIT_CHECK)
        start(commit);
    else if (!commit_queue_join(stream, wanted->info->name, &commit->turn))
        finish(commit, (ObjectResult){OBJECT_NOT_DONE, LIT("Too many writes wait for this key.")});
}
