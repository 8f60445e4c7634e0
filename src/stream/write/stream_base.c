/* The part of a stream's messages that is in index files, as a checkpoint has it. All packed:
 *   generation of the newest index file; 0: there is none, and nothing follows
 *   removed since: count, distances
 *   changed since: count, and for each its distance and size with flags
 *   moved since (from version 5 on): count, and for each its distance and that of its place to the
 *     previous one, signed
 *   in heap: count, and for each its distance, time, subject, headers, payload (len, bytes each)
 *   of all messages, those outside the index file too: count, bytes, subjects, damaged, with a time
 *     to live
 *
 * An index file that is damaged still says where its messages lie: then their records are read. */

#include <stdckdint.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "journal/offline.h"
#include "stream/index/msg_base.h"
#include "stream/index/packed.h"
#include "stream/write/expiry/marker_store.h"
#include "stream/write/loss/index_rebuild.h"
#include "stream/write/state_positions.h"
#include "stream/write/stream_parts.h"

/* ---- save ---- */

/* Sequences that rise, and what stands beside each. */
typedef struct Series {
    Buf bytes;
    uint64_t count, last;
} Series;

static Buf *series_add(Series *series, uint64_t seq) {
    packed_write_u64(&series->bytes, seq - series->last);
    series->last = seq;
    series->count++;
    return &series->bytes;
}

static void series_write(Series *series, Buf *out) {
    packed_write_u64(out, series->count);
    buf_append(out, buf_slice(&series->bytes));
    buf_done(&series->bytes);
}

static void save_removed(const MsgBase *base, Series *out) {
    IndexPatch removals = {0};
    msg_base_list_removals(base, &removals);
    index_patch_sort(&removals);
    for (size_t n = 0; n < removals.pages.len; n++) {
        const IndexPagePatch *now = &removals.pages.at[n];
        uint64_t before[MSG_PAGE_WORDS];
        size_t page;
        const bool is_there = index_stack_find_page(base->stack, now->number, &page);
        ASSERT(is_there);
        index_stack_live(base->stack, page, before);
        for (unsigned i = 0; i < MSG_PAGE_SLOTS; i++)
            if (index_file_bit(before, i) && !index_file_bit(now->live, i))
                (void)series_add(out, now->number * MSG_PAGE_SLOTS + i);
    }
    index_patch_done(&removals);
}

static void save_heap(Series *out, uint64_t seq, const MsgSlot *slot) {
    StoredMsg msg;
    heap_msg_get(slot_heap(slot), &msg);
    Buf *to = series_add(out, seq);
    packed_write_i64(to, slot->time_ns);
    packed_write_slice(to, msg.subject);
    packed_write_slice(to, msg.headers);
    packed_write_slice(to, msg.payload);
}

static void save_edits(const MsgBase *base, Series *out_changed, Series *out_heap) {
    uint64_t seq;
    void *value;
    size_t len = 0;
    uint64_t *seqs = mem_alloc((base->edits.len + 1) * sizeof *seqs);
    for (size_t at = 0; map64_next(&base->edits, &at, &seq, &value);)
        seqs[len++] = seq;
    sort_array(seqs, len, compare_u64);
    for (size_t i = 0; i < len; i++) {
        const MsgSlot *slot = map64_get(&base->edits, seqs[i]);
        packed_write_u64(series_add(out_changed, seqs[i]), slot->size);
        if (slot_has_heap(slot))
            save_heap(out_heap, seqs[i], slot);
    }
    mem_free(seqs);
}

static void collect_moved(const MsgBase *base, const Map64 *map, IndexMove *to, size_t *len) {
    uint64_t seq;
    void *value;
    for (size_t at = 0; map64_next(map, &at, &seq, &value);) {
        size_t page = msg_base_lower(base, seq / MSG_PAGE_SLOTS);
        unsigned i = seq % MSG_PAGE_SLOTS;
        uint64_t place = (uintptr_t)value;
        if (page < base->len && base->pages[page].number == seq / MSG_PAGE_SLOTS &&
            base->pages[page].live[i / 64] >> (i % 64) & 1 &&
            msg_base_moved(base, page, i) == place)
            to[(*len)++] = (IndexMove){seq, place};
    }
}

