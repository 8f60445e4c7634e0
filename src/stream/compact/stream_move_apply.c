/* Applies entries that moved records: their messages lie elsewhere from now on. */
#include "journal/maintenance/share.h"
#include "store/log/log_traces.h"
#include "stream/compact/stream_move.h"
#include "stream/message/messages.h"

/* Whether the record is that of the message. */
static bool is_record_of(const Stream *stream, const MsgSlot *slot, Slice subject,
                         const MovedMember *member) {
    if (!(slot->place & MSG_REF))
        return member->bytes == stream_record_bytes(subject.len, slot->size);
    const BlobUse *use = stream_blob_use(stream, member->seq);
    return use && record_refers(&member->record) &&
           member->bytes == blob_msg_bytes(subject.len, use->headers_len, slot->size);
}

static void take_new_place(Stream *stream, uint64_t seq, const MsgSlot *slot, size_t subject_len,
                           uint64_t to) {
    const uint64_t bytes_from = stream_live_bytes(subject_len, slot->place, slot->size);
    const uint64_t bytes_to = stream_live_bytes(subject_len, to, slot->size);
    log_note_copy(journal_log(stream->js->journal), slot->place, log_trace_of(slot->time_ns));
    msg_index_move(stream->index, seq, to, bytes_from, bytes_to);
    stream_note_drop(stream, slot->place & ~MSG_REF, bytes_from);
    log_add_live(journal_log(stream->js->journal), to & ~MSG_REF, bytes_to);
}

/* The message was removed or repaired while its record was on its way from there. Or a start
 * applies a replica's note again, and the copy is the message itself. */
static void leave_copy(Stream *stream, const MsgSlot *slot, LogPosition from, LogPosition copy) {
    Log *log = journal_log(stream->js->journal);
    if (slot && log_position_segment(slot->place) != log_position_segment(copy))
        log_note_copy(log, copy, log_trace_of(slot->time_ns));
    else if (!slot && from)
        log_note_late_copy(log, from, copy);
}

static void move(Stream *stream, const MsgSlot *slot, Slice subject, const MovedMember *member) {
    const uint64_t ref = slot->place & MSG_REF;
    take_new_place(stream, member->seq, slot, subject.len, member->place | ref);
}

void stream_apply_moved(Stream *stream, const Record *record, LogPosition place) {
    MovedScan scan;
    MovedMember member;
    moved_scan(&scan, record, place);
    while (moved_next(&scan, false, &member)) {
        const MsgSlot *found = msg_index_get(stream->index, member.seq);
        if (!found || (found->place & ~MSG_REF) != member.from || found->size & MSG_UNSEEN) {
            leave_copy(stream, found, member.from, place);
            continue;
        }
        const MsgSlot slot = *found; /* which may be a copy that goes */
        Slice subject = stream_slot_subject(stream, &slot);
        if (is_record_of(stream, &slot, subject, &member))
            move(stream, &slot, subject, &member);
    }
}

void stream_apply_frame(Stream *stream, const Record *record, LogPosition place) {
    FrameScan scan;
    FrameMember member;
    if (!frame_scan(&scan, record, place))
        return;
    while (frame_next(&scan, &member)) {
        const MsgSlot *found = msg_index_get(stream->index, member.seq);
        if (!found || found->place != member.from || found->size & MSG_UNSEEN) {
            leave_copy(stream, found, member.from, place);
            continue; /* as above; one that refers to a blob is in no frame */
        }
        const MsgSlot slot = *found;
        size_t subject_len = stream_slot_subject(stream, &slot).len;
        if (member.bytes == stream_record_bytes(subject_len, slot.size))
            take_new_place(stream, member.seq, &slot, subject_len, member.place);
    }
}

/* ---- RECORD_SHARED ---- */

static bool refers_for(const Stream *stream, const MsgSlot *slot, const MovedMember *member,
                       RecordRef *out_ref) {
    const Record *record = &member->record;
    size_t subject_len = stream_slot_subject(stream, slot).len;
    return record_ref_read(record, out_ref) &&
           record->headers.len + out_ref->len == (slot->size & MSG_LEN_MASK) &&
           member->bytes == blob_msg_bytes(subject_len, record->headers.len, slot->size);
}

static bool is_in_log(const Log *log, LogPosition place) {
    return log_position_offset(place) < log_size_of(log, log_position_segment(place));
}

/* A start has not come across the blob that a note names. It may be gone: an earlier start has
 * passed over the note, and nothing else needed the blob; or a power cut with sync_interval has
 * taken it, and left the later note. The message's old record is then the better one. */
static bool is_old_record_safer(const Stream *stream, LogPosition old, LogPosition blob) {
    Journal *journal = stream->js->journal;
    const Log *log = journal_log(journal);
    return is_in_log(log, old) && (!is_in_log(log, blob) || journal_has_lost_records(journal));
}

/* A reference; NULL: the message does without. */
static Blob *take_blob(Stream *stream, LogPosition old, const RecordRef *ref, BlobSpot brought,
                       bool is_live) {
    BlobTable *table = stream->js->blobs;
    if (!ref->place && !brought.place)
        return NULL;
    Blob *blob = blob_take(table, (uint32_t)account_index(stream->account), ref->id, ref->len);
    if (!ref->place) {
        blob_offer(table, blob, brought, false);
        return blob;
    }
    BlobState state = blob_state(table, blob);
    if (!is_live && !blob_state_is_good(&state) && is_old_record_safer(stream, old, ref->place)) {
        blob_unref(table, blob);
        return NULL;
    }
    blob_suggest(table, blob, (BlobSpot){ref->place, ref->bytes});
    return blob;
}

/* False: the message stays as it is. */
static bool share(Stream *stream, const MovedMember *member, BlobSpot brought, bool is_live) {
    const MsgSlot *found = msg_index_get(stream->index, member->seq);
    RecordRef ref;
    if (!found || found->place != member->from || found->size & MSG_UNSEEN)
        return false;
    const MsgSlot slot = *found;
    Blob *blob = refers_for(stream, &slot, member, &ref)
                     ? take_blob(stream, slot.place, &ref, brought, is_live)
                     : NULL;
    if (!blob)
        return false;
    stream_forget_payload(stream, member->seq);
    take_new_place(stream, member->seq, &slot, member->record.subject.len, member->place | MSG_REF);
    stream_blob_stored(stream, member->seq, blob, member->record.headers.len);
    blob_unref(stream->js->blobs, blob);
    return true;
}

/* A start applies a replica's notes before its entries, so it may not know the message yet. An
 * erasure of that message must find the note all the same. */
static void leave_note(Stream *stream, const MovedMember *member, LogPosition note) {
    const MsgSlot *slot = msg_index_get(stream->index, member->seq);
    if (member->seq > stream->state.last_seq || (slot && slot->size & MSG_UNSEEN))
        log_note_copy(journal_log(stream->js->journal), note, LOG_TRACE_ANY);
    else
        leave_copy(stream, slot, member->from, note);
}

void stream_apply_shared(Stream *stream, const Record *record, LogPosition place, bool is_live) {
    MovedScan scan;
    MovedMember member;
    BlobSpot brought = {0};
    moved_scan(&scan, record, place);
    while (moved_next(&scan, false, &member)) {
        if (member.record.type == RECORD_BLOB)
            brought = (BlobSpot){member.place, (uint32_t)member.bytes};
        else if (!share(stream, &member, brought, is_live))
            leave_note(stream, &member, place);
    }
}
