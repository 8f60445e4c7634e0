#include "redis/writes.h"

#include "base/bytes.h"
#include "redis/key_message.h"
#include "stream/call/change_log.h"
#include "stream/index/packed.h"
#include "stream/index/subject_chain.h"
#include "stream/message/messages.h"
#include "stream/write/usage.h"

void writes_clear(Writes *writes) {
    writes_keep_unit(writes);
    for (size_t i = 0; i < writes->all.len; i++)
        mem_free(writes->all.at[i]->draft);
    if (writes->arena)
        arena_reset(writes->arena);
    map_done(&writes->by_subject);
    vec_done(&writes->all);
    vec_done(&writes->of_unit);
    vec_done(&writes->flushes);
    *writes = (Writes){.arena = writes->arena};
}

void writes_done(Writes *writes) {
    writes_clear(writes);
    arena_free(writes->arena);
    writes->arena = NULL;
}

static Draft *new_draft(const Stream *stream, const Record *message, DraftKind kind) {
    Draft *draft = mem_alloc(sizeof *draft + message->headers.len + message->payload.len);
    char *to = draft->text;

    draft->headers = bytes_keep(&to, message->headers);
    draft->payload = bytes_keep(&to, message->payload);
    draft->bytes = kind == DRAFT_REMOVAL ? 0 : usage_of_record(stream, message);
    draft->kind = kind;
    return draft;
}

static Written *add_written(Writes *writes, Slice subject, Written *before) {
    if (!writes->arena)
        writes->arena = arena_new_small();
    Written *written = arena_alloc(writes->arena, sizeof *written);
    *written = (Written){.subject = before ? before->subject : arena_copy(writes->arena, subject),
                         .before = before};
    if (before)
        before->after = written;
    map_put(&writes->by_subject, written->subject, written);
    vec_push(&writes->all, written);
    return written;
}

static void count_draft(Writes *writes, const Draft *draft, int sign) {
    writes->bytes += (uint64_t)sign * draft->bytes;
    writes->removals += draft->kind == DRAFT_REMOVAL ? (size_t)sign : 0;
}

void writes_put(Writes *writes, const Stream *stream, const Record *message, DraftKind kind) {
    Draft *draft = new_draft(stream, message, kind);
    Written *written = writes_find(writes, message->subject);

    writes->puts++;
    draft->version = writes_last_version(writes);
    if (!written || (kind < DRAFT_ONLY && bucket_keeps_each_write(stream)))
        written = add_written(writes, message->subject, written);
    else
        count_draft(writes, written->draft, -1);
    if (written->is_of_unit) {
        writes->unit_bytes -= written->draft->bytes;
        mem_free(written->draft);
    } else {
        written->earlier = written->draft;
        written->is_of_unit = true;
        vec_push(&writes->of_unit, written);
    }
    written->draft = draft;
    count_draft(writes, draft, 1);
    writes->unit_bytes += draft->bytes;
}

void writes_note_flush(Writes *writes, const ApiCall *call, uint64_t keys) {
    if (writes->flushes.len == writes->kept_flushes)
        vec_push(&writes->flushes, ((Flush){call, 0}));
    writes->flushes.at[writes->kept_flushes].keys += keys;
}

void writes_keep_unit(Writes *writes) {
    writes->kept_flushes = writes->flushes.len;
    while (writes->of_unit.len) {
        Written *written = vec_pop(&writes->of_unit);
        mem_free(written->earlier);
        written->earlier = NULL;
        written->is_of_unit = false;
    }
    writes->unit_bytes = 0;
}

static void remove_last_written(Writes *writes) {
    const Written *written = vec_pop(&writes->all);

    if (written->before)
        map_put(&writes->by_subject, written->subject, written->before);
    else
        map_remove(&writes->by_subject, written->subject);
    if (writes->counted <= writes->all.len)
        return;
    writes->counted--;
    writes->replaced_bytes -= written->replaced_bytes;
    writes->replaced_messages -= written->replaced_bytes > 0;
}