static void save_moved(const MsgBase *base, Series *out) {
    size_t len = 0;
    LogPosition last = 0;
    IndexMove *all = mem_alloc((base->moved.len + base->frozen.len + 1) * sizeof *all);
    collect_moved(base, &base->frozen, all, &len);
    collect_moved(base, &base->moved, all, &len);
    sort_array(all, len, compare_u64);
    for (size_t i = 0; i < len; i++) {
        packed_write_i64(series_add(out, all[i].seq), (int64_t)(all[i].place - last));
        last = all[i].place;
    }
    mem_free(all);
}

/* For an index file that is being made, of the messages below cut. */
static void save_heap_below(Stream *stream, uint64_t cut, Series *out_heap) {
    const MsgIndex *index = stream->index;
    Series unused = {0};
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;
    if (!stream->parts->heap_count)
        return;
    if (index->base)
        save_edits(index->base, &unused, out_heap);
    buf_done(&unused.bytes);
    msg_scan_up(&scan, index, msg_index_base_end(index));
    while ((slot = msg_scan_next_up(&scan, &seq)) && seq < cut)
        if (slot_has_heap(slot))
            save_heap(out_heap, seq, slot);
}

void stream_save_base(Stream *stream, const MessagesForm *form, Buf *out) {
    const StreamState *state = &stream->state;
    Series removed = {0}, changed = {0}, moved = {0}, heap = {0};
    packed_write_u64(out, form->generation);
    if (!form->generation)
        return;
    if (form->is_frozen) {
        save_heap_below(stream, form->from, &heap);
    } else {
        save_removed(stream->index->base, &removed);
        save_edits(stream->index->base, &changed, &heap);
        save_moved(stream->index->base, &moved);
    }
    series_write(&removed, out);
    series_write(&changed, out);
    series_write(&moved, out);
    series_write(&heap, out);
    packed_write_u64(out, state->messages);
    packed_write_u64(out, state->bytes);
    packed_write_u64(out, state->num_subjects);
    packed_write_u64(out, state->damaged);
    packed_write_u64(out, stream->parts->expiry.ttl_live);
}

/* ---- load ---- */

typedef struct BasePart {
    Slice removed, changed, moved, heap; /* each begins with its count */
    uint64_t messages, bytes, subjects, damaged, ttls;
} BasePart;

/* Moves *from over a series of which each item has `numbers` more numbers, then `slices` slices. */
static bool take_series(Slice *from, unsigned numbers, unsigned slices, Slice *out_series) {
    Slice begin = *from, bytes;
    uint64_t count, number;
    if (!packed_read_u64(from, &count))
        return false;
    for (; count; count--) {
        for (unsigned i = 0; i <= numbers; i++)
            if (!packed_read_u64(from, &number))
                return false;
        for (unsigned i = 0; i < slices; i++)
            if (!packed_read_slice(from, &bytes))
                return false;
    }
    *out_series = slice_first(begin, begin.len - from->len);
    return true;
}

static bool read_part(Slice *from, bool has_moved, BasePart *out_part) {
    out_part->moved = slice_from("", 1); /* none */
    return take_series(from, 0, 0, &out_part->removed) &&
           take_series(from, 1, 0, &out_part->changed) &&
           (!has_moved || take_series(from, 1, 0, &out_part->moved)) &&
           take_series(from, 1, 3, &out_part->heap) && packed_read_u64(from, &out_part->messages) &&
           packed_read_u64(from, &out_part->bytes) && packed_read_u64(from, &out_part->subjects) &&
           packed_read_u64(from, &out_part->damaged) && packed_read_u64(from, &out_part->ttls);
}

