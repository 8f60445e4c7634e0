/* The elements of a collection, as entries of its trees. */
#include <endian.h>
#include <sodium.h>

#include "redis/collection/collection_private.h"
#include "redis/database_private.h"

enum {
    HASH_BYTES = 5, /* A cursor then has fewer digits than Lua prints. */
    NUMBER_BYTES = 8,
    CALLS_PER_US = 4,
    /* It is cheaper to copy the elements that stay than to remove more than so many. */
    REMOVED_MANY = 32768,
};

static const uint64_t SIGN = (uint64_t)1 << 63;

/* ---- entries ---- */

static void append_number(Buf *out, uint64_t number, size_t bytes) {
    const uint64_t big = htobe64(number);
    buf_append_bytes(out, (const char *)&big + sizeof big - bytes, bytes);
}

static uint64_t number_of(Slice key, size_t bytes) {
    uint64_t number = 0;

    for (size_t i = 0; i < bytes; i++)
        number = number << 8 | (i < key.len ? (uint8_t)key.ptr[i] : 0);
    return number;
}

/* The bits of the result sort as the scores do, and both zeros are the same. */
static uint64_t bits_of_score(double score) {
    uint64_t bits = 0;

    if (score != 0)
        memcpy(&bits, &score, sizeof bits);
    return bits & SIGN ? ~bits : bits | SIGN;
}

static double score_of(Slice key) {
    const uint64_t sorted = number_of(key, NUMBER_BYTES),
                   bits = sorted & SIGN ? sorted & ~SIGN : ~sorted;
    double score;

    memcpy(&score, &bits, sizeof score);
    return score;
}

static Slice names_key(Collection *collection, Slice name) {
    const uint64_t secret[2] = {htole64(collection->seed)};
    unsigned char hash[crypto_shorthash_siphash24_BYTES];

    crypto_shorthash_siphash24(hash, (const unsigned char *)(name.len ? name.ptr : ""), name.len,
                               (const unsigned char *)secret);
    buf_clear(&collection->scratch);
    buf_append_bytes(&collection->scratch, hash, HASH_BYTES);
    buf_append(&collection->scratch, name);
    return buf_slice(&collection->scratch);
}

static Slice order_key(Collection *collection, const Element *element) {
    Buf *key = &collection->scratch;

    buf_clear(key);
    if (collection->type == COLLECTION_STREAM) {
        append_number(key, element->id.ms, NUMBER_BYTES);
        append_number(key, element->id.seq, NUMBER_BYTES);
    }
    if (collection->type == COLLECTION_ZSET)
        append_number(key, bits_of_score(element->score), NUMBER_BYTES);
    if (collection_type_has_names(collection->type))
        buf_append(key, element->name);
    return buf_slice(key);
}

static Slice order_value(const Collection *collection, const Element *element) {
    return collection->type == COLLECTION_SET || collection->type == COLLECTION_ZSET
               ? LIT("")
               : element->value;
}

static Element element_of(const Collection *collection, const Tree *tree, Slice key, Slice value) {
    const bool is_zset = collection->type == COLLECTION_ZSET;

    if (tree == &collection->names)
        return is_zset ? (Element){.name = slice_from_at(key, HASH_BYTES), .score = score_of(value)}
                       : (Element){.name = slice_from_at(key, HASH_BYTES), .value = value};
    if (collection->type == COLLECTION_STREAM)
        return (Element){.value = value,
                         .id = {number_of(key, NUMBER_BYTES),
                                number_of(slice_from_at(key, NUMBER_BYTES), NUMBER_BYTES)}};
    return is_zset ? (Element){.name = slice_from_at(key, NUMBER_BYTES), .score = score_of(key)}
                   : (Element){.name = key, .value = value};
}

static bool has_order(const Collection *collection) {
    return !collection->has_names || collection->type == COLLECTION_ZSET;
}

static bool read_at(Collection *collection, Tree *tree, uint64_t rank, Element *out_element) {
    Slice key, value;

    if (!tree_at(tree, rank, &key, &value))
        return false;
    *out_element = element_of(collection, tree, key, value);
    return true;
}

/* Each call begins with this. False means that the unit has failed. */
static bool begin(Collection *collection) {
    Unit *unit = collection->unit;

    tree_trim(&collection->order);
    tree_trim(&collection->names);
    unit->held_bytes -= collection->held_bytes;
    collection->held_bytes = collection->order.held_bytes + collection->names.held_bytes;
    unit->held_bytes += collection->held_bytes;
    if (collection->calls++ % CALLS_PER_US == 0)
        unit_count_work(unit, 1);
    return !unit_has_failed(unit);
}

/* ---- reading ---- */

uint64_t collection_len(const Collection *collection) {
    return tree_len(has_order(collection) ? &collection->order : &collection->names);
}

EntryId collection_last_id(const Collection *collection) {
    return collection->last_id;
}

bool collection_at(Collection *collection, uint64_t rank, Element *out_element) {
    return begin(collection) &&
           read_at(collection, has_order(collection) ? &collection->order : &collection->names,
                   rank, out_element);
}

