/* Chooses the files that stay, and makes their patch. */
#include "store/index_file/index_stack_write.h"

#include "base/arith.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/disk.h"
#include "store/format/path.h"
#include "store/index_file/index_file_merge.h"
#include "store/index_file/index_positions.h"
#include "store/index_file/index_try.h"

/* An edit or a move is written with each checkpoint and kept on the heap, a removal is one bit. */
enum { PATCH_WEIGHT = 32 };
/* The memory of a merge, about: for each name of the input; for each subject in the new hash; for
 * each entry of the merged files; for all that a subject takes if there is only one pass. */
enum { NAME_MEMORY = 64, HASH_MEMORY = 8, ENTRY_MEMORY = 4, ONE_PASS_MEMORY = 24 };

/* The new file links a subject's first new message to the older ones, so an edit that says no more
 * is not needed. */
static bool is_needed(const IndexStack *base, uint64_t base_end, IndexEdit *edit) {
    IndexFileMessage written;
    size_t page;
    if (!index_stack_find_page(base, edit->seq / INDEX_FILE_PAGE_SLOTS, &page))
        return false;
    index_file_message(index_stack_level_of_page(base, page)->file, index_stack_page(base, page),
                       edit->seq % INDEX_FILE_PAGE_SLOTS, &written);
    edit->next = index_file_next_below(edit->seq, edit->next, base_end);
    return edit->size != written.size || edit->next != written.next;
}

/* The first reads of the files that stay, which nobody verifies: those of is_needed, and those that
 * the next stack's owner makes at once. */
static void read_kept(void *cookie) {
    const IndexInput *in = cookie;
    IndexCleanup cleanup;
    Buf prefix = {0};

    for (size_t i = 0; i < in->changes.edits.len; i++) {
        IndexEdit edit = in->changes.edits.at[i];
        (void)is_needed(in->base, UINT64_MAX, &edit);
    }
    index_cleanup_push(&cleanup, &prefix);
    for (size_t l = 0; l < in->base->len; l++)
        index_file_common_prefix(in->base->levels[l].file, &prefix);
    index_cleanup_pop(&cleanup);
    buf_done(&prefix);
}

/* What it would be if all files stayed. */
static IndexPatch make_patch(const IndexInput *in) {
    const uint64_t base_end = index_stack_end(in->base, in->base->len);
    IndexPatch patch = index_patch_join(&in->base->layout.patch, &in->changes);
    size_t len = 0;

    for (size_t i = 0; i < patch.edits.len; i++) {
        IndexEdit edit = patch.edits.at[i];
        if (!index_patch_edit(&in->changes, edit.seq) || is_needed(in->base, base_end, &edit))
            patch.edits.at[len++] = edit;
    }
    patch.edits.len = len;
    return patch;
}

static uint64_t count_removed(const IndexStack *base, const IndexPatch *part) {
    uint64_t count = 0;
    size_t page;
    for (size_t i = 0; i < part->pages.len; i++)
        if (index_stack_find_page(base, part->pages.at[i].number, &page))
            count += index_stack_page(base, page)->count - index_file_count(part->pages.at[i].live);
    return count;
}

static uint64_t weigh_new(const IndexInput *in) {
    IndexFileFill *page = mem_alloc(sizeof *page);
    uint64_t weight = in->name_count;
    for (size_t p = 0; p < in->page_count; p++) {
        in->page(in->cookie, p, page);
        weight += page->count;
    }
    mem_free(page);
    return weight;
}

static uint64_t estimate_new(const IndexInput *in, uint64_t weight) {
    uint64_t bytes = weight * INDEX_ENTRY_BYTES;
    for (uint32_t name = 0; name < in->name_count; name++)
        bytes += in->text(in->cookie, name).len;
    return bytes;
}

/* What the remaining messages of a file add to a merge, with a quarter for wider columns and the
 * positions file. */
static uint64_t estimate_level(const IndexInput *in, size_t level, uint64_t removed) {
    CLEANUP(path_free) char *path = index_folder_path(in->folder, in->base->layout.files.at[level]);
    const uint64_t messages = index_file_message_count(in->base->levels[level].file);
    uint64_t bytes = messages * 2 * INDEX_ENTRY_BYTES;
    if (messages && path_file_bytes(path, &bytes) == OK)
        bytes = (bytes / messages + 1) * (messages - removed);
    return bytes + bytes / 4;
}

/* Of these bytes, what the file's entries for subjects of older files take. */
static uint64_t estimate_replacements(const IndexFile *file, uint64_t bytes) {
    const uint64_t messages = index_file_message_count(file),
                   subjects = index_file_subject_count(file);
    return subjects > messages ? bytes / (subjects + messages) * (subjects - messages) : 0;
}

static uint64_t room_for_merge(const IndexInput *in) {
    uint64_t free_bytes, total;
    if (!in->room || disk_free_bytes(in->folder.dir, &free_bytes, &total) != OK)
        return UINT64_MAX;
    free_bytes = minus_or_zero(free_bytes, in->room->free_min);
    return free_bytes < in->room->bytes ? free_bytes : in->room->bytes;
}

static uint64_t memory_for_merge(const IndexInput *in) {
    return in->memory_bytes
               ? minus_or_zero(in->memory_bytes, (uint64_t)in->name_count * NAME_MEMORY)
               : UINT64_MAX;
}

static uint64_t entries_from(const IndexStack *base, size_t level) {
    return base->ordinal_count - base->levels[level].first_ordinal;
}

