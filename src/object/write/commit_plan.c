/* Judges a commit by the descriptions that it has loaded, and makes its operations. */
#include "object/version/object_report.h"
#include "object/write/chunk_writer.h"
#include "object/write/commit_private.h"
#include "object/write/object_limits.h"
#include "stream/config/audit.h"
#include "stream/write/object/object_pins.h"
#include "stream/write/object/upload.h"

#define ROLLUP_HEADERS LIT("NATS/1.0\r\nNats-Rollup: sub\r\n\r\n")

TxnOp commit_expect(const Form *form) {
    return (TxnOp){.subject = form->subject, .has_expected = true, .expected = form->seq};
}

TxnOp commit_describe(const Commit *commit, const Form *form, const ObjectInfo *info) {
    return commit_describe_as(commit, form, info, &commit->call->author);
}

TxnOp commit_describe_as(const Commit *commit, const Form *form, const ObjectInfo *info,
                         const AuthorText *author) {
    TxnOp op = commit_expect(form);
    Buf json = {0};
    object_info_write(&json, object_store_bucket(commit->stream), info);
    op.is_write = true;
    op.headers = audit_is_on(commit->stream->config)
                     ? author_add_header(commit_turn_arena(commit), ROLLUP_HEADERS, author)
                     : ROLLUP_HEADERS;
    op.payload = arena_copy(commit_turn_arena(commit), buf_slice(&json));
    buf_done(&json);
    return op;
}

TxnOp commit_delete_if_present(const Commit *commit, const Form *form) {
    if (form->state == FORM_ABSENT)
        return commit_expect(form);
    ObjectInfo marker = {
        .name = commit->wanted.info->name, .nuid = form->info.nuid, .is_deleted = true};
    if (marker.nuid.len == 0) /* clients refuse a description without one */
        marker.nuid = object_new_nuid(commit->stream->group.home, commit_turn_arena(commit));
    return commit_describe(commit, form, &marker);
}

void commit_add_deletes(const Commit *commit, TxnOps *ops) {
    for (unsigned i = commit->form_count; i > 0; i--)
        vec_push(ops, commit_delete_if_present(commit, &commit->forms[i - 1]));
}

void commit_add_current(const Commit *commit, const Form *form, TxnOp op, TxnOps *ops) {
    for (const Form *other = commit->forms; other < commit->forms + commit->form_count; other++)
        if (other != form)
            vec_push(ops, commit_delete_if_present(commit, other));
    vec_push(ops, op);
}

Slice commit_chunk_subject(const Commit *commit) {
    return object_chunk_subject(commit_turn_arena(commit), object_store_bucket(commit->stream),
                                commit->wanted.info->nuid);
}

/* As in upload_check, a client may count its chunks in another way. */
static bool has_all_chunks(const Commit *commit, const SubjectState *stored) {
    const ObjectInfo *info = commit->wanted.info;
    return stored->count + commit->wanted.chunk_count == info->chunks ||
           (commit_is_of_client(commit) &&
            upload_stored_chunks(commit->stream, stored->subject).bytes >= info->size);
}

/* A purge that is in flight removes the last chunk too, and so fails the transaction. */
static ObjectResult add_object(Commit *commit, TxnOps *ops) {
    const ObjectCommit *wanted = &commit->wanted;
    const ObjectInfo *info = wanted->info;
    const Slice subject = commit_chunk_subject(commit);
    const TxnOp description = commit_describe(commit, &commit->forms[0], info);
    const ObjectResult result = object_limits_check(
        commit->stream, info->size, info->chunks, 0,
        description.subject.len + description.headers.len + description.payload.len);
    SubjectState stored;

    stream_subject_state(commit->stream, subject, &stored);
    if (result.status != OBJECT_OK)
        return result;
    if (!has_all_chunks(commit, &stored))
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
    if (commit->versioning) {
        object_chunks_keep(commit->stream, subject);
        commit_add_version(commit, commit_own_form(commit), *info, ops);
        return RESULT(OBJECT_OK);
    }
    commit_add_current(commit, &commit->forms[0], description, ops);
    return RESULT(OBJECT_OK);
}