/* take_series was there: what follows can be read. */
static uint64_t next_number(Slice *from) {
    uint64_t number = 0;
    bool is_there = packed_read_u64(from, &number);
    ASSERT(is_there);
    return number;
}

static void next_seq(Slice *from, uint64_t *seq) {
    *seq += next_number(from);
}

/* A message that is no record, as it stands in the checkpoint. */
typedef struct HeapPart {
    uint64_t seq;
    int64_t time_ns;
    Slice subject, headers, payload;
} HeapPart;

static bool next_heap(Slice *from, HeapPart *part) {
    next_seq(from, &part->seq);
    return packed_read_i64(from, &part->time_ns) && packed_read_slice(from, &part->subject) &&
           packed_read_slice(from, &part->headers) && packed_read_slice(from, &part->payload);
}

/* A marker that the checkpoint holds gets its bytes back. */
static bool place_in_heap(Stream *stream, const HeapPart *part) {
    const MsgSlot *slot = msg_index_get(stream->index, part->seq);
    if (!slot || !slot_is_derived(slot) ||
        (slot->size & MSG_LEN_MASK) != part->headers.len + part->payload.len ||
        !part->subject.len || !slice_equal(stream_slot_subject(stream, slot), part->subject))
        return false;
    const uint64_t place = marker_place_loaded(stream, &(StoredMsg){.seq = part->seq,
                                                                    .time_ns = part->time_ns,
                                                                    .subject = part->subject,
                                                                    .headers = part->headers,
                                                                    .payload = part->payload});
    if (place != MSG_IN_HEAP)
        msg_index_edit(stream->index, part->seq)->place = place;
    return true;
}

static bool apply_changed(Stream *stream, Slice from) {
    uint64_t seq = 0;
    for (uint64_t count = next_number(&from); count; count--) {
        next_seq(&from, &seq);
        uint64_t size = next_number(&from);
        const MsgSlot *slot = msg_index_get(stream->index, seq);
        if (size > UINT32_MAX || !slot)
            return false;
        if (!slot_is_derived(slot) || slot->size != size) /* place_in_heap may spare the edit */
            msg_index_edit(stream->index, seq)->size = (uint32_t)size;
    }
    return true;
}

static void next_place(Slice *from, LogPosition *place) {
    int64_t distance = 0;
    bool is_there = packed_read_i64(from, &distance);
    ASSERT(is_there);
    *place += (uint64_t)distance;
}

static bool apply_moved(Stream *stream, Slice from) {
    Log *log = journal_log(stream->js->journal);
    uint64_t seq = 0;
    LogPosition place = 0;
    for (uint64_t count = next_number(&from); count; count--) {
        next_seq(&from, &seq);
        next_place(&from, &place);
        const MsgSlot *slot = msg_index_get(stream->index, seq);
        if (!slot || !slot->place || slot->place & MSG_IN_HEAP || !place || place & MSG_IN_HEAP)
            return false;
        size_t subject_len = stream_slot_subject(stream, slot).len;
        size_t bytes_from = stream_live_bytes(subject_len, slot->place, slot->size);
        size_t bytes_to = stream_live_bytes(subject_len, place, slot->size);
        if (!(slot->size & MSG_UNSEEN)) {
            log_drop_live(log, slot->place & ~MSG_REF, bytes_from);
            log_add_live(log, place & ~MSG_REF, bytes_to);
        }
        msg_index_move(stream->index, seq, place, bytes_from, bytes_to);
    }
    return true;
}

static void remove_from_index(Stream *stream, uint64_t seq) {
    MsgIndex *index = stream->index;
    SubjectIndex *subjects = &stream->subjects;
    MsgSlot slot = *msg_index_get(index, seq);
    SubjectId id = slot.subject = subject_index_own(subjects, slot.subject);
    if (!(slot.place & MSG_IN_HEAP) && slot.place)
        msg_index_drop_bytes(
            index, seq, slot.place & ~MSG_REF,
            stream_live_bytes(stream_slot_subject(stream, &slot).len, slot.place, slot.size));
    if (id)
        subject_chain_remove(index, subjects, seq, &slot);
    msg_index_remove(index, seq);
    if (id && subject_index_entry(subjects, id)->count == 0)
        subject_index_emptied(subjects, id);
}

