#include "stream/index/msg_base.h"

#include <string.h>

#include "base/mem.h"
#include "store/index_file/index_columns.h"
#include "stream/index/subject_base.h"

enum { WHOLE_PAGE_MIN = 48 }; /* fewer slots are read sooner one at a time */

static void skip_empty_pages(MsgBase *base) {
    while (base->head < base->len && base->pages[base->head].count == 0)
        base->head++;
}

MsgBase *msg_base_new(IndexStack *stack, const SubjectIndex *subjects) {
    MsgBase *base = mem_zalloc(sizeof *base);
    base->stack = stack;
    base->subjects = subjects;
    base->len = stack->page_count;
    base->pages = mem_alloc((base->len + 1) * sizeof *base->pages);
    for (size_t i = 0; i < base->len; i++) {
        MsgBasePage *page = &base->pages[i];
        *page = (MsgBasePage){.number = index_stack_page(stack, i)->number};
        index_stack_live(stack, i, page->live);
        page->count = index_file_count(page->live);
    }
    skip_empty_pages(base);
    const IndexFileSegment *segments = index_stack_segments(stack, &base->segment_count);
    base->segments = mem_alloc((base->segment_count + 1) * sizeof *segments);
    if (base->segment_count)
        memcpy(base->segments, segments, base->segment_count * sizeof *segments);
    return base;
}

void msg_base_free(MsgBase *base) {
    if (!base)
        return;
    map64_done(&base->edits);
    arena_free(base->edit_arena);
    map64_done(&base->moved);
    map64_done(&base->frozen);
    mem_free(base->segments);
    mem_free(base->pages);
    vec_done(&base->thinned);
    index_lookup_done(&base->lookup);
    index_stack_free(base->stack);
    mem_free(base);
}

