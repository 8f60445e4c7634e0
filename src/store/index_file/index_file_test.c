/* Index files and their stack, against a model that keeps every message in an array. */
#include "store/index_file/index_stack_write.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/rand.h"
#include "io/disk.h"
#include "store/format/path.h"
#include "store/index_file/index_file_private.h"

enum { SLOTS = INDEX_FILE_PAGE_SLOTS, NONE = INDEX_FILE_NO_SUBJECT, TEXT_BYTES = 24 };

typedef struct Known {
    uint64_t seq;
    IndexFileMessage message;             /* subject: a key of the model */
    bool is_removed, is_edited, is_moved; /* since the stack was written */
} Known;

typedef struct Key {
    char text[TEXT_BYTES];
    IndexFileSubject state;
    bool is_changed;
    uint32_t name;
} Key;

typedef struct Model {
    Rand rand;
    VEC(Known) known;
    size_t written; /* of known: these are in the stack */
    Key *keys;
    uint32_t key_count;
    uint64_t last_seq, generation, merge_from, full_count;
    uint64_t memory_per_entry; /* for merges, beside that for the names; 0 = any */
    uint64_t gap;              /* now and then between two sequences */
    IndexStack *stack;
    VEC(uint32_t) names;
    VEC(size_t) pages; /* where the new ones begin in known */
    uint64_t bytes_written;
} Model;

static char dir[64];
static Cipher *cipher; /* all tests run without and with one */

