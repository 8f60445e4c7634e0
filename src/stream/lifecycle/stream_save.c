/* The stream's part of a checkpoint (docs/internals/format.md). All numbers packed (packed.h):
 *   config, counts, messages and duplicates (stream_state.c) | consumers (len, bytes) | sections:
 *   count, then tag and bytes of each
 */
#include "stream/lifecycle/stream_save.h"

#include "stream/blob/stream_blob.h"
#include "stream/blob/stream_blob_save.h"
#include "stream/index/packed.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/message/retained.h"
#include "stream/source/source.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/clock_step.h"
#include "stream/write/counter/counters.h"
#include "stream/write/lease_ops.h"
#include "stream/write/object/slot_receipts.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/republish.h"
#include "stream/write/schedule/schedules.h"
#include "stream/write/stream_group.h"
#include "stream/write/stream_job.h"
#include "stream/write/stream_jump.h"

/* What a feature keeps beside the messages. A tag is never used again for something else; a section
 * that is not there leaves the feature as a new stream has it. */
typedef struct Section {
    uint32_t tag;
    void (*save)(Stream *stream, Buf *out); /* nothing appended: the section is left out */
    Status (*load)(Stream *stream, Slice bytes);
} Section;

static void save_snapshot(Stream *stream, Buf *out) {
    if (!stream->group.snapshot_index)
        return;
    packed_write_u64(out, stream->group.snapshot_index);
    packed_write_u64(out, stream->group.snapshot_term);
}

static Status load_snapshot(Stream *stream, Slice bytes) {
    bool is_whole = packed_read_u64(&bytes, &stream->group.snapshot_index) &&
                    (!bytes.len || packed_read_u64(&bytes, &stream->group.snapshot_term));
    return is_whole ? OK : ERR_CORRUPT;
}

enum { SOURCES_SECTION = 2, BLOBS_SECTION = 40 };
static const Section sections[] = {
    {3, counters_save, counters_load},
    {SOURCES_SECTION, sources_save, sources_load},
    {20, retained_save, retained_load},
    {21, stream_dues_save, stream_dues_load},
    {22, leases_save, leases_load},
    {23, clock_step_save, clock_step_load},
    {32, clock_step_save_shifts, clock_step_load_shifts},
    {24, republish_save, republish_load},
    {25, stream_jump_save, stream_jump_load},
    {26, stream_keeping_save, stream_keeping_load},
    {27, stream_trim_save, stream_trim_load},
    {30, stream_txn_save, stream_txn_load},
    {31, txn_state_save, txn_state_load},
    {28, write_receipts_save, write_receipts_load},
    {29, write_receipts_save_replies, write_receipts_load_replies},
    {33, slot_receipts_save, slot_receipts_load},
    {4, schedules_save, schedules_load},
    {5, schedules_save_recurring, schedules_load_recurring},
    /* These sections belong to this store alone, so a snapshot leaves them out. */
    {BLOBS_SECTION, stream_blobs_save, stream_blobs_load},
    {41, save_snapshot, load_snapshot},
    {42, stream_fingerprints_save, stream_fingerprints_load},
};
enum { SECTION_COUNT = sizeof sections / sizeof sections[0], LOCAL_SECTIONS = 3 };

static void save_sections(Stream *stream, size_t end, Buf *out) {
    Buf all = {0}, bytes = {0};
    uint64_t count = 0;
    for (size_t i = 0; i < end; i++) {
        buf_clear(&bytes);
        if (sections[i].save)
            sections[i].save(stream, &bytes);
        if (!bytes.len)
            continue;
        count++;
        packed_write_u64(&all, sections[i].tag);
        packed_write_slice(&all, buf_slice(&bytes));
    }
    packed_write_u64(out, count);
    buf_append(out, buf_slice(&all));
    buf_done(&bytes);
    buf_done(&all);
}

static Status load_sections(Stream *stream, Slice *from) {
    uint64_t count, tag;
    Slice bytes;
    if (!packed_read_u64(from, &count))
        return ERR_CORRUPT;
    while (count--) {
        if (!packed_read_u64(from, &tag) || !packed_read_slice(from, &bytes))
            return ERR_CORRUPT;
        Status status = ERR_VERSION;
        for (size_t i = 0; i < SECTION_COUNT; i++)
            if (sections[i].load && sections[i].tag == tag)
                status = sections[i].load(stream, bytes);
        if (status)
            return status;
    }
    return OK;
}

static void save_tail(Stream *stream, Buf *out) {
    save_sections(stream, SECTION_COUNT, out);
    stream_age_drops(stream);
}

static void save_head(Stream *stream, const MessagesForm *form, Buf *out) {
    Buf consumers = {0};
    stream_state_save(stream, form, out);
    consumer_set_save(stream->consumers, &consumers);
    packed_write_slice(out, buf_slice(&consumers));
    buf_done(&consumers);
}

void stream_save(JournalGroup *group, Buf *out) {
    Stream *stream = (Stream *)group;
    MessagesForm form = stream_form_now(stream);
    save_head(stream, &form, out);
    save_tail(stream, out);
}

void stream_give(JournalGroup *group, Buf *out) {
    Stream *stream = (Stream *)group;
    (void)stream_repair_keep_dues(stream);
    save_head(stream, NULL, out);
    save_sections(stream, SECTION_COUNT - LOCAL_SECTIONS, out);
}

static void save_begin(Stream *stream, const MessagesForm *form, Buf *out, Buf *out_tail) {
    stream_state_save(stream, form, out);
    save_tail(stream, out_tail);
    consumer_set_save_begin(stream->consumers, out);
}

static void save_end(Stream *stream, Buf *out, const Buf *tail) {
    consumer_set_save_end(stream->consumers, out);
    buf_append(out, buf_slice(tail));
}

bool stream_freeze(JournalGroup *group, GroupFreeze *freeze) {
    static const StateSaver saver = {save_begin, save_end};
    return stream_build_begin((Stream *)group, freeze, &saver);
}

static Status load(Stream *stream, Slice state, bool is_of_snapshot) {
    StateHead head = {.is_of_snapshot = is_of_snapshot};
    Slice consumers;

    Status status = stream_state_load_head(stream, &state, &head);
    if (status)
        return status;
    sources_release_config(stream, stream_take_config(stream, head.config));
    status = stream_state_load_messages(stream, &head, &state);
    if (status == OK && !packed_read_slice(&state, &consumers))
        status = ERR_CORRUPT;
    if (status)
        return status;
    retained_forget(stream); /* unless its section says it */
    stream->group.needs_log = stream->unseen > 0;
    stream->group.last_place = stream_last_place(stream);
    status = consumer_set_load(stream->consumers, consumers);
    return status || head.version == 1 ? status : load_sections(stream, &state);
}

Status stream_load(JournalGroup *group, Slice state) {
    return load((Stream *)group, state, false);
}

Status stream_load_given(Stream *stream, Slice state) {
    return load(stream, state, true);
}

bool stream_saved_positions(Slice state, StatePositions *positions) {
    uint64_t count, tag;
    Slice consumers, bytes;
    if (!stream_state_positions(&state, positions) || !packed_read_slice(&state, &consumers) ||
        !packed_read_u64(&state, &count))
        return false;
    for (; count; count--) {
        if (!packed_read_u64(&state, &tag) || !packed_read_slice(&state, &bytes))
            return false;
        if (tag == BLOBS_SECTION)
            return stream_blobs_positions(bytes, positions->each, positions->cookie);
    }
    return true;
}
