#include "bus/interest.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "proto/subject.h"

/* A walk over so few nodes costs less than a match cache entry that misses the CPU's cache, as many
 * subjects share these nodes (a bucket's prefix, the API's). */
enum { WALK_CHEAP_NODES = 4 };

/* Where the Ref of a subject is, or would be. */
typedef struct SubjectSlot {
    TrieNode *node; /* NULL = in literals */
    bool is_tail;
    bool is_there;
    uint32_t at;   /* in literals */
    uint64_t hash; /* of a literal */
} SubjectSlot;

static SubjectSlot find_slot(Interest *interest, Slice subject, bool make);
static Ref get(const Interest *interest, const SubjectSlot *slot);
static void put(Interest *interest, const SubjectSlot *slot, Slice subject, Ref ref);
static unsigned walk(const Interest *interest, Slice subject, Matched *out,
                     bool *out_covers_siblings);
static void drop_if_empty(Interest *interest, SubjectInterest *entry);

void interest_init(Interest *interest, Busy *busy) {
    *interest = (Interest){.busy = busy, .root = mem_zalloc(sizeof *interest->root)};
    match_cache_init(&interest->cache);
}

static void free_sub(void *cookie, Sub *sub) {
    (void)cookie;
    mem_free(sub);
}

static void free_ref(Ref ref) {
    ref_each_sub(ref, free_sub, NULL);
    if (ref_kind(ref) == REF_SUBJECT)
        subject_interest_free(ref_ptr(ref));
    else if (ref_kind(ref) == REF_REMOTE)
        mem_free(ref_ptr(ref));
}

static void free_nodes(TrieNode *node) {
    while (node) {
        TrieNode *star = node->star;
        free_ref(node->here);
        free_ref(node->tail);
        mem_free(node);
        node = star;
    }
}

void interest_done(Interest *interest) {
    Ref ref;
    for (uint32_t at = 0; (ref = ref_table_next(&interest->literals, &at));)
        free_ref(ref);
    for (uint32_t at = 0; (ref = ref_table_next(&interest->edges, &at));)
        free_nodes(ref_ptr(ref));
    free_nodes(interest->root);
    ref_table_done(&interest->literals);
    ref_table_done(&interest->edges);
    match_cache_done(&interest->cache);
}

/* Makes a SubjectInterest of what was the only interest in its subject. */
static SubjectInterest *make_subject_interest(Interest *interest, Slice subject, Ref old) {
    SubjectInterest *entry = subject_interest_new(subject);
    if (ref_kind(old) == REF_SUB) {
        subject_interest_add_sub(entry, ref_ptr(old));
    } else {
        Remote *remote = ref_ptr(old);
        subject_interest_change_remote(entry, remote_queue(remote), remote->worker, NULL,
                                       remote->count);
        busy_free(interest->busy, remote); /* a fan-out may still look at it */
    }
    return entry;
}

void interest_add(Interest *interest, Sub *sub) {
    Slice subject = sub_subject(sub);
    SubjectSlot slot = find_slot(interest, subject, true);
    Ref ref = get(interest, &slot);

    sub->set = NULL;
    if (ref == 0) {
        put(interest, &slot, subject, ref_make(sub, REF_SUB));
        return;
    }
    if (ref_kind(ref) == REF_SUBJECT) {
        subject_interest_add_sub(ref_ptr(ref), sub);
        return;
    }
    SubjectInterest *entry = make_subject_interest(interest, subject, ref);
    subject_interest_add_sub(entry, sub);
    put(interest, &slot, subject, ref_make(entry, REF_SUBJECT));
}

void busy_free(Busy *busy, void *ptr) {
    if (busy->depth)
        vec_push(&busy->dead, ptr);
    else
        mem_free(ptr);
}

void interest_remove(Interest *interest, Sub *sub) {
    Busy *busy = interest->busy;

    sub->flags |= SUB_GONE;
    if (sub->set == NULL) {
        SubjectSlot slot = find_slot(interest, sub_subject(sub), false);
        ASSERT(get(interest, &slot) == ref_make(sub, REF_SUB));
        put(interest, &slot, sub_subject(sub), 0);
    } else {
        SubjectInterest *entry = sub_subject_interest(sub);
        subject_interest_remove_sub(entry, sub, busy->depth > 0);
        if (busy->depth == 0) {
            drop_if_empty(interest, entry);
        } else if (!entry->is_dirty) {
            entry->is_dirty = true;
            vec_push(&busy->dirty, entry);
            vec_push(&busy->dirty_in, interest);
        }
    }
    busy_free(busy, sub);
}

