#include "store/index_file/index_columns.h"

#include "store/index_file/index_file_private.h"

typedef struct Column {
    const char *at;
    size_t width;
    uint64_t mask;
} Column;

typedef struct Columns {
    IndexFileSlotsHead head;
    Column places, times, sizes, subjects, nexts;
} Columns;

static Column take_column(const char **at, size_t width, size_t count) {
    const Column column = {*at, width, width == 8 ? UINT64_MAX : (1ull << (8 * width)) - 1};
    *at += width * count;
    return column;
}

static Columns columns_of(const IndexFile *file, const IndexFilePage *page) {
    const char *at = index_file_slots(file, page);
    Columns columns;
    memcpy(&columns.head, at, sizeof columns.head);
    at += sizeof columns.head;
    columns.places = take_column(&at, columns.head.place_width, page->count);
    columns.times = take_column(&at, columns.head.time_width, page->count);
    columns.sizes = take_column(&at, columns.head.size_width, page->count);
    columns.subjects = take_column(&at, columns.head.subject_width, page->count);
    columns.nexts = take_column(&at, columns.head.next_width, page->count);
    return columns;
}

/* index_file_column_get without its branches. */
static inline uint64_t value_at(Column column, size_t i) {
    uint64_t value;
    memcpy(&value, column.at + i * column.width, sizeof value);
    return value & column.mask;
}

void index_file_page_subjects(const IndexFile *file, const IndexFilePage *page,
                              uint32_t *out_ordinals) {
    const Columns columns = columns_of(file, page);
    for (size_t i = 0, count = page->count; i < count; i++)
        out_ordinals[i] = columns.head.subject + (uint32_t)value_at(columns.subjects, i);
}

static void read_messages(const IndexLevel *level, const IndexFilePage *page,
                          IndexFileMessage *out_messages) {
    const Columns columns = columns_of(level->file, page);
    const IndexFileSlotsHead head = columns.head;
    const uint32_t subject_count = index_file_subject_count(level->file);

    for (size_t i = 0, count = page->count; i < count; i++) {
        const uint64_t place = value_at(columns.places, i);
        const uint32_t subject = head.subject + (uint32_t)value_at(columns.subjects, i);
        const uint32_t next = (uint32_t)value_at(columns.nexts, i);
        out_messages[i] = (IndexFileMessage){
            .place = place ? head.place + ((place - 1) << head.place_shift) : 0,
            .time_ns = (int64_t)((uint64_t)head.time_ns + value_at(columns.times, i)),
            .subject =
                subject < subject_count ? level->first_ordinal + subject : INDEX_FILE_NO_SUBJECT,
            .size = head.size + (uint32_t)value_at(columns.sizes, i),
            .next = next >> 1,
            .is_marked = next & 1};
    }
}

static void read_patched(const IndexStack *stack, size_t page, uint64_t seq,
                         IndexFileMessage *messages) {
    const uint64_t *has = index_stack_page(stack, page)->has;
    const unsigned i = seq % INDEX_FILE_PAGE_SLOTS;
    if (index_file_bit(has, i))
        index_stack_stored(stack, page, i, &messages[index_file_rank(has, i)]);
}

void index_stack_page_messages(const IndexStack *stack, size_t page,
                               IndexFileMessage *out_messages) {
    const IndexFilePage *written = index_stack_page(stack, page);

    read_messages(index_stack_level_of_page(stack, page), written, out_messages);
    if (!stack->page_patches[page])
        return;
    const IndexPatch part =
        index_patch_range(&stack->layout.patch, written->number, written->number + 1);
    for (size_t i = 0; i < part.edits.len; i++)
        read_patched(stack, page, part.edits.at[i].seq, out_messages);
    for (size_t i = 0; i < part.moves.len; i++)
        read_patched(stack, page, part.moves.at[i].seq, out_messages);
}