size_t msg_base_lower(const MsgBase *base, uint64_t number) {
    size_t low = base->head, high = base->len;
    if (low == high || base->pages[high - 1].number < number)
        return high;
    uint64_t first = base->pages[low].number;
    if (number <= first)
        return low;
    uint64_t guess = low + (number - first);
    if (guess < high) {
        if (base->pages[guess].number == number)
            return guess;
        high = guess + 1;
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (base->pages[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void msg_base_soon(const MsgBase *base, uint64_t seq, unsigned step) {
    size_t page = msg_base_lower(base, seq / MSG_PAGE_SLOTS);
    if (page < base->len)
        index_stack_prefetch_message(base->stack, page, seq % MSG_PAGE_SLOTS, step);
}

static MsgSlot *find_edit(const MsgBase *base, size_t page, unsigned i) {
    const MsgBasePage *at = &base->pages[page];
    return at->has_edits ? map64_get(&base->edits, at->number * MSG_PAGE_SLOTS + i) : NULL;
}

static SubjectId subject_id(const MsgBase *base, uint32_t ordinal) {
    return base->subjects ? subject_id_of_base(base->subjects, ordinal) : ordinal | SUBJECT_OF_BASE;
}

static uint64_t moved_place(const MsgBase *base, uint64_t seq) {
    uintptr_t place = base->moved.len ? (uintptr_t)map64_get(&base->moved, seq) : 0;
    if (!place && base->frozen.len)
        place = (uintptr_t)map64_get(&base->frozen, seq);
    return place;
}

uint64_t msg_base_moved(const MsgBase *base, size_t page, unsigned i) {
    const MsgBasePage *at = &base->pages[page];
    return at->has_moves ? moved_place(base, at->number * MSG_PAGE_SLOTS + i) : 0;
}

/* A message without a place is lost, or a marker. */
static inline uint64_t place_of(const IndexFileMessage *message) {
    return message->place || message->size & (MSG_DAMAGED | MSG_UNSEEN) ? message->place
                                                                        : MSG_IN_HEAP;
}

static inline MsgSlot slot_of(const MsgBase *base, size_t page, unsigned i,
                              const IndexFileMessage *message) {
    const uint64_t moved = msg_base_moved(base, page, i);
    return (MsgSlot){.place = moved ? moved : place_of(message),
                     .time_ns = message->time_ns,
                     .size = message->size,
                     .next = message->next & MSG_NEXT_FAR,
                     .is_tombstone = message->is_marked,
                     .subject = message->subject == INDEX_FILE_NO_SUBJECT
                                    ? 0
                                    : message->subject | SUBJECT_OF_BASE};
}

static void read_slot(MsgBase *base, size_t page, unsigned i, MsgSlot *out_slot) {
    IndexFileMessage message;
    index_stack_message(base->stack, &base->lookup, page, i, &message);
    *out_slot = slot_of(base, page, i, &message);
    if (out_slot->subject)
        out_slot->subject = subject_id(base, message.subject);
}

MsgSlot *msg_base_slot_as_stored(MsgBase *base, size_t page, unsigned i) {
    IndexFileMessage message;
    if (find_edit(base, page, i))
        return msg_base_slot(base, page, i);
    MsgSlot *copy = &base->copies[base->copy_at++ % MSG_BASE_COPIES];
    index_stack_recall(base->stack, &base->lookup, page, i, &message);
    *copy = slot_of(base, page, i, &message);
    return copy;
}

void msg_base_get_many(MsgBase *base, size_t page, const MsgBits *bits, MsgSlot *out_slots) {
    IndexFileMessage messages[MSG_PAGE_SLOTS];
    const IndexFileMessage *message = messages;
    const bool is_whole = msg_bits_count(bits) >= WHOLE_PAGE_MIN;
    const uint64_t *visited = is_whole ? index_stack_page(base->stack, page)->has : bits->words;

    if (is_whole)
        index_stack_page_messages(base->stack, page, messages);
    for (unsigned word = 0; word < MSG_PAGE_WORDS; word++)
        for (uint64_t rest = visited[word]; rest; rest &= rest - 1, message++) {
            const unsigned i = word * 64 + (unsigned)__builtin_ctzll(rest);
            if (!index_file_bit(bits->words, i))
                continue;
            if (is_whole && !find_edit(base, page, i))
                *out_slots++ = slot_of(base, page, i, message);
            else
                *out_slots++ = *msg_base_slot_as_stored(base, page, i);
        }
}

MsgSlot *msg_base_slot(MsgBase *base, size_t page, unsigned i) {
    MsgSlot *edit = find_edit(base, page, i);
    if (edit) {
        edit->subject = subject_index_settle(base->subjects, edit->subject);
        return edit;
    }
    MsgSlot *copy = &base->copies[base->copy_at++ % MSG_BASE_COPIES];
    read_slot(base, page, i, copy);
    return copy;
}

MsgSlot *msg_base_edit(MsgBase *base, size_t page, unsigned i) {
    MsgSlot *edit = find_edit(base, page, i);
    if (edit)
        return edit;
    if (!base->edit_arena)
        base->edit_arena = arena_new_small();
    edit = base->spare_edit ? base->spare_edit : arena_alloc(base->edit_arena, sizeof *edit);
    base->spare_edit = NULL;
    read_slot(base, page, i, edit);
    map64_put(&base->edits, base->pages[page].number * MSG_PAGE_SLOTS + i, edit);
    base->pages[page].has_edits = true;
    return edit;
}

void msg_base_settle(MsgBase *base) {
    uint64_t seq;
    void *value;
    for (size_t at = 0; map64_next(&base->edits, &at, &seq, &value);) {
        MsgSlot *edit = value;
        edit->subject = subject_index_settle(base->subjects, edit->subject);
    }
}

void msg_base_remove(MsgBase *base, size_t page, unsigned word, uint64_t bits) {
    MsgBasePage *at = &base->pages[page];
    const unsigned count = bits_count(bits);
    for (uint64_t rest = bits; rest && (at->has_edits || at->has_moves); rest &= rest - 1) {
        const uint64_t seq =
            at->number * MSG_PAGE_SLOTS + word * 64 + (unsigned)__builtin_ctzll(rest);
        MsgSlot *edit = at->has_edits ? map64_remove(&base->edits, seq) : NULL;
        if (edit)
            base->spare_edit = edit;
        if (at->has_moves && base->moved.len)
            (void)map64_remove(&base->moved, seq);
    }
    at->live[word] &= ~bits;
    at->count -= count;
    base->removed += count;
    if (!at->has_removals)
        vec_push(&base->thinned, page);
    at->has_removals = true;
    skip_empty_pages(base);
}

void msg_base_list_removals(const MsgBase *base, IndexPatch *patch) {
    vec_reserve(&patch->pages, base->thinned.len);
    for (size_t i = 0; i < base->thinned.len; i++) {
        const MsgBasePage *page = &base->pages[base->thinned.at[i]];
        IndexPagePatch now = {.number = page->number};
        memcpy(now.live, page->live, sizeof now.live);
        vec_push(&patch->pages, now);
    }
}

void msg_base_drop_bytes(MsgBase *base, uint64_t place, uint64_t bytes) {
    for (size_t i = 0; i < base->segment_count; i++)
        if (base->segments[i].segment == log_position_segment(place)) {
            base->segments[i].bytes -= bytes;
            return;
        }
}

static void add_bytes(MsgBase *base, uint64_t place, uint64_t bytes) {
    for (size_t i = base->segment_count; i-- > 0;)
        if (base->segments[i].segment == log_position_segment(place)) {
            base->segments[i].bytes += bytes;
            return;
        }
    base->segments =
        mem_realloc(base->segments, (base->segment_count + 1) * sizeof *base->segments);
    base->segments[base->segment_count++] = (IndexFileSegment){log_position_segment(place), bytes};
}

void msg_base_move_bytes(MsgBase *base, uint64_t from, uint64_t to, uint64_t bytes_from,
                         uint64_t bytes_to) {
    msg_base_drop_bytes(base, from & ~MSG_REF, bytes_from);
    add_bytes(base, to & ~MSG_REF, bytes_to);
}

void msg_base_move(MsgBase *base, size_t page, unsigned i, uint64_t place) {
    MsgBasePage *at = &base->pages[page];
    MsgSlot *edit = find_edit(base, page, i);
    if (edit)
        edit->place = place;
    (void)map64_put(&base->moved, at->number * MSG_PAGE_SLOTS + i, (void *)(uintptr_t)place);
    at->has_moves = true;
}

void msg_base_freeze_moved(MsgBase *base) {
    uint64_t seq;
    void *place;
    if (!base->frozen.len) {
        map64_done(&base->frozen);
        base->frozen = base->moved;
        base->moved = (Map64){0};
        return;
    }
    /* The index file that was made of them could not be written. */
    for (size_t at = 0; map64_next(&base->moved, &at, &seq, &place);)
        (void)map64_put(&base->frozen, seq, place);
    map64_done(&base->moved);
    base->moved = (Map64){0};
}
