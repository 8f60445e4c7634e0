#include "object/upload/upload_removal.h"

#include "base/log.h"
#include "object/version/object_report.h"
#include "stream/write/object/chunk_sweep.h"

static void purge_next(UploadRequest *request, ObjectResult result) {
    UploadSession *session = request->session;
    UploadRemoval *removal = &session->removal;
    if (removal->next == SUBJECT_IN_PLACE && removal->keeps_line)
        removal->next++;
    if (result.status != OBJECT_OK || removal->next == UPLOAD_SUBJECTS) {
        session->state = SESSION_STALE;
        chunk_sweep_on_upload_end(session->stream);
        removal->then(request, result);
        return;
    }
    /* No Complete can succeed any more, and a repeated abort still finds the upload. */
    if (removal->next == SUBJECT_HEAD && write_id_is_set(removal->abort_id)) {
        const WriteReceipt receipt = {.id = removal->abort_id};
        const TxnOp check = {.subject = upload_subject(session->stream, session->id, SUBJECT_HEAD)};
        removal->abort_id = (WriteId){0};
        object_store_commit(upload_request_step(request, purge_next), request->call,
                            session->stream, &check, 1, &receipt, false);
        return;
    }
    const Slice filter = upload_subject(session->stream, session->id, removal->next++);
    object_store_purge(upload_request_step(request, purge_next), request->call, session->stream,
                       filter, 0);
}

static void begin(UploadRequest *request, UploadRemoval removal) {
    UploadSession *session = request->session;
    upload_line_release(session);
    session->state = SESSION_REMOVING;
    session->removal = removal;
    purge_next(request, (ObjectResult){OBJECT_OK});
}

void upload_remove(UploadRequest *request, RequestThen *then) {
    begin(request, (UploadRemoval){.keeps_line = request->session->head.stage == UPLOAD_COMPLETED,
                                   .then = then});
}

/* ---- abort ---- */

static void on_aborted(UploadRequest *request, ObjectResult result) {
    if (result.status == OBJECT_OK && request->session->head.stage != UPLOAD_OPEN)
        result.status = OBJECT_NO_UPLOAD;
    if (result.status == OBJECT_OK)
        upload_request_answer(request, UPLOAD_DONE, (Slice){0});
    else
        upload_request_fail(request, result);
}

static void attempt_abort(UploadRequest *request) {
    const UploadSession *session = request->session;
    const WriteId id = object_call_history(request->call)->id;
    if (session->state == SESSION_ABSENT && write_receipts_find(session->stream, id))
        upload_request_answer(request, UPLOAD_DONE, (Slice){0});
    else if (session->state == SESSION_COMPLETED)
        upload_remove(request, on_aborted);
    else if (upload_request_may_write(request))
        begin(request, (UploadRemoval){.abort_id = id, .then = on_aborted});
}

static void run_abort(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    (void)upload_request_queue(call, stream, message, attempt_abort);
}

/* ---- expire ---- */

static void on_expired(UploadRequest *request, ObjectResult result) {
    const UploadSession *session = request->session;
    if (result.status != OBJECT_OK) {
        upload_request_fail(request, result);
        return;
    }
    if (session->head.stage == UPLOAD_OPEN)
        LOG_INFO("idle multipart upload removed", "account=%.*s stream=%.*s upload=%.*s parts=%zu",
                 SLICE_ARG(account_name(session->stream->account)),
                 SLICE_ARG(stream_name(session->stream)), SLICE_ARG(session->id),
                 session->parts.len);
    upload_request_answer(request, UPLOAD_DONE, (Slice){0});
}

static bool is_due_by_rule(const UploadSession *session) {
    Stream *stream = session->stream;
    const int64_t began_ns = upload_began_ns(stream, session->id);
    return expiry_is_due(upload_expiry(stream, session->head.key, began_ns), stream_clock(stream));
}

/* The chunks in place are left to the sweep of chunks, which first reads all descriptions. */
static void attempt_expire(UploadRequest *request) {
    UploadSession *session = request->session;
    const uint64_t claimant = session->line.claim.attempt;
    if (session->state == SESSION_OPEN && is_due_by_rule(session))
        begin(request, (UploadRemoval){.then = on_expired});
    else if (session->state == SESSION_COMPLETED ||
             (session->state != SESSION_ABSENT && (!claimant || claimant == CLAIM_INHERITED) &&
              upload_is_abandoned(session->stream, session->id)))
        begin(request, (UploadRemoval){.keeps_line = true, .then = on_expired});
    else
        upload_request_answer(request, UPLOAD_DONE, (Slice){0});
}

static void run_expire(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    (void)upload_request_queue(call, stream, message, attempt_expire);
}

const ObjectVerb UPLOAD_ABORT_VERB = {LIT("UPLOAD_ABORT"), VERB_REPEATABLE, run_abort};
const ObjectVerb UPLOAD_EXPIRE_VERB = {LIT("UPLOAD_EXPIRE"), VERB_REPEATABLE, run_expire};
