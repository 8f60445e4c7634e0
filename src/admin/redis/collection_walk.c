#include "admin/redis/collection_walk.h"

#include "base/arith.h"
#include "base/hash.h"
#include "proto/redis/redis_double.h"

enum { FRAMING_BYTES = 32 }; /* A reply needs about so many for an element. */

bool summary_equal(const Summary *a, const Summary *b) {
    return a->len == b->len && a->digest == b->digest &&
           entry_id_compare(a->last_id, b->last_id) == 0;
}

static bool is_scanned(CollectionType type) {
    return type == COLLECTION_HASH || type == COLLECTION_SET;
}

void walk_write_length_command(const Walk *walk, Buf *out) {
    static const Slice names[COLLECTION_TYPES] = {[COLLECTION_LIST] = LIT("LLEN"),
                                                  [COLLECTION_HASH] = LIT("HLEN"),
                                                  [COLLECTION_SET] = LIT("SCARD"),
                                                  [COLLECTION_ZSET] = LIT("ZCARD"),
                                                  [COLLECTION_STREAM] = LIT("XLEN")};

    REDIS_WRITE(out, names[walk->type], walk->key);
}

void walk_write_command(const Walk *walk, Buf *out) {
    const bool is_ranked = walk->type == COLLECTION_LIST || walk->type == COLLECTION_ZSET;
    Buf first = {0}, second = {0};

    if (walk->type == COLLECTION_STREAM)
        entry_id_write(&first, walk->next_id);
    else
        buf_append_u64(&first, is_ranked ? walk->seen.len : walk->cursor);
    buf_append_u64(&second, walk->more + (is_ranked ? walk->seen.len : 1));
    const Slice key = walk->key, from = buf_slice(&first), extent = buf_slice(&second);
    if (walk->type == COLLECTION_LIST)
        REDIS_WRITE(out, LIT("LRANGE"), key, from, extent);
    else if (walk->type == COLLECTION_ZSET)
        REDIS_WRITE(out, LIT("ZRANGE"), key, from, extent, LIT("WITHSCORES"));
    else if (walk->type == COLLECTION_STREAM)
        REDIS_WRITE(out, LIT("XRANGE"), key, from, LIT("+"), LIT("COUNT"), extent);
    else
        REDIS_WRITE(out, walk->type == COLLECTION_HASH ? LIT("HSCAN") : LIT("SSCAN"), key, from,
                    LIT("COUNT"), extent);
    buf_done(&first);
    buf_done(&second);
}

Element walk_entry(const redisReply *item, Buf *fields) {
    Element entry = {0};

    buf_clear(fields);
    (void)entry_id_parse(reply_text(item->element[0]), &entry.id);
    for (size_t i = 0; i < item->element[1]->elements; i++)
        entry_fields_append(fields, reply_text(item->element[1]->element[i]));
    entry.value = buf_slice(fields);
    return entry;
}

static bool take_entry(Walk *walk, const redisReply *item, Buf *bytes) {
    EntryId *id = &walk->next_id;

    if (item->elements != 2 || !entry_id_parse(reply_text(item->element[0]), id))
        return false;
    (void)walk_entry(item, bytes);
    entry_id_write(bytes, *id);
    walk->is_done |= ++id->seq == 0 && ++id->ms == 0;
    return true;
}

/* This appends what identifies the element at items. Releases of Redis print scores differently. */
static bool take_element(Walk *walk, redisReply *const *items, Buf *bytes) {
    double score;

    if (walk->type == COLLECTION_STREAM)
        return take_entry(walk, items[0], bytes);
    entry_fields_append(bytes, reply_text(items[0]));
    if (walk->type == COLLECTION_HASH)
        buf_append(bytes, reply_text(items[1]));
    if (walk->type == COLLECTION_LIST)
        buf_append_u64(bytes, walk->seen.len);
    if (walk->type != COLLECTION_ZSET)
        return true;
    if (!redis_double_parse(reply_text(items[1]), &score))
        return false;
    redis_double_write(bytes, score == 0 ? 0 : score);
    return true;
}

const redisReply *walk_take(Walk *walk, const redisReply *reply) {
    const size_t width = walk_width(walk->type);
    const redisReply *page = reply;
    size_t page_bytes = 0;
    Buf bytes = {0};

    if (is_scanned(walk->type)) {
        if (reply->elements != 2 ||
            slice_parse_u64(reply_text(reply->element[0]), &walk->cursor) != OK)
            return NULL;
        page = reply->element[1];
    }
    bool is_valid = page->type == REDIS_REPLY_ARRAY && page->elements % width == 0;
    const size_t count = page->elements / width;
    walk->is_done = is_scanned(walk->type) ? walk->cursor == 0 : count <= walk->more;
    for (size_t i = 0; is_valid && i < count; i++, walk->seen.len++) {
        buf_clear(&bytes);
        is_valid = take_element(walk, page->element + i * width, &bytes);
        if (is_valid)
            walk->seen.digest += hash_checksum(bytes.ptr, bytes.len);
        page_bytes += bytes.len + FRAMING_BYTES;
    }
    buf_done(&bytes);
    if (page_bytes)
        walk->more = least(least(2 * walk->more + 1, WALK_ELEMENTS_MAX - 1),
                           walk->window_bytes * count / page_bytes);
    return is_valid ? page : NULL;
}