/* In two passes. Only a merge of all files leaves the stale entries out of its hash. */
static uint64_t estimate_memory(const IndexStack *base, size_t kept) {
    const uint64_t entries = entries_from(base, kept);
    const uint64_t hash = (entries - (kept ? 0 : index_stack_stale_count(base))) * HASH_MEMORY;
    return hash > entries * ENTRY_MEMORY ? hash : entries * ENTRY_MEMORY;
}

/* A long merge delays the next checkpoint, while the heap and the log that a start reads grow. Only
 * a stream with many subjects gains enough from it, as it has fewer files to ask. */
static bool is_full(const IndexInput *in, const IndexFile *file) {
    const uint64_t messages = index_file_message_count(file);
    return in->full_count && messages >= in->full_count && in->base->len < INDEX_FILES_MAX &&
           index_has_few_subjects(index_file_subject_count(file), messages);
}

/* A file weighs as much as it has messages and subjects. It is merged, with all later ones, when
 * these and its own changes weigh as much; a full one, when the changes of all these outweigh what
 * is left. So a message is written O(log n) times, and each merge costs about what has changed
 * since the last. Of the merges that are due, the largest one that fits is made. */
static size_t count_kept(const IndexInput *in, const IndexPatch *patch) {
    const IndexStack *base = in->base;
    const uint64_t merge_from = in->merge_from < in->generation ? in->merge_from : in->generation;
    uint64_t later = weigh_new(in), all_changed = 0;
    const uint64_t room = room_for_merge(in);
    uint64_t bytes = estimate_new(in, later), fit_bytes = 0, unfit_bytes = 0, replacements = 0;
    size_t kept = base->len < INDEX_FILES_MAX ? base->len : INDEX_FILES_MAX - 1;

    for (size_t l = base->len; l-- > 0;) {
        const IndexFile *file = base->levels[l].file;
        const IndexPatch part =
            index_patch_range(patch, index_stack_end(base, l) / INDEX_FILE_PAGE_SLOTS,
                              index_stack_end(base, l + 1) / INDEX_FILE_PAGE_SLOTS);
        const uint64_t weight = index_file_message_count(file) + index_file_subject_count(file);
        const uint64_t removed = count_removed(base, &part);
        const uint64_t changed = removed + PATCH_WEIGHT * (part.edits.len + part.moves.len);

        all_changed += changed;
        const bool is_due = (is_full(in, file) ? all_changed >= later + weight - removed
                                               : later + changed >= weight) &&
                            estimate_memory(base, l) <= memory_for_merge(in);
        const bool is_forced = base->layout.files.at[l] >= merge_from;
        const uint64_t own = estimate_level(in, l, removed);
        bytes += own;
        if (l == 0) /* a merge of all files has each subject once, or not at all */
            bytes -= replacements;
        replacements += estimate_replacements(file, own);
        if (is_forced || (is_due && bytes <= room))
            kept = l;
        if ((is_forced || is_due) && bytes > room)
            unfit_bytes = bytes;
        else if (kept == l && bytes <= room)
            fit_bytes = bytes;
        later += weight - removed;
    }
    if (in->room)
        (void)atomic_count_add(in->room->claimed, fit_bytes);
    if (in->out_merge_bytes)
        *in->out_merge_bytes = unfit_bytes;
    return kept;
}

/* Returns how many files stay. */
static size_t plan(const IndexInput *in, IndexLayout *layout) {
    IndexPatch whole = make_patch(in);
    const size_t kept = count_kept(in, &whole);
    const IndexPatch part =
        index_patch_range(&whole, 0, index_stack_end(in->base, kept) / INDEX_FILE_PAGE_SLOTS);

    layout->files = in->base->layout.files;
    layout->patch = index_patch_join(&part, &(IndexPatch){0});
    index_patch_done(&whole);
    return kept;
}

/* One pass is faster, but it must leave most of the memory to the publishers. A small merge that
 * cannot be put off fits into what the server keeps free. */
static Status plan_memory(const IndexInput *in, IndexMergePlan *merge) {
    enum { SMALL_BYTES = 4 * 1024 * 1024 };
    const uint64_t room = memory_for_merge(in), bytes = estimate_memory(in->base, merge->kept);

    if (entries_from(in->base, merge->kept) * ONE_PASS_MEMORY > room / 2)
        merge->claimed = bytes;
    return bytes <= room || bytes <= SMALL_BYTES ? OK : ERR_MEMORY;
}

Status index_stack_write(const IndexInput *input, IndexStack **out_stack) {
    IndexLayout layout = {0};
    IndexFile *file;
    Status status = input->base ? index_try_blocking(read_kept, (void *)(uintptr_t)input) : OK;
    if (status != OK)
        return status;
    IndexMergePlan merge = {.kept = input->base ? plan(input, &layout) : 0};
    char *path = index_folder_path(input->folder, input->generation);

    layout.files.at[merge.kept] = input->generation;
    layout.files.len = merge.kept + 1;
    status = input->base ? plan_memory(input, &merge) : OK;
    if (status == OK && input->folder.store_dir)
        status = index_positions_remove(input->folder, input->generation);
    if (status == OK)
        status = index_file_write(path, input, merge);
    if (status == OK)
        status = index_folder_open(input->folder, input->generation, input->cipher,
                                   &(IndexCheck){UINT64_MAX}, &file);
    if (status == OK)
        status = index_stack_on(input->base, file, &layout, out_stack);
    index_layout_done(&layout);
    mem_free(path);
    return status;
}