/* The rank is that in the names if the collection has them, and else that in the order. */
static bool find(Collection *collection, Slice name, uint64_t *out_rank, Element *out_element) {
    Tree *tree = collection->has_names ? &collection->names : &collection->order;
    Slice value;

    if (collection->has_names || collection->type == COLLECTION_SET)
        return tree_find(tree, collection->has_names ? names_key(collection, name) : name, out_rank,
                         &value) &&
               read_at(collection, tree, *out_rank, out_element);
    unit_count_work(collection->unit, tree_len(tree) / 100);
    for (*out_rank = 0; read_at(collection, tree, *out_rank, out_element); ++*out_rank)
        if (slice_equal(out_element->name, name))
            return true;
    return false;
}

bool collection_find(Collection *collection, Slice name, Element *out_element) {
    Element found;

    if (!begin(collection) || !find(collection, name, &(uint64_t){0}, &found))
        return false;
    *out_element = found;
    return true;
}

uint64_t collection_count_before(Collection *collection, const Element *bound) {
    uint64_t rank = 0;

    if (begin(collection))
        (void)tree_find(&collection->order, order_key(collection, bound), &rank, &(Slice){0});
    return rank;
}

/* Names with the same hash come in one step. */
uint64_t collection_scan(Collection *collection, uint64_t cursor, uint64_t count,
                         void (*each)(void *cookie, const Element *element), void *cookie) {
    Element element;
    Slice key, value;
    uint64_t rank = 0;

    if (!collection->pages) {
        while (collection_at(collection, rank++, &element))
            each(cookie, &element);
        return 0;
    }
    if (cursor >> 8 * HASH_BYTES || !begin(collection))
        return 0;
    buf_clear(&collection->scratch);
    append_number(&collection->scratch, cursor, HASH_BYTES);
    (void)tree_find(&collection->names, buf_slice(&collection->scratch), &rank, &value);
    for (uint64_t seen = 0;
         begin(collection) && tree_at(&collection->names, rank + seen, &key, &value); seen++) {
        if (seen >= count && number_of(key, HASH_BYTES) > cursor)
            return number_of(key, HASH_BYTES);
        cursor = number_of(key, HASH_BYTES);
        element = element_of(collection, &collection->names, key, value);
        each(cookie, &element);
    }
    return 0;
}

/* ---- changing the trees ---- */

/* The two trees of a sorted set can differ only by damage. */
static void remove_key(Collection *collection, Tree *tree, Slice key) {
    uint64_t rank;

    if (tree_find(tree, key, &rank, &(Slice){0}))
        tree_remove(tree, rank, 1);
    else
        unit_fail(collection->unit, "ERR the key's value is damaged; DEL removes it");
}

static void put_score(Collection *collection, const Element *element, const Element *old,
                      uint64_t rank) {
    const uint64_t score = htobe64(bits_of_score(element->score));

    if (old)
        remove_key(collection, &collection->order, order_key(collection, old));
    tree_insert(&collection->order, order_key(collection, element), LIT(""));
    if (collection->has_names && old)
        tree_replace_at(&collection->names, rank, slice_from(&score, sizeof score));
    else if (collection->has_names)
        tree_insert(&collection->names, names_key(collection, element->name),
                    slice_from(&score, sizeof score));
}

/* old is NULL, or what find has given with rank. */
static void put(Collection *collection, const Element *element, const Element *old, uint64_t rank) {
    const Slice value = order_value(collection, element);

    if (collection->type == COLLECTION_ZSET)
        put_score(collection, element, old, rank);
    else if (old)
        tree_replace_at(collection->has_names ? &collection->names : &collection->order, rank,
                        value);
    else if (collection->has_names)
        tree_insert(&collection->names, names_key(collection, element->name), value);
    else if (collection->type == COLLECTION_SET)
        tree_insert(&collection->order, element->name, value);
    else
        tree_insert_at(&collection->order, tree_len(&collection->order), element->name, value);
}

static void append(Collection *collection, const Element *element) {
    tree_insert_at(&collection->order, tree_len(&collection->order), order_key(collection, element),
                   order_value(collection, element));
}

static void add(Collection *collection, const Element *element) {
    Element old;
    uint64_t rank;

    if (!collection_type_has_names(collection->type))
        append(collection, element);
    else if (find(collection, element->name, &rank, &old))
        put(collection, element, &old, rank);
    else
        put(collection, element, NULL, 0);
}

/* The port writes its JSON in order, and so needs no search to read it. */
bool collection_load_element(Collection *collection, const Element *element) {
    const uint64_t len = tree_len(&collection->order);
    Slice last, value;

    if (!begin(collection))
        return false;
    if (!collection->has_names && (!collection_type_has_names(collection->type) ||
                                   collection->type == COLLECTION_HASH || !len ||
                                   (tree_at(&collection->order, len - 1, &last, &value) &&
                                    slice_compare(last, order_key(collection, element)) < 0)))
        append(collection, element);
    else
        add(collection, element);
    return true;
}

