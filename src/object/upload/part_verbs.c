/* The leader's side of part_writer.h. */
#include "io/clock.h"
#include "object/upload/part_copy.h"
#include "object/write/chunk_writer.h"
#include "stream/message/messages.h"

/* Parts wait no longer than this while nothing is written in place. */
enum { STILL_MS = 2000 };

#define TURN_LOST                                                                                  \
    ((ObjectResult){OBJECT_NOT_DONE, LIT("The part was interrupted on the server. Send it "        \
                                         "again.")})

static uint64_t now_of(const UploadSession *session) {
    return session->stream->group.home->now_ns;
}

/* ---- claim ---- */

static void answer_claim(UploadRequest *request, UploadReply reply, DigestKind checksum_kind) {
    const UploadSession *session = request->session;
    Buf body = {0};
    upload_digest_kind_write(&body, checksum_kind);
    if (reply == UPLOAD_DONE) {
        packed_write_u64(&body, session->line.claim.chunks_before);
        packed_write_slice(&body, upload_line_state(session));
        packed_write_u64(&body, session->line.claim.seq_before);
    }
    upload_request_answer(request, reply, buf_slice(&body));
    buf_done(&body);
}

static void refuse_checksum(UploadRequest *request, DigestKind sent) {
    Buf reason = {0};
    buf_printf(&reason, "The upload was created for %.*s checksums, but the part has %.*s.",
               SLICE_ARG(digest_name(request->session->head.checksum_kind)),
               SLICE_ARG(digest_name(sent)));
    upload_request_fail(request, (ObjectResult){OBJECT_INVALID, buf_slice(&reason)});
    buf_done(&reason);
}

/* A part that is sent again never overwrites the chunks of the earlier one. */
static UploadReply take_turn(UploadSession *session, uint64_t attempt, uint32_t number) {
    UploadLine *line = &session->line;
    if (line->claim.attempt == attempt || /* the answer was lost */
        (line->claim.attempt == CLAIM_INHERITED && line->claim.number == number))
        upload_line_release(session);
    if (upload_session_part(session, number) || !upload_line_can_grow(line) ||
        (line->claim.attempt && (line->claim.number == number || line->claim.number == 0)))
        return UPLOAD_STAGE;
    if (number == line->placed + 1 && !line->claim.attempt) {
        if (!upload_line_is_free(line))
            return UPLOAD_WAIT;
        upload_line_claim(session, attempt, number);
        return UPLOAD_DONE;
    }
    if (!line->still_ns)
        line->still_ns = now_of(session);
    return now_of(session) - line->still_ns < (uint64_t)STILL_MS * NS_PER_MS ? UPLOAD_WAIT
                                                                             : UPLOAD_STAGE;
}

static void attempt_claim(UploadRequest *request) {
    UploadSession *session = request->session;
    Slice body = request->body;
    uint64_t attempt;
    uint32_t number;
    DigestKind sent;
    bool may_wait;
    if (!packed_read_u64(&body, &attempt) || !attempt || !upload_number_read(&body, &number) ||
        !upload_digest_kind_read(&body, &sent) || !upload_flag_read(&body, &may_wait)) {
        upload_request_fail(request, UPLOAD_MALFORMED);
        return;
    }
    if (!upload_request_may_write(request))
        return;
    const DigestKind wanted = session->head.checksum_kind;
    if (sent && wanted && sent != wanted) {
        refuse_checksum(request, sent);
        return;
    }
    const UploadReply reply = take_turn(session, attempt, number);
    if (reply != UPLOAD_WAIT || !may_wait || request->deadline_ns <= now_of(session))
        answer_claim(request, reply, sent ? sent : wanted);
}

static void run_claim(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    (void)upload_request_queue(call, stream, message, attempt_claim);
}

/* ---- write, renew and reclaim ---- */

static bool renews_claim(UploadSession *session, uint64_t attempt) {
    if (!session || session->state != SESSION_OPEN || !attempt ||
        session->line.claim.attempt != attempt)
        return false;
    session->line.claim.heard_ns = now_of(session);
    return true;
}

/* A write that passes is proposed before the purges that end the upload. */
static bool takes_chunks(Stream *stream, const UploadSession *session, Slice id) {
    return upload_id_is_valid(id) && upload_subject_state(stream, id, SUBJECT_HEAD).count &&
           !(session && session->state == SESSION_REMOVING);
}

static void run_write(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Slice body = message->body, id;
    uint64_t attempt;
    bool is_claimed;
    if (!packed_read_slice(&body, &id) || !packed_read_u64(&body, &attempt) ||
        !upload_flag_read(&body, &is_claimed)) {
        object_answer(call, UPLOAD_MALFORMED, NULL);
        return;
    }
    UploadSession *session = upload_session_find(stream, id);
    if (!takes_chunks(stream, session, id)) {
        object_answer(call, (ObjectResult){OBJECT_NO_UPLOAD}, NULL);
    } else if (is_claimed && !renews_claim(session, attempt)) {
        object_answer(call, TURN_LOST, NULL);
    } else {
        if (is_claimed)
            session->line.still_ns = 0;
        chunk_write_run(call, stream, body, message);
    }
}

