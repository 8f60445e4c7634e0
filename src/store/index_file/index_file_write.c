/* Writing an index file: the subjects first, which numbers them; then the messages, and all that
 * was counted. */
#include "base/mem.h"
#include "io/io_memory.h"
#include "io/memory_use.h"
#include "store/index_file/index_file_merge.h"
#include "store/index_file/index_handle.h"

/* After so many pages or dues of the merged files, what was read leaves the block cache. */
enum { FORGET_PAGES = 8192, FORGET_DUES = 256 * 1024 };

/* ---- pages: those of the merged files, then the new ones ---- */

static size_t merged_pages(const IndexFileMerge *merge) {
    return merge->base->page_count - merge->base->levels[merge->kept].first_page;
}

static void forget_merged(const IndexFileMerge *merge) {
    for (size_t l = merge->kept; l < merge->base->len; l++)
        index_file_forget(merge->base->levels[l].file);
}

/* changes: those of its page. */
static void read_merged(IndexFileMerge *merge, size_t p, uint64_t seq, const IndexPatch *changes,
                        IndexFileMessage *message) {
    const IndexStack *base = merge->base;
    const unsigned i = seq % INDEX_FILE_PAGE_SLOTS;
    const IndexEdit *edit = changes->edits.len ? index_patch_edit(changes, seq) : NULL;
    const IndexMove *move = changes->moves.len ? index_patch_move(changes, seq) : NULL;

    index_stack_stored(base, p, i, message);
    if (move)
        message->place = move->place;
    if (edit) {
        message->size = edit->size;
        message->next = edit->next;
    }
}

/* Its subjects are still ordinals of the base, and a next of 0 may lack its link. */
static void fill_merged(IndexFileMerge *merge, size_t p, IndexFileFill *page) {
    const uint64_t number = index_stack_page(merge->base, p)->number;
    const IndexPatch changes = index_patch_range(&merge->in->changes, number, number + 1);

    if (p % FORGET_PAGES == FORGET_PAGES - 1)
        forget_merged(merge);
    page->number = number;
    page->count = 0;
    if (changes.pages.len)
        memcpy(page->has, changes.pages.at->live, sizeof page->has);
    else
        index_stack_live(merge->base, p, page->has);
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        for (uint64_t bits = page->has[word]; bits; bits &= bits - 1) {
            const unsigned i = word * 64 + (unsigned)__builtin_ctzll(bits);
            read_merged(merge, p, number * INDEX_FILE_PAGE_SLOTS + i, &changes,
                        &page->messages[page->count++]);
        }
}

static void fill(IndexFileMerge *merge, size_t n, IndexFileFill *page) {
    if (n < merged_pages(merge))
        fill_merged(merge, merge->base->levels[merge->kept].first_page + n, page);
    else
        merge->in->page(merge->in->cookie, n - merged_pages(merge), page);
}

/* Gives a message of the n-th merged page its link to a later file, and its new ordinal. */
static void renumber_merged(IndexFileMerge *merge, size_t n, uint64_t seq,
                            IndexFileMessage *message) {
    const IndexStack *base = merge->base;
    const IndexLevel *first = &base->levels[merge->kept];

    if (message->next == 0 && index_stack_is_stale(base, message->subject) &&
        !index_patch_edit(&merge->in->changes, seq)) {
        IndexFileMessage linked;
        index_stack_message(base, &merge->lookup, first->first_page + n,
                            seq % INDEX_FILE_PAGE_SLOTS, &linked);
        message->next = linked.next;
    }
    message->subject = merge->of_merged[message->subject - first->first_ordinal];
}

static void renumber(IndexFileMerge *merge, size_t n, IndexFileFill *page) {
    IndexFileMessage *message = page->messages;
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        for (uint64_t bits = page->has[word]; bits; bits &= bits - 1, message++) {
            const uint64_t seq =
                page->number * INDEX_FILE_PAGE_SLOTS + word * 64 + (unsigned)__builtin_ctzll(bits);
            if (message->subject == INDEX_FILE_NO_SUBJECT)
                message->subject = merge->subject_count;
            else if (n < merged_pages(merge))
                renumber_merged(merge, n, seq, message);
            else
                message->subject = merge->of_name[message->subject];
            message->next = index_file_next_below(seq, message->next, merge->in->end);
        }
}

