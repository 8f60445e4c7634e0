#include "stream/write/stream_build.h"

#include <string.h>

#include "base/arith.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "io/process.h"
#include "journal/group_share.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "stream/index/msg_base.h"
#include "stream/index/subject_base.h"
#include "stream/message/derived_markers.h"
#include "stream/message/stream_index.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/stream_build_private.h"
#include "stream/write/stream_parts.h"

enum {
    SLICE_NS = 100 * 1000,           /* of a turn */
    SAVE_SLICE_NS_MAX = 1000 * 1000, /* saving consumers has nothing to catch up with */
    SLICE_LOOK = 16,                 /* steps between two looks at the clock */
    TAKE_BACK_STEP = 8,              /* buckets of subjects */
    CONSUMERS_MANY = 128,            /* more are not saved in one turn */
    FULL_FILE_FACTOR = 1024, /* a full index file has the messages of about eight checkpoints */
    MERGE_BYTES_PER_FREED = 6,
    ROOM_PER_FREED = 16,
};

static void run_slice(Task *task);
static void on_written(Worker *here, OffloadJob *job);

static void build_free(StreamBuild *build) {
    msg_aside_free(build->aside);
    subject_index_free(build->subjects);
    subject_base_free(build->next_subjects);
    msg_base_free(build->next);
    subject_base_free(build->old_subjects);
    msg_base_free(build->old);
    index_stack_free(build->base_owned);
    index_patch_done(&build->changes);
    mem_free(build->base_segments);
    if (build->owns_moved)
        map64_done(&build->moved);
    vec_done(&build->dues);
    vec_done(&build->heap_seqs);
    vec_done(&build->names);
    buf_done(&build->text);
    buf_done(&build->tail);
}

static void free_offloaded(OffloadJob *job) {
    build_free((StreamBuild *)job);
    mem_free(job);
    process_trim_memory();
}

StreamBuild *stream_build_ref(StreamBuild *build) {
    build->refs++;
    return build;
}

void stream_build_unref(StreamBuild *build, Worker *home, Offload *offload) {
    if (--build->refs)
        return;
    build->job = (OffloadJob){.run = free_offloaded, .home = home};
    if (offload) {
        offload_submit(offload, &build->job);
        return;
    }
    build_free(build);
    mem_free(build);
}

/* The build is over for the stream. */
static void finish(StreamBuild *build, Status status) {
    GroupFreeze *freeze = build->freeze;
    build->stream->parts->build = NULL;
    build->freeze = NULL;
    task_cancel(&build->task);
    freeze->status = status;
    freeze->done(freeze);
}

static Status why_failed(const StreamBuild *build) {
    return build->status == ERR_FULL || build->status == ERR_AGAIN ? build->status : ERR_IO;
}

static void finish_and_free(StreamBuild *build, Status status) {
    Worker *home = build->stream->group.home;
    Offload *offload = journal_offload(build->stream->js->journal);
    finish(build, status);
    stream_build_unref(build, home, offload);
}

/* ---- the snapshot ---- */

static void copy_base(StreamBuild *build, MsgBase *base) {
    uint64_t seq;
    void *value;
    build->base = base->stack;
    msg_base_freeze_moved(base);
    build->moved = base->frozen;
    msg_base_list_removals(base, &build->changes);
    build->base_segment_count = base->segment_count;
    build->base_segments = mem_alloc((base->segment_count + 1) * sizeof *base->segments);
    if (base->segment_count)
        memcpy(build->base_segments, base->segments, base->segment_count * sizeof *base->segments);
    for (size_t at = 0; map64_next(&base->edits, &at, &seq, &value);) {
        const MsgSlot *slot = value;
        vec_push(&build->changes.edits, ((IndexEdit){seq, slot->size, slot->next}));
        if (slot_has_heap(slot))
            vec_push(&build->heap_seqs, seq);
    }
}