static void drop_if_empty(Interest *interest, SubjectInterest *entry) {
    if (!subject_interest_is_empty(entry))
        return;
    SubjectSlot slot = find_slot(interest, subject_interest_subject(entry), false);
    ASSERT(get(interest, &slot) == ref_make(entry, REF_SUBJECT));
    put(interest, &slot, subject_interest_subject(entry), 0);
    subject_interest_free(entry);
}

void interest_change_remote(Interest *interest, Slice subject, Slice queue, unsigned worker,
                            Shared *denials, int64_t delta) {
    ASSERT(interest->busy->depth == 0);
    SubjectSlot slot = find_slot(interest, subject, delta > 0);
    Ref ref = get(interest, &slot);

    if (ref == 0 && delta <= 0)
        return;
    if (ref == 0 && denials == NULL) {
        put(interest, &slot, subject,
            ref_make(remote_new(subject, queue, worker, (uint32_t)delta), REF_REMOTE));
        return;
    }
    if (ref_kind(ref) == REF_REMOTE && denials == NULL) {
        Remote *remote = ref_ptr(ref);
        if (remote->worker == worker && slice_equal(remote_queue(remote), queue)) {
            int64_t count = remote->count + delta;
            if (count > 0) {
                remote->count = (uint32_t)count;
                return;
            }
            put(interest, &slot, subject, 0);
            mem_free(remote);
            return;
        }
    }
    SubjectInterest *entry = ref_kind(ref) == REF_SUBJECT ? ref_ptr(ref) : NULL;
    if (entry == NULL) {
        if (delta <= 0)
            return;
        entry = ref ? make_subject_interest(interest, subject, ref) : subject_interest_new(subject);
        put(interest, &slot, subject, ref_make(entry, REF_SUBJECT));
    }
    subject_interest_change_remote(entry, queue, worker, denials, delta);
    drop_if_empty(interest, entry);
}

static void matched_push_slow(Matched *matched, Ref ref) {
    size_t cap = matched->cap * 4;
    Ref *at = mem_alloc(cap * sizeof *at);
    memcpy(at, matched->at, matched->len * sizeof *at);
    matched_done(matched);
    matched->at = at;
    matched->cap = cap;
    matched->at[matched->len++] = ref;
}

static inline void matched_push(Matched *matched, Ref ref) {
    if (__builtin_expect(matched->len == matched->cap, 0))
        matched_push_slow(matched, ref);
    else
        matched->at[matched->len++] = ref;
}

static Ref find_literal(const Interest *interest, uint64_t hash, Slice subject, uint32_t *out_at) {
    const uint32_t tag = ref_hash(hash);
    const RefTable *table = ref_table_of(&interest->literals, tag);
    uint32_t at = ref_table_home(table, tag);
    for (Ref ref; (ref = ref_table_probe(table, tag, &at)) != 0; at = ref_table_after(table, at)) {
        if (slice_equal(ref_subject(ref), subject)) {
            *out_at = at;
            return ref;
        }
    }
    return 0;
}

static bool is_sibling(const LastWalk *last, Slice subject) {
    return last->stem_len && subject.len > last->stem_len &&
           memcmp(subject.ptr, last->stem, last->stem_len) == 0 &&
           !memchr(subject.ptr + last->stem_len, '.', subject.len - last->stem_len);
}

static void remember_walk(LastWalk *last, Slice subject, const Ref *refs, size_t count) {
    const char *dot = memrchr(subject.ptr, '.', subject.len);
    if (!dot || dot - subject.ptr >= LAST_SUBJECT_MAX || count > LAST_REFS_MAX)
        return;
    last->stem_len = (uint16_t)(dot - subject.ptr + 1);
    last->ref_count = (uint16_t)count;
    memcpy(last->stem, subject.ptr, last->stem_len);
    for (size_t i = 0; i < count; i++)
        last->refs[i] = refs[i];
}

static void match_literal(const Interest *interest, uint64_t hash, Slice literal, Matched *out) {
    uint32_t at;
    Ref ref = find_literal(interest, hash, literal, &at);
    if (ref)
        matched_push(out, ref);
}

