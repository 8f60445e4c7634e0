#include "stream/index/subject_index.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "stream/index/id_hash.h"
#include "stream/index/subject_base.h"
#include "stream/index/subject_index_private.h"
#include "stream/index/subject_order.h"

#define IN_RING (1u << 31)

/* ---- trie ---- */

/* Id 0 is no entry, though its page may be set aside. */
static bool is_below(const SubjectIndex *index, SubjectId id) {
    return index->below && id && !(id & SUBJECT_OF_BASE) &&
           slab_is_below(index, id >> SLAB_PAGE_BITS);
}

static bool is_surely_own(const SubjectIndex *index, SubjectId id) {
    return !index->below && !(id & SUBJECT_OF_BASE);
}

__attribute__((noinline)) static SubjectEntry *entry_anywhere(const SubjectIndex *index,
                                                              SubjectId id) {
    id = subject_index_settle(index, id);
    if (id & SUBJECT_OF_BASE)
        return subject_base_copy(index->base, id & ~SUBJECT_OF_BASE);
    return slab_at(is_below(index, id) ? index->below : index, id);
}

SubjectEntry *subject_index_entry(const SubjectIndex *index, SubjectId id) {
    return is_surely_own(index, id) ? slab_at(index, id) : entry_anywhere(index, id);
}

Slice subject_index_text(const SubjectIndex *index, SubjectId id) {
    return id & SUBJECT_OF_BASE ? subject_base_text(index->base, id & ~SUBJECT_OF_BASE)
                                : subject_entry_text(subject_index_entry(index, id));
}

static size_t list_bytes(uint32_t cap) {
    return cap * sizeof(uint32_t);
}

static void node_list_push(SubjectIndex *index, SubjectNode *node, uint32_t id) {
    if (node->cap == 0 && node->count == NODE_INLINE_IDS) {
        uint32_t *list = mem_alloc(list_bytes(2 * NODE_INLINE_IDS));
        memcpy(list, node->few, sizeof node->few);
        node->list = list;
        node->cap = 2 * NODE_INLINE_IDS;
    } else if (node->cap && node->count == node->cap) {
        uint32_t cap = node->cap + node->cap / 4 + 4;
        node->list = mem_realloc(node->list, list_bytes(cap));
        node->cap = cap;
    }
    subject_index_entry(index, id)->at = node->count;
    node_list(node)[node->count++] = id;
}

static void node_list_remove(SubjectIndex *index, SubjectNode *node, uint32_t at) {
    uint32_t *list = node_list(node);
    uint32_t last = list[--node->count];
    list[at] = last;
    subject_index_entry(index, last)->at = at;
    if (node->cap && node->count <= NODE_INLINE_IDS) {
        memcpy(node->few, list, node->count * sizeof *list);
        mem_free(list);
        node->cap = 0;
    } else if (node->cap > 64 && node->count < node->cap / 4) {
        node->cap /= 2;
        node->list = mem_realloc(node->list, list_bytes(node->cap));
    }
}

uint32_t subject_index_find_node(const SubjectIndex *index, uint32_t parent, Slice token) {
    IdKey key = {token, parent};
    return id_hash_find(&index->nodes, index, key_of_node, key, hash_key(key));
}

static uint32_t node_make(SubjectIndex *index, uint32_t parent, Slice token) {
    uint32_t id = slab_alloc(index, sizeof(SubjectNode) + token.len);
    SubjectNode *node = node_at(index, id);
    *node = (SubjectNode){.parent = parent, .len = (uint16_t)token.len};
    if (token.len)
        memcpy(node->token, token.ptr, token.len);
    if (!parent)
        return id;
    SubjectNode *above = node_at(index, parent);
    node->next = above->child;
    if (above->child)
        node_at(index, above->child)->previous = id;
    above->child = id;
    id_hash_add(&index->nodes, index, key_of_node, hash_key((IdKey){token, parent}), id);
    return id;
}

