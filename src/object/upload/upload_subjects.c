#include "object/upload/upload_subjects.h"

#include "object/object_store.h"
#include "stream/index/subject_chain.h"
#include "stream/write/clock_step.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/upload.h"
#include "stream/write/stream_propose.h"

static Arena *turn_of(const Stream *stream) {
    return stream->group.home->turn;
}

Slice upload_text_in(Arena *arena, Buf *text) {
    const Slice copy = arena_copy(arena, buf_slice(text));
    buf_done(text);
    return copy;
}

static Slice join(Stream *stream, const char *before, Slice id, const char *after) {
    Buf text = {0};
    buf_printf(&text, "%s%.*s%s", before, SLICE_ARG(id), after);
    return upload_text_in(turn_of(stream), &text);
}

Slice upload_chunk_subject(Stream *stream, Slice nuid) {
    return object_chunk_subject(turn_of(stream), object_store_bucket(stream), nuid);
}

static Slice staged_nuid(Stream *stream, Slice id, uint64_t attempt) {
    Buf nuid = {0};
    upload_staged_nuid_write(&nuid, id, attempt);
    return upload_text_in(turn_of(stream), &nuid);
}

Slice upload_subject(Stream *stream, Slice id, UploadSubject which) {
    if (which == SUBJECT_HEAD || which == SUBJECT_PARTS)
        return join(stream, UPLOAD_SUBJECT_PREFIX, id, which == SUBJECT_PARTS ? ".*" : "");
    return upload_chunk_subject(stream, which == SUBJECT_STAGED ? join(stream, "", id, ".*") : id);
}

Slice upload_staged_subject(Stream *stream, Slice id, uint64_t attempt) {
    return upload_chunk_subject(stream, staged_nuid(stream, id, attempt));
}

Slice upload_record_subject(Stream *stream, Slice id, uint32_t number) {
    Buf text = {0};
    buf_printf(&text, UPLOAD_SUBJECT_PREFIX "%.*s.%u", SLICE_ARG(id), number);
    return upload_text_in(turn_of(stream), &text);
}

Slice upload_part_nuid(Stream *stream, Slice id, const UploadPart *part) {
    return upload_part_is_in_place(part) ? id : staged_nuid(stream, id, part->attempt);
}

Slice upload_id_of(Slice subject) {
    return slice_from_at(subject, sizeof UPLOAD_SUBJECT_PREFIX - 1);
}

SubjectState upload_subject_state(Stream *stream, Slice id, UploadSubject which) {
    SubjectState state;
    stream_subject_state(stream, upload_subject(stream, id, which), &state);
    return state;
}

bool upload_is_chunk(Stream *stream, Slice subject, uint64_t seq) {
    Slice stored;
    return stream_subject_of(stream, seq, &stored) == OK && slice_equal(stored, subject);
}

uint64_t upload_next_chunk(Stream *stream, Slice subject, uint64_t seq) {
    if (!upload_is_chunk(stream, subject, seq))
        return 0;
    return subject_chain_next(stream->index, seq, msg_index_get(stream->index, seq));
}

bool upload_part_is_whole(Stream *stream, Slice id, const UploadPart *part) {
    if (part->chunks == 0)
        return true;
    uint64_t seq = part->first_seq;
    if (!upload_is_chunk(stream, upload_chunk_subject(stream, upload_part_nuid(stream, id, part)),
                         seq))
        return false;
    for (uint64_t count = 1; seq && !stream_is_damaged(stream, seq); count++) {
        if (count == part->chunks)
            return seq == part->last_seq;
        seq = subject_chain_next(stream->index, seq, msg_index_get(stream->index, seq));
    }
    return false;
}

static bool is_recent(Stream *stream, uint64_t seq) {
    const MsgSlot *slot = seq ? msg_index_get(stream->index, seq) : NULL;
    const int64_t now_ns = stream_clock(stream);
    return slot && clock_step_stored_ns(stream, seq, slot->time_ns, now_ns) >
                       now_ns - chunk_sweep_timeout_ns(stream);
}

bool upload_is_abandoned(Stream *stream, Slice id) {
    for (unsigned which = UPLOAD_SUBJECTS; which-- > 0;) {
        const Slice filter = upload_subject(stream, id, (UploadSubject)which);
        if (is_recent(stream, stream_last(stream, &(Filters){&filter, 1}, 0)))
            return false;
    }
    return true;
}

int64_t upload_began_ns(Stream *stream, Slice id) {
    const uint64_t seq = upload_subject_state(stream, id, SUBJECT_HEAD).first_seq;
    return seq ? msg_index_get(stream->index, seq)->time_ns : stream_clock(stream);
}

bool upload_is_read_only(Stream *stream) {
    return object_store_check_writable(stream).status != OBJECT_OK;
}

void upload_discard(Stream *stream, Slice subject) {
    if (!upload_is_read_only(stream))
        stream_propose_purge(stream, subject, 0, 0, NULL);
}
