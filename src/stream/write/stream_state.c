/* The first part of a stream's state in a checkpoint. All numbers are packed (packed.h):
 *   version | layout (len, bytes; index_layout.h) | config JSON (len, bytes) | created | clock |
 *   first_seq | last_seq | last_time | last msg id (len, bytes) | runs of derived markers (len,
 *   bytes; derived_markers.h) | messages | duplicates (dup_window.h)
 * The messages are in stream_base.c, then stream_messages.c. The lowest version that can hold the
 * state is written: 6 lacks the runs, and 5 also the layout, which only several index files need.
 * Version 4 lacks what was moved, and version 3
 * the part of stream_base.c; earlier ones have only positions (stream_places.c). */
#include "store/format/stream_head.h"
#include "stream/index/packed.h"
#include "stream/message/derived_markers.h"
#include "stream/write/state_positions.h"
#include "stream/write/stream_group.h"
#include "stream/write/stream_parts.h"

MessagesForm stream_form_now(const Stream *stream) {
    const IndexStack *stack = subject_index_stack(&stream->subjects);
    if (!stack)
        return (MessagesForm){0};
    return (MessagesForm){.generation = stack->layout.files.at[stack->len - 1],
                          .from = msg_index_base_end(stream->index),
                          .layout = buf_slice(&stack->layout_bytes)};
}

static void write_version(Buf *out, Slice layout, bool has_runs) {
    packed_write_u64(out, has_runs     ? STREAM_STATE_VERSION
                          : layout.len ? STREAM_STATE_WITHOUT_RUNS
                                       : STREAM_STATE_WITHOUT_LAYOUT);
    if (has_runs || layout.len)
        packed_write_slice(out, layout);
}

static bool read_layout(Slice *from, uint64_t version, Slice *out_layout) {
    *out_layout = (Slice){0};
    return version <= STREAM_STATE_WITHOUT_LAYOUT || packed_read_slice(from, out_layout);
}

static bool read_runs(Slice *from, uint64_t version, Slice *out_runs) {
    *out_runs = (Slice){0};
    return version <= STREAM_STATE_WITHOUT_RUNS || packed_read_slice(from, out_runs);
}

static void write_runs(const Stream *stream, Buf *out) {
    Buf runs = {0};
    marker_runs_save(stream, &runs);
    packed_write_slice(out, buf_slice(&runs));
    buf_done(&runs);
}

void stream_state_add_layout(Buf *state, const IndexStack *stack) {
    Buf head = {0};
    if (!stack->layout_bytes.len)
        return;
    const bool has_runs = state->ptr[0] == STREAM_STATE_VERSION;
    const size_t replaced = has_runs ? 2 : 1; /* the version, and an empty layout */
    ASSERT(has_runs ? state->ptr[1] == 0 : state->ptr[0] == STREAM_STATE_WITHOUT_LAYOUT);
    write_version(&head, buf_slice(&stack->layout_bytes), has_runs);
    (void)buf_reserve(state, head.len); /* in place, as a state may be large */
    memmove(state->ptr + head.len, state->ptr + replaced, state->len - replaced);
    memcpy(state->ptr, head.ptr, head.len);
    state->len += head.len - replaced;
    buf_done(&head);
}

/* A start replays the entries that are in flight now. The clock may be far beyond their time, and
 * they would then look like a step back. */
static int64_t saved_clock_ns(const Stream *stream) {
    return stream->group.in_flight ? stream->applied_ns : clock_step_reached_ns(stream);
}

void stream_state_save(Stream *stream, const MessagesForm *form, Buf *out) {
    StreamParts *parts = stream->parts;
    const bool has_runs = form && marker_runs_end(stream);
    Buf json = {0};

    stream_config_write(&json, stream->config, false);
    write_version(out, form ? form->layout : (Slice){0}, has_runs);
    packed_write_slice(out, buf_slice(&json));
    packed_write_i64(out, stream->created_ns);
    packed_write_i64(out, saved_clock_ns(stream));
    packed_write_u64(out, stream->state.first_seq);
    packed_write_u64(out, stream->state.last_seq);
    packed_write_i64(out, stream->state.last_time_ns);
    packed_write_slice(out, buf_slice(&parts->last_msg_id));
    if (has_runs)
        write_runs(stream, out);
    if (form) {
        stream_save_base(stream, form, out);
        stream_save_messages(stream, form, out);
    } else {
        packed_write_u64(out, stream->state.messages);
    }
    dup_window_save(&parts->duplicates, out);
    buf_done(&json);
}