/* The trie node that lists the subject; creates it and its ancestors if need be. */
static uint32_t node_get(SubjectIndex *index, Slice subject) {
    Slice token;
    const char *dot = memrchr(subject.ptr, '.', subject.len);
    size_t prefix = dot ? (size_t)(dot - subject.ptr) + 1 : 0;
    if (index->made && index->made_prefix == prefix) {
        const SubjectEntry *made = slab_at(index, index->made);
        if (memcmp(made->text, subject.ptr, prefix) == 0)
            return made->parent & ~IN_RING;
    }
    index->made_prefix = (uint32_t)prefix;
    if (!index->root)
        index->root = node_make(index, 0, (Slice){0});
    uint32_t id = index->root;
    for (unsigned depth = 0; depth < NODE_DEPTH_MAX; depth++) {
        slice_cut(&subject, '.', &token);
        if (subject.ptr == NULL)
            break;
        uint32_t child = subject_index_find_node(index, id, token);
        id = child ? child : node_make(index, id, token);
    }
    return id;
}

static void node_release(SubjectIndex *index, uint32_t id) {
    for (;;) {
        SubjectNode *node = node_at(index, id);
        if (node->count || node->child || id == index->root)
            return;
        uint32_t parent = node->parent;
        if (node->previous)
            node_at(index, node->previous)->next = node->next;
        else
            node_at(index, parent)->child = node->next;
        if (node->next)
            node_at(index, node->next)->previous = node->previous;
        id_hash_remove(&index->nodes, index, key_of_node, key_of_node(index, id));
        slab_free(index, id, sizeof *node + node->len);
        id = parent;
    }
}

/* ---- the index ---- */

static void free_lists_of_nodes(SubjectIndex *index, uint32_t id) {
    while (id) {
        SubjectNode *node = node_at(index, id);
        if (node->cap)
            mem_free(node->list);
        id = node_after(index, id);
    }
}

void subject_index_done(SubjectIndex *index) {
    subject_order_end(index);
    free_lists_of_nodes(index, index->root);
    id_hash_done(&index->subjects);
    id_hash_done(&index->nodes);
    for (size_t i = 0; i < index->page_count; i++)
        mem_free(index->pages[i]);
    mem_free(index->pages);
    subject_base_free(index->base);
    if (index->owns_below)
        subject_index_free(index->below);
    vec_done(&index->taken);
    *index = (SubjectIndex){0};
}

void subject_index_free(SubjectIndex *aside) {
    if (!aside)
        return;
    subject_index_done(aside);
    mem_free(aside);
}

/* Looks in the snapshot, then in the base. */
static SubjectId find_lower(const SubjectIndex *index, Slice subject, uint64_t hash) {
    const SubjectIndex *below = index->below;
    SubjectId id =
        below ? id_hash_find(&below->subjects, below, key_of_subject, (IdKey){subject, 0}, hash)
              : 0;
    if (!id)
        return index->base ? subject_base_find(index->base, subject, hash) : 0;
    return is_there_below(slab_at(below, id)) ? id : 0;
}

SubjectId subject_index_find_heap(const SubjectIndex *index, Slice subject) {
    IdKey key = {subject, 0};
    return id_hash_find(&index->subjects, index, key_of_subject, key, hash_slice(subject));
}

SubjectId subject_index_find_hashed(const SubjectIndex *index, Slice subject, uint64_t hash) {
    SubjectId id = id_hash_find(&index->subjects, index, key_of_subject, (IdKey){subject, 0}, hash);
    return id ? id : find_lower(index, subject, hash);
}

void subject_index_prefetch(const SubjectIndex *index, Slice subject, uint64_t hash) {
    table_prefetch(&index->subjects.table, hash);
    if (index->base)
        index_stack_prefetch(index->base->stack, subject, 0);
}

void subject_index_prefetch_entry(const SubjectIndex *index, Slice subject, uint64_t hash) {
    bool is_found = !index->below && table_prefetch_entry(&index->subjects.table, index, hash);
    if (!is_found && index->base)
        index_stack_prefetch(index->base->stack, subject, 1);
}

static bool has_text(const SubjectIndex *index, SubjectId id, Slice subject) {
    return id && slice_equal(subject_entry_text(slab_at(index, id)), subject);
}

