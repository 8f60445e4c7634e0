/* Finding what is to be moved, in the order of messages: by their places, without reading. */
#include "io/clock.h"
#include "journal/maintenance/segment_count.h"
#include "stream/compact/stream_move_private.h"
#include "stream/index/msg_base.h"

enum {
    SLICE_NS = 100 * 1000, /* of a turn */
    SLICE_PAGES = 4,       /* pages passed over between two looks at the clock */
    /* Applying an entry takes its time by the record: it holds no more than it would of this size.
     */
    SMALL_RECORD_BYTES = 128,
};

bool stream_move_has_time(uint64_t began_ns, unsigned look, unsigned *left) {
    if (--*left)
        return true;
    *left = look;
    return clock_mono_ns() - began_ns < SLICE_NS;
}

static bool is_leaving(const GroupMove *move, LogPosition place) {
    uint64_t segment = log_position_segment(place);
    size_t low = 0, high = move->segment_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (move->segments[middle] < segment)
            low = middle + 1;
        else
            high = middle;
    }
    return low < move->segment_count && move->segments[low] == segment &&
           log_position_offset(place) >= move->from_offset;
}

/* Whether one between the two places may be leaving. */
static bool may_leave(const GroupMove *move, LogPosition least, LogPosition greatest) {
    if (greatest >= MSG_REF)
        return true; /* blobs lie anywhere */
    if (move->kind != MOVE_OUT)
        return least < MSG_FRAME && log_position_segment(least) < move->to_segment &&
               (greatest >= MSG_FRAME || log_position_segment(greatest) >= move->from_segment);
    if ((greatest & MSG_FRAME) != (least & MSG_FRAME))
        return true;
    for (size_t i = 0; i < move->segment_count; i++)
        if (move->segments[i] >= log_position_segment(least) &&
            move->segments[i] <= log_position_segment(greatest))
            return true;
    return false;
}

static bool is_plain(const GroupMove *move, LogPosition place) {
    return !(place & (MSG_REF | MSG_FRAME)) && log_position_segment(place) >= move->from_segment &&
           log_position_segment(place) < move->to_segment;
}

static void count_plain(GroupMove *move, LogPosition place, size_t bytes) {
    move->plain_bytes += bytes;
    if (log_position_segment(place) >= move->floor_segment)
        move->plain_new_bytes += bytes;
}

static void add(StreamMove *self, Candidate one, size_t bytes) {
    vec_push(&self->found, one);
    self->found_bytes += bytes;
}

static bool is_found(const StreamMove *self, LogPosition blob) {
    for (size_t i = 0; i < self->found_blobs.len; i++)
        if (self->found_blobs.at[i] == blob)
            return true;
    return false;
}

/* If the message refers to a blob, that blob is looked at wherever the message lies. Others may
 * have it too. */
static void look_at_blob(StreamMove *self, uint64_t seq) {
    const Stream *stream = self->stream;
    GroupMove *move = self->move;
    const BlobUse *use = stream_blob_use(stream, seq);
    if (!use)
        return;
    BlobState state = blob_state(stream->js->blobs, use->blob);
    bool is_packed = state.bytes != record_blob_bytes(blob_len(use->blob));
    bool is_wanted = move->kind == MOVE_OUT
                         ? is_leaving(move, state.place)
                         : !is_packed && !state.is_dense && is_plain(move, state.place);
    if (!state.place || state.is_damaged || !is_wanted || is_found(self, state.place))
        return;
    if (move->counted) {
        segment_count_add_blob(move->counted, state.place, state.bytes);
        return;
    }
    if (move->kind == MOVE_LOOK) {
        count_plain(move, state.place, state.bytes);
        return;
    }
    vec_push(&self->found_blobs, state.place);
    add(self, (Candidate){seq, state.place, true}, state.bytes);
}

/* What is only in memory, or known to be damaged, stays. */
static void look_at(StreamMove *self, uint64_t seq, const MsgSlot *slot) {
    GroupMove *move = self->move;
    if (slot->place & MSG_IN_HEAP || slot->size & (MSG_DAMAGED | MSG_UNSEEN))
        return;
    bool is_ref = slot->place & MSG_REF;
    bool is_wanted =
        move->kind == MOVE_OUT ? is_leaving(move, slot->place) : is_plain(move, slot->place);
    /* Before any change, as it may abandon the walk (index_try.h). */
    size_t subject_len = is_wanted ? stream_slot_subject(self->stream, slot).len : 0;
    if (is_ref)
        look_at_blob(self, seq);
    if (!is_wanted)
        return;
    size_t bytes = is_ref ? stream_live_bytes(subject_len, slot->place, slot->size)
                          : stream_record_bytes(subject_len, slot->size);
    if (move->kind != MOVE_OUT && !frame_takes(bytes))
        return;
    if (move->counted)
        segment_count_add(move->counted, slot->place,
                          stream_live_bytes(subject_len, slot->place, slot->size));
    else if (move->kind == MOVE_LOOK)
        count_plain(move, slot->place, bytes);
    else
        add(self, (Candidate){seq, slot->place & ~MSG_REF, false}, bytes);
}

static bool has_enough(const StreamMove *self) {
    uint64_t bytes = self->move->piece_bytes;
    return self->found_bytes >= bytes || self->found.len >= bytes / SMALL_RECORD_BYTES + 1;
}

/* A page of the base that holds nothing that leaves is passed as a whole. The first sequence to
 * look at, not below from. */
static uint64_t skip_pages(const StreamMove *self, uint64_t from) {
    const MsgBase *base = self->stream->index->base;
    size_t page = msg_base_lower(base, from / MSG_PAGE_SLOTS);
    LogPosition least, greatest;
    if (page == base->len)
        return msg_index_base_end(self->stream->index);
    const MsgBasePage *at = &base->pages[page];
    uint64_t begin = at->number * MSG_PAGE_SLOTS;
    bool may = at->has_moves || at->has_edits ||
               (index_stack_page_places(base->stack, page, &least, &greatest) &&
                may_leave(self->move, least, greatest));
    if (at->count && may)
        return from > begin ? from : begin;
    return begin + MSG_PAGE_SLOTS;
}

/* From self->seq on to the end of its page. */
static void walk_page(StreamMove *self) {
    const MsgIndex *index = self->stream->index;
    uint64_t end = (self->seq / MSG_PAGE_SLOTS + 1) * MSG_PAGE_SLOTS, seq;
    MsgScan scan;
    const MsgSlot *slot;
    msg_scan_up(&scan, index, self->seq);
    while ((slot = msg_scan_next_up(&scan, &seq))) {
        if (seq >= end) { /* the next page that is there, of the base or not */
            self->seq = seq < msg_index_base_end(index) ? end : seq;
            return;
        }
        look_at(self, seq, slot);
        self->seq = seq + 1;
        if (has_enough(self))
            return;
    }
    self->is_walked = true;
}

bool stream_move_find(StreamMove *self, uint64_t began_ns) {
    unsigned left = SLICE_PAGES;
    while (!self->is_walked && !has_enough(self)) {
        if (!stream_move_has_time(began_ns, SLICE_PAGES, &left))
            return false;
        uint64_t base_end = msg_index_base_end(self->stream->index);
        if (self->seq < base_end) {
            uint64_t seq = skip_pages(self, self->seq);
            if (seq != self->seq && seq % MSG_PAGE_SLOTS == 0) {
                self->seq = seq;
                continue;
            }
        }
        walk_page(self);
        left = 1;
    }
    return true;
}
