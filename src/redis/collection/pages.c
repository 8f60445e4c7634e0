#include "redis/collection/pages.h"

#include "proto/base64.h"
#include "proto/json_lookup.h"
#include "redis/database_private.h"
#include "stream/index/packed.h"

enum {
    VERSION = 1,
    FIRST_END = 8,
    /* After so many numbers that are taken, the end doubles. */
    TRIES_MAX = 12,
    HEAD_NUMBERS = 15,
};

/* No bucket has so many messages, and the sweep would try each number below a forged end. */
static const uint64_t END_MAX = (uint64_t)1 << 32;

/* ---- the value of the key ---- */

static void list_numbers(TreeHead *head, uint64_t *out[static HEAD_NUMBERS]) {
    uint64_t *const numbers[HEAD_NUMBERS] = {&head->len,
                                             &head->key_hash,
                                             &head->seed,
                                             &head->pages_end,
                                             &head->last_serial,
                                             &head->last_id.ms,
                                             &head->last_id.seq,
                                             &head->roots[0].len,
                                             &head->roots[0].level,
                                             &head->roots[0].page.number,
                                             &head->roots[0].page.serial,
                                             &head->roots[1].len,
                                             &head->roots[1].level,
                                             &head->roots[1].page.number,
                                             &head->roots[1].page.serial};
    memcpy((void *)out, (const void *)numbers, sizeof numbers);
}

void tree_head_write(Buf *out, const TreeHead *head) {
    TreeHead copy = *head;
    uint64_t *numbers[HEAD_NUMBERS];
    Buf packed = {0};

    list_numbers(&copy, numbers);
    packed_write_u64(&packed, VERSION);
    for (size_t i = 0; i < HEAD_NUMBERS; i++)
        packed_write_u64(&packed, *numbers[i]);
    buf_append_lit(out, "{\"length\":");
    buf_append_u64(out, head->len);
    buf_append_lit(out, ",\"tree\":\"");
    base64_write(out, buf_slice(&packed));
    buf_append_lit(out, "\"}");
    buf_done(&packed);
}

static bool parse_numbers(Slice packed, TreeHead *head) {
    uint64_t *numbers[HEAD_NUMBERS], version;

    list_numbers(head, numbers);
    if (!packed_read_u64(&packed, &version) || version != VERSION)
        return false;
    for (size_t i = 0; i < HEAD_NUMBERS; i++)
        if (!packed_read_u64(&packed, numbers[i]))
            return false;
    return head->pages_end >= FIRST_END && head->pages_end <= END_MAX;
}

bool tree_head_parse(Slice json, TreeHead *out_head) {
    Buf packed = {0};
    const Slice text =
        slice_starts_with(json, LIT("{")) && json_check(json, &(size_t){0}, false, &packed) == OK
            ? json_member(json, LIT("tree"))
            : (Slice){0};
    const bool is_read = text.len > 2 &&
                         base64_read(&packed, slice_from(text.ptr + 1, text.len - 2)) == OK &&
                         parse_numbers(buf_slice(&packed), out_head);

    buf_done(&packed);
    return is_read;
}

/* ---- subjects ---- */

typedef struct Subject {
    char text[sizeof TREE_IDS_SUBJECT + 2 * 21];
    size_t len;
} Subject;

#define SUBJECT_SLICE(subject) slice_from((subject).text, (subject).len)

static const Subject IDS = {TREE_IDS_SUBJECT, sizeof TREE_IDS_SUBJECT - 1};

static Subject below(Subject subject, uint64_t number) {
    subject.text[subject.len++] = '.';
    subject.len += u64_to_decimal(number, subject.text + subject.len);
    return subject;
}

/* Numbers begin at 1. */
static uint64_t find_free_number(Unit *unit, Subject parent, uint64_t *end) {
    for (unsigned tries = 1;; tries++) {
        const uint64_t number = 1 + rand_below(&unit_stream(unit)->group.home->rand, *end - 1);
        const Subject subject = below(parent, number);
        if (!unit_counts_subject(unit, SUBJECT_SLICE(subject), 0))
            return number;
        if (tries % TRIES_MAX == 0 && *end < END_MAX)
            *end *= 2;
    }
}

/* ---- records ---- */

bool tree_record_read(Unit *unit, uint64_t id, TreeRecord *out_record) {
    const Subject subject = below(IDS, id);
    uint64_t version;
    Slice bytes;

    if (!unit_read_private(unit, SUBJECT_SLICE(subject), &bytes))
        return false;
    if (!packed_read_u64(&bytes, &version) || version != VERSION ||
        !packed_read_u64(&bytes, &out_record->seed) ||
        !packed_read_u64(&bytes, &out_record->pages_end) || out_record->pages_end > END_MAX) {
        unit_fail(unit, "ERR the record of a collection is not understood");
        return false;
    }
    out_record->key = arena_copy(unit_arena(unit), bytes);
    return true;
}

