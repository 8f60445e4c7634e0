/* The log under a script (world_stream.h). Without one every call goes to the real log. */
#include <string.h>

#include "base/mem.h"
#include "journal/store_space.h"
#include "rig/world_stream.h"
#include "rig/wrap.h"
#include "store/log/log_lookup.h"
#include "store/log/log_traces.h"

enum { ENTRY_OFFSET = 64 };

/* NULL: what a damaged checkpoint says. */
static ScriptEntry *entry_at(LogPosition place) {
    uint64_t segment = log_position_segment(place);
    return segment && segment <= script.entry_count ? &script.entries[segment - 1] : NULL;
}

/* ---- entries ---- */

/* The real cleaner and checkpointer do not learn of the stream. */
WRAP(void, journal_add_group, Journal *journal, JournalGroup *group) {
    if (!script.worker)
        __real_journal_add_group(journal, group);
}

WRAP(void, journal_remove_group, Journal *journal, JournalGroup *group) {
    if (script.worker)
        group->in_flight = group->held;
    __real_journal_remove_group(journal, group);
}

static void append(JournalGroup *group, const Record *draft, const ProposalContext *context) {
    if ((script.entry_count & (script.entry_count - 1)) == 0)
        script.entries =
            mem_realloc(script.entries, (2 * script.entry_count + 1) * sizeof *script.entries);
    ScriptEntry *entry = &script.entries[script.entry_count++];
    *entry = (ScriptEntry){.record = *draft, .context = *context};
    Record *record = &entry->record;
    record->group = group->id;
    record->index = ++group->index_last;
    group->in_flight++;
    size_t used;
    entry->bytes = shared_new(record_bytes(record));
    record_write(record, shared_bytes(entry->bytes));
    ASSERT(record_parse_trusted(slice_from(shared_bytes(entry->bytes), record_bytes(record)),
                                record, &used) == OK);
    entry->place = group->is_memory ? 0 : log_position_of(script.entry_count, ENTRY_OFFSET);
    entry->context.data.ptr = slice_to_text(context->data);
}

WRAP(void, journal_append, Journal *journal, JournalGroup *group, const Record *draft,
     const ProposalContext *context, bool is_small) {
    if (script.worker && !group->pause)
        append(group, draft, context);
    else
        __real_journal_append(journal, group, draft, context, is_small);
}

WRAP(void, journal_note, Journal *journal, JournalGroup *group, const Record *draft,
     const ProposalContext *context, bool is_small) {
    if (script.worker && !group->pause)
        append(group, draft, context);
    else
        __real_journal_note(journal, group, draft, context, is_small);
}

WRAP(void, journal_apply_again, Journal *journal, JournalGroup *group) {
    if (script.worker)
        script.is_again = true;
    else
        __real_journal_apply_again(journal, group);
}

WRAP(void, journal_confirm, Journal *journal, JournalGroup *group, JournalRead *read) {
    if (script.worker)
        script.read = read;
    else
        __real_journal_confirm(journal, group, read);
}

WRAP(Status, journal_health, const Journal *journal) {
    return script.worker ? script.health : __real_journal_health(journal);
}

WRAP(bool, journal_delays_messages, const Journal *journal, const JournalGroup *group,
     uint64_t in_flight_bytes) {
    return !script.worker && __real_journal_delays_messages(journal, group, in_flight_bytes);
}

void world_apply_one(Stream *stream) {
    ScriptEntry entry = script.entries[script.applied_count++]; /* a copy: more may be appended */
    if (script.before_apply)
        script.before_apply(&entry);
    stream->group.in_flight--;
    do {
        script.is_again = false;
        stream->group.index_applied = entry.record.index;
        stream_group_ops.apply(&stream->group, &entry.record, entry.place, entry.bytes,
                               &entry.context);
        if (script.is_again && script.between_steps)
            script.between_steps(stream);
    } while (script.is_again);
}

void world_flush(Stream *stream) {
    while (script.applied_count < script.entry_count)
        world_apply_one(stream);
    if (script.is_caught_up)
        arena_reset(script.worker->turn);
}

void world_refuse(Stream *stream, Status why) {
    while (script.applied_count < script.entry_count) {
        ScriptEntry entry = script.entries[script.applied_count++];
        stream->group.in_flight--;
        stream_group_ops.refused(&stream->group, &entry.record, &entry.context, why);
    }
}

static void put_at(ScriptEntry *at, ScriptEntry entry) {
    entry.place = at->place;
    entry.record.index = at->record.index;
    *at = entry;
}

void world_overtake(void) {
    ScriptEntry newest = script.entries[script.entry_count - 1];
    for (size_t i = script.entry_count - 1; i > script.applied_count; i--)
        put_at(&script.entries[i], script.entries[i - 1]);
    put_at(&script.entries[script.applied_count], newest);
}

