/* Reads a collection from its key when a command opens it, and writes it when the command ends. */
#include "base/hash.h"
#include "redis/collection/collection_private.h"
#include "redis/collection/tree_private.h"
#include "redis/database_private.h"

static uint64_t hash_of_key(Slice key) {
    return (uint32_t)hash_checksum(key.len ? key.ptr : "", key.len);
}

/* Earlier releases took any value from NATS clients, and sources and restores still do. */
static void fail_as_damaged(Unit *unit) {
    unit_fail(unit, "ERR the key's value is not what its header HW-Type says; DEL removes it");
}

/* ---- opening ---- */

static Collection *add_collection(Unit *unit, Slice key, CollectionType type) {
    Collection *collection = arena_alloc(unit->arena, sizeof *collection);
    Stream *stream = unit_stream(unit);

    *collection = (Collection){.unit = unit,
                               .key = arena_copy(unit->arena, key),
                               .type = type,
                               .seed = stream ? rand_u64(&stream->group.home->rand) : 0,
                               .held_bytes = sizeof *collection,
                               .next = unit->collections};
    unit->held_bytes += collection->held_bytes;
    unit->collections = collection;
    return collection;
}

static bool load_element(void *cookie, const Element *element) {
    return collection_load_element(cookie, element);
}

/* copy-redis and NATS clients write larger ones too, which the next change makes trees. */
static bool load_json(Collection *collection, Slice json) {
    Arena *arena = unit_arena(collection->unit);

    collection->added_bytes = json.len;
    if (json.len > 2 * (size_t)COLLECTION_SMALL_BYTES_MAX) {
        /* The seed orders the names, and HKEYS and HVALS must agree on their order. */
        collection->seed = hash_checksum(json.ptr, json.len);
        collection_index(collection);
    }
    return collection_json_read(json, collection->type, arena, load_element, collection,
                                &collection->last_id);
}

/* A NATS client can name any tree in its value, but only the server writes the record. The record
 * may also be missing, or be that of a later tree, if the bucket has evicted it. */
static bool owns_tree(const Collection *collection, uint64_t id, TreeHead *head) {
    TreeRecord record;

    if (!tree_record_read(collection->unit, id, &record) || record.seed != head->seed ||
        !slice_equal(record.key, collection->key))
        return false;
    head->pages_end = record.pages_end;
    return true;
}

static bool load_tree(Collection *collection, const Value *value) {
    Tree *const trees[] = {&collection->order, &collection->names};
    const CollectionType type = collection->type;
    TreeHead head;

    if (!tree_head_parse(value->bytes, &head) || head.key_hash != hash_of_key(collection->key) ||
        !head.len || head.len > INT64_MAX / 2 ||
        head.roots[0].len != (type == COLLECTION_HASH || type == COLLECTION_SET ? 0 : head.len) ||
        head.roots[1].len != (collection_type_has_names(type) ? head.len : 0))
        return false;
    if (!owns_tree(collection, value->tree, &head)) {
        unit_miss_page(collection->unit, collection->key, value->tree);
        return false;
    }
    collection->pages = pages_open(collection->unit, collection->key, value->tree, &head);
    collection->has_names = collection_type_has_names(type);
    collection->seed = head.seed;
    collection->last_id = head.last_id;
    for (size_t i = 0; i < 2; i++)
        *trees[i] = (Tree){.store = &collection->pages->store,
                           .root = {.page = head.roots[i].page, .count = head.roots[i].len},
                           .level = head.roots[i].len ? (unsigned)head.roots[i].level : 0};
    return true;
}

static Collection *refuse_type(Unit *unit) {
    resp_write_error(unit_out(unit),
                     LIT("WRONGTYPE Operation against a key holding the wrong kind of value"));
    return NULL;
}

Collection *collection_open(Unit *unit, Slice key, CollectionType type) {
    Collection *collection = map_get(&unit->collections_by_key, key);
    Value value;

    if (collection && collection->type == type)
        return collection;
    const bool exists = unit_get(unit, key, &value);
    if (exists && !slice_equal(value.type, COLLECTION_TYPE_NAMES[type]))
        return refuse_type(unit);
    collection = add_collection(unit, key, type);
    map_put(&unit->collections_by_key, collection->key, collection);
    if (!exists)
        return collection;
    collection->exists = true;
    collection->expires_ms = value.expires_ms;
    collection->version = value.version;
    if (!collection_take_kept(collection) &&
        !(value.tree ? load_tree(collection, &value) : load_json(collection, value.bytes)))
        fail_as_damaged(unit);
    return collection;
}