/* ---- without a stream ---- */

/* Moves *from to the messages. False for the versions without index files. */
static bool skip_head(Slice *from, uint64_t *out_version, Slice *out_layout) {
    uint64_t number;
    int64_t time_ns;
    Slice text;
    return packed_read_u64(from, out_version) && *out_version > 3 &&
           *out_version <= STREAM_STATE_VERSION && read_layout(from, *out_version, out_layout) &&
           packed_read_slice(from, &text) && packed_read_i64(from, &time_ns) &&
           packed_read_i64(from, &time_ns) && packed_read_u64(from, &number) &&
           packed_read_u64(from, &number) && packed_read_i64(from, &time_ns) &&
           packed_read_slice(from, &text) && read_runs(from, *out_version, &text);
}

IndexFileList stream_state_index_files(Slice state) {
    IndexFileList files;
    uint64_t newest;
    Slice layout;
    const bool has_files = skip_head(&state, &(uint64_t){0}, &layout) &&
                           packed_read_u64(&state, &newest) && newest &&
                           index_layout_parse_files(layout, newest, &files);
    return has_files ? files : (IndexFileList){0};
}

bool stream_state_positions(Slice *from, StatePositions *positions) {
    uint64_t version;
    Slice layout;
    DupWindow duplicates = {0};
    bool is_good = skip_head(from, &version, &layout) &&
                   stream_base_positions(from, version >= 5, layout, positions) &&
                   stream_messages_positions(from, positions) &&
                   dup_window_load(&duplicates, from) == OK;
    dup_window_done(&duplicates);
    return is_good;
}

/* ---- load ---- */

Status stream_state_load_head(Stream *stream, Slice *from, StateHead *out_head) {
    Slice json, runs;
    if (!packed_read_u64(from, &out_head->version))
        return ERR_CORRUPT;
    if (out_head->version == 0 || out_head->version > STREAM_STATE_VERSION)
        return ERR_VERSION;
    if (!read_layout(from, out_head->version, &out_head->layout) ||
        !packed_read_slice(from, &json) || !packed_read_i64(from, &stream->created_ns) ||
        !packed_read_i64(from, &stream->clock_ns) ||
        !packed_read_u64(from, &stream->state.first_seq) ||
        !packed_read_u64(from, &stream->state.last_seq) ||
        !packed_read_i64(from, &stream->state.last_time_ns) ||
        !packed_read_slice(from, &out_head->last_msg_id) ||
        !read_runs(from, out_head->version, &runs) ||
        (runs.len && !marker_runs_load(stream, runs)) ||
        stream_config_parse_stored(json, &out_head->config))
        return ERR_CORRUPT;
    stream->applied_ns = stream->clock_ns;
    return OK;
}

static Status load_messages(Stream *stream, const StateHead *head, Slice *from) {
    const uint64_t version = head->version;
    if (version < 3)
        return stream_load_places(stream, from);
    return version == 3 ? stream_load_messages(stream, from)
                        : stream_load_base(stream, version >= 5, head->layout, from);
}

/* Whether the messages that a snapshot has left are those of the state. */
static Status check_messages(const Stream *stream, Slice *from) {
    const StreamState *state = &stream->state;
    uint64_t count;
    bool fits = packed_read_u64(from, &count) && count == state->messages &&
                (!count || msg_index_next(stream->index, 0) == state->first_seq) &&
                msg_index_prev(stream->index, UINT64_MAX) <= state->last_seq;
    return fits ? OK : ERR_CORRUPT;
}

Status stream_state_load_messages(Stream *stream, const StateHead *head, Slice *from) {
    StreamParts *parts = stream->parts;
    Status status =
        head->is_of_snapshot ? check_messages(stream, from) : load_messages(stream, head, from);
    if (status == OK)
        status = dup_window_load(&parts->duplicates, from);
    if (status)
        return status;
    buf_clear(&parts->last_msg_id);
    buf_append(&parts->last_msg_id, head->last_msg_id);
    return OK;
}
