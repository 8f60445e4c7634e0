/* Finds the subjects of a new index file and their entries. They come in order from three kinds of
 * sources: all entries of the merged files, those entries of the kept files that have lost
 * messages, and the names of the input. */
#include "base/map.h"
#include "base/mem.h"
#include "base/sort.h"
#include "io/io_memory.h"
#include "io/memory_use.h"
#include "store/index_file/index_columns.h"
#include "store/index_file/index_file_merge.h"
#include "store/index_file/index_table.h"
#include "store/index_file/index_try.h"

#define NONE INDEX_FILE_NO_SUBJECT

/* Messages that a current entry has lost since the base. An entry may have several. */
typedef struct Loss {
    uint32_t ordinal, count;
} Loss;

typedef struct Source {
    bool has_text; /* false: it is at its end */
    Slice text;
    uint32_t number; /* an ordinal of the base, or a name */
    uint64_t lost;
    size_t at; /* in the losses, or in the sorted names */
    IndexFileScan scan;
} Source;

/* What a pass over the sources makes. */
typedef enum Pass { PASS_TEXTS = 1, PASS_STATES = 2 /* and the ordinals */, PASS_BOTH = 3 } Pass;

typedef struct Subjects {
    IndexFileMerge *merge;
    Pass pass;
    VEC(Loss) losses;        /* by ordinal */
    Map64 lasts;             /* ordinal -> its last live message, if that has an edit */
    IndexFileSubject *added; /* by name: its new messages */
    uint32_t *loss_of;       /* during find_losses */
    uint32_t *names;
    Source sources[INDEX_FILES_MAX + 1]; /* one for each file, then the names */
    IndexTable table;
} Subjects;

/* ---- what has changed ---- */

static uint32_t subject_of(IndexFileMerge *merge, size_t page, unsigned i) {
    IndexFileMessage message;
    index_stack_message(merge->base, &merge->lookup, page, i, &message);
    return message.subject;
}

static void add_loss(Subjects *subjects, uint32_t ordinal) {
    Loss *last = subjects->losses.len ? &subjects->losses.at[subjects->losses.len - 1] : NULL;
    if (last && last->ordinal == ordinal && last->count < UINT32_MAX)
        last->count++;
    else if (ordinal != NONE)
        vec_push(&subjects->losses, ((Loss){ordinal, 1}));
}

/* The messages that the n-th page of the changes has lost. False: the base lacks that page. */
static bool find_gone(const IndexFileMerge *merge, size_t n, size_t *out_page, uint64_t *out_gone) {
    const IndexPagePatch *now = &merge->in->changes.pages.at[n];
    if (!index_stack_find_page(merge->base, now->number, out_page))
        return false;
    index_stack_live(merge->base, *out_page, out_gone);
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        out_gone[word] &= ~now->live[word];
    return true;
}

static void add_each_loss(Subjects *subjects, size_t page, const uint64_t *gone) {
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        for (uint64_t rest = gone[word]; rest; rest &= rest - 1)
            add_loss(subjects, subject_of(subjects->merge, page,
                                          word * 64 + (unsigned)__builtin_ctzll(rest)));
}

/* loss_of: for each ordinal as the files have it, the position of its loss + 1; 0 = it has none. */
static void sum_up_losses(Subjects *subjects, size_t page, const uint64_t *gone,
                          uint32_t *loss_of) {
    const IndexLevel *level = index_stack_level_of_page(subjects->merge->base, page);
    const IndexFilePage *written = index_stack_page(subjects->merge->base, page);
    const uint32_t subject_count = index_file_subject_count(level->file);
    uint32_t ordinals[INDEX_FILE_PAGE_SLOTS];

    index_file_page_subjects(level->file, written, ordinals);
    for (unsigned i = 0, rank = 0; i < INDEX_FILE_PAGE_SLOTS; i++) {
        const uint32_t stored = index_file_bit(written->has, i) ? ordinals[rank++] : NONE;
        if (stored >= subject_count || !index_file_bit(gone, i))
            continue;
        uint32_t *loss = &loss_of[level->first_ordinal + stored];
        if (*loss) {
            subjects->losses.at[*loss - 1].count++;
            continue;
        }
        const uint32_t current = subject_of(subjects->merge, page, i);
        add_loss(subjects, current);
        *loss = current == NONE ? 0 : (uint32_t)subjects->losses.len;
    }
}

