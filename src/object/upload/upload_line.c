#include "object/upload/upload_line.h"

#include "base/mem.h"
#include "io/clock.h"
#include "object/upload/part_copy.h"
#include "object/upload/upload_session.h"
#include "stream/consumer/consumer_set.h"
#include "stream/write/object/chunk_publish.h"
#include "stream/write/stream_propose.h"

enum {
    CLAIM_SILENCE_MS = 10 * 1000,
    DELETES_PER_STEP = 256, /* a purge cannot remove the last messages of a subject */
};

void upload_line_put(UploadSession *session, const UploadPart *part) {
    UploadLine *line = &session->line;
    UploadPart *copy = mem_alloc(sizeof *copy);
    *copy = *part;
    UploadPart *old = map64_put(&session->parts, part->number, copy);
    line->in_place += upload_part_is_in_place(part);
    line->in_place -= old && upload_part_is_in_place(old);
    line->may_have_deleted |= part->follows_deletion;
    mem_free(old);
    if (part->number <= line->placed) {
        line->placed = 0;
        line->chunks = line->last_seq = 0;
        line->is_tidying = true;
    }
    for (const UploadPart *next; (next = upload_session_part(session, line->placed + 1)) &&
                                 upload_part_is_in_place(next);) {
        line->placed++;
        line->chunks += next->chunks;
        line->last_seq = next->chunks ? next->last_seq : line->last_seq;
    }
}

static bool may_have_writer(const UploadSession *session) {
    const UploadLine *line = &session->line;
    return session->state == SESSION_OPEN &&
           jetstream_has_level(session->stream->js, RECOVERY_LEVEL) && upload_line_is_free(line) &&
           upload_line_can_grow(line) && !upload_session_part(session, line->placed + 1) &&
           upload_subject_state(session->stream, session->id, SUBJECT_IN_PLACE).count >
               line->chunks;
}

/* No record tells of a deletion behind the last part in place, so any gap there counts as one. */
void upload_line_on_loaded(UploadSession *session) {
    const Stream *stream = session->stream;
    const uint64_t seq = session->line.last_seq ? session->line.last_seq : session->head_seq;
    session->line.may_have_deleted |= msg_index_count_from(stream->index, seq + 1) !=
                                      jumps_distance(&stream->jumps, seq, stream->state.last_seq);
    if (may_have_writer(session))
        upload_line_claim(session, CLAIM_INHERITED, session->line.placed + 1);
}

bool upload_line_can_grow(const UploadLine *line) {
    return !line->is_broken && line->in_place == line->placed;
}

bool upload_line_is_usable(const UploadSession *session) {
    Stream *stream = session->stream;
    return upload_line_can_grow(&session->line) &&
           !(session->line.may_have_deleted &&
             (stream->js->is_mirrored(stream) ||
              consumer_set_wants(stream->serving, upload_chunk_subject(stream, session->id))));
}

bool upload_line_is_free(const UploadLine *line) {
    return !line->claim.attempt && !line->is_tidying;
}

Slice upload_line_state(const UploadSession *session) {
    const UploadPart *last = upload_session_part(session, session->line.placed);
    return last ? upload_part_state(last) : (Slice){0};
}

/* ---- the claim ---- */

void upload_line_claim(UploadSession *session, uint64_t attempt, uint32_t number) {
    UploadLine *line = &session->line;
    ASSERT(upload_line_is_free(line));
    line->claim =
        (Claim){attempt, number, line->chunks, line->last_seq, session->stream->group.home->now_ns};
    line->still_ns = 0;
}

/* Any other claim since would have begun by deleting the writer's chunks. */
bool upload_line_reclaim(UploadSession *session, uint64_t attempt, uint32_t number,
                         uint64_t last_seq) {
    UploadLine *line = &session->line;
    const Slice subject = upload_chunk_subject(session->stream, session->id);
    const bool follows_line =
        last_seq == line->last_seq ||
        (last_seq > line->last_seq && upload_is_chunk(session->stream, subject, last_seq));

    if (!follows_line || number != line->placed + 1 || !upload_line_can_grow(line) ||
        !(line->claim.attempt == CLAIM_INHERITED || upload_line_is_free(line)))
        return false;
    line->claim.attempt = 0;
    line->is_tidying = false;
    upload_line_claim(session, attempt, number);
    return true;
}

void upload_line_release(UploadSession *session) {
    UploadLine *line = &session->line;
    if (!line->claim.attempt)
        return;
    if (line->copy && session->state == SESSION_OPEN) /* else an object may have its chunks */
        part_copy_discard(line->copy);
    part_copy_free(line->copy);
    line->copy = NULL;
    line->claim = (Claim){0};
    line->is_tidying = true;
    session->used_ns = session->stream->group.home->now_ns;
    upload_session_wake(session);
}

static bool is_silent(const UploadSession *session) {
    const UploadLine *line = &session->line;
    return (!line->copy || part_copy_is_done(line->copy)) &&
           session->stream->group.home->now_ns - line->claim.heard_ns >
               (uint64_t)CLAIM_SILENCE_MS * NS_PER_MS;
}

/* ---- what claims have left ---- */

/* Returns the last chunk whose removal it has proposed, or 0. */
static uint64_t delete_tail(UploadSession *session) {
    Stream *stream = session->stream;
    UploadLine *line = &session->line;
    const Slice subject = upload_subject(stream, session->id, SUBJECT_IN_PLACE);
    const SubjectState stored = upload_subject_state(stream, session->id, SUBJECT_IN_PLACE);
    const uint64_t first_seq = stored.count ? stored.first_seq : 0;
    uint64_t seq = line->last_seq ? upload_next_chunk(stream, subject, line->last_seq) : first_seq;
    uint64_t last_seq = 0;

    if (seq ? stream->config->deny_delete
            : stored.count != line->chunks || (stored.count && stored.last_seq != line->last_seq)) {
        line->is_broken = true;
        return 0;
    }
    for (unsigned n = 0; seq && n < DELETES_PER_STEP; n++) {
        last_seq = seq;
        seq = upload_next_chunk(stream, subject, seq);
        stream_propose_delete(stream, last_seq, false, NULL);
    }
    return last_seq;
}

/* True: nothing is left that can be removed. */
static bool remove_leftovers(UploadSession *session) {
    Stream *stream = session->stream;
    UploadLine *line = &session->line;
    if (upload_session_awaits_entries(session) ||
        chunk_publish_in_flight(stream, upload_chunk_subject(stream, session->id)))
        return false;
    if (line->removed_seq && msg_index_get(stream->index, line->removed_seq))
        line->is_broken = true; /* the log has refused it */
    line->removed_seq =
        upload_line_can_grow(line) && !upload_is_read_only(stream) ? delete_tail(session) : 0;
    if (line->removed_seq) {
        line->may_have_deleted = true;
        upload_session_await_entries(session);
    }
    return !line->removed_seq;
}

void upload_line_tidy(UploadSession *session) {
    UploadLine *line = &session->line;
    if (line->claim.attempt && is_silent(session))
        upload_line_release(session);
    if (!line->claim.attempt)
        line->is_tidying = !remove_leftovers(session);
}

void upload_line_place_next(UploadSession *session) {
    const UploadLine *line = &session->line;
    if (upload_line_is_free(line) && upload_line_can_grow(line) && line->failure == OBJECT_OK &&
        upload_session_part(session, line->placed + 1) && !upload_is_read_only(session->stream))
        part_copy_place(session);
}

void upload_line_done(UploadSession *session) {
    part_copy_free(session->line.copy);
    buf_done(&session->line.failure_reason);
    session->line.copy = NULL;
}