static bool apply_removed(Stream *stream, Slice from) {
    Log *log = journal_log(stream->js->journal);
    uint64_t seq = 0;
    for (uint64_t count = next_number(&from); count; count--) {
        next_seq(&from, &seq);
        const MsgSlot *found = msg_index_get(stream->index, seq);
        if (!found || slot_has_heap(found))
            return false;
        const MsgSlot slot = *found;
        if (slot.place && !slot_is_derived(&slot) && !(slot.size & MSG_UNSEEN))
            log_drop_live(
                log, slot.place & ~MSG_REF,
                stream_live_bytes(stream_slot_subject(stream, &slot).len, slot.place, slot.size));
        remove_from_index(stream, seq);
    }
    return true;
}

static bool apply_part(Stream *stream, const BasePart *part) {
    Slice heap = part->heap;
    HeapPart in_heap = {0};
    if (!apply_moved(stream, part->moved) || !apply_changed(stream, part->changed))
        return false;
    for (uint64_t count = next_number(&heap); count; count--)
        if (!next_heap(&heap, &in_heap) || !place_in_heap(stream, &in_heap))
            return false;
    return apply_removed(stream, part->removed);
}

static void push_dues(Stream *stream, const IndexFile *file) {
    for (size_t i = 0, count = index_file_due_count(file); i < count; i++) {
        const IndexFileDue due = index_file_due(file, i);
        const MsgSlot *slot = msg_index_get(stream->index, due.seq);
        if (slot && slot->size & MSG_HAS_TTL && !slot_is_derived(slot))
            ttl_queue_push(&stream->parts->expiry.ttls, due.due_ns, due.seq);
    }
}

/* Takes stack. */
static Status stand_on(Stream *stream, IndexStack *stack, const BasePart *part, Slice *from) {
    StreamParts *parts = stream->parts;
    size_t count;
    const IndexFileSegment *segments = index_stack_segments(stack, &count);
    subject_index_set_base(&stream->subjects, stack);
    stream->index->live = stack->message_count;
    stream->index->base = msg_base_new(stack, &stream->subjects);
    for (size_t i = 0; i < count; i++)
        log_add_live(journal_log(stream->js->journal), log_position_of(segments[i].segment, 0),
                     segments[i].bytes);
    if (!apply_part(stream, part))
        return ERR_CORRUPT;
    for (size_t l = 0; l < stack->len; l++)
        push_dues(stream, stack->levels[l].file);
    Status status = stream_load_messages(stream, from);
    if (status)
        return status;
    if (stream->index->live != part->messages)
        return ERR_CORRUPT;
    stream_set_totals(stream, part->messages, part->bytes);
    stream->state.num_subjects = part->subjects;
    stream->state.damaged = part->damaged;
    parts->expiry.ttl_live = part->ttls;
    return OK;
}

/* ---- without its index files ---- */

typedef struct Rebuild {
    Stream *stream;
    Slice removed, moved, heap;
    uint64_t removed_left, removed_seq, moved_left, moved_seq, heap_left;
    LogPosition moved_place;
    IndexRebuild index;
    HeapPart in_heap;
    IndexFile *intact;     /* the file that is being read, if derived markers can be had from it */
    uint64_t lost_markers; /* derived ones, whose subjects only a damaged file had */
} Rebuild;

static bool is_removed(Rebuild *rebuild, uint64_t seq) {
    while (rebuild->removed_left && rebuild->removed_seq < seq)
        if (--rebuild->removed_left)
            next_seq(&rebuild->removed, &rebuild->removed_seq);
    return rebuild->removed_left && rebuild->removed_seq == seq;
}

