/* Chooses the files that stay, and makes their patch. */
#include "store/index_file/index_stack_write.h"

#include "base/arith.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/disk.h"
#include "store/index_file/index_file_merge.h"
#include "store/index_file/index_file_private.h"
#include "store/index_file/index_positions.h"
#include "store/index_file/index_try.h"

/* An edit or a move is written with each checkpoint and kept on the heap, a removal is one bit. */
enum { PATCH_WEIGHT = 32 };
/* A checkpoint is written while two are on the disk. */
enum { CHECKPOINT_COPIES = 3 };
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

static IndexPatch part_of(const IndexStack *base, const IndexPatch *patch, size_t level) {
    return index_patch_range(patch, index_stack_end(base, level) / INDEX_FILE_PAGE_SLOTS,
                             index_stack_end(base, level + 1) / INDEX_FILE_PAGE_SLOTS);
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

static uint64_t share_of(uint64_t bytes, uint64_t part, uint64_t whole) {
    return whole ? (uint64_t)((double)bytes * (double)part / (double)whole) : 0;
}

/* What a file's entries take in a merge, with a quarter for wider columns and the positions file.
 * Texts hardly grow. */
static uint64_t widened_bytes(const IndexFile *file) {
    const uint64_t bytes = file->head.file_bytes;
    return bytes + bytes / 16 + minus_or_zero(bytes, index_file_text_bytes(file)) / 16 * 3;
}

/* What the remaining messages of a file add to a merge. */
static uint64_t estimate_level(const IndexFile *file, uint64_t removed) {
    const uint64_t messages = index_file_message_count(file);
    return share_of(widened_bytes(file), messages - removed, messages);
}

/* The file's entries for subjects of older files take about so many of these bytes. */
static uint64_t estimate_replacements(const IndexFile *file, uint64_t bytes) {
    const uint64_t messages = index_file_message_count(file),
                   subjects = index_file_subject_count(file);
    return share_of(bytes, minus_or_zero(subjects, messages), subjects);
}

/* Removed messages are taken to be spread evenly over the files. */
IndexEstimate index_stack_estimate(const IndexStack *stack, uint64_t removed) {
    uint64_t bytes = 0, replacements = 0, messages = 0, texts = 0;

    for (size_t l = 0; l < stack->len; l++) {
        const IndexFile *file = stack->levels[l].file;
        const uint64_t own = widened_bytes(file);
        bytes += own;
        replacements += l ? estimate_replacements(file, own) : 0;
        messages += index_file_message_count(file);
        texts += index_file_text_bytes(file);
    }
    const uint64_t subjects = stack->ordinal_count;
    const uint64_t subject_bytes = subjects ? texts / subjects : 0;
    const uint64_t losses =
        (removed < subjects ? removed : subjects) * (subject_bytes + INDEX_ENTRY_BYTES);
    const uint64_t merged =
        share_of(bytes - replacements, stack->message_count - removed, messages);
    return (IndexEstimate){.merge_bytes = merged,
                           .stale_bytes = minus_or_zero(bytes, merged) + losses,
                           .subject_bytes = subject_bytes};
}

/* If the file stays, the new one has an entry for each of its subjects that has lost messages. */
static uint64_t estimate_losses(const IndexInput *in, size_t level) {
    const IndexFile *file = in->base->levels[level].file;
    const IndexPatch part = part_of(in->base, &in->changes, level);
    const uint64_t subjects = index_file_subject_count(file);
    uint64_t removed = 0, before[INDEX_FILE_PAGE_WORDS];
    size_t page;

    for (size_t i = 0; i < part.pages.len; i++)
        if (index_stack_find_page(in->base, part.pages.at[i].number, &page)) {
            index_stack_live(in->base, page, before);
            removed += index_file_count(before) - index_file_count(part.pages.at[i].live);
        }
    if (!removed || !subjects)
        return 0;
    return (removed < subjects ? removed : subjects) *
           (index_file_text_bytes(file) / subjects + INDEX_ENTRY_BYTES);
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

typedef struct Choice {
    size_t kept;          /* so many files stay */
    uint64_t bytes;       /* of the new file */
    uint64_t new_bytes;   /* of these, what is for new messages */
    uint64_t whole_bytes; /* of a file that would replace all */
} Choice;

/* A file weighs as much as it has messages and subjects. It is merged, with all later ones, when
 * these and its own changes weigh as much; a full one, when the changes of all these outweigh what
 * is left. So a message is written O(log n) times, and each merge costs about what has changed
 * since the last. Of the merges that are due, the largest one that fits is made. */
static Choice choose(const IndexInput *in, const IndexPatch *patch, uint64_t room) {
    const IndexStack *base = in->base;
    const uint64_t merge_from = in->merge_from < in->generation ? in->merge_from : in->generation;
    uint64_t later = weigh_new(in), all_changed = 0, losses[INDEX_FILES_MAX + 1] = {0};
    const uint64_t new_bytes = estimate_new(in, later);
    uint64_t merged_bytes = new_bytes, replacements = 0;

    for (size_t l = 0; l < base->len; l++) /* of the files before each */
        losses[l + 1] = losses[l] + estimate_losses(in, l);
    Choice choice = {
        .kept = base->len, .bytes = new_bytes + losses[base->len], .new_bytes = new_bytes};
    for (size_t l = base->len; l-- > 0;) {
        const IndexFile *file = base->levels[l].file;
        const IndexPatch part = part_of(base, patch, l);
        const uint64_t weight = index_file_message_count(file) + index_file_subject_count(file);
        const uint64_t removed = count_removed(base, &part);
        const uint64_t changed = removed + PATCH_WEIGHT * (part.edits.len + part.moves.len);

        all_changed += changed;
        const bool is_outweighed =
            is_full(in, file) ? all_changed >= later + weight - removed : later + changed >= weight;
        const bool is_due = (is_outweighed || (l == 0 && in->is_merge_due)) &&
                            estimate_memory(base, l) <= memory_for_merge(in);
        const bool is_forced = base->layout.files.at[l] >= merge_from || l + 1 == INDEX_FILES_MAX;
        const uint64_t own = estimate_level(file, removed);
        merged_bytes += own;
        if (l == 0) /* a merge of all files has each subject once, or not at all */
            merged_bytes -= replacements;
        replacements += estimate_replacements(file, own);
        const uint64_t bytes = merged_bytes + losses[l];
        if (is_forced || (is_due && bytes <= room)) {
            choice.kept = l;
            choice.bytes = bytes;
        }
        later += weight - removed;
    }
    choice.whole_bytes = merged_bytes;
    return choice;
}

/* A file that does not fit waits, unless it is mostly new messages. So does one that would take
 * room from a merge that is due and does not fit. In a checkpoint a removal takes a byte. */
static bool must_wait(const IndexInput *in, const Choice *choice, uint64_t room) {
    const bool is_merge = choice->kept < in->base->len;
    const uint64_t needed = in->is_merge_due && !is_merge ? choice->whole_bytes : choice->bytes;

    return needed > room && (is_merge || choice->bytes > CHECKPOINT_COPIES * choice->new_bytes);
}

static void claim(const IndexInput *in, const Choice *choice) {
    const bool is_merge = choice->kept < in->base->len;

    (void)atomic_count_add(in->room->claimed, choice->bytes - (is_merge ? 0 : choice->new_bytes));
    for (size_t l = choice->kept; l < in->base->len; l++)
        (void)atomic_count_add(in->room->replaced, in->base->levels[l].file->head.file_bytes);
}

static Status plan(const IndexInput *in, IndexLayout *layout, size_t *out_kept) {
    IndexPatch whole = make_patch(in);
    const uint64_t room = room_for_merge(in);
    const Choice choice = choose(in, &whole, room);
    const bool waits = must_wait(in, &choice, room);

    if (!waits) {
        const IndexPatch part = index_patch_range(
            &whole, 0, index_stack_end(in->base, choice.kept) / INDEX_FILE_PAGE_SLOTS);
        if (in->room)
            claim(in, &choice);
        layout->files = in->base->layout.files;
        layout->patch = index_patch_join(&part, &(IndexPatch){0});
        *out_kept = choice.kept;
    }
    index_patch_done(&whole);
    return waits ? ERR_AGAIN : OK;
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

static void make_filter(const IndexInput *in, size_t kept, IndexFile *file) {
    uint64_t replaced = 0;
    for (size_t l = kept; in->base && l < in->base->len; l++)
        replaced += index_filter_bytes(&in->base->levels[l].file->filter);
    index_filter_make(file, replaced, in->is_hurried);
}

Status index_stack_write(const IndexInput *input, IndexStack **out_stack) {
    IndexLayout layout = {0};
    IndexFile *file;
    Status status = input->base ? index_try_blocking(read_kept, (void *)(uintptr_t)input) : OK;
    IndexMergePlan merge = {0};
    if (status == OK && input->base)
        status = plan(input, &layout, &merge.kept);
    if (status != OK)
        return status;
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
    if (status == OK) {
        make_filter(input, merge.kept, file);
        status = index_stack_on(input->base, file, &layout, out_stack);
    }
    index_layout_done(&layout);
    mem_free(path);
    return status;
}