/* Takes memory for each removed message or for each subject, whichever are fewer. */
static void find_losses(Subjects *subjects) {
    const IndexFileMerge *merge = subjects->merge;
    const size_t pages = merge->in->changes.pages.len, ordinals = merge->base->ordinal_count;
    uint64_t gone[INDEX_FILE_PAGE_WORDS], removed = 0;
    size_t page;

    for (size_t n = 0; n < pages; n++)
        removed += find_gone(merge, n, &page, gone) ? index_file_count(gone) : 0;
    uint32_t *loss_of = subjects->loss_of =
        removed > ordinals ? mem_zalloc(ordinals * sizeof *loss_of) : NULL;
    for (size_t n = 0; n < pages; n++) {
        if (!find_gone(merge, n, &page, gone))
            continue;
        if (loss_of)
            sum_up_losses(subjects, page, gone, loss_of);
        else
            add_each_loss(subjects, page, gone);
    }
    mem_free(loss_of);
    subjects->loss_of = NULL;
    sort_vec(&subjects->losses, compare_u32);
}

/* A subject that has lost its last message has an edit on the one before. */
static void find_lasts(Subjects *subjects) {
    IndexFileMerge *merge = subjects->merge;
    const IndexPatch *changes = &merge->in->changes;

    for (size_t n = 0; subjects->losses.len && n < changes->edits.len; n++) {
        const IndexEdit *edit = &changes->edits.at[n];
        const uint32_t next = index_file_next_below(edit->seq, edit->next, merge->in->end);
        size_t page;
        if ((next == 0 || next >= INDEX_FILE_NEXT_WRAPS) &&
            index_stack_find_page(merge->base, edit->seq / INDEX_FILE_PAGE_SLOTS, &page))
            (void)map64_put(&subjects->lasts,
                            subject_of(merge, page, edit->seq % INDEX_FILE_PAGE_SLOTS),
                            (void *)(uintptr_t)edit->seq);
    }
}

static void find_added(Subjects *subjects) {
    const IndexInput *in = subjects->merge->in;
    IndexFileFill *page = mem_alloc(sizeof *page);

    subjects->added = mem_zalloc(((size_t)in->name_count + 1) * sizeof *subjects->added);
    for (size_t p = 0; p < in->page_count; p++) {
        const IndexFileMessage *message = page->messages;
        in->page(in->cookie, p, page);
        for (unsigned i = 0; i < INDEX_FILE_PAGE_SLOTS; i++) {
            const uint32_t name = index_file_bit(page->has, i) ? message++->subject : NONE;
            if (name == NONE)
                continue;
            IndexFileSubject *added = &subjects->added[name];
            added->last = page->number * INDEX_FILE_PAGE_SLOTS + i;
            if (added->count++ == 0)
                added->first = added->last;
        }
    }
    mem_free(page);
}

/* ---- sources ---- */

static bool next_entry(Subjects *subjects, size_t l) {
    const IndexFileMerge *merge = subjects->merge;
    const IndexLevel *level = &merge->base->levels[l];
    Source *source = &subjects->sources[l];

    if (l >= merge->kept) {
        if (!index_file_scan_next(&source->scan, &source->number, &source->text))
            return false;
        source->number += level->first_ordinal;
        return true;
    }
    if (source->at == subjects->losses.len ||
        subjects->losses.at[source->at].ordinal >= level[1].first_ordinal)
        return false;
    source->number = subjects->losses.at[source->at].ordinal;
    index_stack_subject_text(merge->base, source->number, &source->scan.text);
    source->text = buf_slice(&source->scan.text);
    return true;
}

static void advance(Subjects *subjects, size_t l) {
    const IndexInput *in = subjects->merge->in;
    Source *source = &subjects->sources[l];

    if (l == subjects->merge->base->len) {
        source->has_text = source->at < in->name_count;
        if (source->has_text) {
            source->number = subjects->names[source->at++];
            source->text = in->text(in->cookie, source->number);
        }
        return;
    }
    source->has_text = next_entry(subjects, l);
    source->lost = 0;
    while (source->has_text && source->at < subjects->losses.len &&
           subjects->losses.at[source->at].ordinal == source->number)
        source->lost += subjects->losses.at[source->at++].count;
}

