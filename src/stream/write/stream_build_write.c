/* The part of a StreamBuild that runs on an offload thread: it reads only the snapshot. */
#include "base/mem.h"
#include "io/disk_share.h"
#include "stream/index/subject_order.h"
#include "stream/message/derived_markers.h"
#include "stream/write/stream_build_private.h"

static SubjectEntry *entry_of(const StreamBuild *build, SubjectId id) {
    return subject_index_entry(build->subjects, id);
}

static void give_names(void *cookie, const SubjectId *ids, size_t count) {
    StreamBuild *build = cookie;
    for (size_t i = 0; i < count; i++) {
        *subject_entry_number(entry_of(build, ids[i])) = (uint32_t)build->names.len;
        vec_push(&build->names, ids[i]);
    }
}

static void find_heap_messages(StreamBuild *build) {
    IndexFileFill *page = mem_alloc(sizeof *page);
    const MsgSlot *slots[MSG_PAGE_SLOTS];
    for (size_t p = 0; p < build->aside->page_count; p++) {
        msg_aside_page(build->aside, p, page, slots);
        for (unsigned i = 0, bit = 0; bit < MSG_PAGE_SLOTS; bit++)
            if (index_file_bit(page->has, bit) && slot_has_heap(slots[i++]))
                vec_push(&build->heap_seqs, page->number * MSG_PAGE_SLOTS + bit);
    }
    mem_free(page);
}

static Slice text_of_name(void *cookie, uint32_t name) {
    const StreamBuild *build = cookie;
    return subject_entry_text(entry_of(build, build->names.at[name]));
}

static uint64_t first_of_name(void *cookie, uint32_t name) {
    const StreamBuild *build = cookie;
    return entry_of(build, build->names.at[name])->first;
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

static void complete_changes(StreamBuild *build) {
    uint64_t seq;
    void *place;
    for (size_t at = 0; map64_next(&build->moved, &at, &seq, &place);)
        vec_push(&build->changes.moves, ((IndexMove){seq, (uintptr_t)place}));
    index_patch_sort(&build->changes);
}

void stream_build_write(OffloadJob *job) {
    StreamBuild *build = (StreamBuild *)job;
    IndexStack *stack;
    complete_changes(build);
    subject_index_each_list(build->subjects, give_names, build);
    find_heap_messages(build);
    const IndexInput input = {.folder = build->folder,
                              .generation = build->generation,
                              .end = build->cut,
                              .base = build->base,
                              .changes = build->changes,
                              .base_segments = build->base_segments,
                              .base_segment_count = build->base_segment_count,
                              .merge_from = build->merge_from,
                              .full_count = build->full_count,
                              .room = build->room.claimed ? &build->room : NULL,
                              .is_merge_due = build->is_merge_due,
                              .memory_bytes = build->memory_bytes,
                              .cookie = build,
                              .name_count = (uint32_t)build->names.len,
                              .text = text_of_name,
                              .first = first_of_name,
                              .page_count = build->aside->page_count,
                              .page = fill_page,
                              .dues = build->dues.at,
                              .due_count = build->dues.len,
                              .cipher = build->cipher,
                              .is_hurried = build->is_hurried};
    bulk_job_begin((BulkJob){build->share, BULK_WRITES, build->is_hurried});
    build->status = index_stack_write(&input, &stack);
    bulk_job_end();
    vec_done(&build->names);
    index_patch_done(&build->changes);
    if (build->status != OK)
        return;
    build->next = msg_base_new(stack, NULL);
    build->next_subjects = subject_base_new(stack);
    if (build->is_ordered)
        subject_order_prepare(build->next_subjects);
}
