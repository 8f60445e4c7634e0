#include "store/index_file/index_patch.h"

#include "base/sort.h"

/* One of the three lists. Its items begin with their key. */
typedef struct Items {
    char *at;
    size_t len, size;
} Items;

#define ITEMS(vec) ((Items){(char *)(vec).at, (vec).len, sizeof *(vec).at})

static uint64_t key_at(Items items, size_t i) {
    uint64_t key;
    memcpy(&key, items.at + i * items.size, sizeof key);
    return key;
}

static size_t lower_bound(Items items, uint64_t key) {
    size_t low = 0, high = items.len;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (key_at(items, middle) < key)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static const void *find(Items items, uint64_t key) {
    const size_t i = lower_bound(items, key);
    return i < items.len && key_at(items, i) == key ? items.at + i * items.size : NULL;
}

void index_patch_done(IndexPatch *patch) {
    vec_done(&patch->pages);
    vec_done(&patch->edits);
    vec_done(&patch->moves);
}

void index_patch_sort(IndexPatch *patch) {
    sort_vec(&patch->pages, compare_u64);
    sort_vec(&patch->edits, compare_u64);
    sort_vec(&patch->moves, compare_u64);
}

const IndexPagePatch *index_patch_page(const IndexPatch *patch, uint64_t number) {
    return find(ITEMS(patch->pages), number);
}

const IndexEdit *index_patch_edit(const IndexPatch *patch, uint64_t seq) {
    return find(ITEMS(patch->edits), seq);
}

const IndexMove *index_patch_move(const IndexPatch *patch, uint64_t seq) {
    return find(ITEMS(patch->moves), seq);
}

bool index_patch_removes(const IndexPatch *patch, uint64_t seq) {
    const IndexPagePatch *page = index_patch_page(patch, seq / INDEX_FILE_PAGE_SLOTS);
    return page && !index_file_bit(page->live, seq % INDEX_FILE_PAGE_SLOTS);
}

static void *cut(Items items, uint64_t from, uint64_t to, size_t *out_len) {
    const size_t begin = lower_bound(items, from);
    *out_len = lower_bound(items, to) - begin;
    return *out_len ? items.at + begin * items.size : NULL;
}

IndexPatch index_patch_range(const IndexPatch *patch, uint64_t from, uint64_t to) {
    const uint64_t first = from * INDEX_FILE_PAGE_SLOTS, end = to * INDEX_FILE_PAGE_SLOTS;
    IndexPatch part = {0};
    part.pages.at = cut(ITEMS(patch->pages), from, to, &part.pages.len);
    part.edits.at = cut(ITEMS(patch->edits), first, end, &part.edits.len);
    part.moves.at = cut(ITEMS(patch->moves), first, end, &part.moves.len);
    return part;
}

/* out has room for both. removals: NULL, or the keys are sequences that it may have removed. */
static size_t join(Items older, Items newer, const IndexPatch *removals, void *out) {
    size_t len = 0;
    for (size_t o = 0, n = 0; o < older.len || n < newer.len;) {
        const bool is_newer =
            o == older.len || (n < newer.len && key_at(newer, n) <= key_at(older, o));
        const Items from = is_newer ? newer : older;
        const size_t i = is_newer ? n++ : o++;
        if (is_newer && o < older.len && key_at(older, o) == key_at(from, i))
            o++;
        if (!removals || !index_patch_removes(removals, key_at(from, i)))
            memcpy((char *)out + len++ * from.size, from.at + i * from.size, from.size);
    }
    return len;
}

IndexPatch index_patch_join(const IndexPatch *older, const IndexPatch *newer) {
    IndexPatch both = {0};
    vec_reserve(&both.pages, older->pages.len + newer->pages.len + 1);
    vec_reserve(&both.edits, older->edits.len + newer->edits.len + 1);
    vec_reserve(&both.moves, older->moves.len + newer->moves.len + 1);
    both.pages.len = join(ITEMS(older->pages), ITEMS(newer->pages), NULL, both.pages.at);
    both.edits.len = join(ITEMS(older->edits), ITEMS(newer->edits), newer, both.edits.at);
    both.moves.len = join(ITEMS(older->moves), ITEMS(newer->moves), newer, both.moves.at);
    return both;
}