Collection *collection_create(Unit *unit, Slice key, CollectionType type) {
    Collection *collection = add_collection(unit, key, type);

    collection->is_changed = true;
    return collection;
}

bool collection_exists(const Collection *collection) {
    return collection->exists;
}

/* ---- saving ---- */

static void write_json(Collection *collection, Buf *out) {
    const size_t len = collection_len(collection);
    Element *elements = arena_alloc(unit_arena(collection->unit), len * sizeof *elements);

    for (size_t i = 0; i < len; i++)
        if (!collection_at(collection, i, &elements[i]))
            return;
    collection_json_write(out, collection->type, elements, len, collection->last_id);
}

static void write_tree(Collection *collection, Buf *out) {
    Tree *const trees[] = {&collection->order, &collection->names};
    const Pages *pages = collection->pages;
    TreeHead head = {collection_len(collection), hash_of_key(collection->key), collection->seed,
                     .last_id = collection->last_id};

    for (size_t i = 0; i < 2; i++) {
        tree_flush(trees[i]);
        head.roots[i].len = tree_len(trees[i]);
        head.roots[i].level = trees[i]->level;
        head.roots[i].page = trees[i]->root.page;
    }
    head.pages_end = pages->record.pages_end;
    head.last_serial = pages->last_serial;
    tree_head_write(out, &head);
    /* The record must not be evicted long before the pages that it leads to. */
    if (unit_evicts(collection->unit))
        pages_write_record(pages);
}

static void save(Collection *collection) {
    Unit *unit = collection->unit;
    Buf bytes = {0};

    collection->version = 0;
    if (!collection_len(collection) && collection->type != COLLECTION_STREAM) {
        (void)unit_delete(unit, collection->key);
        return;
    }
    if (!unit_may_write(unit))
        return;
    if (!collection->pages)
        write_json(collection, &bytes);
    if (bytes.len > COLLECTION_SMALL_BYTES_MAX)
        collection_grow(collection);
    if (collection->pages) {
        buf_clear(&bytes);
        write_tree(collection, &bytes);
    }
    unit_set(unit, collection->key,
             &(Value){.type = COLLECTION_TYPE_NAMES[collection->type],
                      .bytes = buf_slice(&bytes),
                      .expires_ms = collection->expires_ms,
                      .tree = collection->pages ? collection->pages->id : 0});
    collection->version = writes_last_version(&unit->round->writes);
    collection->added_bytes = bytes.len;
    buf_done(&bytes);
}

void collections_close(Unit *unit) {
    for (Collection *collection = unit->collections; collection; collection = collection->next) {
        if (collection->is_changed && !unit_has_failed(unit))
            save(collection);
        if (collection_keep(collection))
            collection->order = collection->names = (Tree){0};
        for (Collection *each = collection; each; each = each->replaced) {
            tree_done(&each->order);
            tree_done(&each->names);
            buf_done(&each->scratch);
        }
    }
    map_done(&unit->collections_by_key);
    unit->collections = NULL;
    unit->held_bytes = 0;
}

/* ---- keys of any type ---- */

void collection_move_value(Unit *unit, Slice from, Slice key, const Value *value) {
    Value moved = *value;
    TreeHead head;
    TreeRecord record;
    Buf bytes = {0};

    if (!value->tree || !tree_head_parse(value->bytes, &head)) {
        unit_set(unit, key, value);
        return;
    }
    moved.type = arena_copy(unit->arena, value->type);
    /* A NATS client may have copied the value of another key, which keeps its tree. */
    if (tree_record_read(unit, value->tree, &record) && record.seed == head.seed &&
        slice_equal(record.key, from) && unit_may_write(unit)) {
        head.key_hash = hash_of_key(key);
        head.pages_end = record.pages_end;
        pages_write_record(pages_open(unit, key, value->tree, &head));
        sweep_suspect(unit->database, value->tree);
    }
    tree_head_write(&bytes, &head);
    moved.bytes = buf_slice(&bytes);
    unit_set(unit, key, &moved);
    buf_done(&bytes);
}

/* The pages are about a third of the numbers below their end. */
uint64_t collection_value_bytes(const Value *value) {
    TreeHead head;

    if (!value->tree || !tree_head_parse(value->bytes, &head))
        return value->bytes.len;
    return value->bytes.len +
           head.pages_end / 3 * PAGE_BYTES_MAX / (head.roots[1].len ? SCATTERED_DIVISOR : 1);
}
