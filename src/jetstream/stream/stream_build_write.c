/* The part of a StreamBuild that runs on an offload thread: it reads only the snapshot. */
#include "base/mem.h"
#include "base/sort.h"
#include "jetstream/index/subject_order.h"
#include "jetstream/stream/stream_build_private.h"

/* The ordinal of a frozen subject that has no message in the index file. */
#define NOT_NAMED UINT32_MAX

static int by_resized_seq(const void *a, const void *b) {
    uint64_t x = ((const IndexFileSize *)a)->seq, y = ((const IndexFileSize *)b)->seq;
    return (x > y) - (x < y);
}

static SubjectEntry *entry_of(const StreamBuild *build, SubjectId id) {
    return subject_index_entry(build->subjects, id);
}

static void clear_numbers(void *cookie, const SubjectId *ids, size_t count) {
    const StreamBuild *build = cookie;
    for (size_t i = 0; i < count; i++)
        *subject_entry_number(entry_of(build, ids[i])) = NOT_NAMED;
}

/* Lists the subjects that have messages below the cut. */
static void name_subjects(StreamBuild *build) {
    IndexFileFill *page = mem_alloc(sizeof *page);
    const MsgSlot *slots[MSG_PAGE_SLOTS];
    subject_index_each_list(build->subjects, clear_numbers, build);
    for (size_t p = 0; p < build->aside->page_count; p++) {
        msg_aside_page(build->aside, p, page, slots);
        for (size_t i = 0, bit = 0; i < page->count; i++, bit++) {
            while (!(page->has[bit / 64] >> (bit % 64) & 1))
                bit++;
            if (slots[i]->place & MSG_IN_HEAP)
                vec_push(&build->heap_seqs, page->number * MSG_PAGE_SLOTS + bit);
            if (!slots[i]->subject)
                continue;
            uint32_t *number = subject_entry_number(entry_of(build, slots[i]->subject));
            if (*number != NOT_NAMED)
                continue;
            *number = 0;
            vec_push(&build->names, slots[i]->subject);
        }
    }
    mem_free(page);
}

static Slice text_of_name(void *cookie, uint32_t name) {
    return subject_entry_text(entry_of(cookie, name));
}

static void number_name(void *cookie, uint32_t name, uint32_t ordinal) {
    *subject_entry_number(entry_of(cookie, name)) = ordinal;
}

static void fill_page(void *cookie, size_t p, IndexFileFill *page) {
    const StreamBuild *build = cookie;
    const MsgSlot *slots[MSG_PAGE_SLOTS];
    msg_aside_page(build->aside, p, page, slots);
    for (size_t i = 0; i < page->count; i++) {
        IndexFileMessage *message = &page->messages[i];
        page->bytes[i] = 0;
        if (!message->subject) {
            message->subject = INDEX_FILE_NO_SUBJECT;
            continue;
        }
        SubjectEntry *entry = entry_of(build, message->subject);
        message->subject = *subject_entry_number(entry);
        page->bytes[i] = stream_live_bytes(entry->len, message->place, message->size);
    }
}

static int by_moved_seq(const void *a, const void *b) {
    uint64_t x = ((const IndexFilePlace *)a)->seq, y = ((const IndexFilePlace *)b)->seq;
    return (x > y) - (x < y);
}

static IndexFilePlace *sort_moved(const StreamBuild *build) {
    uint64_t seq;
    void *place;
    size_t len = 0;
    IndexFilePlace *moved = mem_alloc((build->moved.len + 1) * sizeof *moved);
    for (size_t at = 0; map64_next(&build->moved, &at, &seq, &place);)
        moved[len++] = (IndexFilePlace){seq, (uintptr_t)place};
    sort_array(moved, len, by_moved_seq);
    return moved;
}

void stream_build_write(OffloadJob *job) {
    StreamBuild *build = (StreamBuild *)job;
    IndexFile *file;
    IndexFilePlace *moved = sort_moved(build);
    name_subjects(build);
    sort_vec(&build->resized, by_resized_seq);
    IndexFileInput input = {.base = build->base,
                            .base_has = (const void *)build->base_has,
                            .base_segments = build->base_segments,
                            .base_segment_count = build->base_segment_count,
                            .resized = build->resized.at,
                            .resized_count = build->resized.len,
                            .moved = moved,
                            .moved_count = build->moved.len,
                            .cookie = build,
                            .texts = build->names.at,
                            .text_count = build->names.len,
                            .text = text_of_name,
                            .numbered = number_name,
                            .page_count = build->aside->page_count,
                            .page = fill_page,
                            .dues = build->dues.at,
                            .due_count = build->dues.len,
                            .cipher = build->cipher,
                            .is_hurried = build->is_hurried};
    build->status = index_file_write(build->dir, build->path, &input);
    if (build->status == OK)
        build->status = index_file_open(build->path, build->cipher, &file);
    if (build->status == OK) {
        build->next = msg_base_new(file, NULL);
        build->next_subjects = subject_base_new(file);
        if (build->is_ordered)
            subject_order_prepare(build->next_subjects);
    }
    vec_done(&build->names);
    mem_free(moved);
}
