#include "stream/compact/stream_move.h"

#include "base/mem.h"
#include "io/clock.h"
#include "store/log/log_space.h"
#include "stream/compact/stream_move_private.h"
#include "stream/message/stream_index.h"

enum {
    SLICE_LOOK = 16, /* messages between two looks at the clock */
    /* What so many frames in a row were not worth is hardly worth the next: one piece of so many is
     * tried from then on. */
    PACK_FAILURES_MAX = 8,
    PACK_SAMPLE = 16,
};

static void run_slice(Task *task);
static void on_timer(Timer *timer);

/* Whether looking for more of it pays. */
static void note_success(StreamMove *self) {
    if (self->frames)
        self->stream->is_unpackable = false;
    else if (self->move->kind == MOVE_PACK && self->failures >= PACK_FAILURES_MAX)
        self->stream->is_unpackable = true;
}

/* Ends; the caller touches nothing of it any more. */
static void finish(StreamMove *self) {
    GroupMove *move = self->move;
    Stream *stream = self->stream;
    stream->move = NULL;
    task_cancel(&self->task);
    wait_cancel(&self->block);
    timer_cancel(stream->group.home, &self->timer);
    if (self->fetch)
        self->fetch->move = NULL;
    stream_move_leave_blob(self);
    stream_move_leave_sharing(self);
    vec_done(&self->found);
    vec_done(&self->found_blobs);
    moved_writer_done(&self->entry);
    frame_writer_done(&self->frame);
    buf_done(&self->ready);
    vec_done(&self->ready_frames);
    note_success(self);
    mem_free(self);
    move->done(move);
}

void stream_move_append(StreamMove *self, const Record *draft) {
    GroupMove *move = self->move;
    ProposalContext context = {.kind = PROPOSED_MOVED};
    size_t bytes = record_bytes(draft);
    /* Checkpoints and other writers take room while a piece is read. */
    if (move->kind == MOVE_OUT &&
        log_room(journal_log(self->stream->js->journal)) < move->room_min) {
        self->has_failed = true;
        return;
    }
    move->bytes += bytes;
    move->entries++;
    move->bytes_left -= bytes < move->bytes_left ? bytes : move->bytes_left;
    self->in_flight++;
    journal_note(self->stream->js->journal, &self->stream->group, draft, &context, true);
}

/* ---- writing ---- */

static void append_moved(StreamMove *self) {
    MovedWriter *entry = &self->entry;
    if (!entry->count)
        return;
    Record draft = {.type = RECORD_MOVED,
                    .time_ns = stream_clock(self->stream),
                    .headers = buf_slice(&entry->heads),
                    .payload = buf_slice(&entry->records)};
    self->move->records += entry->count;
    stream_move_append(self, &draft);
    moved_writer_clear(entry);
}

static void take_as_it_is(StreamMove *self, uint64_t seq, LogPosition from, Slice raw) {
    moved_writer_add(&self->entry, seq, from, raw);
    if (self->entry.records.len >= self->move->entry_bytes)
        append_moved(self);
}

static void append_ready(StreamMove *self) {
    Slice rest = buf_slice(&self->ready);
    for (size_t i = 0; i < self->ready_frames.len; i++) {
        ReadyFrame frame = self->ready_frames.at[i];
        Record draft = {.type = RECORD_FRAME,
                        .time_ns = stream_clock(self->stream),
                        .headers = slice_first(rest, frame.heads_len)};
        rest = slice_from_at(rest, frame.heads_len);
        draft.payload = slice_first(rest, frame.block_len);
        rest = slice_from_at(rest, frame.block_len);
        stream_move_append(self, &draft);
    }
    buf_clear(&self->ready);
    vec_clear(&self->ready_frames);
}

static void make_frame(StreamMove *self) {
    FrameWriter *frame = &self->frame;
    GroupMove *move = self->move;
    Record draft;
    if (!frame->members.len)
        return;
    if (frame_writer_make(frame, &draft)) {
        move->records += frame->members.len;
        move->packed_bytes += frame->records.len;
        move->frame_bytes += record_bytes(&draft);
        buf_append(&self->ready, draft.headers);
        buf_append(&self->ready, draft.payload);
        vec_push(&self->ready_frames, ((ReadyFrame){draft.headers.len, draft.payload.len}));
        self->frames++;
        self->failures = 0;
        if (self->ready.len >= move->piece_bytes)
            append_ready(self);
    } else {
        self->failures++;
        Slice rest = buf_slice(&frame->records);
        for (size_t i = 0; i < frame->members.len && move->kind == MOVE_OUT; i++) {
            const FrameMember *member = &frame->members.at[i];
            take_as_it_is(self, member->seq, member->from, slice_first(rest, member->bytes));
            rest = slice_from_at(rest, member->bytes);
        }
    }
    frame_writer_clear(frame);
}

