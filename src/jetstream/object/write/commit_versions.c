/* The operations of a commit in a versioned bucket (version/versions.h). */
#include "jetstream/object/bucket/name_view.h"
#include "jetstream/object/version/object_report.h"
#include "jetstream/object/version/versions.h"
#include "jetstream/object/write/commit_private.h"

static bool is_version(const Form *form) {
    return form->state == FORM_LIVE || form->state == FORM_MARKER;
}

static bool is_current_version(const Commit *commit, uint64_t id) {
    const Form *current = commit_current(commit);
    if (commit->versioning == VERSIONING_OFF)
        return id == VERSION_NULL;
    return current->state != FORM_ABSENT &&
           version_number_of(id, &current->info) == current->info.version;
}

const Form *commit_target(const Commit *commit) {
    const uint64_t id = commit->wanted.version;
    return !id || is_current_version(commit, id) ? commit_current(commit) : &commit->noncurrent;
}

/* A write while versioning is suspended replaces the null version, wherever that is. */
bool commit_find_noncurrent(Commit *commit) {
    const ObjectCommit *wanted = &commit->wanted;
    const Form *current = commit_current(commit);
    const uint64_t id = !wanted->version && commit->versioning == VERSIONING_SUSPENDED
                            ? VERSION_NULL
                            : wanted->version;
    uint64_t number = NO_VERSION_NUMBER;
    if (id && !is_current_version(commit, id))
        number = version_number_of(id, &current->info);
    else if (wanted->version && wanted->kind == COMMIT_DELETE &&
             !name_view_find_version(
                 commit->stream, wanted->info->name,
                 is_version(current) ? current->info.version : NO_VERSION_NUMBER, &number))
        return false;
    if (number != NO_VERSION_NUMBER)
        commit->noncurrent.subject = version_subject(commit->arena, wanted->info->name, number);
    return true;
}

static TxnOp clearing(TxnOp op) {
    op.clears = true;
    return op;
}

/* The name's other subject comes first, so that watchers see the new description last. */
static void add_current(const Commit *commit, const Form *form, TxnOp op, TxnOps *ops) {
    if (commit->form_count > 1)
        vec_push(ops, commit_delete_if_present(commit, &commit->forms[form == commit->forms]));
    vec_push(ops, op);
}

static void remove_noncurrent(Commit *commit, TxnOps *ops) {
    vec_push(ops, clearing(commit_expect(&commit->noncurrent)));
    commit->released = commit->noncurrent.info.nuid;
}

static void keep_current(const Commit *commit, TxnOps *ops) {
    ObjectInfo info = commit_current(commit)->info;
    const Form place = {
        .subject = version_subject(commit->arena, commit->wanted.info->name, info.version)};
    info.modified_ns = info.time_ns;
    TxnOp op = commit_describe(commit, &place, &info);
    op.has_expected = false; /* a promoted mirror may have that version twice */
    vec_push(ops, op);
}

/* The stream's time stands still when a clock has gone back. The random step then keeps the number
 * of a deleted version from being used again. */
static uint64_t next_number(Stream *stream, uint64_t previous) {
    enum { STEP_NS_MAX = 1000 * 1000 };
    const uint64_t now_ns = (uint64_t)stream_clock(stream);
    return (now_ns > previous ? now_ns : previous) + 1 +
           rand_u64(&stream->group.home->rand) % STEP_NS_MAX;
}

void commit_add_version(Commit *commit, const Form *form, ObjectInfo info, TxnOps *ops) {
    const Form *current = commit_current(commit);
    const bool is_null = commit->versioning == VERSIONING_SUSPENDED;
    const bool keeps_current =
        is_version(current) && !(is_null && is_current_version(commit, VERSION_NULL));

    info.version = next_number(commit->stream, current->info.version);
    info.null_version = is_null ? info.version : current->info.null_version;
    info.time_ns = info.modified_ns = 0;
    if (commit->noncurrent.seq)
        remove_noncurrent(commit, ops);
    else if (!keeps_current)
        commit->released = current->info.nuid;
    if (keeps_current)
        keep_current(commit, ops);
    TxnOp op = commit_describe(commit, form, &info);
    op.clears = !keeps_current && form->seq;
    add_current(commit, form, op, ops);
    commit->owner->report = object_report_of(commit->stream, &info);
}

/* The next older version takes its place, with its own id and time. */
static ObjectResult remove_current(Commit *commit, TxnOps *ops) {
    const Form *current = commit_current(commit), *older = &commit->noncurrent;
    TxnOp op = commit_expect(current);
    if (older->seq && commit->wanted.origin == FROM_RULE) /* that would undo a delete */
        return RESULT(OBJECT_CONDITION_FAILED);
    if (older->seq && !is_version(older))
        return (ObjectResult){OBJECT_CORRUPT,
                              LIT("The next older version is corrupt. Delete that one first.")};
    if (older->seq) {
        remove_noncurrent(commit, ops);
        op = commit_describe(commit, current, &older->info);
    } else if (commit->room_search == AWAITED_NOTHING) { /* only watchers need it */
        op = commit_delete_if_present(commit, current);
    }
    add_current(commit, current, clearing(op), ops);
    commit->released = current->info.nuid;
    return RESULT(OBJECT_OK);
}

ObjectResult commit_delete_versioned(Commit *commit, TxnOps *ops) {
    const Form *current = commit_current(commit);
    if (!commit->wanted.version) {
        const ObjectInfo marker = {.name = commit->wanted.info->name,
                                   .nuid =
                                       object_new_nuid(commit->stream->group.home, commit->arena),
                                   .is_deleted = true};
        commit_add_version(commit, current, marker, ops);
    } else if (commit_target(commit) == current) {
        return remove_current(commit, ops);
    } else if (commit->noncurrent.seq) {
        /* This also fails in a bucket that `holdwater move` has fenced. */
        vec_push(ops, commit_expect(current));
        remove_noncurrent(commit, ops);
    }
    return RESULT(OBJECT_OK);
}