void writes_drop_unit(Writes *writes) {
    writes->flushes.len = writes->kept_flushes;
    while (writes->of_unit.len) {
        Written *written = vec_pop(&writes->of_unit);
        count_draft(writes, written->draft, -1);
        if (written->earlier)
            count_draft(writes, written->earlier, 1);
        mem_free(written->draft);
        written->draft = written->earlier;
        written->earlier = NULL;
        written->is_of_unit = false;
        if (!written->draft)
            remove_last_written(writes);
    }
    writes->unit_bytes = 0;
}

static Revisions revisions_before(const Written *written, Stream *stream) {
    SubjectState key;

    if (written->before)
        return written->before->left;
    stream_subject_state(stream, written->subject, &key);
    return (Revisions){key.count, key.count ? key.first_seq : 0, written};
}

/* Returns the bytes that the oldest one frees. */
static uint64_t push_out_oldest(Revisions *revisions, const Stream *stream, Slice subject) {
    const Written *oldest = revisions->oldest_written;

    revisions->count--;
    if (!revisions->oldest_seq) {
        revisions->oldest_written = oldest->after;
        return oldest->draft->bytes;
    }
    const MsgSlot *slot = msg_index_get(stream->index, revisions->oldest_seq);
    const uint64_t bytes = stream_accounted_bytes(stream, subject.len, slot->size);
    revisions->oldest_seq = subject_chain_next(stream->index, revisions->oldest_seq, slot);
    return bytes;
}

/* A subject that has all its history loses its oldest message. */
void writes_count_next(Writes *writes, Stream *stream) {
    const int64_t history = stream->config->max_msgs_per_subject;
    Written *written = writes->all.at[writes->counted];
    Revisions revisions = revisions_before(written, stream);

    written->has_messages = revisions.count > 0;
    if (revisions.count && (written->draft->kind >= DRAFT_ONLY ||
                            (history > 0 && revisions.count >= (uint64_t)history)))
        written->replaced_bytes = push_out_oldest(&revisions, stream, written->subject);
    revisions.count++;
    written->left = revisions;
    writes->replaced_bytes += written->replaced_bytes;
    writes->replaced_messages += written->replaced_bytes > 0;
    writes->counted++;
}

bool writes_unit_grows(const Writes *writes) {
    int64_t growth = 0;

    for (size_t i = 0; i < writes->of_unit.len; i++) {
        const Written *written = writes->of_unit.at[i];
        const uint64_t before =
            written->earlier ? written->earlier->bytes : written->replaced_bytes;
        const int64_t change = (int64_t)(written->draft->bytes - before);
        if (change < 0 || written->draft->kind != DRAFT_MARKER ||
            !(written->earlier || written->has_messages))
            growth += change;
    }
    return growth > 0;
}

static bool clears(const Written *written, const Stream *stream) {
    return written->draft->kind == DRAFT_REMOVAL ||
           (written->draft->kind == DRAFT_ONLY && stream->config->max_msgs_per_subject != 1);
}

void writes_append_cleared(const Writes *writes, const Stream *stream, Buf *out) {
    size_t count = 0;

    for (size_t i = 0; i < writes->all.len; i++)
        count += clears(writes->all.at[i], stream);
    packed_write_u64(out, count);
    for (size_t i = 0; count && i < writes->all.len; i++)
        if (clears(writes->all.at[i], stream))
            packed_write_slice(out, writes->all.at[i]->subject);
}

void writes_append_messages(const Writes *writes, const Stream *stream, int64_t time_ns, Buf *out) {
    (void)buf_reserve(out, writes->bytes + writes->all.len * RECORD_HEADER_BYTES);
    for (size_t i = 0; i < writes->all.len; i++) {
        const Written *written = writes->all.at[i];
        if (written->draft->kind == DRAFT_REMOVAL)
            continue;
        record_append(out, &(Record){.type = RECORD_PUBLISH,
                                     .group = stream->group.id,
                                     .time_ns = time_ns,
                                     .subject = written->subject,
                                     .headers = written->draft->headers,
                                     .payload = written->draft->payload});
    }
}

void writes_log_flushes(const Writes *writes, const Stream *stream, int64_t time_ns) {
    for (size_t i = 0; i < writes->flushes.len; i++)
        change_log_purge(&(LoggedChange){account_name(stream->account), stream_name(stream),
                                         time_ns, writes->flushes.at[i].call},
                         LIT(""), writes->flushes.at[i].keys);
}