/* An entry must fit into any segment. */
static bool has_room(const StreamMove *self, size_t bytes) {
    const FrameWriter *frame = &self->frame;
    return !frame->members.len || (frame_writer_has_room(frame, bytes) &&
                                   frame->records.len + bytes <= self->move->entry_bytes);
}

/* raw: the record. */
static void take(StreamMove *self, const Candidate *one, Slice raw, bool is_ref) {
    if (is_ref || !self->stream->config->compression_s2 || !frame_takes(raw.len)) {
        take_as_it_is(self, one->seq, one->place, raw);
        return;
    }
    if (!has_room(self, raw.len))
        make_frame(self);
    frame_writer_add(&self->frame, one->seq, one->place, raw);
}

/* What was found was read. Frames that are few, and one that is not full, wait for what is found
 * next. */
static void end_piece(StreamMove *self) {
    if (self->is_walked || !self->move->bytes_left) {
        make_frame(self);
        append_ready(self);
    }
    append_moved(self);
    vec_clear(&self->found);
    vec_clear(&self->found_blobs);
    self->read_at = self->found_bytes = 0;
}

/* ---- reading ---- */

static void on_fetched(void *cookie, Status status) {
    MoveFetch *fetch = cookie;
    StreamMove *self = fetch->move;
    if (self) {
        self->fetch = NULL;
        self->fetched = status;
        self->fetched_place = fetch->place;
        if (status == ERR_CORRUPT && !fetch->is_blob)
            stream_note_unreadable(self->stream, fetch->seq, fetch->place);
        if (status != OK)
            self->read_at++; /* it stays where it is */
        worker_run_next_turn(self->stream->group.home, &self->task);
    }
    mem_free(fetch);
}

void stream_move_fetch(StreamMove *self, const Candidate *one, size_t bytes) {
    MoveFetch *fetch = mem_alloc(sizeof *fetch);
    *fetch = (MoveFetch){self, one->seq, one->place, one->is_blob};
    self->fetch = fetch;
    stream_fetch_record(self->stream, one->place, bytes, on_fetched, fetch);
}

/* False: it must be fetched first. */
static bool read_one(StreamMove *self, const Candidate *one) {
    Stream *stream = self->stream;
    const MsgSlot *slot = msg_index_get(stream->index, one->seq);
    StoredRecord stored;
    if (one->is_blob)
        return stream_move_blob(self, one);
    if (!slot || (slot->place & ~MSG_REF) != one->place)
        return true; /* removed meanwhile */
    bool slot_is_ref = slot->place & MSG_REF;
    Status status = stream_read_record(stream, one->seq, &stored);
    if (status == ERR_AGAIN) {
        stream_move_fetch(self, one, stored.bytes);
        return false;
    }
    if (status == OK) {
        take(self, one, record_raw(&stored.record), slot_is_ref);
        shared_unref(stored.owner);
    }
    return true;
}

/* False: there was no time for more, or it waits for the disk or a compressor. */
static bool read_some(StreamMove *self, uint64_t began_ns) {
    unsigned left = SLICE_LOOK;
    while (self->read_at < self->found.len) {
        if (self->fetch || self->packing)
            return false;
        if (!stream_move_has_time(began_ns, SLICE_LOOK, &left)) {
            worker_run_next_turn(self->stream->group.home, &self->task);
            return false;
        }
        Candidate one = self->found.at[self->read_at];
        unsigned tries = self->frames + self->failures;
        if (!read_one(self, &one))
            return false; /* the fetch may be back already */
        self->read_at++;
        if (tries != self->frames + self->failures)
            left = 1; /* that took its time */
    }
    return true;
}

/* ---- the whole ---- */

static Phase first_phase(const GroupMove *move) {
    return move->kind == MOVE_SHARE ? PHASE_SHARING : PHASE_WALKING;
}