static void begin_sources(Subjects *subjects) {
    const IndexStack *base = subjects->merge->base;
    size_t at = 0;
    for (size_t l = 0; l < base->len; l++) {
        while (at < subjects->losses.len &&
               subjects->losses.at[at].ordinal < base->levels[l].first_ordinal)
            at++;
        subjects->sources[l].at = at;
        index_file_scan_done(&subjects->sources[l].scan);
        index_file_scan_begin(&subjects->sources[l].scan, base->levels[l].file, (Slice){0});
        advance(subjects, l);
    }
    subjects->sources[base->len].at = 0;
    advance(subjects, base->len);
}

static_assert(INDEX_FILES_MAX < 64, "the files and the names have a bit each");

/* A bit for each source that stands at the least text; 0 at the end. */
static uint64_t find_least(const Subjects *subjects, Slice *out_text) {
    uint64_t found = 0;
    for (size_t l = 0; l <= subjects->merge->base->len; l++) {
        const Source *source = &subjects->sources[l];
        if (!source->has_text)
            continue;
        const int order = found ? slice_compare(source->text, *out_text) : -1;
        if (order < 0) {
            found = 0;
            *out_text = source->text;
        }
        if (order <= 0)
            found |= 1ull << l;
    }
    return found;
}

/* ---- entries ---- */

/* A subject as the base has it. */
typedef struct Before {
    uint32_t ordinal; /* of its newest entry; NONE */
    IndexFileSubject subject;
    uint64_t lost;
    IndexFileFollows follows; /* of the merged files together */
} Before;

static void add_follows(const IndexFileMerge *merge, size_t l, uint32_t ordinal, Before *before) {
    const IndexStack *base = merge->base;
    IndexFileFollows own;

    index_file_follows(base->levels[l].file, ordinal - base->levels[l].first_ordinal, &own);
    if (own.replaces < base->levels[merge->kept].first_ordinal)
        before->follows.replaces = own.replaces;
    if (!before->follows.link && own.link && !index_patch_removes(&base->layout.patch, own.link) &&
        !index_patch_removes(&merge->in->changes, own.link))
        before->follows.link = own.link;
}

static Before find_before(const Subjects *subjects, uint64_t found, Slice text) {
    const IndexFileMerge *merge = subjects->merge;
    const IndexStack *base = merge->base;
    Before before = {.ordinal = NONE, .follows.replaces = NONE};

    for (size_t l = 0; l < base->len; l++) {
        if (!(found >> l & 1))
            continue;
        before.ordinal = subjects->sources[l].number;
        before.lost = subjects->sources[l].lost;
        if (merge->kept && l >= merge->kept)
            add_follows(merge, l, before.ordinal, &before);
    }
    if (before.ordinal == NONE &&
        !(merge->kept && index_stack_find_below(base, merge->kept, text, &before.ordinal)))
        return before;
    if (before.ordinal < base->levels[merge->kept].first_ordinal)
        before.follows.replaces = before.ordinal;
    index_stack_subject(base, before.ordinal, &before.subject);
    return before;
}

/* False: the input does not fit the base. */
static bool make_entry(const Subjects *subjects, const Before *before, uint32_t name,
                       IndexTableEntry *out_entry) {
    const IndexInput *in = subjects->merge->in;
    const IndexFileSubject added = name == NONE ? (IndexFileSubject){0} : subjects->added[name];
    IndexFileSubject *now = &out_entry->subject;

    *out_entry = (IndexTableEntry){added, {.replaces = before->follows.replaces}};
    if (before->lost >= before->subject.count)
        return before->lost == before->subject.count;
    now->count += before->subject.count - before->lost;
    now->first = before->subject.first;
    if (before->lost && index_patch_removes(&in->changes, now->first))
        now->first = name == NONE ? 0 : in->first(in->cookie, name);
    if (added.count == 0) {
        now->last = before->subject.last;
        if (before->lost && index_patch_removes(&in->changes, now->last))
            now->last = (uintptr_t)map64_get(&subjects->lasts, before->ordinal);
    }
    if (now->first < subjects->merge->start)
        out_entry->follows.link = before->follows.link ? before->follows.link : added.first;
    return now->first && now->first <= now->last;
}

