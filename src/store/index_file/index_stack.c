#include "store/index_file/index_stack.h"

#include "base/hash.h"
#include "base/mem.h"
#include "store/format/path.h"
#include "store/index_file/index_file_private.h"
#include "store/index_file/index_link.h"
#include "store/index_file/index_parity.h"
#include "store/index_file/index_positions.h"

enum { HAS_REMOVALS = 1, HAS_EDITS = 2, HAS_MOVES = 4 }; /* page_patches */
enum { LOOKUP_ENTRIES_MAX = 32 * 1024 };
enum { PREFETCH_FILES_MAX = 8 }; /* only a stream with few subjects has more */

/* What the later files say of a stale entry. */
typedef struct IndexSuccessor {
    uint32_t key; /* the stale ordinal + 1; 0 = free */
    uint32_t current;
    uint64_t link; /* the subject's first message in later files; 0 = none */
} IndexSuccessor;

char *index_folder_path(IndexFolder folder, uint64_t generation) {
    Buf path = {0};
    buf_printf(&path, "%s/%u.%llu.run", folder.dir, folder.group, (unsigned long long)generation);
    (void)buf_text(&path);
    return path.ptr;
}

/* ---- opening ---- */

Status index_folder_open(IndexFolder folder, uint64_t generation, const Cipher *cipher,
                         IndexCheck *check, IndexFile **out_file) {
    CLEANUP(path_free) char *path = index_folder_path(folder, generation);
    CLEANUP(path_free) char *parity_path = index_parity_path(folder, generation);
    const IndexFileOptions options = {parity_path, check};
    return index_file_open(path, cipher, check ? &options : NULL, out_file);
}

/* Takes file. False: it does not fit above the others. */
static bool add_file(IndexStack *stack, IndexFile *file) {
    const uint64_t end = index_stack_end(stack, stack->len);
    const uint64_t ordinals = (uint64_t)stack->ordinal_count + index_file_subject_count(file);
    IndexLevel *level = &stack->levels[stack->len++];
    size_t pages;

    level->file = file;
    level->pages = index_file_pages(file, &pages);
    level[1].first_page = stack->page_count += pages;
    level[1].first_ordinal = stack->ordinal_count = (uint32_t)ordinals;
    stack->message_count += index_file_message_count(file);
    return ordinals <= INT32_MAX && (!pages || level->pages->number >= end / INDEX_FILE_PAGE_SLOTS);
}

static bool mark_stale(IndexStack *stack, const IndexLevel *level) {
    const uint32_t count = index_file_subject_count(level->file);
    for (uint32_t at = 0; (at = index_file_next_follower(level->file, at)) < count; at++) {
        IndexFileSubject subject;
        IndexFileFollows follows;
        index_file_subject(level->file, at, &subject);
        index_file_follows(level->file, at, &follows);
        if (subject.count == 0)
            index_file_set_bit(stack->stale, level->first_ordinal + at);
        if (follows.replaces == INDEX_FILE_NO_SUBJECT)
            continue;
        if (follows.replaces >= level->first_ordinal)
            return false;
        index_file_set_bit(stack->stale, follows.replaces);
    }
    index_file_forget(level->file);
    return true;
}

static bool mark_page(IndexStack *stack, uint64_t number, uint8_t list, size_t *out_page) {
    if (!index_stack_find_page(stack, number, out_page))
        return false;
    stack->page_patches[*out_page] |= list;
    return true;
}

static bool mark_patch(IndexStack *stack, const IndexPatch *patch) {
    size_t page;
    stack->page_patches = mem_zalloc(stack->page_count + 1);
    for (size_t i = 0; i < patch->pages.len; i++) {
        if (!mark_page(stack, patch->pages.at[i].number, HAS_REMOVALS, &page))
            return false;
        const uint64_t *has = index_stack_page(stack, page)->has;
        for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
            stack->message_count -= bits_count(has[word] & ~patch->pages.at[i].live[word]);
    }
    for (size_t i = 0; i < patch->edits.len; i++)
        if (!mark_page(stack, patch->edits.at[i].seq / INDEX_FILE_PAGE_SLOTS, HAS_EDITS, &page))
            return false;
    for (size_t i = 0; i < patch->moves.len; i++)
        if (!mark_page(stack, patch->moves.at[i].seq / INDEX_FILE_PAGE_SLOTS, HAS_MOVES, &page))
            return false;
    return true;
}

