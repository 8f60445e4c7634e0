/* Repair: appends the messages of a reply to the log, and points the index at them. */
#include "base/log.h"
#include "stream/write/replica/stream_repair_private.h"
#include "stream/write/replica/stream_snapshot.h"
#include "stream/write/stream_parts.h"

/* NULL unless seq is damaged here and the index describes this message. */
static const MsgSlot *slot_for(const Stream *stream, uint64_t seq, const Record *message) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    bool fits = slot && (slot->size & (MSG_DAMAGED | MSG_UNSEEN)) == MSG_DAMAGED &&
                (slot->size & MSG_LEN_MASK) == message->headers.len + message->payload.len &&
                slot->time_ns == message->time_ns &&
                slice_equal(stream_slot_subject(stream, slot), message->subject);
    return fits ? slot : NULL;
}

/* In the form that the slot expects. */
static void add_for_slot(const MovedMember *member, const MsgSlot *slot, MovedWriter *writer) {
    Record record = member->record;
    Buf payload = {0};
    if (slot->size & MSG_IS_COPY) {
        source_entry_write(&payload, &(SourceEntry){.seq = member->seq, .time_ns = record.time_ns});
        buf_append(&payload, record.payload);
        record.type = RECORD_COPY;
        record.payload = buf_slice(&payload);
    }
    moved_writer_add_new(writer, member->seq, &record);
    buf_done(&payload);
}

void repair_on_reply(StreamRepair *repair, uint64_t from, const Record *reply) {
    Stream *stream = repair->stream;
    MovedWriter writer = {0};
    MovedScan scan;
    MovedMember member;
    moved_scan(&scan, reply, 0);
    while (moved_next(&scan, false, &member)) {
        const MsgSlot *slot = slot_for(stream, member.seq, &member.record);
        if (slot && stream_snapshot_is_message(stream, &member.record))
            add_for_slot(&member, slot, &writer);
    }
    const Record note = moved_writer_record(&writer);
    repair->is_writing = writer.count > 0;
    if (repair->is_writing)
        journal_note(stream->js->journal, &stream->group, &note,
                     &(ProposalContext){.kind = PROPOSED_REPAIR}, true);
    else if (!repair_is_lacking(repair, from))
        vec_push(&repair->lacking, from);
    moved_writer_done(&writer);
}

static void replace(Stream *stream, const MovedMember *member, MsgSlot slot) {
    const Record *message = &member->record;
    uint64_t bytes = stream_live_bytes(message->subject.len, slot.place, slot.size);
    if (slot.place & MSG_REF)
        stream_blob_dropped(stream, member->seq);
    msg_index_move(stream->index, member->seq, member->place, bytes, member->bytes);
    stream_note_drop(stream, slot.place & ~MSG_REF, bytes);
    log_add_live(journal_log(stream->js->journal), member->place, member->bytes);
    if (slot.size & MSG_HAS_TTL && message->headers.len) { /* a snapshot may not have known when */
        PubHeaders ask;
        pub_headers_parse(message->headers, &ask);
        ttl_queue_push(&stream->parts->expiry.ttls,
                       stream_ttl_flags(&ask, slot.time_ns, &(uint32_t){0}), member->seq);
    }
    stream_note_payload(stream, member->seq, message->payload);
    stream_mark_whole(stream, member->seq);
}

void stream_repair_apply(Stream *stream, const Record *note, LogPosition place) {
    StreamRepair *repair = repair_of(stream);
    MovedScan scan;
    MovedMember member;
    size_t count = 0;
    repair->is_writing = false;
    if (!place)
        return;
    moved_scan(&scan, note, place);
    while (moved_next(&scan, false, &member) && stream_unwrap(&member.record, &(uint64_t){0})) {
        const MsgSlot *slot = slot_for(stream, member.seq, &member.record);
        if (!slot || member.bytes != stream_record_bytes(member.record.subject.len, slot->size))
            continue;
        replace(stream, &member, *slot);
        count++;
    }
    repair->has_news |= count > 0;
    LOG_INFO("damaged messages repaired from another replica",
             "account=%.*s stream=%.*s messages=%zu left=%llu",
             SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)), count,
             (unsigned long long)stream->state.damaged);
    repair->tries = 0;
    repair_run_in(repair, 0);
    stream_wake_for_repair(stream);
}

bool stream_repair_take_news(Stream *stream) {
    StreamRepair *repair = repair_of(stream);
    bool has_news = repair->has_news;
    repair->has_news = false;
    return has_news;
}
