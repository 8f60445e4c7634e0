/* The leader completes a multipart upload.
 *
 * If the list begins with the parts that are in place, the others are appended; usually none is
 * left. Otherwise all are rewritten on a second subject. No part is changed by that, so the upload
 * stays usable until one transaction stores the description and a head that closes the upload. */
#include "object/upload/completion_check.h"
#include "object/upload/part_copy.h"
#include "object/upload/upload_removal.h"
#include "object/version/object_report.h"
#include "object/write/commit_receipt.h"
#include "proto/base64.h"
#include "stream/write/object/open_puts.h"

typedef struct Completing {
    Completion list;
    Summary summary;
    uint64_t checked_version; /* the session's, if summary has an ETag */
    UploadStage stage;        /* after the commit */
    ObjectReport report;
} Completing;

static void succeed(UploadRequest *request, Slice etag, const ObjectChecksum *checksum) {
    Buf body = {0};
    packed_write_slice(&body, etag);
    upload_digest_kind_write(&body, checksum->kind);
    packed_write_u64(&body, checksum->is_composite);
    packed_write_slice(&body, checksum->text);
    object_report_write(&body, &((const Completing *)request->state)->report);
    upload_request_answer(request, UPLOAD_DONE, buf_slice(&body));
    buf_done(&body);
}

/* ---- an upload that has ended ---- */

/* Not NULL: this request has completed the upload, even if the key has been written again since. */
static const WriteReceipt *find_receipt(const UploadRequest *request) {
    const Completing *completing = request->state;
    const ObjectCommit commit = {.info = &(ObjectInfo){.name = request->key},
                                 .condition = completing->list.condition};
    return write_receipts_find(request->session->stream,
                               commit_receipt_of(request->call, &commit).id);
}

static void on_description(UploadRequest *request, ObjectResult result) {
    Completing *completing = request->state;
    const WriteReceipt *receipt = find_receipt(request);
    ObjectInfo info;
    const bool is_current =
        result.status == OBJECT_OK &&
        object_info_parse_brief(request->step.payload, request->arena, &info) == OK &&
        !info.is_deleted && slice_starts_with(info.nuid, request->session->id) &&
        slice_equal(info.etag, completion_etag(&completing->list, request->arena));
    if (receipt)
        completing->report = commit_receipt_report(receipt);
    else if (is_current)
        completing->report = object_report_of(request->session->stream, &info);
    if (is_current)
        succeed(request, info.etag, &info.checksum);
    else if (receipt)
        succeed(request, completion_etag(&completing->list, request->arena), &(ObjectChecksum){0});
    else if (result.status == OBJECT_OK || result.status == OBJECT_NOT_FOUND)
        upload_request_fail(request, (ObjectResult){OBJECT_NO_UPLOAD});
    else
        upload_request_fail(request, result);
}

/* A completion is repeated if the key has the object that this upload and list have made. */
static void look_for_object(UploadRequest *request, ObjectResult removal) {
    Stream *stream = request->session->stream;
    const Slice subject = object_store_find(stream, request->key);
    object_store_load(upload_request_step(request, on_description), request->call, stream, subject);
}

/* ---- the commit ---- */

/* The sweep repeats a removal that has failed. */
static void on_removed(UploadRequest *request, ObjectResult result) {
    const Completing *completing = request->state;
    succeed(request, completing->summary.etag, &completing->summary.checksum);
}

static void on_committed(UploadRequest *request, ObjectResult result) {
    Completing *completing = request->state;
    if (result.status == OBJECT_OK) {
        completing->report = request->step.report;
        completing->report.expiry.rule_id =
            arena_copy(request->arena, completing->report.expiry.rule_id);
        request->session->state = SESSION_COMPLETED;
        request->session->head.stage = completing->stage;
        upload_remove(request, on_removed);
        return;
    }
    upload_line_release(request->session);
    upload_request_fail(request, result);
}

static Slice pack_head(Arena *arena, const UploadHead *head) {
    Buf record = {0};
    upload_head_write(&record, head);
    return upload_text_in(arena, &record);
}

/* All of it lies in the request's arena, since a step may outlive the session. */
static const ObjectInfo *describe(UploadRequest *request, const Assembly *assembly) {
    const UploadSession *session = request->session;
    const Completing *completing = request->state;
    Arena *arena = request->arena;
    UploadHead head;
    const Status status = upload_head_parse(pack_head(arena, &session->head), arena, &head);
    ASSERT(status == OK);
    Buf digest = {0};
    buf_append_lit(&digest, "SHA-256=");
    base64_write_url(&digest, digests_get(&assembly->digests, DIGEST_SHA256));
    ObjectInfo *info = arena_alloc(arena, sizeof *info);
    *info = (ObjectInfo){
        .name = head.key,
        .nuid = arena_copy(arena, assembly->nuid),
        .digest = upload_text_in(arena, &digest),
        .etag = completing->summary.etag,
        .size = completing->summary.size,
        .chunks = assembly->chunks,
        .attributes = head.attributes,
        .checksum = completing->summary.checksum,
        .parts = completion_parts(session, &completing->list, &completing->summary, arena),
        .part_count = completing->list.part_count,
    };
    return info;
}