/* Takes stack, which has its files. lower: NULL, or it has the same ones but for the newest. */
static Status complete(IndexStack *stack, const IndexStack *lower, IndexLayout *layout,
                       IndexStack **out_stack) {
    const size_t known = lower ? stack->len - 1 : 0;
    const uint32_t ordinals = stack->levels[known].first_ordinal;
    bool fits = mark_patch(stack, &layout->patch);

    stack->stale = mem_zalloc((stack->ordinal_count / 64 + 1) * sizeof *stack->stale);
    if (ordinals) {
        memcpy(stack->stale, lower->stale, (ordinals / 64 + 1) * sizeof *stack->stale);
        stack->stale[ordinals / 64] &= (1ull << (ordinals % 64)) - 1;
    }
    for (size_t l = known ? known : 1; fits && l < stack->len; l++)
        fits = mark_stale(stack, &stack->levels[l]);
    if (!fits) {
        index_stack_free(stack);
        return ERR_CORRUPT;
    }
    stack->layout = *layout;
    layout->patch = (IndexPatch){0};
    index_layout_write(&stack->layout, &stack->layout_bytes);
    *out_stack = stack;
    return OK;
}

Status index_stack_open(IndexFolder folder, IndexLayout *layout, const Cipher *cipher,
                        IndexCheck *check, uint64_t *out_failed, IndexStack **out_stack) {
    IndexStack *stack = mem_zalloc(sizeof *stack);
    for (size_t l = 0; l < layout->files.len; l++) {
        IndexFile *file;
        Status status = index_folder_open(folder, layout->files.at[l], cipher, check, &file);
        if (status == OK && !add_file(stack, file))
            status = ERR_CORRUPT;
        *out_failed = layout->files.at[l];
        if (status != OK) {
            index_stack_free(stack);
            return status;
        }
    }
    return complete(stack, NULL, layout, out_stack);
}

Status index_stack_on(const IndexStack *lower, IndexFile *newest, IndexLayout *layout,
                      IndexStack **out_stack) {
    IndexStack *stack = mem_zalloc(sizeof *stack);
    for (size_t l = 0; l + 1 < layout->files.len; l++)
        (void)add_file(stack, index_file_ref(lower->levels[l].file)); /* they fit in lower */
    if (add_file(stack, newest))
        return complete(stack, lower, layout, out_stack);
    index_stack_free(stack);
    return ERR_CORRUPT;
}

void index_stack_free(IndexStack *stack) {
    if (!stack)
        return;
    for (size_t l = 0; l < stack->len; l++)
        index_file_unref(stack->levels[l].file);
    index_layout_done(&stack->layout);
    buf_done(&stack->layout_bytes);
    mem_free(stack->page_patches);
    mem_free(stack->stale);
    mem_free(stack);
}

uint64_t index_stack_stale_count(const IndexStack *stack) {
    uint64_t count = 0;
    for (size_t word = 0; stack->stale && word <= stack->ordinal_count / 64; word++)
        count += bits_count(stack->stale[word]);
    return count;
}

bool index_stack_has_file(const IndexStack *stack, uint64_t generation) {
    for (size_t l = 0; l < stack->len; l++)
        if (stack->layout.files.at[l] == generation)
            return true;
    return false;
}

uint64_t index_stack_failing(const IndexStack *stack) {
    for (size_t l = 0; l < stack->len; l++)
        if (index_file_is_failing(stack->levels[l].file))
            return stack->layout.files.at[l];
    return 0;
}

const IndexFileSegment *index_stack_segments(const IndexStack *stack, size_t *out_count) {
    return index_file_segments(stack->levels[stack->len - 1].file, out_count);
}

typedef struct PatchedPlaces {
    const IndexPatch *patch;
    void (*each)(void *cookie, uint64_t seq, LogPosition place);
    void *cookie;
} PatchedPlaces;

static void on_place(void *cookie, uint64_t seq, LogPosition place) {
    const PatchedPlaces *places = cookie;
    const IndexMove *move = index_patch_move(places->patch, seq);
    if (!index_patch_removes(places->patch, seq))
        places->each(places->cookie, seq, move ? move->place : place);
}

static void ignore_place(void *cookie, uint64_t seq, LogPosition place) {
    (void)cookie;
    (void)seq;
    (void)place;
}

uint64_t index_stack_read_places(IndexFolder folder, const IndexLayout *layout, size_t level,
                                 void (*each)(void *cookie, uint64_t seq, LogPosition place),
                                 void *cookie) {
    PatchedPlaces places = {&layout->patch, each, cookie};
    CLEANUP(path_free) char *path = index_folder_path(folder, layout->files.at[level]);
    const uint64_t lost = folder.store_dir ? index_file_read_places(path, ignore_place, NULL) : 0;
    CLEANUP(path_free)
    char *copy = lost ? index_positions_path(folder, layout->files.at[level]) : NULL;

    if (copy && index_file_read_copied_places(copy, ignore_place, NULL) < lost)
        return index_file_read_copied_places(copy, on_place, &places);
    return index_file_read_places(path, on_place, &places);
}

