/* The internal calls of multipart uploads, and those of them that create and list. */
#include "base/mem.h"
#include "object/upload/upload_session.h"
#include "object/version/object_report.h"

enum { UPLOADS_PER_ANSWER = 256 };

/* ---- create ---- */

typedef struct Creation {
    ObjectStep step;
    Buf report;
} Creation;

/* The id is new, so a conflict comes from the same call, which another leader has stored. */
static void on_created(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Creation *creation = CONTAINER_OF(step, Creation, step);
    if (call && (result.status == OBJECT_OK || result.status == OBJECT_CONFLICT))
        upload_answer(call, UPLOAD_DONE, buf_slice(&creation->report));
    else if (call)
        object_answer(call, result, NULL);
    buf_done(&creation->report);
    mem_free(creation);
}

static void run_create(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Slice record = message->body, id;
    if (!packed_read_slice(&record, &id) || !upload_id_is_valid(id)) {
        object_answer(call, UPLOAD_MALFORMED, NULL);
        return;
    }
    Creation *creation = mem_zalloc(sizeof *creation);
    UploadHead head;
    if (bucket_rules(stream) && upload_head_parse(record, api_arena(call), &head) == OK)
        object_report_write(
            &creation->report,
            &(ObjectReport){.expiry = upload_expiry(stream, head.key, stream_clock(stream))});
    creation->step.then = on_created;
    object_store_write(&creation->step, call, stream,
                       &(TxnOp){.subject = upload_subject(stream, id, SUBJECT_HEAD),
                                .payload = record,
                                .is_write = true,
                                .has_expected = true},
                       1);
}

/* ---- the parts of an upload ---- */

static void attempt_parts(UploadRequest *request) {
    const UploadSession *session = request->session;
    Slice from = request->body;
    uint64_t after, max, count = 0;
    if (!packed_read_u64(&from, &after) || !packed_read_u64(&from, &max)) {
        upload_request_fail(request, UPLOAD_MALFORMED);
        return;
    }
    if (!upload_request_finds_upload(request))
        return;
    Buf parts = {0}, record = {0}, body = {0};
    bool has_more = false;
    for (; after < UPLOAD_PARTS_MAX && !has_more; after++) {
        const UploadPart *part = upload_session_part(session, (uint32_t)after + 1);
        has_more = part && count == max;
        if (!part || has_more)
            continue;
        buf_clear(&record);
        upload_part_write(&record, part);
        packed_write_i64(&parts, part->time_ns);
        packed_write_slice(&parts, buf_slice(&record));
        count++;
    }
    upload_digest_kind_write(&body, session->head.checksum_kind);
    packed_write_u64(&body, session->head.is_composite);
    packed_write_u64(&body, has_more);
    packed_write_u64(&body, count);
    buf_append(&body, buf_slice(&parts));
    const int64_t began_ns = upload_began_ns(session->stream, session->id);
    object_report_write(&body, &(ObjectReport){.expiry = upload_expiry(
                                                   session->stream, session->head.key, began_ns)});
    upload_request_answer(request, UPLOAD_DONE, buf_slice(&body));
    buf_done(&parts);
    buf_done(&record);
    buf_done(&body);
}

static void run_parts(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    (void)upload_request_queue(call, stream, message, attempt_parts);
}

/* ---- the uploads of a bucket ---- */

typedef struct UploadList {
    RecordWalk walk;
    ApiCall *call;
    uint64_t next_seq, count;
    Buf uploads;
} UploadList;

static void take_head(RecordWalk *walk, uint64_t seq, const StoredMsg *msg) {
    UploadList *list = CONTAINER_OF(walk, UploadList, walk);
    UploadHead head;
    if (!msg || upload_head_parse(msg->payload, api_arena(list->call), &head) != OK ||
        head.stage != UPLOAD_OPEN)
        return;
    upload_name_write(&list->uploads, (UploadName){head.key, upload_id_of(msg->subject)});
    packed_write_i64(&list->uploads, msg->time_ns);
    upload_digest_kind_write(&list->uploads, head.checksum_kind);
    packed_write_u64(&list->uploads, head.is_composite);
    list->count++;
}

static void on_listed(RecordWalk *walk, Status status) {
    UploadList *list = CONTAINER_OF(walk, UploadList, walk);
    Buf body = {0};
    packed_write_u64(&body, list->next_seq);
    packed_write_u64(&body, list->count);
    buf_append(&body, buf_slice(&list->uploads));
    if (status == OK)
        upload_answer(list->call, UPLOAD_DONE, buf_slice(&body));
    else if (status == ERR_IO)
        object_answer(list->call, UPLOAD_DISK_FAILS, NULL);
    else
        object_abandon(list->call);
    buf_done(&body);
    buf_done(&list->uploads);
    record_walk_done(walk);
    mem_free(list);
}

static void run_list(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Slice body = message->body;
    uint64_t after_seq, *seqs;
    if (!packed_read_u64(&body, &after_seq)) {
        object_answer(call, UPLOAD_MALFORMED, NULL);
        return;
    }
    UploadList *list = mem_alloc(sizeof *list);
    *list = (UploadList){.walk = {.take = take_head, .end = on_listed}, .call = call};
    const size_t all =
        stream_last_per_subject(stream, &(Filters){&UPLOAD_HEADS_FILTER, 1}, 0, &seqs);
    size_t len = 0;
    /* A mirror keeps the records of uploads that have ended. */
    for (size_t i = 0; i < all && !list->next_seq && !stream->config->has_mirror; i++) {
        if (len == UPLOADS_PER_ANSWER)
            list->next_seq = seqs[len - 1];
        else if (seqs[i] > after_seq)
            seqs[len++] = seqs[i];
    }
    record_walk_begin(&list->walk, stream, seqs, len);
}

const ObjectVerb UPLOAD_CREATE_VERB = {LIT("UPLOAD_CREATE"), VERB_REPEATABLE, run_create};
const ObjectVerb UPLOAD_PARTS_VERB = {LIT("UPLOAD_PARTS"), VERB_READS, run_parts};
const ObjectVerb UPLOAD_LIST_VERB = {LIT("UPLOAD_LIST"), VERB_READS, run_list};

const ObjectVerb *const OBJECT_UPLOAD_VERBS[] = {
    &UPLOAD_CREATE_VERB,
    &UPLOAD_CLAIM_VERB,
    &UPLOAD_RECLAIM_VERB,
    &UPLOAD_WRITE_VERB,
    &UPLOAD_RENEW_VERB,
    &UPLOAD_RECORD_VERB,
    &UPLOAD_RELEASE_VERB,
    &UPLOAD_COMPLETE_VERB,
    &UPLOAD_ABORT_VERB,
    &UPLOAD_EXPIRE_VERB,
    &UPLOAD_PARTS_VERB,
    &UPLOAD_LIST_VERB,
    NULL,
};