/* ---- slots ---- */

typedef struct Slots {
    VEC(IndexFilePage) pages;
    VEC(IndexFileSegment) segments;
    size_t segment_at; /* counted last */
} Slots;

static void count_bytes(Slots *slots, LogPosition place, uint64_t bytes) {
    uint64_t segment = log_position_segment(place & ~LOG_POSITION_REF);
    size_t at = slots->segment_at;
    if (at >= slots->segments.len || slots->segments.at[at].segment != segment)
        for (at = slots->segments.len; at-- > 0;)
            if (slots->segments.at[at].segment == segment)
                break;
    if (at == SIZE_MAX) {
        at = slots->segments.len;
        vec_push(&slots->segments, ((IndexFileSegment){segment, 0}));
    }
    slots->segments.at[at].bytes += bytes;
    slots->segment_at = at;
}

static void find_least(const IndexFileFill *page, IndexFileSlotsHead *out_head) {
    IndexFileSlotsHead head = {.place = UINT64_MAX,
                               .time_ns = INT64_MAX,
                               .size = UINT32_MAX,
                               .subject = UINT32_MAX,
                               .place_shift = 3};
    for (size_t i = 0; i < page->count; i++) {
        const IndexFileMessage *message = &page->messages[i];
        if (message->place && message->place < head.place)
            head.place = message->place;
        if (message->time_ns < head.time_ns)
            head.time_ns = message->time_ns;
        if (message->size < head.size)
            head.size = message->size;
        if (message->subject < head.subject)
            head.subject = message->subject;
    }
    for (size_t i = 0; i < page->count; i++)
        if (page->messages[i].place && (page->messages[i].place - head.place) & 7)
            head.place_shift = 0;
    *out_head = head;
}

typedef struct Columns {
    uint64_t place[INDEX_FILE_PAGE_SLOTS], time[INDEX_FILE_PAGE_SLOTS], size[INDEX_FILE_PAGE_SLOTS],
        subject[INDEX_FILE_PAGE_SLOTS], next[INDEX_FILE_PAGE_SLOTS];
} Columns;

static void put_slots(IndexFileWriter *out, const IndexFileFill *page) {
    IndexFileSlotsHead head;
    Columns columns;
    char packed[sizeof head + sizeof columns + INDEX_FILE_SLACK], *to = packed + sizeof head;
    uint64_t all[5] = {0};
    find_least(page, &head);
    for (size_t i = 0; i < page->count; i++) {
        const IndexFileMessage *message = &page->messages[i];
        columns.place[i] =
            message->place ? ((message->place - head.place) >> head.place_shift) + 1 : 0;
        columns.time[i] = (uint64_t)message->time_ns - (uint64_t)head.time_ns;
        columns.size[i] = message->size - head.size;
        columns.subject[i] = message->subject - head.subject;
        columns.next[i] = (uint64_t)message->next << 1 | message->is_marked;
        all[0] |= columns.place[i];
        all[1] |= columns.time[i];
        all[2] |= columns.size[i];
        all[3] |= columns.subject[i];
        all[4] |= columns.next[i];
    }
    head.place_width = (uint8_t)index_file_width_of(all[0]);
    head.time_width = (uint8_t)index_file_width_of(all[1]);
    head.size_width = (uint8_t)index_file_width_of(all[2]);
    head.subject_width = (uint8_t)index_file_width_of(all[3]);
    head.next_width = (uint8_t)index_file_width_of(all[4]);
    memcpy(packed, &head, sizeof head);
    to = index_file_column_put(to, columns.place, page->count, head.place_width);
    to = index_file_column_put(to, columns.time, page->count, head.time_width);
    to = index_file_column_put(to, columns.size, page->count, head.size_width);
    to = index_file_column_put(to, columns.subject, page->count, head.subject_width);
    to = index_file_column_put(to, columns.next, page->count, head.next_width);
    index_writer_put(out, packed, (size_t)(to - packed));
}