static int make_dir(void **state) {
    snprintf(dir, sizeof dir, "/tmp/index_file_test-XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static void remove_file(void *cookie, const char *name, bool is_dir) {
    char path[128];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    assert_int_equal(remove(path), 0);
}

static int remove_dir(void **state) {
    assert_int_equal(disk_list(dir, remove_file, NULL), OK);
    return remove(dir);
}

static IndexFolder folder(void) {
    return (IndexFolder){dir, 1, dir};
}

/* ---- the model ---- */

static Model model_new(uint64_t seed, uint32_t key_count) {
    Model model = {.keys = mem_zalloc(key_count * sizeof(Key)),
                   .key_count = key_count,
                   .merge_from = UINT64_MAX,
                   .gap = 1000};
    rand_init(&model.rand, seed);
    for (uint32_t k = 0; k < key_count; k++)
        snprintf(model.keys[k].text, TEXT_BYTES, "k.%u.%u", k % 7, k);
    return model;
}

static void model_done(Model *model) {
    index_stack_free(model->stack);
    vec_done(&model->known);
    vec_done(&model->names);
    vec_done(&model->pages);
    mem_free(model->keys);
}

static uint64_t bytes_of(const IndexFileMessage *message) {
    return message->place && message->subject != NONE ? 40 + message->size % 1000 : 0;
}

static void add(Model *model, uint32_t key) {
    Rand *rand = &model->rand;
    model->last_seq += rand_below(rand, 200) ? 1 + rand_below(rand, 2) : model->gap;
    const uint64_t seq = model->last_seq;
    const LogPosition place = log_position_of(3 + model->known.len / 1000, 96 + 8 * (seq % 4096));
    const Known known = {.seq = seq,
                         .message = {.place = rand_below(rand, 100) ? place : 0,
                                     .time_ns = (int64_t)(seq * 1000 + rand_below(rand, 900)),
                                     .subject = key,
                                     .size = (uint32_t)rand_below(rand, 3000),
                                     .is_marked = rand_below(rand, 9) == 0}};
    vec_push(&model->known, known);
    if (key != NONE)
        model->keys[key].is_changed = true;
}

static void add_many(Model *model, uint64_t count) {
    for (; count; count--)
        add(model, rand_below(&model->rand, 200)
                       ? (uint32_t)rand_below(&model->rand, model->key_count)
                       : NONE);
}

static void remove_at(Model *model, size_t i) {
    Known *known = &model->known.at[i];
    known->is_removed = true;
    if (known->message.subject != NONE)
        model->keys[known->message.subject].is_changed = true;
}

/* Sets each message's next and each key's state. A message whose next changes has an edit. */
static void link_all(Model *model) {
    for (uint32_t k = 0; k < model->key_count; k++)
        model->keys[k].state = (IndexFileSubject){0};
    for (size_t i = model->known.len; i-- > 0;) {
        Known *known = &model->known.at[i];
        if (known->is_removed || known->message.subject == NONE)
            continue;
        IndexFileSubject *state = &model->keys[known->message.subject].state;
        const uint64_t distance = state->count ? state->first - known->seq : 0;
        const uint32_t next =
            distance < INDEX_FILE_NEXT_FAR ? (uint32_t)distance : INDEX_FILE_NEXT_FAR;
        known->is_edited |= next != known->message.next || next == INDEX_FILE_NEXT_FAR;
        known->message.next = next;
        state->first = known->seq;
        if (state->count++ == 0)
            state->last = known->seq;
    }
}

static IndexPatch list_changes(const Model *model) {
    IndexPatch patch = {0};
    for (size_t i = 0; i < model->written;) {
        IndexPagePatch page = {.number = model->known.at[i].seq / SLOTS};
        bool has_removals = false;
        for (; i < model->written && model->known.at[i].seq / SLOTS == page.number; i++) {
            const Known *known = &model->known.at[i];
            has_removals |= known->is_removed;
            if (known->is_moved)
                vec_push(&patch.moves, ((IndexMove){known->seq, known->message.place}));
            if (known->is_removed)
                continue;
            index_file_set_bit(page.live, known->seq % SLOTS);
            if (known->is_edited)
                vec_push(&patch.edits,
                         ((IndexEdit){known->seq, known->message.size, known->message.next}));
        }
        if (has_removals)
            vec_push(&patch.pages, page);
    }
    return patch;
}

/* Forgets removed messages, and what has changed. */
static void settle(Model *model) {
    size_t len = 0, written = 0;
    for (size_t i = 0; i < model->known.len; i++) {
        const Known known = model->known.at[i];
        if (known.is_removed)
            continue;
        written += i < model->written;
        model->known.at[len++] = (Known){known.seq, known.message};
    }
    model->known.len = len;
    model->written = written;
    vec_clear(&model->names);
    vec_clear(&model->pages);
    for (uint32_t k = 0; k < model->key_count; k++) {
        model->keys[k].name = (uint32_t)model->names.len;
        if (model->keys[k].is_changed && model->keys[k].state.count)
            vec_push(&model->names, k);
        model->keys[k].is_changed = false;
    }
    for (size_t i = written; i < len; i++)
        if (i == written || model->known.at[i].seq / SLOTS != model->known.at[i - 1].seq / SLOTS)
            vec_push(&model->pages, i);
}

static Slice text_of(void *cookie, uint32_t name) {
    const Model *model = cookie;
    return slice_of_text(model->keys[model->names.at[name]].text);
}

static uint64_t first_of(void *cookie, uint32_t name) {
    const Model *model = cookie;
    return model->keys[model->names.at[name]].state.first;
}

static void fill_page(void *cookie, size_t p, IndexFileFill *page) {
    const Model *model = cookie;
    const Known *known = &model->known.at[model->pages.at[p]];
    const Known *end = model->known.at + model->known.len;
    memset(page->has, 0, sizeof page->has);
    page->number = known->seq / SLOTS;
    for (page->count = 0; known < end && known->seq / SLOTS == page->number; known++) {
        index_file_set_bit(page->has, known->seq % SLOTS);
        page->bytes[page->count] = bytes_of(&known->message);
        IndexFileMessage *message = &page->messages[page->count++];
        *message = known->message;
        if (message->subject != NONE)
            message->subject = model->keys[message->subject].name;
    }
}

static uint64_t memory_of(const Model *model) {
    if (!model->memory_per_entry || !model->stack)
        return 0;
    return 64 * model->names.len + model->memory_per_entry * model->stack->ordinal_count + 1;
}

static Status write_with(Model *model, Slice (*text)(void *cookie, uint32_t name)) {
    IndexStack *next;
    IndexFileSegment old = {.segment = 1};
    link_all(model);
    IndexPatch changes = list_changes(model);
    settle(model);
    for (size_t i = 0; i < model->written; i++)
        old.bytes += bytes_of(&model->known.at[i].message);
    model->last_seq = (model->last_seq / SLOTS + 1) * SLOTS;
    const IndexFileDue due = {model->last_seq - 1, 8};
    const IndexInput input = {.folder = folder(),
                              .generation = ++model->generation,
                              .end = model->last_seq,
                              .base = model->stack,
                              .changes = changes,
                              .base_segments = &old,
                              .base_segment_count = 1,
                              .merge_from = model->merge_from,
                              .full_count = model->full_count,
                              .memory_bytes = memory_of(model),
                              .cookie = model,
                              .name_count = (uint32_t)model->names.len,
                              .text = text,
                              .first = first_of,
                              .page_count = model->pages.len,
                              .page = fill_page,
                              .dues = &due,
                              .due_count = model->pages.len > 0,
                              .cipher = cipher};
    const Status status = index_stack_write(&input, &next);
    index_patch_done(&changes);
    if (status != OK)
        return status;
    index_stack_free(model->stack);
    model->stack = next;
    model->written = model->known.len;
    const IndexFile *file = next->levels[next->len - 1].file;
    for (IndexFileSectionKind kind = 0; kind < INDEX_FILE_SECTIONS; kind++)
        model->bytes_written += file->head.sections[kind].bytes;
    model->bytes_written += next->layout_bytes.len;
    return OK;
}

static void write_stack(Model *model) {
    assert_int_equal(write_with(model, text_of), OK);
}

/* As a start does. */
static Status reopen(const Model *model, const Cipher *key, IndexStack **out_stack) {
    IndexLayout layout;
    uint64_t failed;
    assert_true(
        index_layout_parse(buf_slice(&model->stack->layout_bytes), model->generation, &layout));
    const Status status = index_stack_open(folder(), &layout, key, NULL, &failed, out_stack);
    index_layout_done(&layout);
    return status;
}

/* ---- checks ---- */

static void check_message(const Model *model, const IndexStack *stack, const Known *known,
                          const IndexFileMessage *message) {
    uint32_t ordinal = NONE;
    assert_true(known->message.place == message->place);
    assert_true(known->message.time_ns == message->time_ns);
    assert_int_equal(known->message.size, message->size);
    assert_int_equal(known->message.is_marked, message->is_marked);
    assert_int_equal(known->message.next, message->next);
    if (known->message.subject != NONE)
        assert_true(index_stack_find(stack, slice_of_text(model->keys[known->message.subject].text),
                                     &ordinal));
    assert_int_equal(message->subject, ordinal);
}

static void check_messages(const Model *model, const IndexStack *stack) {
    IndexLookup lookup = {0};
    size_t at = 0, segment_count;
    uint64_t bytes = 0;
    for (size_t p = 0; p < stack->page_count; p++) {
        uint64_t live[INDEX_FILE_PAGE_WORDS];
        LogPosition least = 0, greatest = 0;
        index_stack_live(stack, p, live);
        (void)index_stack_page_places(stack, p, &least, &greatest);
        for (unsigned i = 0; i < SLOTS; i++) {
            IndexFileMessage message;
            if (!index_file_bit(live, i))
                continue;
            assert_true(at < model->known.len);
            assert_true(model->known.at[at].seq == index_stack_page(stack, p)->number * SLOTS + i);
            index_stack_message(stack, &lookup, p, i, &message);
            check_message(model, stack, &model->known.at[at++], &message);
            assert_true(!message.place || (message.place >= least && message.place <= greatest));
            bytes += bytes_of(&message);
        }
    }
    assert_true(at == model->known.len && stack->message_count == at);
    const IndexFileSegment *segments = index_stack_segments(stack, &segment_count);
    for (size_t i = 0; i < segment_count; i++)
        bytes -= segments[i].bytes;
    assert_true(bytes == 0);
    index_lookup_done(&lookup);
}

/* The current entries that begin with prefix. Each file has its own in order. */
static uint32_t count_entries(const IndexStack *stack, Slice prefix) {
    uint32_t count = 0, ordinal;
    for (size_t l = 0; l < stack->len; l++) {
        IndexFileScan scan;
        Slice text;
        Buf last = {0};
        index_file_scan_begin(&scan, stack->levels[l].file, prefix);
        while (index_file_scan_next(&scan, &ordinal, &text)) {
            assert_true(slice_starts_with(text, prefix));
            assert_true(slice_compare(buf_slice(&last), text) < 0);
            index_stack_subject_text(stack, stack->levels[l].first_ordinal + ordinal, &last);
            assert_true(slice_equal(buf_slice(&last), text));
            count += !index_stack_is_stale(stack, stack->levels[l].first_ordinal + ordinal);
        }
        index_file_scan_done(&scan);
        buf_done(&last);
    }
    return count;
}

static void check_subjects(const Model *model, const IndexStack *stack) {
    uint32_t ordinal, count = 0, below = 0;
    for (uint32_t k = 0; k < model->key_count; k++) {
        const Key *key = &model->keys[k];
        IndexFileSubject subject;
        assert_int_equal(index_stack_find(stack, slice_of_text(key->text), &ordinal),
                         key->state.count > 0);
        if (key->state.count == 0)
            continue;
        index_stack_subject(stack, ordinal, &subject);
        assert_memory_equal(&subject, &key->state, sizeof subject);
        count++;
        below += k % 7 == 3;
    }
    assert_false(index_stack_find(stack, LIT("k"), &ordinal));
    assert_int_equal(count_entries(stack, (Slice){0}), count);
    assert_int_equal(count_entries(stack, LIT("k.3.")), below);
    Buf common = {0};
    index_stack_common_prefix(stack, &common);
    assert_true(count == 0 || slice_starts_with(buf_slice(&common), LIT("k.")));
    assert_int_equal(count_entries(stack, buf_slice(&common)), count);
    buf_done(&common);
}

typedef struct Told {
    const Model *model;
    size_t at, right, wrong;
} Told;

static void tell(void *cookie, uint64_t seq, LogPosition place) {
    Told *told = cookie;
    const Known *known = told->model->known.at;
    const size_t len = told->model->known.len;
    while (told->at < len && known[told->at].seq < seq)
        told->at++;
    if (told->at < len && known[told->at].seq == seq && known[told->at].message.place == place)
        told->right++;
    else
        told->wrong++;
}

static void check_places(const Model *model) {
    Told told = {model};
    for (size_t l = 0; l < model->stack->len; l++)
        assert_true(index_stack_read_places(folder(), &model->stack->layout, l, tell, &told) == 0);
    assert_int_equal(told.wrong, 0);
    assert_int_equal(told.right, model->known.len);
}

static void check_all(const Model *model) {
    IndexStack *again;
    check_messages(model, model->stack);
    check_subjects(model, model->stack);
    assert_int_equal(reopen(model, cipher, &again), OK);
    check_messages(model, again);
    check_subjects(model, again);
    index_stack_free(again);
    check_places(model);
}

/* ---- tests ---- */

static void change_some(Model *model) {
    Rand *rand = &model->rand;
    const uint64_t kind = rand_below(rand, 12), key = rand_below(rand, model->key_count);
    for (size_t i = 0; i < model->known.len; i++) {
        Known *known = &model->known.at[i];
        const bool is_recent = i + 300 > model->known.len;
        if ((kind == 0 && i < 300) || (kind == 1 && known->message.subject == key) ||
            (kind == 2 && is_recent && rand_below(rand, 2)) ||
            (kind > 6 && rand_below(rand, 60) == 0))
            remove_at(model, i);
        if (kind % 3 == 0 && rand_below(rand, 800) == 0) {
            known->message.size += 5000 * 1000; /* flags: the bytes stay */
            known->is_edited = true;
        }
        if (kind % 4 == 0 && known->message.place && rand_below(rand, 800) == 0) {
            known->message.place += log_position_of(100, 0);
            known->is_moved = true;
        }
    }
}

static void a_stack_has_what_the_model_has(void **state) {
    static const uint32_t key_counts[] = {1, 3, 40, 600, 5000};
    size_t deepest = 0;
    for (uint64_t seed = 1; seed <= (cipher ? 2 : 15); seed++) {
        Model model = model_new(seed, key_counts[seed % 5]);
        if (seed % 3 == 0)
            model.gap = 1ull << 31;
        model.full_count = seed % 2 ? 100 : 0;
        model.memory_per_entry = seed % 4 < 2 ? 8 : 0; /* large merges take two passes */
        add_many(&model, 3000);
        for (int generation = 0; generation < 14; generation++) {
            model.merge_from = rand_below(&model.rand, 10) ? UINT64_MAX : model.generation;
            write_stack(&model);
            check_all(&model);
            deepest = model.stack->len > deepest ? model.stack->len : deepest;
            add_many(&model, rand_below(&model.rand, 5) ? rand_below(&model.rand, 400) : 0);
            change_some(&model);
        }
        model_done(&model);
    }
    assert_in_range(deepest, 3, INDEX_FILES_MAX);
}

typedef enum Load { LOAD_GROWS, LOAD_DROPS_OLDEST, LOAD_CHANGES_FEW_KEYS } Load;

/* This adds up 16 checkpoints with 500 new messages each. */
static uint64_t bytes_for_changes(Load load, uint32_t stored) {
    Model model = model_new(1, load == LOAD_CHANGES_FEW_KEYS ? stored : 10);
    for (uint32_t i = 0; i < stored; i++)
        add(&model, i % model.key_count);
    write_stack(&model);
    model.bytes_written = 0;
    for (int round = 0; round < 16; round++) {
        for (size_t i = 0; i < 500; i++) {
            const size_t at = load == LOAD_CHANGES_FEW_KEYS ? i * 7 : i;
            if (load != LOAD_GROWS)
                remove_at(&model, at);
            add(&model, model.known.at[at].message.subject);
        }
        write_stack(&model);
    }
    check_all(&model);
    model_done(&model);
    return model.bytes_written;
}

static void a_checkpoint_costs_what_has_changed(void **state) {
    for (Load load = LOAD_GROWS; !cipher && load <= LOAD_CHANGES_FEW_KEYS; load++) {
        const uint64_t small = bytes_for_changes(load, 20000);
        assert_in_range(bytes_for_changes(load, 100000), 1, small + small / 10);
    }
}

static void full_files_stay_until_they_are_too_many_or_mostly_removed(void **state) {
    Model model = model_new(1, 3);
    model.full_count = 100;
    for (size_t count = 1; count <= INDEX_FILES_MAX; count++) {
        add_many(&model, 100);
        write_stack(&model);
        assert_int_equal(model.stack->len, count);
    }
    check_all(&model);
    for (size_t count = 1; count <= 10; count++) {
        add_many(&model, 100);
        write_stack(&model);
        assert_int_equal(model.stack->len, count);
    }
    for (size_t i = 0; i < model.written * 2 / 3; i++)
        remove_at(&model, i);
    write_stack(&model);
    assert_int_equal(model.stack->len, 1);
    check_all(&model);
    model_done(&model);
}

static void a_merge_without_memory_is_put_off(void **state) {
    Model model = model_new(1, 5000);
    model.memory_per_entry = 1;
    for (int generation = 0; generation < 4; generation++) {
        add_many(&model, 2000);
        write_stack(&model);
    }
    assert_int_equal(model.stack->len, 4);
    check_all(&model);
    model.memory_per_entry = 8;
    add_many(&model, 2000);
    write_stack(&model);
    assert_int_equal(model.stack->len, 1);
    check_all(&model);
    model_done(&model);
}

static void files_are_merged_on_demand(void **state) {
    Model model = model_new(1, 1);
    for (unsigned count = 1 << 9; count >= 4; count /= 2) {
        add_many(&model, count - 3);
        write_stack(&model);
    }
    assert_int_equal(model.stack->len, 8);
    check_all(&model);
    model.merge_from = 3;
    write_stack(&model);
    assert_int_equal(model.stack->len, 3);
    model.generation--; /* its checkpoint has failed, and the next one has the same number */
    model.merge_from = UINT64_MAX;
    write_stack(&model);
    assert_int_equal(model.stack->len, 3);
    check_all(&model);
    model.merge_from = 0;
    write_stack(&model);
    assert_true(model.stack->len == 1 && model.stack->layout_bytes.len == 0);
    check_all(&model);
    model_done(&model);
}

/* The buckets that a search for an absent subject reads, on average. */
static size_t buckets_of_a_miss(const IndexFile *file) {
    Slice hash = index_file_section(file, INDEX_FILE_HASH);
    const IndexFileBucket *buckets = (const void *)hash.ptr;
    size_t count = hash.len / sizeof *buckets, read = 0;
    for (size_t first = 0; first < count; first++) {
        size_t n = 1;
        while (n < count && buckets[(first + n - 1) % count].passed)
            n++;
        read += n;
    }
    return read / count;
}

/* Each checkpoint replaces the oldest fifth of the subjects. */
static void files_stay_small_and_quick_while_subjects_come_and_go(void **state) {
    enum { LIVE = 5 * SLOTS, ROUNDS = 40 };
    Model model = model_new(1, ROUNDS * SLOTS);
    for (uint32_t key = 0; key < model.key_count; key++) {
        add(&model, key);
        if (key >= LIVE)
            remove_at(&model, key % SLOTS);
        if (key % SLOTS < SLOTS - 1)
            continue;
        write_stack(&model);
        assert_in_range(model.stack->ordinal_count, 1, 3 * LIVE);
        for (size_t l = 0; l < model.stack->len; l++)
            assert_in_range(buckets_of_a_miss(model.stack->levels[l].file), 1, 2);
    }
    check_all(&model);
    model_done(&model);
}

static void an_index_file_without_messages_is_one(void **state) {
    Model model = model_new(1, 1);
    write_stack(&model);
    check_all(&model);
    model_done(&model);
}

static void a_file_has_the_dues_of_its_own_messages(void **state) {
    Model model = model_new(1, 5);
    add_many(&model, 2000);
    write_stack(&model);
    add_many(&model, 100);
    write_stack(&model);
    assert_true(index_file_due(model.stack->levels[1].file, 0).seq == model.last_seq - 1);
    assert_int_equal(index_file_due_count(model.stack->levels[1].file), 1);
    model_done(&model);
}

/* Returns the bytes of the only file, which no stack has open any more. */
static Buf write_one_file(Model *model) {
    Buf bytes = {0};
    char *path = index_folder_path(folder(), 1);
    add_many(model, 3000);
    write_stack(model);
    index_stack_free(model->stack);
    model->stack = mem_zalloc(sizeof *model->stack);
    assert_int_equal(disk_read_file(path, 1 << 24, &bytes.ptr, &bytes.len), OK);
    mem_free(path);
    return bytes;
}

/* Any flipped bit is found; the places are there all the same, unless they were hit. */
static void damage_is_found_and_the_places_survive(void **state) {
    Model model = model_new(5, 400);
    Buf bytes = write_one_file(&model);
    char *path = index_folder_path(folder(), 1);
    unsigned complete = 0, unseen = 0;
    IndexFileHead head;
    memcpy(&head, bytes.ptr, sizeof head);
    const size_t sums_end = head.body_end + index_file_sums_bytes(&head);
    for (int round = 0; round < 400; round++) {
        size_t at = round < 100 ? (size_t)round * 4 : rand_below(&model.rand, bytes.len);
        char flip = (char)(1 << rand_below(&model.rand, 8));
        bool is_padding = (at >= sizeof head && at < INDEX_FILE_HEAD_BYTES) ||
                          (at >= sums_end && at < head.sections[INDEX_FILE_PLACES].at);
        bytes.ptr[at] ^= flip;
        assert_int_equal(disk_write_file(path, buf_slice(&bytes), 0600), OK);
        IndexStack *stack = NULL;
        Status status = reopen(&model, cipher, &stack);
        bool is_found = status == ERR_CORRUPT || status == ERR_VERSION;
        if (!is_padding && !is_found) { /* in the places: everything else is whole */
            assert_int_equal(status, OK);
            check_messages(&model, stack);
            unseen++;
        }
        index_stack_free(stack);
        Told told = {&model};
        uint64_t lost = index_file_read_places(path, tell, &told);
        assert_int_equal(told.wrong, 0);
        complete += !is_found || lost == 0 || (lost == UINT64_MAX && told.right == model.known.len);
        bytes.ptr[at] ^= flip;
    }
    assert_int_equal(complete, 400);
    assert_in_range(unseen, 1, 100);
    for (size_t cut = 0; cut < bytes.len; cut += bytes.len / 50) {
        assert_int_equal(disk_write_file(path, slice_from(bytes.ptr, cut), 0600), OK);
        assert_int_equal(reopen(&model, cipher, &(IndexStack *){NULL}), ERR_CORRUPT);
    }
    mem_free(path);
    mem_free(bytes.ptr);
    model_done(&model);
}

static void no_bad_sector_takes_both_copies_of_a_place(void **state) {
    Model model = model_new(5, 400);
    Buf bytes = write_one_file(&model);
    char *path = index_folder_path(folder(), 1), *harmed_bytes = mem_alloc(bytes.len);
    for (size_t at = 0; at < bytes.len; at += DISK_ALIGN) {
        IndexStack *stack = NULL;
        Told told = {&model};
        memcpy(harmed_bytes, bytes.ptr, bytes.len);
        memset(harmed_bytes + at, 0x55, bytes.len - at < DISK_ALIGN ? bytes.len - at : DISK_ALIGN);
        assert_int_equal(disk_write_file(path, slice_from(harmed_bytes, bytes.len), 0600), OK);
        (void)index_file_read_places(path, tell, &told);
        assert_true(told.right == model.known.len || reopen(&model, cipher, &stack) == OK);
        index_stack_free(stack);
    }
    mem_free(harmed_bytes);
    mem_free(path);
    mem_free(bytes.ptr);
    model_done(&model);
}

static void compare_messages(const IndexFile *good, const IndexFile *file) {
    size_t count;
    const IndexFilePage *pages = index_file_pages(good, &count);
    for (size_t p = 0; p < count; p++)
        for (unsigned i = 0; i < SLOTS; i++) {
            IndexFileMessage want, got;
            if (!index_file_bit(pages[p].has, i))
                continue;
            index_file_message(good, &pages[p], i, &want);
            index_file_message(file, &index_file_pages(file, &count)[p], i, &got);
            assert_true(want.place == got.place && want.time_ns == got.time_ns &&
                        want.subject == got.subject && want.size == got.size);
        }
}

static void compare_subjects(const IndexFile *good, const IndexFile *file, Buf *text) {
    for (uint32_t ordinal = 0, found; ordinal < index_file_subject_count(good); ordinal++) {
        IndexFileSubject want, got;
        index_file_subject_text(good, ordinal, text);
        const uint64_t hash = index_file_hash(buf_slice(text));
        index_file_prefetch(file, hash, 1);
        assert_true(index_file_find(file, buf_slice(text), hash, &found) && found == ordinal);
        index_file_subject(good, ordinal, &want);
        index_file_subject(file, ordinal, &got);
        assert_memory_equal(&want, &got, sizeof want);
    }
}

static void overwrite(const char *path, uint64_t at, size_t len) {
    DiskFile *file;
    char *bytes = memset(mem_alloc(len), 0x5a, len);
    assert_int_equal(disk_open(path, DISK_WRITE, &file), OK);
    assert_int_equal(disk_write(file, &(struct iovec){bytes, len}, 1, at), OK);
    disk_close(file);
    mem_free(bytes);
}

/* Copies the first file as generation 2, and returns that path. */
static char *copy_file(void) {
    CLEANUP(path_free) char *from = index_folder_path(folder(), 1);
    char *to = index_folder_path(folder(), 2), *bytes;
    size_t len;
    assert_int_equal(disk_read_file(from, 1 << 24, &bytes, &len), OK);
    assert_int_equal(disk_write_file(to, slice_from(bytes, len), 0600), OK);
    mem_free(bytes);
    return to;
}

/* Verifies nothing ahead, if there is a parity file. */
static IndexFile *open_copy(void) {
    IndexFile *file = NULL;
    assert_int_equal(index_folder_open(folder(), 2, cipher, &(IndexCheck){0}, &file), OK);
    return file;
}

/* Takes file. */
static void compare_files(const Model *model, IndexFile *file, bool is_failing) {
    Buf text = {0};
    compare_messages(model->stack->levels[0].file, file);
    compare_subjects(model->stack->levels[0].file, file, &text);
    assert_int_equal(index_file_verify(file), OK);
    assert_int_equal(index_file_is_failing(file), is_failing);
    index_file_unref(file);
    buf_done(&text);
}

static Model model_with_file(uint64_t seed, uint64_t messages) {
    Model model = model_new(seed, 1000);
    add_many(&model, messages);
    write_stack(&model);
    return model;
}

static void any_block_is_reconstructed_from_the_parity_file(void **state) {
    Model model = model_with_file(5, 3000);
    const IndexFileHead *head = &model.stack->levels[0].file->head;
    for (uint64_t at = INDEX_FILE_HEAD_BYTES; at < head->body_end; at += INDEX_FILE_BLOCK_BYTES) {
        CLEANUP(path_free) char *path = copy_file();
        IndexFile *running = open_copy();
        const bool has_parity_file = !running->parity.stripes; /* not on a full volume */
        overwrite(path, at, INDEX_FILE_BLOCK_BYTES);
        compare_files(&model, running, true);
        if (has_parity_file)
            compare_files(&model, open_copy(), true);
    }
    model_done(&model);
}

static void as_many_blocks_in_a_row_may_fail_as_there_are_stripes(void **state) {
    Model model = model_with_file(5, 20000);
    CLEANUP(path_free) char *path = copy_file();
    IndexFile *file;
    assert_int_equal(index_file_open(path, cipher, NULL, &file), OK);
    const uint64_t first = file->parity.block_count - file->parity.stripe_count;
    assert_true(first > 2 * file->parity.stripe_count);
    const uint64_t at = index_file_blocks(&file->head, first, 1).at;
    assert_int_equal(truncate(path, (off_t)at), 0);
    compare_files(&model, index_file_ref(file), true);
    assert_int_equal(truncate(path, 0), 0);
    assert_int_equal(index_file_verify(file), ERR_CORRUPT);
    index_file_unref(file);
    model_done(&model);
}

static void a_bad_or_stale_parity_file_does_no_harm(void **state) {
    CLEANUP(path_free) char *parity = index_parity_path(folder(), 2);
    for (uint64_t seed = 1; seed <= 2; seed++) { /* the second finds the first's parity file */
        Model model = model_with_file(seed, 3000);
        path_free(copy_file());
        compare_files(&model, open_copy(), false);
        for (uint64_t at = 0; at < 80 && path_file_bytes(parity, &(uint64_t){0}) == OK; at += 8) {
            overwrite(parity, at, 8);
            compare_files(&model, open_copy(), false);
        }
        model_done(&model);
    }
}

static void files_that_do_not_belong_together_are_refused(void **state) {
    Model model = model_new(1, 5);
    IndexStack *stack;
    uint64_t failed;
    add_many(&model, 2000);
    write_stack(&model);
    add_many(&model, 100);
    write_stack(&model);
    IndexLayout reversed = {.files = {{2, 1}, 2}}, foreign = {.files = {{1, 2}, 2}};
    vec_push(&foreign.patch.moves, ((IndexMove){model.last_seq + SLOTS, 8}));
    assert_int_equal(index_stack_open(folder(), &reversed, cipher, NULL, &failed, &stack),
                     ERR_CORRUPT);
    assert_int_equal(index_stack_open(folder(), &foreign, cipher, NULL, &failed, &stack),
                     ERR_CORRUPT);
    index_layout_done(&foreign);
    model_done(&model);
}

static Slice harm_and_give_text(void *cookie, uint32_t name) {
    CLEANUP(path_free) char *path = index_folder_path(folder(), 1);
    overwrite(path, INDEX_FILE_HEAD_BYTES, 512);
    return text_of(cookie, name);
}

static void damage_during_a_merge_does_not_reach_the_new_file(void **state) {
    Model model = model_with_file(1, 3000);
    const uint64_t repaired = index_file_stats().repaired_blocks;
    add_many(&model, 20);
    model.merge_from = 0;
    assert_int_equal(write_with(&model, harm_and_give_text), OK);
    assert_true(index_file_stats().repaired_blocks > repaired);
    check_all(&model);
    model_done(&model);
}

static void an_encrypted_index_file_needs_its_key(void **state) {
    if (cipher == NULL)
        return;
    Model model = model_new(1, 900);
    Buf bytes = write_one_file(&model);
    IndexStack *stack;
    Cipher *other;
    assert_int_equal(cipher_new(CIPHER_AES, &other), OK);
    assert_int_equal(reopen(&model, NULL, &stack), ERR_DENIED);
    assert_int_equal(reopen(&model, other, &stack), ERR_DENIED);
    cipher_free(other);
    assert_true(slice_find_slice(buf_slice(&bytes), LIT("k.1.")) == bytes.len);
    mem_free(bytes.ptr);
    model_done(&model);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_dir, remove_dir)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_stack_has_what_the_model_has),
        TEST(a_checkpoint_costs_what_has_changed),
        TEST(full_files_stay_until_they_are_too_many_or_mostly_removed),
        TEST(a_merge_without_memory_is_put_off),
        TEST(files_are_merged_on_demand),
        TEST(files_stay_small_and_quick_while_subjects_come_and_go),
        TEST(an_index_file_without_messages_is_one),
        TEST(a_file_has_the_dues_of_its_own_messages),
        TEST(damage_is_found_and_the_places_survive),
        TEST(no_bad_sector_takes_both_copies_of_a_place),
        TEST(any_block_is_reconstructed_from_the_parity_file),
        TEST(as_many_blocks_in_a_row_may_fail_as_there_are_stripes),
        TEST(a_bad_or_stale_parity_file_does_no_harm),
        TEST(files_that_do_not_belong_together_are_refused),
        TEST(damage_during_a_merge_does_not_reach_the_new_file),
        TEST(an_encrypted_index_file_needs_its_key),
    };
    block_cache_set_memory(2 * 1024 * 1024); /* 15 blocks */
    int failed = cmocka_run_group_tests_name("plain", tests, NULL, NULL);
    for (CipherKind kind = CIPHER_AES; kind <= CIPHER_CHACHA; kind++) {
        if (cipher_new(kind, &cipher) != OK)
            return 1;
        failed += cmocka_run_group_tests_name("encrypted", tests, NULL, NULL);
        cipher_free(cipher);
    }
    return failed;
}