/* Everything that was found was appended, and came back. True: it is over. */
static bool end_or_go_on(StreamMove *self) {
    GroupMove *move = self->move;
    if (self->sharing)
        stream_move_end_sharing_piece(self);
    move->is_cut_short |= self->has_failed || move->bytes_left == 0;
    if (move->is_cut_short || self->is_walked) {
        finish(self);
        return true;
    }
    self->phase = first_phase(move);
    return false;
}

/* What will hardly become smaller is not read. */
static void pass_over(StreamMove *self) {
    if (self->move->kind != MOVE_PACK || self->failures < PACK_FAILURES_MAX)
        return;
    if (++self->passed % PACK_SAMPLE == 0)
        return;
    vec_clear(&self->found);
    vec_clear(&self->found_blobs);
    self->found_bytes = 0;
}

typedef struct Find {
    StreamMove *move;
    uint64_t began_ns;
    bool is_done;
} Find;

static void find_some(void *cookie) {
    Find *find = cookie;
    find->is_done = stream_move_find(find->move, find->began_ns);
}

static void on_block(Wait *wait, WaitEnd end) {
    (void)end;
    StreamMove *self = CONTAINER_OF(wait, StreamMove, block);
    worker_run_next_turn(self->stream->group.home, &self->task);
}

static void run_slice(Task *task) {
    StreamMove *self = CONTAINER_OF(task, StreamMove, task);
    uint64_t began_ns = clock_mono_ns();
    unsigned left = 1;
    for (;;) {
        if (self->phase == PHASE_WALKING) {
            Find find = {self, began_ns, false};
            if (!stream_index_try(self->stream, find_some, &find)) {
                wait_cancel(&self->block);
                stream_index_wait(self->stream, &self->block);
                return;
            }
            if (!find.is_done) {
                worker_run_next_turn(self->stream->group.home, &self->task);
                return;
            }
            pass_over(self);
            self->phase = PHASE_READING;
        }
        if (self->phase == PHASE_READING) {
            if (!read_some(self, began_ns))
                return;
            end_piece(self);
            self->phase = PHASE_LANDING;
        }
        if (self->phase == PHASE_SHARING) {
            if (!stream_move_share(self, began_ns))
                return;
            self->phase = PHASE_LANDING;
        }
        if (self->in_flight || end_or_go_on(self))
            return;
        if (!stream_move_has_time(began_ns, 1, &left)) {
            worker_run_next_turn(self->stream->group.home, &self->task);
            return;
        }
    }
}

static void on_timer(Timer *timer) {
    StreamMove *self = CONTAINER_OF(timer, StreamMove, timer);
    worker_run_next_turn(self->stream->group.home, &self->task);
}

void stream_move_completed(Stream *stream, Status status) {
    StreamMove *self = stream->move;
    if (!self || !self->in_flight)
        return;
    self->has_failed |= status != OK;
    if (--self->in_flight || self->phase != PHASE_LANDING || end_or_go_on(self))
        return;
    uint64_t pause_ns = journal_move_pause_ns(stream->js->journal, self->move);
    if (self->move->is_cut_short)
        finish(self);
    else if (pause_ns)
        timer_set(stream->group.home, &self->timer, clock_mono_ns() + pause_ns);
    else
        worker_run_next_turn(stream->group.home, &self->task);
}

static bool may_have_work(Stream *stream, GroupMoveKind kind) {
    if (kind == MOVE_SHARE)
        return stream_has_payloads_to_share(stream);
    if (!stream->state.messages || (kind == MOVE_LOOK && stream->is_unpackable))
        return false;
    return kind == MOVE_OUT || stream->config->compression_s2;
}

bool stream_move(JournalGroup *group, GroupMove *move) {
    Stream *stream = (Stream *)group;
    if (stream->move || stream_index_is_lost(stream) || !may_have_work(stream, move->kind))
        return false;
    StreamMove *self = mem_zalloc(sizeof *self);
    self->stream = stream;
    self->move = move;
    self->phase = first_phase(move);
    task_init(&self->task, run_slice);
    timer_init(&self->timer, on_timer);
    self->block.done = on_block;
    link_init(&self->block.link);
    if (self->phase == PHASE_WALKING &&
        stream_index_try(stream, find_some, &(Find){self, clock_mono_ns(), false}) &&
        self->is_walked && !self->found.len) {
        vec_done(&self->found);
        mem_free(self);
        return false;
    }
    stream->move = self;
    worker_run_next_turn(group->home, &self->task);
    return true;
}

void stream_move_leave(Stream *stream) {
    finish(stream->move);
}