static LogPosition place_of_moved(Rebuild *rebuild, uint64_t seq, LogPosition place) {
    while (rebuild->moved_left && rebuild->moved_seq < seq) {
        rebuild->moved_left--;
        next_seq(&rebuild->moved, &rebuild->moved_seq);
        next_place(&rebuild->moved, &rebuild->moved_place);
    }
    return rebuild->moved_seq == seq ? rebuild->moved_place : place;
}

/* Whether the checkpoint holds the bytes of this marker. They are in rebuild->in_heap then. */
static bool is_in_heap(Rebuild *rebuild, uint64_t seq) {
    HeapPart *part = &rebuild->in_heap;
    while (rebuild->heap_left && part->seq < seq) {
        rebuild->heap_left--;
        if (!next_heap(&rebuild->heap, part))
            return false;
    }
    return part->seq == seq;
}

static bool rebuild_in_heap(Rebuild *rebuild, uint64_t seq) {
    const HeapPart *part = &rebuild->in_heap;
    if (!is_in_heap(rebuild, seq) || !part->subject.len || part->subject.len > UINT16_MAX ||
        part->headers.len + part->payload.len > MSG_LEN_MASK)
        return false;
    stream_load_in_heap(rebuild->stream, seq, part->time_ns, part->subject, part->headers,
                        part->payload);
    return true;
}

static void rebuild_one(void *cookie, uint64_t seq, LogPosition place) {
    Rebuild *rebuild = cookie;
    Stream *stream = rebuild->stream;
    if (is_removed(rebuild, seq) || seq == 0 || seq > stream->state.last_seq ||
        seq <= msg_index_prev(stream->index, UINT64_MAX))
        return;
    if (!place && marker_run_of(stream, seq))
        rebuild->lost_markers +=
            !rebuild->intact || !index_rebuild_add_marker(&rebuild->index, rebuild->intact, seq);
    else if (place || !rebuild_in_heap(rebuild, seq))
        index_rebuild_add(&rebuild->index, seq, place_of_moved(rebuild, seq, place));
}

static Rebuild begin_rebuild(Stream *stream, const BasePart *part) {
    Rebuild rebuild = {
        .stream = stream, .removed = part->removed, .moved = part->moved, .heap = part->heap};
    rebuild.moved_left = next_number(&rebuild.moved);
    rebuild.heap_left = next_number(&rebuild.heap);
    rebuild.removed_left = next_number(&rebuild.removed);
    if (rebuild.removed_left)
        next_seq(&rebuild.removed, &rebuild.removed_seq);
    return rebuild;
}

/* Such a failure says nothing against the file. */
static bool is_no_damage(Status status) {
    return status == ERR_VERSION || status == ERR_MEMORY || status == ERR_DENIED ||
           status == ERR_FULL;
}

/* Returns how many positions are lost; UINT64_MAX: that is not known. */
static uint64_t rebuild_level(Rebuild *rebuild, const IndexLayout *layout, size_t level) {
    Journal *journal = rebuild->stream->js->journal;
    const IndexFolder folder = journal_index_folder(journal, rebuild->stream->group.id);

    if (marker_runs_end(rebuild->stream)) {
        IndexCheck whole = {UINT64_MAX};
        const Status status = index_folder_open(folder, layout->files.at[level],
                                                journal_cipher(journal), &whole, &rebuild->intact);
        if (is_no_damage(status))
            rebuild->index.status = status;
    }
    const uint64_t lost = index_stack_read_places(folder, layout, level, rebuild_one, rebuild);
    if (rebuild->intact)
        index_file_unref(rebuild->intact);
    rebuild->intact = NULL;
    return lost;
}