static void commit(UploadRequest *request, const Assembly *assembly) {
    UploadSession *session = request->session;
    Stream *stream = session->stream;
    Completing *completing = request->state;
    Arena *arena = request->arena;
    completing->stage =
        slice_equal(assembly->nuid, session->id) ? UPLOAD_COMPLETED : UPLOAD_COMPLETED_REWRITTEN;
    TxnOp *closing = arena_alloc(arena, sizeof *closing);
    *closing =
        (TxnOp){.subject = arena_copy(arena, upload_subject(stream, session->id, SUBJECT_HEAD)),
                .payload = pack_head(arena, &(UploadHead){completing->stage, session->head.key}),
                .is_write = true,
                .has_expected = true,
                .expected = session->head_seq};
    ObjectCommit *commit = arena_alloc(arena, sizeof *commit);
    *commit = (ObjectCommit){.info = describe(request, assembly),
                             .condition = completing->list.condition,
                             .others = closing,
                             .other_count = 1};
    open_put_end(stream, assembly->nuid);
    object_commit(upload_request_step(request, on_committed), request->call, stream, commit);
}

static void commit_line(UploadRequest *request) {
    const UploadSession *session = request->session;
    Assembly assembly = {session->id, session->line.chunks};
    Hasher *whole = upload_hasher_new(upload_line_state(session));
    ASSERT(whole); /* the parser of records has tried each state */
    hasher_result(whole, &assembly.digests);
    hasher_free(whole);
    commit(request, &assembly);
}

/* ---- bringing the chunks together ---- */

/* A copy for a completion holds the claim: this one's, or one that has to end first. */
static void follow_assembly(UploadRequest *request) {
    UploadLine *line = &request->session->line;
    const Completing *completing = request->state;
    Assembly assembly;
    if (!part_copy_assembles(line->copy, &completing->list))
        return;
    line->is_copy_awaited = true;
    if (part_copy_is_done(line->copy)) {
        part_copy_result(line->copy, &assembly);
        commit(request, &assembly);
    }
}

static void assemble(UploadRequest *request) {
    UploadSession *session = request->session;
    UploadLine *line = &session->line;
    const Completion *list = &((const Completing *)request->state)->list;
    const uint32_t placed = line->placed;
    const bool keeps_line = upload_line_is_usable(session) && list->part_count >= placed &&
                            (placed == 0 || list->parts[placed - 1].number == placed);
    const bool needs_next =
        keeps_line && list->part_count > placed && list->parts[placed].number == placed + 1;

    if (!(needs_next && line->copy))
        upload_line_release(session); /* a part that is being written comes too late */
    if (upload_line_is_free(line)) {
        if (keeps_line && list->part_count == placed) {
            commit_line(request);
            return;
        }
        if (needs_next)
            part_copy_place(session);
        else
            part_copy_assemble(session, list, keeps_line);
    }
    line->is_copy_awaited = line->copy != NULL;
}

static bool passes_check(UploadRequest *request) {
    const UploadSession *session = request->session;
    Completing *completing = request->state;
    if (completing->summary.etag.len && completing->checked_version == session->version)
        return true;
    completing->checked_version = session->version;
    const ObjectResult result =
        completion_check(session, &completing->list, request->arena, &completing->summary);
    if (result.status == OBJECT_OK)
        return true;
    Buf body = {0};
    packed_write_u64(&body, completing->summary.fault);
    upload_request_fail_with(request, result, buf_slice(&body));
    buf_done(&body);
    return false;
}

static void attempt_complete(UploadRequest *request) {
    UploadSession *session = request->session;
    UploadLine *line = &session->line;
    if (session->state == SESSION_ABSENT) {
        look_for_object(request, (ObjectResult){OBJECT_OK});
    } else if (session->state == SESSION_COMPLETED) {
        upload_remove(request, look_for_object);
    } else if (!upload_request_may_write(request) || !passes_check(request)) {
        return;
    } else if (line->failure != OBJECT_OK && line->is_copy_awaited) {
        line->is_copy_awaited = false;
        upload_request_fail(request,
                            (ObjectResult){line->failure, buf_slice(&line->failure_reason)});
    } else if (line->copy && line->claim.number == 0) {
        follow_assembly(request);
    } else {
        assemble(request);
    }
}

static void run_complete(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    UploadRequest *request = upload_request_queue(call, stream, message, attempt_complete);
    if (!request)
        return;
    Completing *completing = request->state = arena_zalloc(request->arena, sizeof *completing);
    if (!completion_read(request->body, request->arena, &completing->list))
        upload_request_fail(request, UPLOAD_MALFORMED);
}

const ObjectVerb UPLOAD_COMPLETE_VERB = {LIT("UPLOAD_COMPLETE"), VERB_REPEATABLE, run_complete};
