/* HSCAN, SSCAN and ZSCAN. */
#include "base/arith.h"
#include "proto/redis/redis_double.h"
#include "redis/commands/elements.h"
#include "redis/commands/pattern.h"

enum {
    COUNT_DEFAULT = 10,
    /* COUNT is a hint, and a page has no more than about so many elements or bytes. */
    PAGE_ELEMENTS_MAX = 100 * 1000,
    PAGE_BYTES = 1024 * 1024,
    /* The size of the page is looked at after so many elements. */
    STEP_ELEMENTS = 16,
};

typedef struct Page {
    Unit *unit;
    CollectionType type;
    Pattern pattern;
    int64_t count;
    bool has_pairs;
    size_t replies;
    Buf score;
} Page;

static bool parse_options(RedisArgs args, Page *page) {
    Unit *unit = page->unit;

    for (size_t i = 3; i < args.len; i++) {
        const Slice word = args.at[i];
        if (i + 1 < args.len && argument_is(word, "match")) {
            page->pattern = pattern_of(args.at[++i]);
        } else if (i + 1 < args.len && argument_is(word, "count")) {
            if (!argument_integer(unit, args.at[++i], &page->count))
                return false;
            if (page->count < 1)
                return refuse_syntax(unit);
        } else if (argument_is(word, "novalues")) {
            if (page->type != COLLECTION_HASH)
                return refuse(unit, "ERR NOVALUES option can only be used in HSCAN");
            page->has_pairs = false;
        } else if (argument_is(word, "noscores")) {
            if (page->type != COLLECTION_ZSET)
                return refuse(unit, "ERR NOSCORES option can only be used in ZSCAN");
            page->has_pairs = false;
        } else {
            return refuse_syntax(unit);
        }
    }
    return true;
}

/* A score is a string here, also in RESP3. */
static void write_if_matching(void *cookie, const Element *element) {
    Page *page = cookie;
    const RespOut out = unit_out(page->unit);

    if (!pattern_matches(page->unit, &page->pattern, element->name))
        return;
    resp_write_bulk(out, element->name);
    page->replies += 1 + page->has_pairs;
    if (page->has_pairs && page->type == COLLECTION_HASH) {
        resp_write_bulk(out, element->value);
    } else if (page->has_pairs) {
        buf_clear(&page->score);
        redis_double_write(&page->score, element->score);
        resp_write_bulk(out, buf_slice(&page->score));
    }
}

static void scan(Unit *unit, RedisArgs args, CollectionType type) {
    const Buf *reply = unit_out(unit).buf;
    const size_t start = reply->len;
    Page page = {.unit = unit,
                 .type = type,
                 .pattern = pattern_of(LIT("*")),
                 .count = COUNT_DEFAULT,
                 .has_pairs = type != COLLECTION_SET};
    uint64_t cursor;

    if (!argument_cursor(unit, args.at[2], &cursor))
        return;
    Collection *collection = collection_open(unit, args.at[1], type);
    if (!collection || (collection_len(collection) && !parse_options(args, &page)))
        return;
    uint64_t left = least((uint64_t)page.count, PAGE_ELEMENTS_MAX);
    do {
        const uint64_t step = least(left, STEP_ELEMENTS);
        cursor = collection_scan(collection, cursor, step, write_if_matching, &page);
        left -= step;
    } while (cursor && left && reply->len - start < PAGE_BYTES && !unit_has_failed(unit));
    buf_done(&page.score);
    reply_insert_cursor(unit, start, cursor, page.replies);
}

void command_hscan(Unit *unit, RedisArgs args) {
    scan(unit, args, COLLECTION_HASH);
}

void command_sscan(Unit *unit, RedisArgs args) {
    scan(unit, args, COLLECTION_SET);
}

void command_zscan(Unit *unit, RedisArgs args) {
    scan(unit, args, COLLECTION_ZSET);
}