static void put_page(IndexFileMerge *merge, Slots *slots, size_t n, IndexFileFill *page) {
    IndexFileWriter *out = merge->out;
    IndexFilePage written = {.number = page->number,
                             .at = index_writer_position(out) -
                                   out->head.sections[INDEX_FILE_SLOTS].at,
                             .count = page->count};

    memcpy(written.has, page->has, sizeof written.has);
    vec_push(&slots->pages, written);
    out->head.message_count += page->count;
    for (size_t i = 0; n >= merged_pages(merge) && i < page->count; i++)
        if (page->messages[i].place && page->messages[i].subject != INDEX_FILE_NO_SUBJECT)
            count_bytes(slots, page->messages[i].place, page->bytes[i]);
    renumber(merge, n, page);
    put_slots(out, page);
}

static void write_messages(IndexFileMerge *merge, IndexFileFill *page) {
    const IndexInput *in = merge->in;
    IndexFileWriter *out = merge->out;
    Slots slots = {0};

    for (size_t i = 0; i < in->base_segment_count; i++)
        if (in->base_segments[i].bytes)
            vec_push(&slots.segments, in->base_segments[i]);
    index_writer_begin_section(out, INDEX_FILE_SLOTS);
    for (size_t n = 0; n < merged_pages(merge) + in->page_count && out->status == OK; n++) {
        fill(merge, n, page);
        if (page->count)
            put_page(merge, &slots, n, page);
    }
    index_writer_end_section(out, INDEX_FILE_SLOTS);
    index_writer_put_section(out, INDEX_FILE_PAGES, slots.pages.at,
                             slots.pages.len * sizeof(IndexFilePage));
    index_writer_put_section(out, INDEX_FILE_SEGMENTS, slots.segments.at,
                             slots.segments.len * sizeof(IndexFileSegment));
    vec_done(&slots.pages);
    vec_done(&slots.segments);
}

/* ---- dues ---- */

static bool is_live_in_base(const IndexFileMerge *merge, uint64_t seq) {
    const uint64_t number = seq / INDEX_FILE_PAGE_SLOTS;
    const IndexPagePatch *patch = index_patch_page(&merge->in->changes, number);
    uint64_t live[INDEX_FILE_PAGE_WORDS];
    size_t page;

    if (patch)
        return index_file_bit(patch->live, seq % INDEX_FILE_PAGE_SLOTS);
    if (!index_stack_find_page(merge->base, number, &page))
        return false;
    index_stack_live(merge->base, page, live);
    return index_file_bit(live, seq % INDEX_FILE_PAGE_SLOTS);
}

static void copy_dues(const IndexFileMerge *merge, const IndexFile *file) {
    const size_t count = index_file_due_count(file);

    for (size_t i = 0; i < count && merge->out->status == OK; i++) {
        const IndexFileDue due = index_file_due(file, i);
        if (is_live_in_base(merge, due.seq))
            index_writer_put(merge->out, &due, sizeof due);
        if (i % FORGET_DUES == FORGET_DUES - 1)
            forget_merged(merge);
    }
}

static void write_dues(const IndexFileMerge *merge) {
    index_writer_begin_section(merge->out, INDEX_FILE_DUES);
    for (size_t l = merge->kept; l < merge->base->len; l++)
        copy_dues(merge, merge->base->levels[l].file);
    for (size_t i = 0; i < merge->in->due_count; i++)
        index_writer_put(merge->out, &merge->in->dues[i], sizeof(IndexFileDue));
    index_writer_end_section(merge->out, INDEX_FILE_DUES);
}

/* ---- places ---- */

typedef struct PlacesPiece {
    Buf bytes;
    uint32_t page_count;
    LogPosition last;
} PlacesPiece;

static void put_piece(IndexFileWriter *out, PlacesPiece *piece) {
    static const char zeros[8];
    if (!piece->page_count)
        return;
    IndexFilePlacesHead head = {.bytes = (uint32_t)piece->bytes.len,
                                .page_count = piece->page_count};
    head.checksum = index_file_places_checksum(&head, piece->bytes.ptr);
    index_writer_put(out, &head, sizeof head);
    index_writer_put(out, piece->bytes.ptr, head.bytes);
    index_writer_put(out, zeros, -(size_t)head.bytes & 7);
    buf_clear(&piece->bytes);
    piece->page_count = 0;
    piece->last = 0;
}