static void match_hashed(Interest *interest, uint64_t hash, Slice literal, Matched *out) {
    LastWalk *walked = &interest->walked;
    if (interest->pattern_count == 0) {
        interest->cache_hits++;
        match_literal(interest, hash, literal, out);
        return;
    }
    if (is_sibling(walked, literal)) {
        interest->cache_hits++;
        match_literal(interest, hash, literal, out);
        for (unsigned i = 0; i < walked->ref_count; i++)
            matched_push(out, walked->refs[i]);
        return;
    }
    const CacheEntry *entry = match_cache_find(&interest->cache, hash, literal);
    if (entry) {
        interest->cache_hits++;
        for (uint32_t i = 0; i < entry->ref_count; i++)
            matched_push(out, entry->refs[i]);
        return;
    }
    match_literal(interest, hash, literal, out);
    size_t literals = out->len;
    bool covers_siblings;
    bool is_cheap = walk(interest, literal, out, &covers_siblings) <= WALK_CHEAP_NODES;
    if (covers_siblings)
        remember_walk(walked, literal, out->at + literals, out->len - literals);
    if (!is_cheap || match_cache_takes_cheap(&interest->cache))
        match_cache_offer(&interest->cache, hash, literal, out->at, out->len);
}

static void remember(LastMatch *last, uint32_t hash, Slice literal, const Matched *matched) {
    if (last->seen != hash) {
        last->seen = hash;
        return;
    }
    if (literal.len > LAST_SUBJECT_MAX || matched->len > LAST_REFS_MAX)
        return;
    last->subject_len = (uint16_t)literal.len;
    last->ref_count = (uint16_t)matched->len;
    if (literal.len)
        memcpy(last->subject, literal.ptr, literal.len);
    for (size_t i = 0; i < matched->len; i++)
        last->refs[i] = matched->at[i];
}

void interest_look_up(Interest *interest, Slice literal, Matched *out) {
    uint64_t hash = hash_slice(literal);
    match_hashed(interest, hash, literal, out);
    remember(&interest->last, ref_hash(hash), literal, out);
}

Ref interest_exact(Interest *interest, Slice subject) {
    SubjectSlot slot = find_slot(interest, subject, false);
    return get(interest, &slot);
}

bool interest_receivers(Interest *interest, Slice subject, Slice queue, Receivers *out) {
    return ref_find_receivers(interest_exact(interest, subject), queue, out);
}

uint64_t interest_count(Interest *interest, Slice subject, Slice queue) {
    Receivers receivers;
    return interest_receivers(interest, subject, queue, &receivers)
               ? (uint64_t)receivers.own_count + receivers.remote_total
               : 0;
}

static uint64_t count_near(const Receivers *receivers) {
    uint64_t count = (uint64_t)receivers->own_count + receivers->remote_total;
    for (uint32_t i = 0; i < receivers->own_servers; i++)
        count -= receivers->own[i] != NULL;
    return count;
}

uint64_t interest_count_near(Interest *interest, Slice subject, Slice queue) {
    Receivers receivers;
    return interest_receivers(interest, subject, queue, &receivers) ? count_near(&receivers) : 0;
}

void ref_each_sub(Ref ref, void (*each)(void *cookie, Sub *sub), void *cookie) {
    Receivers receivers;
    for (uint32_t i = 0; ref_next_receivers(ref, &i, &receivers);)
        for (uint32_t k = 0; k < receivers.own_len; k++)
            if (receivers.own[k])
                each(cookie, receivers.own[k]);
}

void ref_each_count(Ref ref, void (*each)(void *cookie, Slice subject, Slice queue, uint64_t count),
                    void *cookie) {
    Receivers receivers;
    for (uint32_t i = 0; ref_next_receivers(ref, &i, &receivers);)
        each(cookie, ref_subject(ref), receivers.queue, count_near(&receivers));
}

/* Visits all interest. Exactly one of each and each_count is set. */
typedef struct Visitor {
    void (*each)(void *cookie, Sub *sub);
    void (*each_count)(void *cookie, Slice subject, Slice queue, uint64_t count);
    void *cookie;
} Visitor;

static void visit(void *cookie, Ref ref) {
    const Visitor *visitor = cookie;
    if (visitor->each)
        ref_each_sub(ref, visitor->each, visitor->cookie);
    else
        ref_each_count(ref, visitor->each_count, visitor->cookie);
}

/* A node and its chain of stars; their other children are edges of their own. */
static void visit_nodes(void *visitor, Ref edge) {
    for (const TrieNode *node = ref_ptr(edge); node; node = node->star) {
        visit(visitor, node->here);
        visit(visitor, node->tail);
    }
}

static void visit_between(Interest *interest, uint32_t first, uint32_t last, Visitor *visitor) {
    ref_table_each_between(&interest->literals, first, last, visit, visitor);
    ref_table_each_between(&interest->edges, first, last, visit_nodes, visitor);
    if (last == UINT32_MAX)
        visit_nodes(visitor, ref_make(interest->root, 0));
}