/* An entry's subject is looked up several times in a row. */
SubjectId subject_index_find(SubjectIndex *index, Slice subject) {
    if (has_text(index, index->found, subject))
        return index->found;
    const uint64_t hash = hash_slice(subject);
    index->found = id_hash_find(&index->subjects, index, key_of_subject, (IdKey){subject, 0}, hash);
    return index->found ? index->found : find_lower(index, subject, hash);
}

void subject_index_soon(const SubjectIndex *index, Slice subject, unsigned step) {
    uint64_t hash = hash_slice(subject);
    if (step == 0) {
        table_prefetch(&index->subjects.table, hash);
        table_prefetch(&index->subjects.old, hash);
        if (index->base)
            index_stack_prefetch(index->base->stack, subject, step);
        return;
    }
    bool is_found = table_prefetch_entry(&index->subjects.table, index, hash) ||
                    table_prefetch_entry(&index->subjects.old, index, hash);
    if (!is_found && index->base)
        index_stack_prefetch(index->base->stack, subject, step);
}

static SubjectId make_entry(SubjectIndex *index, Slice subject, uint64_t hash) {
    uint32_t parent = node_get(index, subject);
    SubjectId id = slab_alloc(index, offsetof(SubjectEntry, text) + subject.len);
    SubjectEntry *entry = slab_at(index, id);
    entry->first = entry->last = 0;
    entry->count = 0;
    entry->parent = parent;
    entry->len = (uint16_t)subject.len;
    memcpy(entry->text, subject.ptr, subject.len);
    index->made = id;
    node_list_push(index, node_at(index, parent), id);
    id_hash_add(&index->subjects, index, key_of_subject, hash, id);
    index->entry_count++;
    index->changes++;
    if (index->order)
        subject_order_on_added(index->order, id);
    return id;
}

SubjectId subject_index_add(SubjectIndex *index, Slice subject) {
    if (has_text(index, index->found, subject))
        return index->found;
    index->found = 0;
    /* Many streams have one subject, and an object's chunks have one. */
    if (has_text(index, index->made, subject))
        return index->made;
    uint64_t hash = hash_slice(subject);
    SubjectId id = id_hash_find(&index->subjects, index, key_of_subject, (IdKey){subject, 0}, hash);
    if (id)
        return id;
    id = find_lower(index, subject, hash);
    return id ? subject_index_own(index, id) : make_entry(index, subject, hash);
}

__attribute__((noinline)) static SubjectId take_over(SubjectIndex *index, SubjectId id) {
    id = subject_index_settle(index, id);
    bool is_aside = is_below(index, id);
    if (!is_aside && !(id & SUBJECT_OF_BASE))
        return id;
    if (index->order)
        subject_order_on_removed(index->order, id);
    SubjectEntry *lower = is_aside ? slab_at(index->below, id)
                                   : subject_base_copy(index->base, id & ~SUBJECT_OF_BASE);
    Slice subject = subject_entry_text(lower);
    SubjectId own = make_entry(index, subject, hash_slice(subject));
    SubjectEntry *entry = slab_at(index, own);
    entry->first = lower->first;
    entry->last = lower->last;
    entry->count = lower->count;
    if (index->below)
        vec_push(&index->taken, id);
    if (is_aside) {
        lower->count = SUBJECT_IS_TAKEN;
        lower->at = own;
    } else {
        subject_base_take(index->base, id & ~SUBJECT_OF_BASE, own);
    }
    return own;
}

SubjectId subject_index_own(SubjectIndex *index, SubjectId id) {
    return is_surely_own(index, id) ? id : take_over(index, id);
}

void subject_index_drop_of_base(SubjectIndex *index, SubjectId id) {
    if (index->below)
        vec_push(&index->taken, id);
    subject_base_take(index->base, id & ~SUBJECT_OF_BASE, 0);
    index->changes++;
}

SubjectId subject_index_settle(const SubjectIndex *index, SubjectId id) {
    if (id & SUBJECT_OF_BASE) {
        uint32_t ordinal = id & ~SUBJECT_OF_BASE;
        if (!subject_base_is_changed(index->base, ordinal))
            return id;
        id = subject_base_taken(index->base, ordinal);
    }
    if (!is_below(index, id))
        return id;
    const SubjectEntry *entry = slab_at(index->below, id);
    return entry->count == SUBJECT_IS_TAKEN ? entry->at : id;
}

