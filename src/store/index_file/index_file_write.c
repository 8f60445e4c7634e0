/* Writing an index file: subjects in order first, which numbers them; then the messages from the
 * last to the first, so that each knows the one behind it and the subject's state comes along; then
 * all that was counted. */
#include "base/mem.h"
#include "store/index_file/index_file_merge.h"

/* ---- messages ---- */

static void count_bytes(IndexFileMerge *merge, LogPosition place, uint64_t bytes) {
    uint64_t segment = log_position_segment(place & ~LOG_POSITION_REF);
    size_t at = merge->segment_at;
    if (at >= merge->segments.len || merge->segments.at[at].segment != segment)
        for (at = merge->segments.len; at-- > 0;)
            if (merge->segments.at[at].segment == segment)
                break;
    if (at == SIZE_MAX) {
        at = merge->segments.len;
        vec_push(&merge->segments, ((IndexFileSegment){segment, 0}));
    }
    merge->segments.at[at].bytes += bytes;
    merge->segment_at = at;
}

/* From the last message to the first. */
static void meet(IndexFileMerge *merge, uint64_t seq, IndexFileMessage *message) {
    if (message->subject == INDEX_FILE_NO_SUBJECT) {
        message->subject = merge->subject_count;
        message->next = 0;
        return;
    }
    IndexFileChain *chain = index_file_chain_of(merge, message->subject);
    if (!chain)
        return; /* of base, and as it was there */
    uint64_t after = chain->nearest;
    message->next = !after ? 0 : after - seq < INT32_MAX ? (uint32_t)(after - seq) : INT32_MAX;
    chain->nearest = seq;
    if (chain->count++ == 0)
        chain->last = seq;
}