static Status rebuild_without(Stream *stream, const IndexLayout *layout, uint64_t failed,
                              Status why, const BasePart *part, Slice *from) {
    const IndexFolder folder = journal_index_folder(stream->js->journal, stream->group.id);
    Rebuild rebuild = begin_rebuild(stream, part);
    uint64_t lost = 0; /* UINT64_MAX: not known */

    rebuild.index = index_rebuild_begin(stream, &layout->files);
    for (size_t l = 0; l < layout->files.len; l++)
        if (ckd_add(&lost, lost, rebuild_level(&rebuild, layout, l)))
            lost = UINT64_MAX;
    if (lost)
        journal_note_index_file_lost(stream->js->journal, &stream->group);
    else if (rebuild.lost_markers)
        journal_note_markers_lost(stream->js->journal, &stream->group, rebuild.lost_markers);
    char *path = index_folder_path(folder, failed);
    LOG_ERR(why == ERR_NOT_FOUND ? "index file is missing: the log is read instead"
                                 : "index file is corrupt: the log is read instead",
            "account=%.*s stream=%.*s path=%s places_lost=%lld "
            "next=\"check the disk; lost messages, if any, are logged separately\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)), path,
            (long long)lost);
    mem_free(path);
    Status status = index_rebuild_end(&rebuild.index);
    if (status == OK)
        status = stream_load_messages(stream, from);
    if (lost || rebuild.lost_markers) { /* the first message may be among them */
        uint64_t first = msg_index_next(stream->index, 0);
        stream->state.first_seq = first ? first : stream->state.last_seq + 1;
    }
    return status;
}

Status stream_load_base(Stream *stream, bool has_moved, Slice layout_bytes, Slice *from) {
    Journal *journal = stream->js->journal;
    uint64_t generation, failed;
    BasePart part;
    IndexLayout layout;
    IndexStack *stack;
    if (!packed_read_u64(from, &generation))
        return ERR_CORRUPT;
    if (!generation)
        return stream_load_messages(stream, from);
    if (!read_part(from, has_moved, &part) ||
        !index_layout_parse(layout_bytes, generation, &layout))
        return ERR_CORRUPT;
    Status status =
        index_stack_open(journal_index_folder(journal, stream->group.id), &layout,
                         journal_cipher(journal), journal_index_check(journal), &failed, &stack);
    if (status == OK)
        status = stand_on(stream, stack, &part, from);
    else if (!is_no_damage(status))
        status = rebuild_without(stream, &layout, failed, status, &part, from);
    index_layout_done(&layout);
    return status;
}

/* ---- without a stream ---- */

typedef struct BaseVisit {
    Rebuild rebuild;
    const StatePositions *positions;
    bool has_derived; /* in the file that is being read */
} BaseVisit;

static void visit_one(void *cookie, uint64_t seq, LogPosition place) {
    BaseVisit *visit = cookie;
    if (is_removed(&visit->rebuild, seq))
        return;
    if (place)
        visit->positions->each(visit->positions->cookie,
                               place_of_moved(&visit->rebuild, seq, place));
    else if (!is_in_heap(&visit->rebuild, seq))
        visit->has_derived = true;
}

bool stream_base_positions(Slice *from, bool has_moved, Slice layout_bytes,
                           StatePositions *positions) {
    uint64_t generation;
    BasePart part;
    IndexLayout layout;
    if (!packed_read_u64(from, &generation))
        return false;
    if (!generation)
        return true;
    if (!read_part(from, has_moved, &part) ||
        !index_layout_parse(layout_bytes, generation, &layout))
        return false;
    BaseVisit visit = {begin_rebuild(NULL, &part), positions};
    positions->lost.len = positions->with_markers.len = 0;
    for (size_t l = 0; l < layout.files.len; l++) {
        visit.has_derived = false;
        if (index_stack_read_places(positions->folder, &layout, l, visit_one, &visit))
            positions->lost.at[positions->lost.len++] = layout.files.at[l];
        if (visit.has_derived)
            positions->with_markers.at[positions->with_markers.len++] = layout.files.at[l];
    }
    index_layout_done(&layout);
    return true;
}