void interest_each(Interest *interest, void (*each)(void *cookie, Sub *sub), void *cookie) {
    visit_between(interest, 0, UINT32_MAX, &(Visitor){each, NULL, cookie});
}

/* The cursor is a hash, which keeps its meaning when the tables change. */
static bool visit_part(Interest *interest, uint32_t *at, Visitor *visitor) {
    uint32_t last = ref_table_part_end((uint64_t)interest->literals.cap + interest->edges.cap, *at);
    visit_between(interest, *at, last, visitor);
    *at = last + 1;
    return last == UINT32_MAX;
}

bool interest_each_part(Interest *interest, uint32_t *at, void (*each)(void *cookie, Sub *sub),
                        void *cookie) {
    return visit_part(interest, at, &(Visitor){each, NULL, cookie});
}

bool interest_each_count_part(Interest *interest, uint32_t *at,
                              void (*each)(void *cookie, Slice subject, Slice queue,
                                           uint64_t count),
                              void *cookie) {
    return visit_part(interest, at, &(Visitor){NULL, each, cookie});
}

void busy_settle(Busy *busy) {
    ASSERT(busy->depth == 0);
    for (size_t i = 0; i < busy->dirty.len; i++) {
        SubjectInterest *entry = busy->dirty.at[i];
        entry->is_dirty = false;
        subject_interest_settle(entry);
        drop_if_empty(busy->dirty_in.at[i], entry);
    }
    for (size_t i = 0; i < busy->dead.len; i++)
        mem_free(busy->dead.at[i]);
    vec_clear(&busy->dirty);
    vec_clear(&busy->dirty_in);
    vec_clear(&busy->dead);
}

void busy_done(Busy *busy) {
    vec_done(&busy->dirty);
    vec_done(&busy->dirty_in);
    vec_done(&busy->dead);
}

/* The trie. */

static uint32_t edge_hash(uint32_t parent_hash, Slice token) {
    return ref_hash((hash_slice(token) ^ parent_hash) * 0x9e3779b97f4a7c15u);
}

/* The walk visits a pattern with the last edge on its way, and one without an edge last of all. */
bool interest_walk_has_passed(uint32_t at, Slice subject) {
    if (!subject_has_wildcard(subject))
        return ref_hash(hash_slice(subject)) < at;
    uint32_t hash = 0, visited_at = UINT32_MAX;
    for (Slice token; slice_cut(&subject, '.', &token);) {
        hash = edge_hash(hash, token);
        if (!slice_equal(token, LIT("*")) && !slice_equal(token, LIT(">")))
            visited_at = hash;
    }
    return visited_at < at;
}

static TrieNode *find_child(const Interest *interest, const TrieNode *parent, Slice token) {
    if (parent->children == 0)
        return NULL;
    const uint32_t hash = edge_hash(parent->hash, token);
    const RefTable *table = ref_table_of(&interest->edges, hash);
    uint32_t at = ref_table_home(table, hash);
    for (Ref ref; (ref = ref_table_probe(table, hash, &at)) != 0; at = ref_table_after(table, at)) {
        TrieNode *node = ref_ptr(ref);
        if (node->parent == parent && slice_equal(slice_from(node->token, node->token_len), token))
            return node;
    }
    return NULL;
}

static TrieNode *make_child(Interest *interest, TrieNode *parent, Slice token) {
    bool is_star = slice_equal(token, LIT("*"));
    TrieNode *node = mem_zalloc(offsetof(TrieNode, token) + (is_star ? 0 : token.len));
    node->parent = parent;
    node->is_star = is_star;
    node->hash = edge_hash(parent->hash, token);
    if (is_star) {
        parent->star = node;
        return node;
    }
    node->token_len = (uint16_t)token.len;
    memcpy(node->token, token.ptr, token.len);
    parent->children++;
    ref_table_add(&interest->edges, node->hash, ref_make(node, 0));
    return node;
}

static void remove_edge(Interest *interest, const TrieNode *node) {
    ref_table_remove(&interest->edges, node->hash, ref_make(node, 0));
    node->parent->children--;
}

static void prune(Interest *interest, TrieNode *node) {
    while (node->parent && !node->here && !node->tail && !node->star && !node->children) {
        TrieNode *parent = node->parent;
        if (node->is_star)
            parent->star = NULL;
        else
            remove_edge(interest, node);
        mem_free(node);
        node = parent;
    }
}