/* ---- setting aside ---- */

SubjectIndex *subject_index_set_aside(SubjectIndex *index) {
    ASSERT(!index->below);
    /* An emptied subject never returns from the snapshot, so the order would keep its id for ever.
     */
    for (unsigned i = 0; index->order && i < SUBJECT_RING; i++)
        if (index->ring[i] && subject_index_entry(index, index->ring[i])->count == 0)
            subject_order_on_removed(index->order, index->ring[i]);
    SubjectIndex *aside = mem_alloc(sizeof *aside);
    *aside = *index;
    *index = (SubjectIndex){.base = aside->base, .order = aside->order, .below = aside};
    aside->base = NULL;
    aside->order = NULL;
    return aside;
}

static void forget_below(SubjectIndex *index) {
    index->below = NULL;
    vec_done(&index->taken);
}

void subject_index_let_go(SubjectIndex *index) {
    Map64Slot *slot;
    for (size_t at = 0; index->base && (slot = map64_next_slot(&index->base->taken, &at));)
        slot->value =
            (void *)(uintptr_t)subject_index_settle(index, (SubjectId)(uintptr_t)slot->value);
    if (index->base) { /* it may have ids of what was set aside */
        mem_free(index->base->purged_ids);
        index->base->purged_ids = NULL;
    }
    forget_below(index);
}

SubjectBase *subject_index_rebase(SubjectIndex *index, SubjectBase *next) {
    SubjectBase *old = index->base;
    if (index->order)
        subject_order_on_rebase(index->order, next);
    index->base = next;
    forget_below(index);
    return old;
}

bool subject_index_take_some_back(SubjectIndex *index, size_t *at, size_t max) {
    const IdHash *hash = &index->below->subjects;
    size_t count = hash->table.count;
    for (; max && *at < count + hash->old.count; max--, ++*at) {
        const IdBucket *bucket =
            *at < count ? &hash->table.buckets[*at] : &hash->old.buckets[*at - count];
        for (unsigned i = 0; i < BUCKET_IDS; i++)
            if (bucket->tags[i] && is_there_below(slab_at(index->below, bucket->ids[i])))
                (void)subject_index_own(index, bucket->ids[i]);
    }
    return *at == count + hash->old.count;
}

bool subject_is_of_base(SubjectId id) {
    return id & SUBJECT_OF_BASE;
}

SubjectId subject_id_of_base(const SubjectIndex *index, uint32_t ordinal) {
    return subject_index_settle(index, ordinal | SUBJECT_OF_BASE);
}

void subject_index_set_base(SubjectIndex *index, const IndexStack *stack) {
    ASSERT(!index->base && index->entry_count == 0);
    index->base = subject_base_new(stack);
}

static void remove_entry(SubjectIndex *index, SubjectId id) {
    SubjectEntry *entry = subject_index_entry(index, id);
    uint32_t parent = entry->parent & ~IN_RING;
    if (index->found == id)
        index->found = 0;
    if (index->made == id)
        index->made = 0;
    if (index->order)
        subject_order_on_removed(index->order, id);
    id_hash_remove(&index->subjects, index, key_of_subject, key_of_subject(index, id));
    node_list_remove(index, node_at(index, parent), entry->at);
    slab_free(index, id, offsetof(SubjectEntry, text) + entry->len);
    index->entry_count--;
    index->changes++;
    node_release(index, parent);
}

void subject_index_emptied(SubjectIndex *index, SubjectId id) {
    SubjectEntry *entry = subject_index_entry(index, id);
    if (entry->parent & IN_RING)
        return;
    entry->parent |= IN_RING;
    uint32_t *slot = &index->ring[index->ring_at++ % SUBJECT_RING];
    SubjectId oldest = *slot;
    *slot = id;
    if (!oldest)
        return;
    SubjectEntry *old = subject_index_entry(index, oldest);
    old->parent &= ~IN_RING;
    if (old->count == 0)
        remove_entry(index, oldest);
}
