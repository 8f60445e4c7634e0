/* The operations of a commit in a versioned bucket (version/versions.h). */
#include "io/clock.h"
#include "object/bucket/name_view.h"
#include "object/version/object_report.h"
#include "object/version/versions.h"
#include "object/write/commit_private.h"

/* How far the time of a version may be ahead of the clock before writes of its key slow down. */
#define AHEAD_NS_USUAL ((int64_t)10 * NS_PER_MS)
/* A time that is further ahead came from a wrong clock, and later versions do not follow it. */
#define AHEAD_NS_MAX ((int64_t)60 * NS_PER_S)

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

static void remove_noncurrent(Commit *commit, TxnOps *ops) {
    vec_push(ops, clearing(commit_expect(&commit->noncurrent)));
    commit->released = commit->noncurrent.info.nuid;
}

static void keep_current(const Commit *commit, TxnOps *ops) {
    ObjectInfo info = commit_current(commit)->info;
    const Form place = {
        .subject = version_subject(commit->arena, commit->wanted.info->name, info.version)};
    info.modified_ns = info.time_ns;
    TxnOp op = commit_describe_as(commit, &place, &info, &commit_current(commit)->author);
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

/* Tools order a key's versions by their times, which listings give in milliseconds. So each version
 * gets a later millisecond than the one before. 0: the time of its message is late enough. */
static int64_t next_time_ns(const Commit *commit) {
    const int64_t now_ns = stream_clock(commit->stream),
                  last_ns = commit_current(commit)->info.time_ns;
    if (last_ns < now_ns - now_ns % NS_PER_MS || last_ns - now_ns > AHEAD_NS_MAX)
        return 0;
    return last_ns - last_ns % NS_PER_MS + NS_PER_MS;
}

bool commit_outruns_clock(const Commit *commit) {
    return commit->versioning &&
           next_time_ns(commit) > stream_clock(commit->stream) + AHEAD_NS_USUAL;
}

void commit_add_version(Commit *commit, const Form *form, ObjectInfo info, TxnOps *ops) {
    const Form *current = commit_current(commit);
    const bool is_null = commit->versioning == VERSIONING_SUSPENDED;
    const bool keeps_current =
        is_version(current) && !(is_null && is_current_version(commit, VERSION_NULL));

    info.version = next_number(commit->stream, current->info.version);
    info.null_version = is_null ? info.version : current->info.null_version;
    info.time_ns = info.modified_ns = next_time_ns(commit);
    if (commit->noncurrent.seq)
        remove_noncurrent(commit, ops);
    else if (!keeps_current)
        commit->released = current->info.nuid;
    if (keeps_current)
        keep_current(commit, ops);
    TxnOp op = commit_describe(commit, form, &info);
    op.clears = !keeps_current && form->seq;
    commit_add_current(commit, form, op, ops);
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
        op = commit_describe_as(commit, current, &older->info, &older->author);
    } else if (commit->room_search == AWAITED_NOTHING) { /* only watchers need it */
        op = commit_delete_if_present(commit, current);
    }
    commit_add_current(commit, current, clearing(op), ops);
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