static void least(const IndexFileFill *page, IndexFileSlotsHead *out_head) {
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

/* What follows one another in the file; with room for the 8 bytes of the last value. */
typedef struct Packed {
    char bytes[sizeof(IndexFileSlotsHead) + sizeof(Columns) + 8];
    size_t len;
} Packed;

static void pack(Packed *packed, const uint64_t *values, size_t count, unsigned width) {
    char *to = packed->bytes + packed->len;
    for (size_t i = 0; i < count && width; i++, to += width)
        memcpy(to, &values[i], sizeof values[i]);
    packed->len += count * width;
}

static void put_slots(IndexFileMerge *merge, const IndexFileFill *page) {
    IndexFileSlotsHead head;
    Columns columns;
    Packed packed = {.len = sizeof head};
    uint64_t all[5] = {0};
    least(page, &head);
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
    memcpy(packed.bytes, &head, sizeof head);
    pack(&packed, columns.place, page->count, head.place_width);
    pack(&packed, columns.time, page->count, head.time_width);
    pack(&packed, columns.size, page->count, head.size_width);
    pack(&packed, columns.subject, page->count, head.subject_width);
    pack(&packed, columns.next, page->count, head.next_width);
    index_writer_put(merge->out, packed.bytes, packed.len);
}

static void note_page(IndexFileMerge *merge, uint64_t number, const uint64_t *has, size_t count) {
    IndexFilePage ref = {.number = number,
                         .at = index_writer_position(merge->out) - merge->slots_at,
                         .count = count};
    memcpy(ref.has, has, sizeof ref.has);
    vec_push(&merge->pages, ref);
    merge->message_count += count;
}

/* Sequence within the page of each message. */
static void sequences_of(const uint64_t *has, uint16_t *out_at) {
    size_t n = 0;
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        for (uint64_t bits = has[word]; bits; bits &= bits - 1)
            out_at[n++] = (uint16_t)(word * 64 + (unsigned)__builtin_ctzll(bits));
}

static void put_page(IndexFileMerge *merge, IndexFileFill *page) {
    uint16_t at[INDEX_FILE_PAGE_SLOTS];
    if (!page->count)
        return;
    sequences_of(page->has, at);
    for (size_t i = page->count; i-- > 0;)
        meet(merge, page->number * INDEX_FILE_PAGE_SLOTS + at[i], &page->messages[i]);
    note_page(merge, page->number, page->has, page->count);
    put_slots(merge, page);
}

static void put_new_page(IndexFileMerge *merge, size_t p, IndexFileFill *page) {
    merge->in->page(merge->in->cookie, p, page);
    for (size_t i = 0; i < page->count; i++)
        if (page->messages[i].place && page->messages[i].subject != INDEX_FILE_NO_SUBJECT)
            count_bytes(merge, page->messages[i].place, page->bytes[i]);
    put_page(merge, page);
}

/* ---- messages of base ---- */

/* First one at or above seq. */
static size_t find_resized(const IndexFileInput *in, uint64_t seq) {
    size_t low = 0, high = in->resized_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (in->resized[middle].seq < seq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_whole(const IndexFileInput *in, const IndexFilePage *page, size_t p) {
    return memcmp(in->base_has[p], page->has, sizeof page->has) == 0;
}

static bool has_resized(const IndexFileInput *in, uint64_t number) {
    size_t at = in->resized_count ? find_resized(in, number * INDEX_FILE_PAGE_SLOTS) : 0;
    return at < in->resized_count && in->resized[at].seq / INDEX_FILE_PAGE_SLOTS == number;
}

/* Position of the first of those that moved whose sequence is >= seq. */
static size_t find_moved(const IndexFileInput *in, uint64_t seq) {
    size_t low = 0, high = in->moved_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (in->moved[middle].seq < seq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool has_moved(const IndexFileInput *in, uint64_t number) {
    size_t at = in->moved_count ? find_moved(in, number * INDEX_FILE_PAGE_SLOTS) : 0;
    return at < in->moved_count && in->moved[at].seq / INDEX_FILE_PAGE_SLOTS == number;
}

static void fill_from_base(const IndexFileMerge *merge, size_t p, IndexFileFill *page) {
    const IndexFileInput *in = merge->in;
    size_t page_count;
    const IndexFilePage *from = &index_file_pages(in->base, &page_count)[p];
    const uint64_t *has = in->base_has[p];
    size_t resized = in->resized_count ? find_resized(in, from->number * INDEX_FILE_PAGE_SLOTS) : 0;
    size_t moved = in->moved_count ? find_moved(in, from->number * INDEX_FILE_PAGE_SLOTS) : 0;
    page->number = from->number;
    page->count = 0;
    memcpy(page->has, has, sizeof page->has);
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        for (uint64_t bits = has[word]; bits; bits &= bits - 1) {
            unsigned i = word * 64 + (unsigned)__builtin_ctzll(bits);
            uint64_t seq = from->number * INDEX_FILE_PAGE_SLOTS + i;
            IndexFileMessage *message = &page->messages[page->count++];
            index_file_message(in->base, from, i, message);
            if (message->subject != INDEX_FILE_NO_SUBJECT)
                message->subject = merge->of_base[message->subject];
            while (resized < in->resized_count && in->resized[resized].seq < seq)
                resized++;
            if (resized < in->resized_count && in->resized[resized].seq == seq)
                message->size = in->resized[resized].size;
            while (moved < in->moved_count && in->moved[moved].seq < seq)
                moved++;
            if (moved < in->moved_count && in->moved[moved].seq == seq)
                message->place = in->moved[moved].place;
        }
}

/* Takes over the columns of a page to which nothing happened; only its subjects may have other
 * numbers. False: something did. */
static bool put_as_it_is(IndexFileMerge *merge, size_t p) {
    const IndexFileInput *in = merge->in;
    size_t page_count, count;
    const IndexFilePage *page = &index_file_pages(in->base, &page_count)[p];
    const char *at = index_file_section(in->base, INDEX_FILE_SLOTS).ptr + page->at;
    uint64_t subjects[INDEX_FILE_PAGE_SLOTS], all = 0;
    IndexFileSlotsHead head;
    Packed packed;
    count = page->count;
    if (!is_whole(in, page, p) || has_resized(in, page->number) || has_moved(in, page->number))
        return false;
    memcpy(&head, at, sizeof head);
    at += sizeof head;
    size_t before = (size_t)(head.place_width + head.time_width + head.size_width) * count;
    uint32_t low = UINT32_MAX;
    for (size_t i = 0; i < count; i++) {
        uint64_t old = head.subject + index_file_column_get(at + before, head.subject_width, i);
        if (old >= merge->base_subjects)
            return false;
        uint32_t now = merge->of_base[old];
        if (index_file_bit(merge->chained, now))
            return false;
        subjects[i] = now;
        low = now < low ? now : low;
    }
    for (size_t i = 0; i < count; i++)
        all |= subjects[i] -= low;
    unsigned width = head.subject_width;
    head.subject = low;
    head.subject_width = (uint8_t)index_file_width_of(all);
    memcpy(packed.bytes, &head, sizeof head);
    memcpy(packed.bytes + sizeof head, at, before);
    packed.len = sizeof head + before;
    pack(&packed, subjects, count, head.subject_width);
    memcpy(packed.bytes + packed.len, at + before + width * count, head.next_width * count);
    packed.len += head.next_width * count;
    note_page(merge, page->number, page->has, count);
    index_writer_put(merge->out, packed.bytes, packed.len);
    return true;
}

static void write_messages(IndexFileMerge *merge) {
    const IndexFileInput *in = merge->in;
    IndexFileWriter *out = merge->out;
    size_t base_pages = 0;
    IndexFileFill *page = mem_alloc(sizeof *page);
    for (size_t i = 0; i < in->base_segment_count; i++)
        if (in->base_segments[i].bytes)
            vec_push(&merge->segments, in->base_segments[i]);
    index_writer_begin_section(out, INDEX_FILE_SLOTS);
    merge->slots_at = index_writer_position(out);
    for (size_t p = in->page_count; p-- > 0 && out->status == OK;)
        put_new_page(merge, p, page);
    if (in->base)
        (void)index_file_pages(in->base, &base_pages);
    for (size_t p = base_pages; p-- > 0 && out->status == OK;) {
        if (put_as_it_is(merge, p))
            continue;
        fill_from_base(merge, p, page);
        put_page(merge, page);
    }
    index_writer_end_section(out, INDEX_FILE_SLOTS);
    mem_free(page);
    index_writer_begin_section(out, INDEX_FILE_PAGES);
    for (size_t p = merge->pages.len; p-- > 0;)
        index_writer_put(out, &merge->pages.at[p], sizeof(IndexFilePage));
    index_writer_end_section(out, INDEX_FILE_PAGES);
    out->head.message_count = merge->message_count;
}

/* ---- states ---- */

/* The next ordinal of base at or above old that is alive. */
static uint32_t next_alive(const IndexFileMerge *merge, uint32_t old) {
    while (old < merge->base_subjects && index_file_bit(merge->dead, old))
        old++;
    return old;
}

/* *old goes along with the subjects of base. */
static IndexFileSubject state_of(const IndexFileMerge *merge, uint32_t ordinal, uint32_t *old) {
    IndexFileSubject state = {0};
    bool is_of_base = *old < merge->base_subjects && merge->of_base[*old] == ordinal;
    const IndexFileChain *chain = index_file_chain_of(merge, ordinal);
    if (chain)
        state = (IndexFileSubject){chain->count, chain->nearest, chain->last};
    else if (is_of_base)
        index_file_subject(merge->in->base, *old, &state);
    if (is_of_base)
        *old = next_alive(merge, *old + 1);
    return state;
}

static void put_states(IndexFileMerge *merge, uint32_t from, size_t count, uint32_t *old) {
    uint64_t first[INDEX_FILE_STATE_BLOCK], span[INDEX_FILE_STATE_BLOCK],
        more[INDEX_FILE_STATE_BLOCK], all[3] = {0};
    IndexFileStatesHead head = {.first = UINT64_MAX};
    Packed packed = {.len = sizeof head};
    for (size_t i = 0; i < count; i++) {
        IndexFileSubject state = state_of(merge, from + (uint32_t)i, old);
        first[i] = state.first;
        span[i] = state.last - state.first;
        more[i] = state.count - 1;
        if (first[i] < head.first)
            head.first = first[i];
    }
    for (size_t i = 0; i < count; i++) {
        first[i] -= head.first;
        all[0] |= first[i];
        all[1] |= span[i];
        all[2] |= more[i];
    }
    head.first_width = (uint8_t)index_file_width_of(all[0]);
    head.span_width = (uint8_t)index_file_width_of(all[1]);
    head.count_width = (uint8_t)index_file_width_of(all[2]);
    memcpy(packed.bytes, &head, sizeof head);
    pack(&packed, first, count, head.first_width);
    pack(&packed, span, count, head.span_width);
    pack(&packed, more, count, head.count_width);
    index_writer_put(merge->out, packed.bytes, packed.len);
}

static void write_states(IndexFileMerge *merge) {
    IndexFileWriter *out = merge->out;
    VEC(uint64_t) index = {0};
    uint32_t old = next_alive(merge, 0);
    index_writer_begin_section(out, INDEX_FILE_STATES);
    for (uint32_t from = 0; from < merge->subject_count; from += INDEX_FILE_STATE_BLOCK) {
        uint32_t left = merge->subject_count - from;
        vec_push(&index, index_writer_position(out) - out->head.sections[INDEX_FILE_STATES].at);
        put_states(merge, from, left < INDEX_FILE_STATE_BLOCK ? left : INDEX_FILE_STATE_BLOCK,
                   &old);
    }
    index_writer_end_section(out, INDEX_FILE_STATES);
    index_writer_put_section(out, INDEX_FILE_STATE_INDEX, index.at, index.len * sizeof(uint64_t));
    vec_done(&index);
}

/* ---- places ---- */

typedef struct PlacesPiece {
    Buf bytes;
    uint32_t page_count;
    LogPosition last;
} PlacesPiece;

static void put_piece_of(IndexFileWriter *out, const IndexFilePlacesHead *head, const char *bytes) {
    static const char zeros[8];
    index_writer_put(out, head, sizeof *head);
    index_writer_put(out, bytes, head->bytes);
    index_writer_put(out, zeros, -(size_t)head->bytes & 7);
}

static void put_piece(IndexFileWriter *out, PlacesPiece *piece) {
    if (!piece->page_count)
        return;
    IndexFilePlacesHead head = {.bytes = (uint32_t)piece->bytes.len,
                                .page_count = piece->page_count};
    head.checksum = index_file_places_checksum(&head, piece->bytes.ptr);
    put_piece_of(out, &head, piece->bytes.ptr);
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

/* Takes over pieces from the beginning, as long as nothing happened to their pages. Returns the
 * pages that are dealt with. */
static size_t put_kept_pieces(IndexFileMerge *merge) {
    const IndexFileInput *in = merge->in;
    size_t page_count, done = 0, at = 0;
    if (!in->base)
        return 0;
    const IndexFilePage *pages = index_file_pages(in->base, &page_count);
    Slice from = index_file_section(in->base, INDEX_FILE_PLACES);
    while (done + INDEX_FILE_PLACES_PAGES <= page_count &&
           from.len - at >= sizeof(IndexFilePlacesHead)) {
        IndexFilePlacesHead head;
        memcpy(&head, from.ptr + at, sizeof head);
        const char *bytes = from.ptr + at + sizeof head;
        if (head.page_count != INDEX_FILE_PLACES_PAGES ||
            head.bytes > from.len - at - sizeof head ||
            index_file_places_checksum(&head, bytes) != head.checksum)
            break;
        size_t same = 0;
        while (same < INDEX_FILE_PLACES_PAGES && is_whole(in, &pages[done + same], done + same) &&
               !has_moved(in, pages[done + same].number))
            same++;
        if (same < INDEX_FILE_PLACES_PAGES)
            break;
        put_piece_of(merge->out, &head, bytes);
        at += (sizeof head + head.bytes + 7) & ~(size_t)7;
        done += INDEX_FILE_PLACES_PAGES;
    }
    return done;
}

/* Both sources are read again, upwards. */
static void write_places(IndexFileMerge *merge) {
    const IndexFileInput *in = merge->in;
    PlacesPiece piece = {0};
    size_t page_count = 0;
    IndexFileFill *page = mem_alloc(sizeof *page);
    if (in->base)
        (void)index_file_pages(in->base, &page_count);
    index_writer_begin_section(merge->out, INDEX_FILE_PLACES);
    for (size_t p = put_kept_pieces(merge); p < page_count + in->page_count; p++) {
        if (merge->out->status != OK)
            break;
        if (p < page_count)
            fill_from_base(merge, p, page);
        else
            in->page(in->cookie, p - page_count, page);
        if (page->count)
            piece_add_page(&piece, page);
        if (piece.page_count == INDEX_FILE_PLACES_PAGES)
            put_piece(merge->out, &piece);
    }
    put_piece(merge->out, &piece);
    index_writer_end_section(merge->out, INDEX_FILE_PLACES);
    buf_done(&piece.bytes);
    mem_free(page);
}

/* ---- the file ---- */

static void write_body(IndexFileWriter *out, const IndexFileInput *in) {
    static const char zeros[INDEX_FILE_HEAD_BYTES];
    IndexFileMerge merge = {.in = in, .out = out};
    index_file_merge_texts(&merge);
    write_messages(&merge);
    if (out->status == OK)
        write_states(&merge);
    index_writer_put_section(out, INDEX_FILE_SEGMENTS, merge.segments.at,
                             merge.segments.len * sizeof(IndexFileSegment));
    index_writer_put_section(out, INDEX_FILE_DUES, in->dues, in->due_count * sizeof(IndexFileDue));
    index_writer_put(out, zeros, INDEX_FILE_SLACK + (-index_writer_position(out) & 7));
    index_writer_put_sums(out);
    write_places(&merge);
    mem_free(merge.dead);
    mem_free(merge.touched);
    index_file_merge_free_of_base(&merge);
    mem_free(merge.chained);
    mem_free(merge.chained_before);
    mem_free(merge.chains);
    index_file_merge_free_hash(&merge);
    vec_done(&merge.fresh);
    vec_done(&merge.pages);
    vec_done(&merge.segments);
    if (in->base && out->status == OK && !index_file_is_whole(in->base)) /* damaged meanwhile */
        out->status = ERR_CORRUPT;
    if (in->base)
        index_file_forget(in->base);
}

Status index_file_write(const char *dir, const char *path, const IndexFileInput *input) {
    IndexFileWriter out;
    if (input->base && !index_file_is_whole(input->base))
        return ERR_CORRUPT;
    Status status = index_writer_open(path, input->cipher, &out);
    if (status != OK)
        return status;
    out.is_hurried = input->is_hurried;
    write_body(&out, input);
    return index_writer_finish(&out, dir, path);
}