static void piece_begin_page(PlacesPiece *piece, uint64_t number, const uint64_t *has) {
    buf_append_bytes(&piece->bytes, &number, sizeof number);
    buf_append_bytes(&piece->bytes, has, INDEX_FILE_PAGE_WORDS * sizeof *has);
    piece->page_count++;
}

static void piece_add(PlacesPiece *piece, LogPosition place) {
    char *to = buf_reserve(&piece->bytes, 10);
    if (!place) {
        piece->bytes.len += index_file_write_number(to, 0);
        return;
    }
    int64_t distance = (int64_t)(place - piece->last);
    piece->last = place;
    uint64_t zigzag = (uint64_t)distance << 1 ^ (uint64_t)(distance >> 63);
    piece->bytes.len += index_file_write_number(to, zigzag + 1);
}

static void piece_add_page(PlacesPiece *piece, const IndexFileFill *page) {
    piece_begin_page(piece, page->number, page->has);
    for (size_t i = 0; i < page->count; i++)
        piece_add(piece, page->messages[i].place);
}

/* They begin in a sector of their own, so that one bad sector never takes both copies. */
static void write_places(IndexFileMerge *merge, IndexFileFill *page) {
    static const char zeros[DISK_ALIGN];
    IndexFileWriter *out = merge->out;
    PlacesPiece piece = {0};

    index_writer_put(out, zeros, -index_writer_position(out) % DISK_ALIGN);
    index_writer_begin_section(out, INDEX_FILE_PLACES);
    for (size_t n = 0; n < merged_pages(merge) + merge->in->page_count && out->status == OK; n++) {
        fill(merge, n, page);
        if (page->count)
            piece_add_page(&piece, page);
        if (piece.page_count == INDEX_FILE_PLACES_PAGES)
            put_piece(out, &piece);
    }
    put_piece(out, &piece);
    index_writer_end_section(out, INDEX_FILE_PLACES);
    buf_done(&piece.bytes);
}

/* ---- the file ---- */

/* A block that is beyond repair fails the merge here, and not the process in a look-up. */
static Status verify_merged(const IndexFileMerge *merge) {
    Status status = OK;
    for (size_t l = merge->kept; l < merge->base->len && status == OK; l++)
        status = index_file_verify(merge->base->levels[l].file);
    return status;
}

static void write_body(IndexFileMerge *merge) {
    static const char zeros[INDEX_FILE_SLACK + 8];
    IndexFileWriter *out = merge->out;
    IndexFileFill *page = mem_alloc(sizeof *page);

    index_file_merge_subjects(merge);
    forget_merged(merge);
    write_messages(merge, page);
    io_memory_free((void *)merge->of_merged, merge->of_merged_bytes);
    mem_free(merge->of_name);
    write_dues(merge);
    index_writer_put(out, zeros, INDEX_FILE_SLACK + (-index_writer_position(out) & 7));
    index_writer_put_sums(out);
    write_places(merge, page);
    mem_free(page);
}

static Status write_file(IndexFileMerge *merge, const char *path) {
    Status status = verify_merged(merge);
    if (status == OK)
        status = index_handle_keep_open(path); /* a failed checkpoint's generation is used again */
    if (status == OK)
        status = index_writer_open(path, merge->in->cipher, merge->out);
    if (status != OK)
        return status;
    merge->out->is_hurried = merge->in->is_hurried;
    write_body(merge);
    index_lookup_done(&merge->lookup);
    forget_merged(merge);
    return index_writer_finish(merge->out, merge->in->folder.dir, path);
}

Status index_file_write(const char *path, const IndexInput *input, IndexMergePlan plan) {
    static const IndexStack none;
    IndexFileWriter out;
    IndexFileMerge merge = {.in = input,
                            .out = &out,
                            .base = input->base ? input->base : &none,
                            .kept = plan.kept,
                            .claimed = plan.claimed};

    merge.start = index_stack_end(merge.base, plan.kept);
    if (merge.claimed)
        memory_claim(merge.claimed);
    const Status status = write_file(&merge, path);
    memory_unclaim(merge.claimed);
    return status;
}