static ObjectResult add_change(Commit *commit, TxnOps *ops) {
    const ObjectInfo *wanted = commit->wanted.info;
    const Form *form = commit_target(commit);
    ObjectInfo info = form->info;

    if (form->state != FORM_LIVE)
        return RESULT(form->state == FORM_UNREADABLE ? OBJECT_CORRUPT : OBJECT_NOT_FOUND);
    if (commit->wanted.kind == COMMIT_ATTRIBUTES) {
        if (!slice_equal(info.nuid, wanted->nuid) || info.link_bucket.len ||
            object_limits_remove_chunks(commit->stream))
            return RESULT(OBJECT_CHANGED);
        info.attributes = wanted->attributes;
        info.time_ns = info.modified_ns = 0;
        if (commit->versioning) {
            commit_add_version(commit, form, info, ops);
            return RESULT(OBJECT_OK);
        }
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
            vec_push(ops, commit_expect(other));
    const AuthorText *author =
        commit->wanted.kind == COMMIT_TAGS ? &form->author : &commit->call->author;
    vec_push(ops, commit_describe_as(commit, form, &info, author));
    return RESULT(OBJECT_OK);
}

static ObjectStatus judge(const Commit *commit, const Form *form) {
    const ObjectCondition condition = commit->wanted.condition;
    if (commit->wanted.has_expected_seq) {
        commit->owner->seq = (commit_is_of_client(commit) ? commit_own_form(commit) : form)->seq;
        if (commit->owner->seq != commit->wanted.expected_seq)
            return OBJECT_CONDITION_FAILED;
    }
    if (form->state == FORM_MARKER && condition.etag.len && commit->wanted.kind == COMMIT_DELETE)
        return OBJECT_CONDITION_FAILED;
    if (form->state == FORM_ABSENT || form->state == FORM_MARKER || form->state == FORM_ENDED)
        return condition.etag.len ? OBJECT_NOT_FOUND : OBJECT_OK;
    const bool matches = condition.etag.len == 0 || slice_equal(condition.etag, LIT("*")) ||
                         slice_equal(condition.etag, form->info.etag);
    return matches && !condition.must_be_absent ? OBJECT_OK : OBJECT_CONDITION_FAILED;
}

static bool has_object(const Commit *commit) {
    for (const Form *form = commit->forms; form < commit->forms + commit->form_count; form++)
        if (form->state != FORM_ABSENT)
            return true;
    return false;
}

/* The first chunks may have overtaken the check. */
static uint64_t bytes_to_come(const Commit *commit) {
    const ObjectInfo *info = commit->wanted.info;
    SubjectState stored = {0};

    if (info->chunks)
        stream_subject_state(commit->stream, commit_chunk_subject(commit), &stored);
    return stored.count < info->chunks ? info->size - stored.count * OBJECT_CHUNK_BYTES : 0;
}

ObjectResult commit_plan(Commit *commit, TxnOps *ops) {
    const ObjectInfo *info = commit->wanted.info;
    const Form *target = commit_target(commit);
    const ObjectStatus status = judge(commit, target);
    commit->owner->report = object_report_of(commit->stream, &target->info);
    if (commit->versioning && slice_find(info->name, '\0') < info->name.len) /* see name_view.h */
        return (ObjectResult){OBJECT_INVALID, LIT("A versioned bucket takes no name with a NUL.")};
    if (commit->wanted.origin != FROM_S3 && commit->wanted.led_ns != commit->stream->led_ns)
        return (ObjectResult){OBJECT_NOT_DONE, LIT("The bucket's leader has changed.")};
    if (status != OBJECT_OK)
        return RESULT(status);
    switch (commit->wanted.kind) {
    case COMMIT_OBJECT:
        return add_object(commit, ops);
    case COMMIT_CHECK:
        return object_limits_check(commit->stream, info->size, info->chunks, bytes_to_come(commit),
                                   0);
    case COMMIT_DELETE:
        if (commit->versioning)
            return commit_delete_versioned(commit, ops);
        if (has_object(commit) && target == commit_current(commit))
            commit_add_deletes(commit, ops);
        return RESULT(OBJECT_OK);
    default:
        return add_change(commit, ops);
    }
}