void world_forget(size_t kept) {
    for (size_t i = kept; i < script.entry_count; i++) {
        shared_unref(script.entries[i].bytes);
        mem_free((void *)(uintptr_t)script.entries[i].context.data.ptr);
    }
    script.entry_count = script.applied_count = kept;
}

/* ---- index files ---- */

WRAP(uint64_t, journal_inline_max, const Journal *journal) {
    return script.worker ? script.inline_max : __real_journal_inline_max(journal);
}

/* ---- space ---- */

static void count(LogPosition place, int64_t live, int64_t dead) {
    ScriptEntry *entry = entry_at(place);
    if (!entry)
        return;
    entry->live += live;
    entry->dead += dead;
    ASSERT(entry->live >= 0 && entry->dead >= 0);
}

#define COUNTED(name, live, dead)                                                                  \
    WRAP(void, name, Log *log, LogPosition place, uint64_t bytes) {                                \
        if (script.worker)                                                                         \
            count(place, (live) * (int64_t)bytes, (dead) * (int64_t)bytes);                        \
        else                                                                                       \
            __real_##name(log, place, bytes);                                                      \
    }
COUNTED(log_add_live, 1, 0)
COUNTED(log_drop_live, -1, 0)
COUNTED(log_add_dead, 0, 1)
COUNTED(log_revive, 0, -1)
COUNTED(log_drop_dead, -1, -1)

/* The real cleaner would make checkpoints behind the script's back. */
WRAP(void, log_erase, Log *log, LogPosition place, LogTrace what) {
    if (!script.worker)
        __real_log_erase(log, place, what);
}

WRAP(void, log_note_copy, Log *log, LogPosition place, LogTrace what) {
    if (!script.worker)
        __real_log_note_copy(log, place, what);
}

WRAP(void, log_note_late_copy, Log *log, LogPosition from, LogPosition to) {
    if (!script.worker)
        __real_log_note_late_copy(log, from, to);
}

WRAP(uint64_t, journal_move_pause_ns, Journal *journal, GroupMove *move) {
    return script.worker ? 0 : __real_journal_move_pause_ns(journal, move);
}

/* ---- reading ---- */

static Status peek(LogPosition place, size_t bytes, Record *out_record, Shared **out_owner) {
    ScriptEntry *entry = entry_at(place);
    if (script.read_status)
        return script.read_status;
    if (script.is_cold && script.fetched != place)
        return ERR_AGAIN;
    if (!entry || entry->is_gone)
        return ERR_CORRUPT;
    if (entry->is_unreadable)
        return ERR_IO;
    size_t used, at = log_position_offset(place) - ENTRY_OFFSET, len = shared_len(entry->bytes);
    if (at >= len ||
        record_parse(slice_from(shared_bytes(entry->bytes) + at, len - at), out_record, &used))
        return ERR_CORRUPT;
    if (bytes && bytes != record_bytes(out_record))
        return ERR_CORRUPT;
    *out_owner = shared_ref(entry->bytes);
    return OK;
}

WRAP(Status, log_reader_peek, LogReader *reader, LogPosition place, size_t bytes,
     Record *out_record, Shared **out_owner) {
    return script.worker ? peek(place, bytes, out_record, out_owner)
                         : __real_log_reader_peek(reader, place, bytes, out_record, out_owner);
}

WRAP(Status, log_reader_read, LogReader *reader, LogPosition place, size_t bytes,
     Record *out_record, Shared **out_owner) {
    script.fetched = place;
    return script.worker ? peek(place, bytes, out_record, out_owner)
                         : __real_log_reader_read(reader, place, bytes, out_record, out_owner);
}

WRAP(Status, log_reader_look, LogReader *reader, LogPosition place, Record *out_record,
     Shared **out_owner) {
    return script.worker ? peek(place, RECORD_HEADER_BYTES, out_record, out_owner)
                         : __real_log_reader_look(reader, place, out_record, out_owner);
}

WRAP(void, log_reader_fetch, LogReader *reader, LogPosition place, size_t bytes,
     void (*done)(void *cookie, Status status), void *cookie) {
    script.fetched = place;
    script.fetch_done = done;
    script.fetch_cookie = cookie;
    if (!script.worker)
        __real_log_reader_fetch(reader, place, bytes, done, cookie);
}

/* A test's own index files have low generations, and the original of a copy still uses them. */
WRAP(LogLookup *, journal_begin_rebuild, Journal *journal, JournalGroup *group) {
    if (!script.worker)
        return __real_journal_begin_rebuild(journal, group);
    group->is_rebuilding = true;
    group->rebuilt_from = group->rebuilt_end = UINT32_MAX;
    return NULL;
}

WRAP(Status, log_lookup_read, LogLookup *lookup, LogPosition place, Record *out_record) {
    Shared *owner = NULL;
    if (!script.worker)
        return __real_log_lookup_read(lookup, place, out_record);
    script.fetched = place;
    const Status status = peek(place, 0, out_record, &owner);
    shared_unref(owner);
    return status;
}