static SubjectSlot find_slot(Interest *interest, Slice subject, bool make) {
    SubjectSlot slot = {0};
    if (!subject_has_wildcard(subject)) {
        slot.hash = hash_slice(subject);
        slot.is_there = find_literal(interest, slot.hash, subject, &slot.at) != 0;
        return slot;
    }
    Slice token;
    slot.node = interest->root;
    slot.is_there = true;
    while (slice_cut(&subject, '.', &token)) {
        if (slice_equal(token, LIT(">")) && subject.ptr == NULL) {
            slot.is_tail = true;
            break;
        }
        TrieNode *child =
            slice_equal(token, LIT("*")) ? slot.node->star : find_child(interest, slot.node, token);
        if (child == NULL && !make) {
            slot.is_there = false;
            break;
        }
        slot.node = child ? child : make_child(interest, slot.node, token);
    }
    return slot;
}

static const RefTable *literals_at(const Interest *interest, const SubjectSlot *slot) {
    return ref_table_of(&interest->literals, ref_hash(slot->hash));
}

static Ref get(const Interest *interest, const SubjectSlot *slot) {
    if (!slot->is_there)
        return 0;
    if (slot->node == NULL)
        return ref_table_get_at(literals_at(interest, slot), slot->at);
    return slot->is_tail ? slot->node->tail : slot->node->here;
}

/* Also invalidates the caches. */
static void put(Interest *interest, const SubjectSlot *slot, Slice subject, Ref ref) {
    interest->last.subject_len = 0;
    if (slot->node == NULL) {
        match_cache_drop(&interest->cache, slot->hash, subject);
        if (!slot->is_there)
            ref_table_add(&interest->literals, ref_hash(slot->hash), ref);
        else if (ref)
            ref_table_set_at(literals_at(interest, slot), slot->at, ref);
        else
            ref_table_remove(&interest->literals, ref_hash(slot->hash), get(interest, slot));
        return;
    }
    Ref *where = slot->is_tail ? &slot->node->tail : &slot->node->here;
    interest->pattern_count += (ref != 0);
    interest->pattern_count -= (*where != 0);
    *where = ref;
    interest->walked.stem_len = 0;
    match_cache_outdate(&interest->cache, subject);
    if (ref == 0)
        prune(interest, slot->node);
}

/* A subject with an empty token is covered by nothing. */
static bool has_empty_token(Slice subject) {
    bool at_begin = true;
    size_t i = 0;
#ifdef __SSE2__
    const __m128i dots = _mm_set1_epi8('.');
    for (; i + 16 <= subject.len; i += 16) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)(subject.ptr + i));
        unsigned dot = (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(bytes, dots));
        if (dot & (dot << 1 | at_begin))
            return true;
        at_begin = dot >> 15;
    }
#endif
    for (; i < subject.len; i++) {
        bool is_dot = subject.ptr[i] == '.';
        if (is_dot && at_begin)
            return true;
        at_begin = is_dot;
    }
    return at_begin;
}

typedef struct Branch {
    const TrieNode *node;
    size_t at; /* where its next token begins */
} Branch;

/* Each node is visited at most once: the work is bounded by the trie, whatever the subject. Returns
 * how many were. *out_covers_siblings: another last token would give the same. */
static unsigned walk(const Interest *interest, Slice subject, Matched *out,
                     bool *out_covers_siblings) {
    VEC(Branch) branches = {0};
    const TrieNode *node = interest->root;
    size_t at = 0;
    unsigned visited = 0;

    *out_covers_siblings = !has_empty_token(subject);
    if (!*out_covers_siblings)
        return 0;
    for (;; visited++) {
        if (node->tail)
            matched_push(out, node->tail);
        Slice rest = slice_from_at(subject, at), token = slice_first(rest, slice_find(rest, '.'));
        const TrieNode *child = find_child(interest, node, token), *star = node->star;
        if (token.len == rest.len) {
            *out_covers_siblings &= node->children == 0;
            if (child && child->here)
                matched_push(out, child->here);
            if (star && star->here)
                matched_push(out, star->here);
            child = star = NULL;
        }
        at += token.len + 1;
        if (child && star)
            vec_push(&branches, ((Branch){star, at}));
        if (child || star) {
            node = child ? child : star;
            continue;
        }
        if (branches.len == 0)
            break;
        Branch branch = vec_pop(&branches);
        node = branch.node;
        at = branch.at;
    }
    vec_done(&branches);
    return visited;
}