/* The index files have the dues of their own messages, so the copy grows only with the heap. */
static void copy_dues(StreamBuild *build, const TtlQueue *ttls) {
    const uint64_t from = msg_index_base_end(build->stream->index);

    for (size_t i = 0; i < ttls->len; i++) {
        const TtlDue due = ttls->heap[i];
        if (due.seq >= from && due.seq < build->cut && !marker_run_of(build->stream, due.seq))
            vec_push(&build->dues, ((IndexFileDue){due.seq, due.due_ns}));
    }
}

/* The generation from which on the stream's files must be written again; UINT64_MAX: none. */
static uint64_t first_to_replace(const Stream *stream) {
    const IndexStack *stack = stream->index->base->stack;
    const uint64_t damaged = stream->parts->damaged_index_file;
    const uint64_t failing = index_stack_failing(stack);

    if (!jetstream_has_level(stream->js, INDEX_STACK_LEVEL))
        return 0;
    if (damaged && (!failing || damaged < failing))
        return damaged;
    return failing ? failing : UINT64_MAX;
}

/* A merge of all files would free much, compared with what it writes and with the room. */
static bool is_merge_due(const Forecast *forecast, uint64_t room) {
    return forecast->stale > forecast->merge / MERGE_BYTES_PER_FREED &&
           forecast->stale > room / ROOM_PER_FREED;
}

bool stream_build_has_many_changes(const Stream *stream, uint64_t cut) {
    const MsgIndex *index = stream->index;
    const MsgBase *base = index->base;
    const uint64_t end = msg_index_base_end(index);
    uint64_t changed =
        base ? base->removed + base->edits.len + base->moved.len + base->frozen.len : 0;
    if (cut > end)
        changed += msg_index_count_from(index, end) - msg_index_count_from(index, cut);
    return changed > journal_heap_changes_max(stream->js->journal, base != NULL);
}

static bool needs_index_file(const Stream *stream, uint64_t cut) {
    const MsgBase *base = stream->index->base;
    if (!base && cut <= msg_index_base_end(stream->index))
        return false;
    if (stream->group.wants_index_file || (base && index_stack_failing(base->stack)))
        return true;
    if (base) {
        const Forecast forecast = stream_forecast(stream);
        const uint64_t room = journal_index_room(stream->js->journal).bytes;
        if (is_merge_due(&forecast, room) && forecast.merge <= room)
            return true;
    }
    if (base && base->stack->len > 1 && !jetstream_has_level(stream->js, INDEX_STACK_LEVEL))
        return true; /* a single server's level was pinned: an earlier release needs one file */
    return stream_build_has_many_changes(stream, cut);
}

/* The few messages above the cut stay on the heap, and so must their subjects. */
static void keep_subjects_above(Stream *stream, uint64_t cut) {
    MsgScan scan;
    uint64_t seq;
    MsgSlot *slot;
    msg_scan_up(&scan, stream->index, cut);
    while ((slot = msg_scan_next_up(&scan, &seq)))
        if (slot->subject)
            slot->subject = subject_index_own(&stream->subjects, slot->subject);
}

static StreamBuild *build_new(Stream *stream, GroupFreeze *freeze) {
    StreamBuild *build = mem_zalloc(sizeof *build);
    build->stream = stream;
    build->refs = 1;
    build->freeze = freeze;
    freeze->index = stream->group.index_applied;
    stream->parts->build = build;
    task_init(&build->task, run_slice);
    worker_run_next_turn(stream->group.home, &build->task);
    build->slice_ended_ns = clock_mono_ns();
    return build;
}