bool tree_has_record(Unit *unit, uint64_t id) {
    const Subject subject = below(IDS, id);
    return unit_counts_subject(unit, SUBJECT_SLICE(subject), 0);
}

void tree_record_remove(Unit *unit, uint64_t id) {
    const Subject subject = below(IDS, id);
    unit_remove_private(unit, SUBJECT_SLICE(subject));
}

void pages_write_record(const Pages *pages) {
    const Subject subject = below(IDS, pages->id);
    Buf bytes = {0};

    packed_write_u64(&bytes, VERSION);
    packed_write_u64(&bytes, pages->record.seed);
    packed_write_u64(&bytes, pages->record.pages_end);
    buf_append(&bytes, pages->record.key);
    unit_write_private(pages->unit, SUBJECT_SLICE(subject), buf_slice(&bytes));
    buf_done(&bytes);
}

/* If its message is lost, the end grows anew. No id is then used twice, but the next leader's sweep
 * does not find the trees beyond the end. */
uint64_t tree_ids_end(Unit *unit) {
    Slice bytes = unit_read_hint(unit, SUBJECT_SLICE(IDS));
    uint64_t end;

    return packed_read_u64(&bytes, &end) && end >= FIRST_END && end <= END_MAX ? end : FIRST_END;
}

bool tree_page_remove(Unit *unit, uint64_t id, uint64_t number) {
    const Subject subject = below(below(IDS, id), number);
    const bool is_there = unit_counts_subject(unit, SUBJECT_SLICE(subject), 0);

    if (is_there)
        unit_remove_private(unit, SUBJECT_SLICE(subject));
    return is_there;
}

/* ---- the store of a tree ---- */

static Pages *pages_of(TreeStore *store) {
    return CONTAINER_OF(store, Pages, store);
}

static bool read_page(TreeStore *store, uint64_t number, Slice *out_bytes) {
    const Subject subject = below(below(IDS, pages_of(store)->id), number);
    return unit_read_private(pages_of(store)->unit, SUBJECT_SLICE(subject), out_bytes);
}

static PageRef allocate_page(TreeStore *store) {
    Pages *pages = pages_of(store);
    const uint64_t end = pages->record.pages_end;
    const uint64_t number =
        find_free_number(pages->unit, below(IDS, pages->id), &pages->record.pages_end);

    if (pages->record.pages_end != end)
        pages_write_record(pages);
    return (PageRef){number, ++pages->last_serial};
}

static void write_page(TreeStore *store, uint64_t number, Slice bytes) {
    const Subject subject = below(below(IDS, pages_of(store)->id), number);
    unit_write_private(pages_of(store)->unit, SUBJECT_SLICE(subject), bytes);
}

static void remove_page(TreeStore *store, uint64_t number) {
    (void)tree_page_remove(pages_of(store)->unit, pages_of(store)->id, number);
}

static void on_broken(TreeStore *store) {
    const Pages *pages = pages_of(store);
    unit_miss_page(pages->unit, pages->record.key, pages->id);
}

Pages *pages_open(Unit *unit, Slice key, uint64_t id, const TreeHead *head) {
    Pages *pages = arena_alloc(unit_arena(unit), sizeof *pages);

    *pages = (Pages){{read_page, allocate_page, write_page, remove_page, on_broken},
                     unit,
                     id,
                     head->last_serial,
                     {head->seed, head->pages_end, key}};
    return pages;
}

/* Serials begin at random, so that an outdated key does not fit a later tree of its id. */
Pages *pages_create(Unit *unit, Slice key, uint64_t seed) {
    enum { FIRST_SERIALS = 1 << 20 };
    Pages *pages = pages_open(unit, key, 0, &(TreeHead){.seed = seed, .pages_end = FIRST_END});
    Buf bytes = {0};

    if (!unit_may_write(unit))
        return pages;
    uint64_t end = tree_ids_end(unit);
    pages->last_serial = rand_below(&unit_stream(unit)->group.home->rand, FIRST_SERIALS);
    pages->id = find_free_number(unit, IDS, &end);
    pages_write_record(pages);
    /* It is written each time, so that no eviction takes it before a record. */
    packed_write_u64(&bytes, end);
    unit_write_private(unit, SUBJECT_SLICE(IDS), buf_slice(&bytes));
    buf_done(&bytes);
    sweep_suspect(unit->database, pages->id);
    return pages;
}
