/* Applies entries that moved records: their messages lie elsewhere from now on. */
#include "jetstream/compact/stream_move.h"
#include "jetstream/message/messages.h"
#include "store/log/log_traces.h"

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