static void plan_index_file(StreamBuild *build, uint64_t generation, uint64_t cut) {
    Stream *stream = build->stream;
    StreamParts *parts = stream->parts;
    build->has_index_file = true;
    build->cut = cut;
    build->folder = journal_index_folder(stream->js->journal, stream->group.id);
    build->generation = generation;
    build->merge_from = stream->index->base ? first_to_replace(stream) : 0;
    build->full_count = FULL_FILE_FACTOR * journal_inline_max(stream->js->journal);
    build->is_hurried = journal_is_hurried(stream->js->journal);
    build->cipher = journal_cipher(stream->js->journal);
    build->memory_bytes = journal_memory_room(stream->js->journal).for_merge + 1;
    if (stream->index->base)
        copy_base(build, stream->index->base);
    copy_dues(build, &parts->expiry.ttls);
}

static void set_heap_aside(StreamBuild *build) {
    Stream *stream = build->stream;
    build->subjects = subject_index_set_aside(&stream->subjects);
    build->aside = msg_index_set_aside(stream->index, build->cut, &stream->subjects);
    keep_subjects_above(stream, build->cut);
}

static void begin_index_file(StreamBuild *build, uint64_t cut) {
    const MessagesForm form = {
        .generation = build->freeze->generation, .from = cut, .is_frozen = true};
    plan_index_file(build, form.generation, cut);
    build->saver->begin(build->stream, &form, &build->freeze->state, &build->tail);
    set_heap_aside(build);
}

bool stream_build_begin(Stream *stream, GroupFreeze *freeze, const StateSaver *saver) {
    StreamParts *parts = stream->parts;
    uint64_t cut = (stream->state.last_seq + 1) / MSG_PAGE_SLOTS * MSG_PAGE_SLOTS;
    bool wants_index_file = !stream->unseen && needs_index_file(stream, cut);
    if (parts->build ||
        (!wants_index_file && consumer_set_count(stream->consumers) <= CONSUMERS_MANY))
        return false;
    StreamBuild *build = build_new(stream, freeze);
    build->saver = saver;
    if (!wants_index_file) {
        const MessagesForm form = stream_form_now(stream);
        saver->begin(stream, &form, &freeze->state, &build->tail);
        return true;
    }
    if (cut < msg_index_base_end(stream->index))
        cut = msg_index_base_end(stream->index);
    if (stream->index->base && index_stack_failing(stream->index->base->stack))
        LOG_WARNING("index file fails on the disk: it is written again",
                    "account=%.*s stream=%.*s "
                    "next=\"no data is lost; check the disk\"",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)));
    const Forecast forecast = stream_forecast(stream);
    build->is_merge_due = is_merge_due(&forecast, journal_index_room(stream->js->journal).bytes);
    build->was_wanted = stream->group.wants_index_file;
    stream->group.wants_index_file = false;
    begin_index_file(build, cut);
    return true;
}

/* ---- writing ---- */

static void begin_writing(StreamBuild *build) {
    Worker *home = build->stream->group.home;
    Offload *offload = journal_offload(build->stream->js->journal);
    build->phase = PHASE_WRITING;
    build->room = journal_index_room(build->stream->js->journal);
    build->is_ordered = build->stream->subjects.order != NULL;
    build->job = (OffloadJob){.run = stream_build_write, .done = on_written, .home = home};
    if (offload) {
        build->share = journal_disk_share(build->stream->js->journal);
        offload_submit(offload, &build->job);
        return;
    }
    stream_build_write(&build->job);
    on_written(home, &build->job);
}

static void on_written(Worker *here, OffloadJob *job) {
    StreamBuild *build = (StreamBuild *)job;
    Stream *stream = build->stream;
    if (!stream) {
        stream_build_unref(build, here, NULL);
        return;
    }
    stream->group.wants_index_file |= build->was_wanted && build->status == ERR_AGAIN;
    if (build->status == OK) {
        stream_state_add_layout(&build->freeze->state, build->next->stack);
    } else if (build->status != ERR_AGAIN) {
        char *path = index_folder_path(build->folder, build->generation);
        LOG_WARNING("index file not written",
                    "account=%.*s stream=%.*s path=%s why=%s "
                    "next=\"no data is lost; %s\"",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)), path,
                    status_text(build->status),
                    build->status == ERR_MEMORY ? "give the server more memory"
                                                : "check the disk and its free space");
        mem_free(path);
    }
    if (build->is_void) {
        finish_and_free(build, build->status ? why_failed(build) : OK);
        return;
    }
    /* Every further checkpoint would fail in the same way. */
    if (build->status == ERR_CORRUPT && !stream_index_check_loss(stream))
        stream_repair_all(stream, "its index file is damaged");
    build->phase = build->status ? PHASE_TAKING_BACK : PHASE_CATCHING_UP;
    build->uncarried = SIZE_MAX;
    build->slice_ended_ns = clock_mono_ns();
    worker_run_next_turn(here, &build->task);
}