static void run_renew(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    Slice body = message->body, id;
    uint64_t attempt;
    if (packed_read_slice(&body, &id) && packed_read_u64(&body, &attempt) &&
        !renews_claim(upload_session_find(stream, id), attempt))
        (void)renews_claim(upload_session_find(stream, id), CLAIM_INHERITED);
    upload_answer(call, UPLOAD_DONE, (Slice){0});
}

static void attempt_reclaim(UploadRequest *request) {
    Slice body = request->body;
    uint64_t attempt, last_seq;
    uint32_t number;
    if (!packed_read_u64(&body, &attempt) || !attempt || !upload_number_read(&body, &number) ||
        !packed_read_u64(&body, &last_seq)) {
        upload_request_fail(request, UPLOAD_MALFORMED);
        return;
    }
    if (!upload_request_may_write(request))
        return;
    if (renews_claim(request->session, attempt) ||
        upload_line_reclaim(request->session, attempt, number, last_seq))
        upload_request_answer(request, UPLOAD_DONE, (Slice){0});
    else
        upload_request_fail(request, TURN_LOST);
}

static void run_reclaim(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    (void)upload_request_queue(call, stream, message, attempt_reclaim);
}

/* ---- record ---- */

typedef struct Recording {
    UploadPart part;
    bool is_claimed, is_copy;
    uint64_t spare_attempt; /* 0, or whose staged chunks are not needed after the record */
} Recording;

static bool has_same_bytes(const UploadPart *a, const UploadPart *b) {
    return a->size == b->size && memcmp(a->md5, b->md5, UPLOAD_MD5_LEN) == 0 &&
           (a->checksum.kind != b->checksum.kind ||
            slice_equal(part_checksum_bytes(&a->checksum), part_checksum_bytes(&b->checksum)));
}

/* Sets the sequences of part. False: the stream lacks its chunks. */
static bool find_chunks(const UploadSession *session, UploadPart *part, TxnOp *out_check) {
    Stream *stream = session->stream;
    const bool is_in_place = upload_part_is_in_place(part);
    const Claim before = is_in_place ? session->line.claim : (Claim){0};
    const Slice subject = is_in_place ? upload_subject(stream, session->id, SUBJECT_IN_PLACE)
                                      : upload_staged_subject(stream, session->id, part->attempt);
    SubjectState stored;
    stream_subject_state(stream, subject, &stored);
    if (stored.count != before.chunks_before + part->chunks)
        return false;
    part->follows_deletion = is_in_place && session->line.may_have_deleted;
    part->first_seq = part->last_seq = 0;
    if (part->chunks) {
        part->first_seq = before.seq_before ? upload_next_chunk(stream, subject, before.seq_before)
                                            : stored.first_seq;
        part->last_seq = stored.last_seq;
    }
    *out_check = (TxnOp){
        .subject = subject, .has_expected = true, .expected = stored.count ? stored.last_seq : 0};
    return true;
}

/* A client that has missed the answer sends the same bytes again. Those in place then stay. */
static void choose_chunks(const UploadSession *session, Recording *recording) {
    UploadPart *part = &recording->part;
    const UploadPart *old = upload_session_part(session, part->number);
    if (old && !upload_part_is_in_place(old)) {
        recording->spare_attempt = old->attempt;
    } else if (old && !recording->is_claimed && has_same_bytes(old, part) &&
               upload_part_is_whole(session->stream, session->id, old)) {
        const UploadPart sent = *part;
        recording->spare_attempt = sent.attempt;
        *part = *old;
        part->attempt = sent.attempt;
        part->checksum = sent.checksum.kind ? sent.checksum : old->checksum;
    }
}

static void on_recorded(UploadRequest *request, ObjectResult result) {
    UploadSession *session = request->session;
    Recording *recording = request->state;
    if (result.status != OBJECT_OK) {
        upload_request_fail(request, result.status == OBJECT_CONFLICT ? TURN_LOST : result);
        return;
    }
    recording->part.time_ns = request->step.time_ns;
    upload_line_put(session, &recording->part);
    if (recording->is_claimed) {
        session->line.still_ns = 0;
        upload_line_release(session);
    }
    if (!recording->is_copy) {
        session->version++;
        session->line.failure = OBJECT_OK;
    }
    if (recording->spare_attempt)
        upload_discard(session->stream, upload_staged_subject(session->stream, session->id,
                                                              recording->spare_attempt));
    upload_request_answer(request, UPLOAD_DONE, (Slice){0});
}