/* ---- messages ---- */

void index_lookup_done(IndexLookup *lookup) {
    mem_free(lookup->known);
    buf_done(&lookup->text);
}

uint64_t index_stack_end(const IndexStack *stack, size_t levels) {
    const size_t pages = stack->levels[levels].first_page;
    return pages ? (index_stack_page(stack, pages - 1)->number + 1) * INDEX_FILE_PAGE_SLOTS : 0;
}

bool index_stack_find_page(const IndexStack *stack, uint64_t number, size_t *out_page) {
    size_t low = 0, high = stack->page_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (index_stack_page(stack, middle)->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    *out_page = low;
    return low < stack->page_count && index_stack_page(stack, low)->number == number;
}

void index_stack_live(const IndexStack *stack, size_t page, uint64_t *out_live) {
    const IndexFilePage *written = index_stack_page(stack, page);
    const IndexPagePatch *patch = stack->page_patches[page] & HAS_REMOVALS
                                      ? index_patch_page(&stack->layout.patch, written->number)
                                      : NULL;
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        out_live[word] = written->has[word] & (patch ? patch->live[word] : ~0ull);
}

void index_stack_stored(const IndexStack *stack, size_t page, unsigned i,
                        IndexFileMessage *out_message) {
    const IndexLevel *level = index_stack_level_of_page(stack, page);
    const IndexFilePage *written = &level->pages[page - level->first_page];
    const uint8_t lists = stack->len > 1 ? stack->page_patches[page] : 0;

    index_file_message(level->file, written, i, out_message);
    if (out_message->subject != INDEX_FILE_NO_SUBJECT)
        out_message->subject += level->first_ordinal;
    if (!(lists & (HAS_EDITS | HAS_MOVES)))
        return;
    const uint64_t seq = written->number * INDEX_FILE_PAGE_SLOTS + i;
    const IndexEdit *edit = lists & HAS_EDITS ? index_patch_edit(&stack->layout.patch, seq) : NULL;
    const IndexMove *move = lists & HAS_MOVES ? index_patch_move(&stack->layout.patch, seq) : NULL;
    if (edit) {
        out_message->size = edit->size;
        out_message->next = edit->next;
    }
    if (move)
        out_message->place = move->place;
}

static const IndexLevel *level_of_ordinal(const IndexStack *stack, uint32_t ordinal) {
    const IndexLevel *level = stack->levels;
    while (ordinal >= level[1].first_ordinal)
        level++;
    return level;
}

/* A link that was removed is passed over: the message before it then has an edit, or goes on in a
 * later file. */
static IndexSuccessor find_successor(const IndexStack *stack, uint32_t stale, Buf *text) {
    IndexSuccessor found = {.key = stale + 1, .current = INDEX_FILE_NO_SUBJECT};
    index_stack_subject_text(stack, stale, text);
    const uint64_t hash = index_file_hash(buf_slice(text));

    for (const IndexLevel *level = level_of_ordinal(stack, stale) + 1; level->file; level++) {
        uint32_t ordinal;
        IndexFileFollows follows;
        if (!index_file_find(level->file, buf_slice(text), hash, &ordinal))
            continue;
        index_file_follows(level->file, ordinal, &follows);
        found.link = index_patch_removes(&stack->layout.patch, follows.link) ? 0 : follows.link;
        if (!index_stack_is_stale(stack, level->first_ordinal + ordinal)) {
            found.current = level->first_ordinal + ordinal;
            break;
        }
        if (found.link) {
            (void)index_stack_find(stack, buf_slice(text), &found.current);
            break;
        }
    }
    return found;
}

static const IndexSuccessor *successor_of(const IndexStack *stack, IndexLookup *lookup,
                                          uint32_t stale) {
    if (!lookup->known) {
        uint32_t count = 1;
        while (count < stack->ordinal_count && count < LOOKUP_ENTRIES_MAX)
            count *= 2;
        lookup->known = mem_zalloc(count * sizeof *lookup->known);
        lookup->mask = count - 1;
    }
    IndexSuccessor *known = &lookup->known[stale & lookup->mask];
    if (known->key != stale + 1)
        *known = find_successor(stack, stale, &lookup->text);
    return known;
}

void index_stack_recall(const IndexStack *stack, IndexLookup *lookup, size_t page, unsigned i,
                        IndexFileMessage *out_message) {
    const uint64_t key = (uint64_t)page * INDEX_FILE_PAGE_SLOTS + i + 1;
    struct IndexRecent *recent = &lookup->recent[i % INDEX_LOOKUP_RECENT];

    if (recent->key == key) {
        *out_message = recent->message;
        return;
    }
    index_stack_stored(stack, page, i, out_message);
    *recent = (struct IndexRecent){key, *out_message};
}

void index_stack_message(const IndexStack *stack, IndexLookup *lookup, size_t page, unsigned i,
                         IndexFileMessage *out_message) {
    index_stack_recall(stack, lookup, page, i, out_message);
    if (stack->len == 1 || out_message->subject == INDEX_FILE_NO_SUBJECT ||
        !index_stack_is_stale(stack, out_message->subject))
        return;
    const IndexSuccessor *successor = successor_of(stack, lookup, out_message->subject);
    out_message->subject = successor->current;
    if (out_message->next == 0 && successor->link) {
        const uint64_t seq = index_stack_page(stack, page)->number * INDEX_FILE_PAGE_SLOTS + i;
        out_message->next = index_link(seq, successor->link);
    }
}

void index_stack_prefetch_message(const IndexStack *stack, size_t page, unsigned i, unsigned step) {
    const IndexLevel *level = index_stack_level_of_page(stack, page);
    index_file_prefetch_message(level->file, &level->pages[page - level->first_page], i, step);
}

bool index_stack_page_places(const IndexStack *stack, size_t page, LogPosition *out_least,
                             LogPosition *out_greatest) {
    const IndexLevel *level = index_stack_level_of_page(stack, page);
    const IndexFilePage *written = &level->pages[page - level->first_page];

    if (!index_file_page_places(level->file, written, out_least, out_greatest))
        return false;
    if (!(stack->page_patches[page] & HAS_MOVES))
        return true;
    const IndexPatch part =
        index_patch_range(&stack->layout.patch, written->number, written->number + 1);
    for (size_t i = 0; i < part.moves.len; i++) {
        const LogPosition place = part.moves.at[i].place;
        *out_least = place < *out_least ? place : *out_least;
        *out_greatest = place > *out_greatest ? place : *out_greatest;
    }
    return true;
}

/* ---- subjects ---- */

bool index_stack_find_below(const IndexStack *stack, size_t levels, Slice subject,
                            uint32_t *out_ordinal) {
    const uint64_t hash = index_file_hash(subject);
    const bool is_newest_first = index_has_few_subjects(stack->ordinal_count, stack->message_count);
    uint32_t ordinal;

    /* A new key asks the filters of all files, so their cache misses should overlap. */
    for (size_t l = 1; !is_newest_first && l < levels; l++)
        index_filter_prefetch(&stack->levels[l].file->filter, hash);
    /* Only one entry of a subject is not stale. Most keys of a bucket have it in the oldest file.
     */
    for (size_t n = 0; n < levels; n++) {
        const IndexLevel *level = &stack->levels[is_newest_first ? levels - 1 - n : n];
        if (index_file_find(level->file, subject, hash, &ordinal) &&
            (stack->len == 1 || !index_stack_is_stale(stack, level->first_ordinal + ordinal))) {
            *out_ordinal = level->first_ordinal + ordinal;
            return true;
        }
    }
    return false;
}

bool index_stack_find(const IndexStack *stack, Slice subject, uint32_t *out_ordinal) {
    return index_stack_find_below(stack, stack->len, subject, out_ordinal);
}

void index_stack_prefetch(const IndexStack *stack, Slice subject, unsigned step) {
    const uint64_t hash = index_file_hash(subject);
    for (size_t l = 0; l < stack->len && l < PREFETCH_FILES_MAX; l++) {
        const uint32_t ordinal = index_file_prefetch(stack->levels[l].file, hash, step);
        if (ordinal != INDEX_FILE_NO_SUBJECT && stack->len > 1)
            __builtin_prefetch(&stack->stale[(stack->levels[l].first_ordinal + ordinal) / 64]);
    }
}

void index_stack_subject(const IndexStack *stack, uint32_t ordinal, IndexFileSubject *out_subject) {
    const IndexLevel *level = level_of_ordinal(stack, ordinal);
    index_file_subject(level->file, ordinal - level->first_ordinal, out_subject);
}

void index_stack_subject_text(const IndexStack *stack, uint32_t ordinal, Buf *out) {
    const IndexLevel *level = level_of_ordinal(stack, ordinal);
    index_file_subject_text(level->file, ordinal - level->first_ordinal, out);
}

void index_stack_common_prefix(const IndexStack *stack, Buf *out) {
    Buf own = {0};
    buf_clear(out);
    for (const IndexLevel *level = stack->levels; level->file; level++) {
        if (index_file_subject_count(level->file) == 0)
            continue;
        index_file_common_prefix(level->file, level->first_ordinal ? &own : out);
        size_t same = 0;
        while (same < out->len && same < own.len && out->ptr[same] == own.ptr[same])
            same++;
        out->len = level->first_ordinal ? same : out->len;
    }
    buf_done(&own);
}