/* ---- slices ---- */

/* Under load a slice grows with the turns between slices, or the build would never catch up. */
typedef struct TimeSlice {
    uint64_t began_ns, most_ns;
    unsigned left;
} TimeSlice;

static TimeSlice begin_slice(const StreamBuild *build) {
    TimeSlice slice = {.began_ns = clock_mono_ns(), .left = SLICE_LOOK};
    slice.most_ns = (slice.began_ns - build->slice_ended_ns) / 4 * 3;
    if (slice.most_ns < SLICE_NS)
        slice.most_ns = SLICE_NS;
    return slice;
}

/* True when there is time for more. */
static bool has_time(TimeSlice *slice) {
    if (--slice->left)
        return true;
    slice->left = SLICE_LOOK;
    return clock_mono_ns() - slice->began_ns < slice->most_ns;
}

static void go_on_later(StreamBuild *build) {
    build->slice_ended_ns = clock_mono_ns();
    worker_run_next_turn(build->stream->group.home, &build->task);
}

/* ---- catching up ---- */

static bool find_next(const MsgBase *next, uint64_t seq, size_t *out_page) {
    size_t at = msg_base_lower(next, seq / MSG_PAGE_SLOTS);
    unsigned i = seq % MSG_PAGE_SLOTS;
    *out_page = at;
    return at < next->len && next->pages[at].number == seq / MSG_PAGE_SLOTS &&
           next->pages[at].live[i / 64] >> (i % 64) & 1;
}

static void carry_move(StreamBuild *build, const MsgMove *move) {
    size_t page;
    msg_base_move_bytes(build->next, move->from, move->to, move->bytes_from, move->bytes_to);
    if (find_next(build->next, move->seq, &page))
        msg_base_move(build->next, page, move->seq % MSG_PAGE_SLOTS, move->to);
}

/* The snapshot has all that was removed since. */
static void carry_removals(StreamBuild *build, MsgWord word) {
    size_t page;
    if (find_next(build->next, word.first + (unsigned)__builtin_ctzll(word.bits), &page))
        msg_base_remove(build->next, page, word.first % MSG_PAGE_SLOTS / 64, word.bits);
}

/* Copies what the index file lacks of a message: its current flags, the next message of its
 * subject, and its place if it is on the heap. */
static void carry_edit(StreamBuild *build, uint64_t seq) {
    size_t page;
    const MsgSlot *slot = msg_index_get(build->stream->index, seq);
    if (!slot || !find_next(build->next, seq, &page))
        return;
    MsgSlot *edit = msg_base_edit(build->next, page, seq % MSG_PAGE_SLOTS);
    edit->size = slot->size;
    edit->next = slot->next;
    if (slot->place & MSG_IN_HEAP)
        edit->place = slot->place;
}

/* The subject changed since the snapshot: the heap's entry replaces the file's, and its last
 * message in the file may have a successor. */
static void carry_subject(StreamBuild *build, SubjectId id) {
    uint32_t ordinal;
    IndexFileSubject state;
    const IndexStack *stack = build->next->stack;
    Slice text;
    if (id & SUBJECT_OF_BASE) {
        index_stack_subject_text(build->base, id & ~SUBJECT_OF_BASE, &build->text);
        text = buf_slice(&build->text);
    } else {
        text = subject_entry_text(subject_index_entry(build->subjects, id));
    }
    if (!index_stack_find(stack, text, &ordinal))
        return;
    subject_base_take(build->next_subjects, ordinal,
                      subject_index_settle(&build->stream->subjects, id));
    index_stack_subject(stack, ordinal, &state);
    carry_edit(build, state.last);
}