/* The collection is empty and small then. The result has what it had. */
static Collection *set_aside(Collection *collection) {
    Collection *old = arena_alloc(unit_arena(collection->unit), sizeof *old);

    *old = *collection;
    old->scratch = (Buf){0};
    collection->replaced = old;
    collection->order = collection->names = (Tree){0};
    collection->pages = NULL;
    collection->has_names = false;
    collection->added_bytes = collection->held_bytes = 0;
    return old;
}

void collection_index(Collection *collection) {
    Element element;

    if (collection->has_names || !collection_type_has_names(collection->type))
        return;
    Collection *old = set_aside(collection);
    collection->has_names = true;
    collection->added_bytes = old->added_bytes;
    for (uint64_t rank = 0; collection_at(old, rank, &element); rank++)
        add(collection, &element);
}

void collection_grow(Collection *collection) {
    collection_index(collection);
    collection->pages = pages_create(collection->unit, collection->key, collection->seed);
    collection->order.store = collection->names.store = &collection->pages->store;
}

/* ---- changes ---- */

static bool begin_change(Collection *collection, const Element *element) {
    const size_t max = unit_value_bytes_max(collection->unit);

    if (element->name.len > max || element->value.len > max)
        unit_fail(collection->unit, "ERR string exceeds maximum allowed size (max_payload)");
    return unit_may_write(collection->unit) && begin(collection);
}

static void end_change(Collection *collection, const Element *element) {
    collection->is_changed = true;
    collection->added_bytes += element->name.len + element->value.len + 1;
    if (!collection->pages && collection->added_bytes > 2 * (size_t)COLLECTION_SMALL_BYTES_MAX)
        collection_grow(collection);
}

void collection_insert_at(Collection *collection, uint64_t rank, Slice value) {
    if (!begin_change(collection, &(Element){.value = value}))
        return;
    tree_insert_at(&collection->order, rank, LIT(""), value);
    collection->unit->list_growth++;
    end_change(collection, &(Element){.value = value});
}

void collection_replace_at(Collection *collection, uint64_t rank, Slice value) {
    if (!begin_change(collection, &(Element){.value = value}))
        return;
    tree_replace_at(&collection->order, rank, value);
    end_change(collection, &(Element){.value = value});
}

void collection_append_entry(Collection *collection, const Element *entry) {
    if (!begin_change(collection, entry))
        return;
    append(collection, entry);
    collection->last_id = entry->id;
    end_change(collection, entry);
}

static bool is_same(const Collection *collection, const Element *a, const Element *b) {
    return collection->type == COLLECTION_ZSET
               ? a->score == b->score
               : slice_equal(order_value(collection, a), order_value(collection, b));
}

bool collection_put(Collection *collection, const Element *element) {
    Element old;
    uint64_t rank;

    if (!begin_change(collection, element))
        return false;
    const bool is_there = find(collection, element->name, &rank, &old);
    if (unit_has_failed(collection->unit) || (is_there && is_same(collection, element, &old)))
        return false;
    put(collection, element, is_there ? &old : NULL, rank);
    end_change(collection, element);
    return !is_there;
}

bool collection_remove(Collection *collection, Slice name) {
    Element old;
    uint64_t rank;

    if (!begin(collection) || !find(collection, name, &rank, &old) ||
        !unit_may_write(collection->unit))
        return false;
    if (collection->has_names && collection->type == COLLECTION_ZSET)
        remove_key(collection, &collection->order, order_key(collection, &old));
    tree_remove(collection->has_names ? &collection->names : &collection->order, rank, 1);
    collection->is_changed = true;
    return true;
}

/* The sweep frees the old pages, in as many rounds as that takes. */
static void keep_others(Collection *collection, uint64_t first, uint64_t count) {
    Collection *old = set_aside(collection);
    Element element;

    for (uint64_t rank = first ? 0 : count; collection_at(old, rank, &element) && begin(collection);
         rank += rank + 1 == first ? count + 1 : 1) {
        add(collection, &element);
        end_change(collection, &element);
    }
}

static void remove_names(Collection *collection, uint64_t first, uint64_t count) {
    Element element;

    for (uint64_t i = 0; i < count && (i == 0 || begin(collection)) &&
                         read_at(collection, &collection->order, first + i, &element);
         i++)
        remove_key(collection, &collection->names, names_key(collection, element.name));
}

void collection_remove_range(Collection *collection, uint64_t first, uint64_t count) {
    const uint64_t kept = collection_len(collection) - count;

    if (!count || !unit_may_write(collection->unit) || !begin(collection))
        return;
    collection->is_changed = true;
    if (collection->type == COLLECTION_LIST)
        collection->unit->list_growth -= (int64_t)count;
    if (!kept || (count >= REMOVED_MANY && kept < count / 2)) {
        keep_others(collection, first, count);
        return;
    }
    if (collection->has_names && collection->type == COLLECTION_ZSET)
        remove_names(collection, first, count);
    tree_remove(has_order(collection) ? &collection->order : &collection->names, first, count);
}