static void merge_one(Subjects *subjects, uint64_t found, Slice text) {
    IndexFileMerge *merge = subjects->merge;
    const size_t len = merge->base->len;
    const uint32_t first_merged = merge->base->levels[merge->kept].first_ordinal;
    const uint32_t name = found >> len ? subjects->sources[len].number : NONE;
    const Before before = find_before(subjects, found, text);
    IndexTableEntry entry;

    if (!make_entry(subjects, &before, name, &entry)) {
        merge->out->status = ERR_CORRUPT;
        return;
    }
    const bool is_as_kept = before.ordinal < first_merged && !before.lost &&
                            entry.subject.count == before.subject.count;
    if (is_as_kept || (entry.subject.count == 0 && entry.follows.replaces == NONE))
        return;
    if (subjects->pass & PASS_TEXTS)
        index_table_add_text(&subjects->table, text);
    if (!(subjects->pass & PASS_STATES))
        return;
    const uint32_t ordinal = index_table_add_state(&subjects->table, &entry);
    for (size_t l = merge->kept; l < len; l++)
        if (found >> l & 1)
            merge->of_merged[subjects->sources[l].number - first_merged] = ordinal;
    if (name != NONE)
        merge->of_name[name] = ordinal;
}

static void merge_all(Subjects *subjects, Pass pass) {
    Slice text = {0};
    subjects->pass = pass;
    begin_sources(subjects);
    for (uint64_t found;
         subjects->merge->out->status == OK && (found = find_least(subjects, &text));) {
        merge_one(subjects, found, text);
        for (; found; found &= found - 1)
            advance(subjects, (size_t)__builtin_ctzll(found));
    }
}

/* An upper bound for the size of the hash. Entries without messages are left out of the oldest
 * file, so that it shrinks with the stream. */
static uint64_t count_max(const Subjects *subjects) {
    const IndexFileMerge *merge = subjects->merge;
    const IndexStack *base = merge->base;
    const uint32_t first_merged = base->levels[merge->kept].first_ordinal;
    uint64_t count = (uint64_t)merge->in->name_count + base->ordinal_count - first_merged, lost = 0;

    if (!merge->kept)
        count -= index_stack_stale_count(base);
    for (size_t i = 0; i < subjects->losses.len; i++) {
        const Loss *loss = &subjects->losses.at[i];
        IndexFileSubject subject;
        lost += loss->count;
        if (i + 1 < subjects->losses.len && loss[1].ordinal == loss->ordinal)
            continue;
        index_stack_subject(base, loss->ordinal, &subject);
        count += loss->ordinal < first_merged;
        count -= !merge->kept && lost == subject.count;
        lost = 0;
    }
    return count;
}

/* Its pages are touched at once, so that the process's size shows them. */
static void make_ordinals(IndexFileMerge *merge) {
    const uint32_t entries =
        merge->base->ordinal_count - merge->base->levels[merge->kept].first_ordinal;

    merge->of_merged_bytes = ((size_t)entries + 1) * sizeof *merge->of_merged;
    merge->of_merged = (void *)io_memory_new(merge->of_merged_bytes);
    memset(merge->of_merged, 0, merge->of_merged_bytes);
    merge->of_name = mem_zalloc(((size_t)merge->in->name_count + 1) * sizeof *merge->of_name);
}

static void write_subjects(void *cookie) {
    Subjects *subjects = cookie;
    IndexFileMerge *merge = subjects->merge;

    find_losses(subjects);
    find_lasts(subjects);
    index_table_begin(&subjects->table, merge->out, count_max(subjects));
    if (!merge->claimed) {
        make_ordinals(merge);
        merge_all(subjects, PASS_BOTH);
        return;
    }
    memory_unclaim(merge->claimed);
    merge->claimed = 0;
    merge_all(subjects, PASS_TEXTS);
    index_table_end_texts(&subjects->table);
    make_ordinals(merge);
    merge_all(subjects, PASS_STATES);
}

void index_file_merge_subjects(IndexFileMerge *merge) {
    Subjects *subjects = mem_zalloc(sizeof *subjects);

    subjects->merge = merge;
    subjects->names = index_sort_names(merge->in);
    find_added(subjects);
    const Status status = index_try_blocking(write_subjects, subjects);
    if (status != OK)
        merge->out->status = status;
    merge->subject_count = subjects->table.count;
    if (subjects->table.out)
        index_table_end(&subjects->table);

    mem_free(subjects->loss_of);
    for (size_t l = 0; l < merge->base->len; l++)
        index_file_scan_done(&subjects->sources[l].scan);
    vec_done(&subjects->losses);
    map64_done(&subjects->lasts);
    mem_free(subjects->added);
    mem_free(subjects->names);
    mem_free(subjects);
}