/* False: there is nothing more to be carried over. */
static bool carry_one(StreamBuild *build) {
    MsgAside *aside = build->aside;
    const SubjectIdList *taken = &build->stream->subjects.taken;
    if (build->moved_at < aside->moved.len) { /* moves come before removals */
        carry_move(build, &aside->moved.at[build->moved_at++]);
    } else if (aside->removed.len) {
        carry_removals(build, vec_pop(&aside->removed));
    } else if (aside->dead.len) {
        const MsgDead dead = vec_pop(&aside->dead);
        msg_base_drop_bytes(build->next, dead.place, dead.bytes);
    } else if (build->taken_at < taken->len) {
        carry_subject(build, taken->at[build->taken_at++]);
    } else if (build->edited_at < aside->edited.len) {
        carry_edit(build, aside->edited.at[build->edited_at++]);
    } else if (build->heap_at < build->heap_seqs.len) {
        carry_edit(build, build->heap_seqs.at[build->heap_at++]);
    } else {
        return false;
    }
    return true;
}

static void switch_to_new_file(StreamBuild *build) {
    Stream *stream = build->stream;
    StreamParts *parts = stream->parts;
    MsgIndex *index = stream->index;
    uint64_t below = build->next->stack->message_count - build->next->removed;
    build->next->subjects = &stream->subjects;
    build->old = msg_index_rebase(index, build->next);
    build->old_subjects = subject_index_rebase(&stream->subjects, build->next_subjects);
    build->next = NULL;
    build->next_subjects = NULL;
    ASSERT(below + msg_index_count_from(index, build->cut) == index->live);
    mem_free(parts->objects);
    parts->objects = NULL;
    if (build->merge_from <= parts->damaged_index_file)
        parts->damaged_index_file = 0;
    stream_forecast_note_index_file(stream);
}

static size_t count_uncarried(const StreamBuild *build) {
    const MsgAside *aside = build->aside;
    return (aside->moved.len - build->moved_at) + aside->removed.len + aside->dead.len +
           (build->stream->subjects.taken.len - build->taken_at) +
           (aside->edited.len - build->edited_at) + (build->heap_seqs.len - build->heap_at);
}

/* However long it takes, a slice carries half as much again as has come since the last one. So the
 * build ends under any load. */
static void catch_up(StreamBuild *build) {
    TimeSlice slice = begin_slice(build);
    size_t owed = minus_or_zero(count_uncarried(build), build->uncarried) / 2 * 3;
    while (carry_one(build))
        if (owed) {
            owed--;
        } else if (!has_time(&slice)) {
            build->uncarried = count_uncarried(build);
            go_on_later(build);
            return;
        }
    switch_to_new_file(build);
    finish_and_free(build, OK);
}

/* ---- taking back ---- */

static bool take_back_one(StreamBuild *build) {
    Stream *stream = build->stream;
    if (!build->are_subjects_back) {
        build->are_subjects_back =
            subject_index_take_some_back(&stream->subjects, &build->back_at, TAKE_BACK_STEP);
        return true;
    }
    return msg_index_settle_page(stream->index, &build->back_page);
}

static void end_taking_back(Stream *stream) {
    if (stream->index->base)
        msg_base_settle(stream->index->base);
    msg_index_take_back(stream->index);
    subject_index_let_go(&stream->subjects);
    stream_forecast_outdate(stream);
    mem_free(stream->parts->objects);
    stream->parts->objects = NULL;
}

