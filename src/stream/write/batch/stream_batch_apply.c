/* A whole batch, when its entry is applied: every member is decided as if those before it were
 * stored, then all are stored, or none. */
#include "bus/trace.h"
#include "store/format/delete_flag.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/puback.h"

bool batch_next_member(const Record *batch, LogPosition place, size_t *at, Record *out_member,
                       LogPosition *out_place) {
    size_t used;
    if (*at >= batch->payload.len ||
        record_parse_trusted(slice_from_at(batch->payload, *at), out_member, &used))
        return false;
    *out_place =
        place ? place + RECORD_HEADER_BYTES + batch->subject.len + batch->headers.len + *at : 0;
    *at += used;
    return true;
}

size_t batch_count_members(const Record *batch) {
    Record member;
    LogPosition place;
    size_t count = 0;
    for (size_t at = 0; batch_next_member(batch, 0, &at, &member, &place);)
        count++;
    return count;
}

/* What an earlier message of the batch would have changed. */
void batch_view_note(const Stream *stream, BatchView *view, const Record *member,
                     const PubHeaders *ask, bool is_unwanted) {
    uint64_t bytes = member->headers.len + member->payload.len;
    uint32_t size = (uint32_t)bytes | (member->headers.len ? MSG_HAS_HEADERS : 0);
    batch_view_add(view, member->subject, ask ? ask->msg_id : (Slice){0}, bytes,
                   is_unwanted ? 0 : stream_accounted_bytes(stream, member->subject.len, size));
}

static const PubHeaders *parse(const Record *member, PubHeaders *headers) {
    if (!member->headers.len)
        return NULL;
    pub_headers_parse(member->headers, headers);
    return headers;
}

void stream_decide_batch(Stream *stream, const Record *batch, Arena *texts,
                         BatchVerdict *out_verdict) {
    BatchView view;
    Record member;
    LogPosition place;
    PubVerdict *verdict = &out_verdict->verdict;

    *out_verdict = (BatchVerdict){0};
    batch_view_init(&view, batch_count_members(batch));
    for (size_t at = 0;
         !api_failed(verdict->error) && batch_next_member(batch, 0, &at, &member, &place);) {
        const PubHeaders *ask = parse(&member, &out_verdict->ask);
        out_verdict->subject = member.subject;
        member.flags |= batch->flags & RECORD_DELETES;
        stream_decide(&(PubCase){stream, &member, ask, &view, texts}, verdict);
        batch_view_note(stream, &view, &member, ask, verdict->is_unwanted);
    }
    out_verdict->count = view.count;
    batch_view_done(&view);
}

void stream_tell_batch_trace(Stream *stream, Trace *trace, const BatchVerdict *verdict) {
    if (__builtin_expect(!trace, 1))
        return;
    if (api_failed(verdict->verdict.error))
        stream_trace_batch_refused(stream, trace, &verdict->ask, &verdict->verdict);
    else
        stream_trace_stored(stream, trace, verdict->subject, verdict->verdict.is_unwanted);
    trace_release(trace);
}

/* Whether a member only takes a sequence was settled before the first was stored; it does not
 * depend on them. */
void stream_store_member(Stream *stream, const Record *member, LogPosition place, Shared *owner,
                         bool is_live) {
    static const ProposalContext quiet = {.kind = PROPOSED_BATCH};
    const Entry entry = {.record = member, .place = place, .owner = owner};
    PubHeaders headers;
    StoreMsg msg =
        stream_msg_of(&entry, parse(member, &headers), stream_passes_by(stream, member->subject));
    stream_store_and_notify(stream, &msg, is_live ? &quiet : NULL);
}

void stream_apply_batch(Stream *stream, const Entry *entry) {
    const Record *record = entry->record;
    const ProposalContext *context = entry->context;
    BatchVerdict verdict;
    Record member = {0};
    LogPosition member_place;

    if (context)
        stream_note_completed(stream, record);
    stream_decide_batch(stream, record, context ? stream->group.home->turn : NULL, &verdict);
    bool is_stored = !api_failed(verdict.verdict.error) && verdict.count;
    const bool is_stale = is_stored && stream->config->allow_msg_counter &&
                          !counters_fit_batch(stream, record, context != NULL);
    is_stored = stream_outcome_settle(stream, record, is_stored && !is_stale);
    if (is_stale && !is_stored) {
        if (context)
            counters_again_batch(stream, record, context);
    } else {
        if (context)
            stream_tell_batch_trace(stream, context->pointer, &verdict);
        for (size_t at = 0;
             is_stored && batch_next_member(record, entry->place, &at, &member, &member_place);)
            stream_store_member(stream, &member, member_place, entry->owner, context != NULL);
        if (context && is_stored)
            puback_batch(stream, context->data, stream->state.last_seq, verdict.ask.batch_id,
                         verdict.count, false);
        else if (context)
            puback_refuse(stream, context->data, verdict.verdict.error);
    }
    if (context)
        counters_completed_batch(stream, record);
}