static void store_record(UploadRequest *request, TxnOp chunk_check) {
    UploadSession *session = request->session;
    Stream *stream = session->stream;
    const Recording *recording = request->state;
    Buf record = {0};
    upload_part_write(&record, &recording->part);
    const TxnOp ops[] = {
        chunk_check,
        {.subject = upload_subject(stream, session->id, SUBJECT_HEAD),
         .has_expected = true,
         .expected = session->head_seq},
        {.subject = upload_record_subject(stream, session->id, recording->part.number),
         .headers = LIT("NATS/1.0\r\nNats-Rollup: sub\r\n\r\n"),
         .payload = buf_slice(&record),
         .is_write = true},
    };
    object_store_write(upload_request_step(request, on_recorded), request->call, stream, ops,
                       sizeof ops / sizeof ops[0]);
    buf_done(&record);
}

/* The leader may have changed since the part's last chunk. */
static bool holds_claim(UploadSession *session, const UploadPart *part) {
    const uint64_t last_seq =
        stream_last_of(session->stream, upload_chunk_subject(session->stream, session->id));
    return renews_claim(session, part->attempt) ||
           (part->last_seq == last_seq &&
            upload_line_reclaim(session, part->attempt, part->number, last_seq));
}

static void attempt_record(UploadRequest *request) {
    UploadSession *session = request->session;
    UploadLine *line = &session->line;
    Recording *recording = request->state = arena_zalloc(request->arena, sizeof *recording);
    UploadPart *part = &recording->part;
    TxnOp chunk_check;
    if (upload_part_parse(request->body, part) != OK) {
        upload_request_fail(request, UPLOAD_MALFORMED);
        return;
    }
    if (!upload_request_may_write(request))
        return;
    const UploadPart *old = upload_session_part(session, part->number);
    if (old && old->attempt == part->attempt) {
        upload_request_answer(request, UPLOAD_DONE, (Slice){0});
        return;
    }
    recording->is_claimed = upload_part_is_in_place(part);
    recording->is_copy = recording->is_claimed && line->copy;
    if ((recording->is_claimed && !holds_claim(session, part)) ||
        !find_chunks(session, part, &chunk_check)) {
        upload_request_fail(request, TURN_LOST);
        return;
    }
    if (!recording->is_claimed && line->copy && part_copy_depends_on(line->copy, part->number))
        upload_line_release(session);
    choose_chunks(session, recording);
    store_record(request, chunk_check);
}

static void run_record(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    (void)upload_request_queue(call, stream, message, attempt_record);
}

/* ---- release ---- */

static bool is_recorded(const UploadSession *session, uint64_t attempt) {
    uint64_t number;
    void *part;
    for (size_t at = 0; map64_next(&session->parts, &at, &number, &part);)
        if (((const UploadPart *)part)->attempt == attempt)
            return true;
    return false;
}

static bool is_claim_of(const UploadRequest *request, uint64_t attempt) {
    Slice body = request->body;
    uint64_t claimant;
    return request->attempt == attempt_claim && packed_read_u64(&body, &claimant) &&
           claimant == attempt;
}

static void attempt_release(UploadRequest *request) {
    UploadSession *session = request->session;
    Slice body = request->body;
    uint64_t attempt;
    if (!packed_read_u64(&body, &attempt)) {
        upload_request_fail(request, UPLOAD_MALFORMED);
        return;
    }
    if (!upload_request_may_write(request))
        return;
    LIST_FOR_EACH(link, &session->requests) {
        UploadRequest *other = CONTAINER_OF(link, UploadRequest, link);
        if (is_claim_of(other, attempt))
            upload_request_fail(other, TURN_LOST);
    }
    if (session->line.claim.attempt == attempt)
        upload_line_release(session);
    else if (!is_recorded(session, attempt))
        upload_discard(session->stream,
                       upload_staged_subject(session->stream, session->id, attempt));
    upload_request_answer(request, UPLOAD_DONE, (Slice){0});
}

static void run_release(ApiCall *call, Stream *stream, const ObjectMessage *message) {
    UploadRequest *request = upload_request_queue(call, stream, message, attempt_release);
    if (request)
        request->deadline_ns = 0; /* nobody would send it again */
}

const ObjectVerb UPLOAD_CLAIM_VERB = {LIT("UPLOAD_CLAIM"), VERB_REPEATABLE, run_claim};
const ObjectVerb UPLOAD_RECLAIM_VERB = {LIT("UPLOAD_RECLAIM"), VERB_REPEATABLE, run_reclaim};
const ObjectVerb UPLOAD_WRITE_VERB = {LIT("UPLOAD_WRITE"), VERB_CHUNKS, run_write};
const ObjectVerb UPLOAD_RENEW_VERB = {LIT("UPLOAD_RENEW"), VERB_UPKEEP, run_renew};
const ObjectVerb UPLOAD_RECORD_VERB = {LIT("UPLOAD_RECORD"), VERB_REPEATABLE, run_record};
const ObjectVerb UPLOAD_RELEASE_VERB = {LIT("UPLOAD_RELEASE"), VERB_UPKEEP, run_release};