static void take_back(StreamBuild *build) {
    Stream *stream = build->stream;
    TimeSlice slice = begin_slice(build);
    while (take_back_one(build))
        if (!has_time(&slice)) {
            go_on_later(build);
            return;
        }
    end_taking_back(stream);
    finish_and_free(build, why_failed(build));
}

/* ---- all in one step ---- */

void stream_build_now(Stream *stream, uint64_t generation, uint64_t cut) {
    AtomicCount unused = {0};
    StreamBuild build = {.stream = stream,
                         .room = {.bytes = UINT64_MAX, .claimed = &unused, .replaced = &unused}};

    plan_index_file(&build, generation, cut);
    build.merge_from = UINT64_MAX; /* a checkpoint makes one file of them if its level needs that */
    set_heap_aside(&build);
    stream_build_write(&build.job);
    while (build.status == OK ? carry_one(&build) : take_back_one(&build))
        continue;
    if (build.status == OK)
        switch_to_new_file(&build);
    else
        end_taking_back(stream);
    build_free(&build);
}

/* ---- the consumers ---- */

static void save_consumers(StreamBuild *build) {
    Stream *stream = build->stream;
    TimeSlice slice = begin_slice(build);
    if (slice.most_ns > SAVE_SLICE_NS_MAX)
        slice.most_ns = SAVE_SLICE_NS_MAX;
    while (consumer_set_save_one(stream->consumers))
        if (!has_time(&slice)) {
            go_on_later(build);
            return;
        }
    build->saver->end(stream, &build->freeze->state, &build->tail);
    if (build->has_index_file)
        begin_writing(build);
    else
        finish_and_free(build, OK);
}

static void run_slice(Task *task) {
    StreamBuild *build = CONTAINER_OF(task, StreamBuild, task);
    if (build->phase == PHASE_SAVING && (!build->has_index_file || !build->is_void)) {
        save_consumers(build);
    } else if (build->is_void) { /* before or after it was written */
        bool is_written = build->phase == PHASE_CATCHING_UP;
        if (build->phase == PHASE_SAVING)
            consumer_set_save_end(build->stream->consumers, NULL);
        finish_and_free(build, is_written                          ? OK
                               : build->phase == PHASE_TAKING_BACK ? why_failed(build)
                                                                   : ERR_AGAIN);
    } else if (build->phase == PHASE_CATCHING_UP) {
        catch_up(build);
    } else {
        take_back(build);
    }
}

/* ---- what happens meanwhile ---- */

/* The offload thread may be reading the old files, so the build takes them over. */
static void take_base(StreamBuild *build, MsgBase *base) {
    build->base_owned = base->stack;
    base->stack = NULL;
    base->frozen = (Map64){0};
    build->owns_moved = true;
}

void stream_build_on_drop_all(Stream *stream) {
    StreamBuild *build = stream->parts->build;
    MsgBase *base = stream->index->base;
    build->is_void = true;
    if (base && build->has_index_file)
        take_base(build, base);
}

void stream_build_on_close(Stream *stream) {
    StreamBuild *build = stream->parts->build;
    if (build && build->phase == PHASE_WRITING)
        build->phase = PHASE_TAKING_BACK;
}

/* The snapshot stays valid as long as the stream needs it. */
void stream_build_leave(Stream *stream) {
    StreamBuild *build = stream->parts->build;
    MsgBase *base = stream->index->base;
    bool is_writing = build->phase == PHASE_WRITING;
    if (build->phase == PHASE_SAVING)
        consumer_set_save_end(stream->consumers, NULL);
    if (!build->has_index_file) {
        /* Nothing was set aside. */
    } else if (is_writing) {
        if (base && !build->base_owned)
            take_base(build, base);
    } else if (!build->is_void) {
        msg_index_take_back(stream->index);
        stream->subjects.owns_below = true;
        build->subjects = NULL;
    }
    finish(build, ERR_CLOSED);
    build->stream = NULL;
    if (!is_writing)
        stream_build_unref(build, stream->group.home, NULL);
}
