#include "store/index_file/index_layout.h"

#include <stdckdint.h>

#include "store/index_file/index_file_format.h"

enum { BITMAP_BYTES = INDEX_FILE_PAGE_SLOTS / 8, NUMBER_BYTES_MAX = 10 };

void index_layout_done(IndexLayout *layout) {
    index_patch_done(&layout->patch);
}

/* ---- write ---- */

static void put(Buf *out, uint64_t number) {
    char *to = buf_reserve(out, NUMBER_BYTES_MAX);
    out->len += index_file_write_number(to, number);
}

static void put_live(Buf *out, const uint64_t *live) {
    const unsigned absent = INDEX_FILE_PAGE_SLOTS - index_file_count(live);
    put(out, absent);
    if (absent == INDEX_FILE_PAGE_SLOTS)
        return;
    if (absent >= BITMAP_BYTES) {
        buf_append_bytes(out, live, BITMAP_BYTES);
        return;
    }
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        for (uint64_t bits = ~live[word]; bits; bits &= bits - 1)
            buf_append_char(out, (char)(word * 64 + (unsigned)__builtin_ctzll(bits)));
}

void index_layout_write(const IndexLayout *layout, Buf *out) {
    const IndexPatch *patch = &layout->patch;
    if (layout->files.len == 1)
        return;
    put(out, layout->files.len - 1);
    for (size_t i = 0; i + 1 < layout->files.len; i++)
        put(out, layout->files.at[i]);
    put(out, patch->pages.len);
    for (size_t i = 0; i < patch->pages.len; i++) {
        put(out, patch->pages.at[i].number - (i ? patch->pages.at[i - 1].number : 0));
        put_live(out, patch->pages.at[i].live);
    }
    put(out, patch->edits.len);
    for (size_t i = 0; i < patch->edits.len; i++) {
        put(out, patch->edits.at[i].seq - (i ? patch->edits.at[i - 1].seq : 0));
        put(out, patch->edits.at[i].size);
        put(out, patch->edits.at[i].next);
    }
    put(out, patch->moves.len);
    IndexMove last = {0};
    for (size_t i = 0; i < patch->moves.len; last = patch->moves.at[i++]) {
        const uint64_t distance = patch->moves.at[i].place - last.place;
        put(out, patch->moves.at[i].seq - last.seq);
        put(out, distance << 1 ^ -(distance >> 63));
    }
}

/* ---- parse ---- */

static bool take(Slice *from, uint64_t *out_number) {
    const char *end =
        from->len ? index_file_read_number(from->ptr, from->ptr + from->len, out_number) : NULL;
    if (end)
        *from = slice_from_at(*from, (size_t)(end - from->ptr));
    return end != NULL;
}

/* Adds a distance to *key, which must rise. */
static bool take_key(Slice *from, bool is_first, uint64_t *key) {
    uint64_t distance;
    return take(from, &distance) && (distance || is_first) && !ckd_add(key, *key, distance);
}

static bool take_files(Slice *from, uint64_t newest, IndexFileList *out_files) {
    uint64_t count = 0;
    if (from->len && (!take(from, &count) || count == 0 || count >= INDEX_FILES_MAX))
        return false;
    for (size_t i = 0; i < count; i++)
        if (!take(from, &out_files->at[i]) || out_files->at[i] >= newest ||
            out_files->at[i] <= (i ? out_files->at[i - 1] : 0))
            return false;
    out_files->at[count] = newest;
    out_files->len = count + 1;
    return true;
}

static bool take_live(Slice *from, uint64_t *out_live) {
    uint64_t absent;
    if (!take(from, &absent) || absent > INDEX_FILE_PAGE_SLOTS)
        return false;
    memset(out_live, absent < BITMAP_BYTES ? 0xff : 0, BITMAP_BYTES);
    if (absent == INDEX_FILE_PAGE_SLOTS)
        return true;
    const size_t len = absent < BITMAP_BYTES ? absent : BITMAP_BYTES;
    if (from->len < len)
        return false;
    if (absent >= BITMAP_BYTES)
        memcpy(out_live, from->ptr, BITMAP_BYTES);
    for (size_t i = 0; absent < BITMAP_BYTES && i < len; i++)
        out_live[(uint8_t)from->ptr[i] / 64] &= ~(1ull << ((uint8_t)from->ptr[i] % 64));
    *from = slice_from_at(*from, len);
    return true;
}

static bool take_pages(Slice *from, IndexPatch *patch) {
    uint64_t count;
    if (!take(from, &count))
        return false;
    for (IndexPagePatch page = {0}; count; count--) {
        if (!take_key(from, !patch->pages.len, &page.number) || !take_live(from, page.live))
            return false;
        vec_push(&patch->pages, page);
    }
    return true;
}

static bool take_edits(Slice *from, IndexPatch *patch) {
    uint64_t count, seq = 0, size, next;
    if (!take(from, &count))
        return false;
    for (; count; count--) {
        if (!take_key(from, false, &seq) || !take(from, &size) || size > UINT32_MAX ||
            !take(from, &next) || next > INDEX_FILE_NEXT_FAR)
            return false;
        vec_push(&patch->edits, ((IndexEdit){seq, (uint32_t)size, (uint32_t)next}));
    }
    return true;
}

static bool take_moves(Slice *from, IndexPatch *patch) {
    uint64_t count, zigzag;
    if (!take(from, &count))
        return false;
    for (IndexMove move = {0}; count; count--) {
        if (!take_key(from, false, &move.seq) || !take(from, &zigzag))
            return false;
        move.place += zigzag >> 1 ^ -(zigzag & 1);
        if (move.place == 0 || move.place >> 63)
            return false;
        vec_push(&patch->moves, move);
    }
    return true;
}

bool index_layout_parse_files(Slice bytes, uint64_t newest, IndexFileList *out_files) {
    return take_files(&bytes, newest, out_files);
}

bool index_layout_parse(Slice bytes, uint64_t newest, IndexLayout *out_layout) {
    IndexLayout layout = {0};
    bool is_good = take_files(&bytes, newest, &layout.files);
    if (is_good && layout.files.len > 1)
        is_good = take_pages(&bytes, &layout.patch) && take_edits(&bytes, &layout.patch) &&
                  take_moves(&bytes, &layout.patch) && bytes.len == 0;
    if (is_good)
        *out_layout = layout;
    else
        index_layout_done(&layout);
    return is_good;
}
