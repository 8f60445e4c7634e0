#include "stream/write/stream_state_info.h"

#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "stream/consumer/consumer_set.h"
#include "stream/message/stream_index.h"

enum { LOST_LISTED_MAX = 1000, DELETED_LISTED_MAX = 1 << 20, DELETED_AT_A_TIME = 512 };

/* The state has it once the stream has started, which a follower does not. */
static int64_t first_time(Stream *stream) {
    const StreamState *state = &stream->state;
    const MsgSlot *slot = stream->is_started || !state->messages || stream_index_is_lost(stream) ||
                                  (state->first_time_ns != TIME_ZERO &&
                                   !stream_index_has_message(stream, state->first_seq))
                              ? NULL
                              : msg_index_get(stream->index, state->first_seq);
    return slot ? slot->time_ns : state->first_time_ns;
}

static void write_deleted(Buf *out, Stream *stream) {
    const StreamState *state = &stream->state;
    const uint64_t count = stream_deleted_count(stream);
    size_t left = count < DELETED_LISTED_MAX ? count : DELETED_LISTED_MAX;
    uint64_t seqs[DELETED_AT_A_TIME], from = state->first_seq;

    if (left == 0)
        return;
    buf_append_lit(out, ",\"deleted\":[");
    for (size_t len = 1; left > 0 && len > 0 && from <= state->last_seq;) {
        len = msg_index_missing(stream->index, from, state->last_seq, seqs,
                                left < DELETED_AT_A_TIME ? left : DELETED_AT_A_TIME);
        for (size_t i = 0; i < len; i++, left--) {
            const Jump *jump = jumps_over(&stream->jumps, seqs[i]);
            from = (jump ? jump->to : seqs[i]) + 1;
            if (jump)
                break;
            if (out->ptr[out->len - 1] != '[')
                buf_append_char(out, ',');
            buf_append_u64(out, seqs[i]);
        }
    }
    buf_append_char(out, ']');
}

/* Which messages the disk no longer gives; how long they were is not known any more. While gets
 * wait for a repair, none is lost yet. */
static void write_lost(Buf *out, Stream *stream) {
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;
    unsigned listed = 0;

    if (!stream->state.damaged || stream->is_repairing || stream_index_is_lost(stream))
        return;
    buf_append_lit(out, ",\"lost\":{\"msgs\":[");
    msg_scan_up(&scan, stream->index, 0);
    while (listed < LOST_LISTED_MAX && (slot = msg_scan_next_up(&scan, &seq))) {
        if (!(slot->size & MSG_DAMAGED))
            continue;
        if (listed++)
            buf_append_char(out, ',');
        buf_append_u64(out, seq);
    }
    buf_append_lit(out, "],\"bytes\":0}");
}

void stream_state_write(Buf *out, Stream *stream, const StateInfoOptions *options) {
    const StreamState *state = &stream->state;
    buf_printf(out, "{\"messages\":%llu,\"bytes\":%llu,\"first_seq\":%llu",
               (unsigned long long)state->messages, (unsigned long long)state->bytes,
               (unsigned long long)state->first_seq);
    json_add_time(out, "first_ts", first_time(stream));
    json_add_u64(out, "last_seq", state->last_seq);
    json_add_time(out, "last_ts", state->last_time_ns);
    if (state->num_subjects)
        json_add_u64(out, "num_subjects", state->num_subjects);
    if (options && options->subjects.len) {
        buf_append_lit(out, ",\"subjects\":{");
        buf_append(out, options->subjects);
        buf_append_char(out, '}');
    }
    if (stream_deleted_count(stream))
        json_add_u64(out, "num_deleted", stream_deleted_count(stream));
    if (options && options->deleted_details)
        write_deleted(out, stream);
    write_lost(out, stream);
    json_add_u64(out, "consumer_count", consumer_set_visible_count(stream->serving));
    buf_append_char(out, '}');
}
