#include "jetstream/object/upload/upload_removal.h"

#include "base/log.h"

static void purge_next(UploadRequest *request, ObjectResult result) {
    UploadSession *session = request->session;
    UploadRemoval *removal = &session->removal;
    if (removal->next == SUBJECT_IN_PLACE && removal->keeps_line)
        removal->next++;
    if (result.status != OBJECT_OK || removal->next == UPLOAD_SUBJECTS) {
        session->state = SESSION_STALE;
        removal->then(request, result);
        return;
    }
    const Slice filter = upload_subject(session->stream, session->id, removal->next++);
    object_store_purge(upload_request_step(request, purge_next), request->call, session->stream,
                       filter, 0);
}

static void begin(UploadRequest *request, bool keeps_line, RequestThen *then) {
    UploadSession *session = request->session;
    upload_line_release(session);
    session->state = SESSION_REMOVING;
    session->removal = (UploadRemoval){.keeps_line = keeps_line, .then = then};
    purge_next(request, (ObjectResult){OBJECT_OK});
}

void upload_remove(UploadRequest *request, RequestThen *then) {
    begin(request, request->session->head.stage == UPLOAD_COMPLETED, then);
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
    if (request->session->state == SESSION_COMPLETED || upload_request_may_write(request))
        upload_remove(request, on_aborted);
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
        LOG_INFO("idle multipart upload removed", "stream=%.*s upload=%.*s parts=%zu",
                 SLICE_ARG(stream_name(session->stream)), SLICE_ARG(session->id),
                 session->parts.len);
    upload_request_answer(request, UPLOAD_DONE, (Slice){0});
}

/* The chunks in place are left to the sweep of pieces, which first reads all descriptions. */
static void attempt_expire(UploadRequest *request) {
    UploadSession *session = request->session;
    const uint64_t claimant = session->line.claim.attempt;
    if (session->state == SESSION_COMPLETED ||
        (session->state != SESSION_ABSENT && (!claimant || claimant == CLAIM_INHERITED) &&
         upload_is_abandoned(session->stream, session->id)))
        begin(request, true, on_expired);
    else
        upload_request_answer(request, UPLOAD_DONE, (Slice){0});
}

static void run_expire(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    (void)upload_request_queue(call, stream, message, attempt_expire);
}

const ObjectVerb UPLOAD_ABORT_VERB = {LIT("UPLOAD_ABORT"), VERB_REPEATABLE, run_abort};
const ObjectVerb UPLOAD_EXPIRE_VERB = {LIT("UPLOAD_EXPIRE"), VERB_REPEATABLE, run_expire};
