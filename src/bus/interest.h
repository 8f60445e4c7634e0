/* Interest: which subscriptions, of this worker and of others, cover a subject of one account.
 *
 *     literals                  the trie of "orders.>", "orders.*", "orders.*.paid" and "*.new"
 *
 *     "orders.new" -> Ref       root --"orders"--> node --star--> node --"paid"--> node
 *     "orders.old" -> Ref         |                 tail: Ref      here: Ref        here: Ref
 *     "inbox.7"    -> Ref         +--star--> node --"new"--> node
 *                                                             here: Ref
 *
 * Literal subjects are in a hash, patterns in a trie of tokens whose edges are in one hash, so a
 * level costs one probe. A subject that has one subscription costs the subscription and a slot; a
 * second one makes a SubjectInterest. One that changes inside does not outdate the cache. While a
 * fan-out runs (Busy), what it may still look at stays in memory. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/vec.h"
#include "bus/match_cache.h"
#include "bus/subject_interest.h"

typedef struct Interest Interest;

/* Shared by all accounts of a worker. */
typedef struct Busy {
    unsigned depth; /* fan-outs running inside each other */
    VEC(void *) dead;
    VEC(SubjectInterest *) dirty;
    VEC(Interest *) dirty_in; /* parallel to dirty */
} Busy;

typedef struct TrieNode TrieNode;
struct TrieNode {
    TrieNode *parent;
    TrieNode *star;
    Ref here;          /* the pattern that ends here */
    Ref tail;          /* this and ">" */
    uint32_t children; /* edges out of here, star not counted */
    uint32_t hash;     /* of the edge that leads here; of a star, made from its parent's */
    bool is_star;
    uint16_t token_len;
    char token[];
};

/* This remembers what covers a subject that was asked for twice in a row. As long as one inbox or
 * one deliver subject gets many messages, it is not hashed and looked up for each. Any change ends
 * that. */
enum { LAST_SUBJECT_MAX = 64, LAST_REFS_MAX = 4 };
typedef struct LastMatch {
    uint32_t seen;        /* hash of the subject that was asked for last */
    uint16_t subject_len; /* 0 = nothing is known */
    uint16_t ref_count;
    Ref refs[LAST_REFS_MAX];
    char subject[LAST_SUBJECT_MAX];
} LastMatch;

/* What the last walk of the trie has found, if no pattern names the last token of its subject: that
 * covers all siblings of the subject, such as the inboxes of a client or the keys of a bucket. A
 * change of patterns ends it. */
typedef struct LastWalk {
    uint16_t stem_len; /* 0 = nothing is known */
    uint16_t ref_count;
    Ref refs[LAST_REFS_MAX];
    char stem[LAST_SUBJECT_MAX]; /* the subject without its last token */
} LastWalk;

struct Interest {
    Busy *busy;
    RefTable literals;
    RefTable edges; /* Ref is a TrieNode */
    TrieNode *root;
    size_t pattern_count;
    MatchCache cache;
    LastMatch last;
    LastWalk walked;
    uint64_t matches, cache_hits;
};

/* What covers a subject. */
enum { MATCHED_AT_HAND = 14 };
typedef struct Matched {
    Ref *at;
    size_t len, cap;
    Ref own[MATCHED_AT_HAND];
} Matched;

void interest_init(Interest *interest, Busy *busy);
/* Frees subscriptions that are left, too. */
void interest_done(Interest *interest);

void interest_add(Interest *interest, Sub *sub);
/* Frees sub, at once or when the fan-out is over. */
void interest_remove(Interest *interest, Sub *sub);
/* Not while busy. denials: of those subscriptions, NULL = none. */
void interest_change_remote(Interest *interest, Slice subject, Slice queue, unsigned worker,
                            Shared *denials, int64_t delta);

/* The part of interest_match for a subject that is not the last one. */
void interest_look_up(Interest *interest, Slice literal, Matched *out);

/* Refs stay good while busy->depth > 0, or until interest changes. matched_done afterwards. */
static inline void interest_match(Interest *interest, Slice literal, Matched *out) {
    const LastMatch *last = &interest->last;
    out->at = out->own;
    out->cap = MATCHED_AT_HAND;
    interest->matches++;
    if (last->subject_len == literal.len && literal.len > 0 &&
        memcmp(last->subject, literal.ptr, literal.len) == 0) {
        interest->cache_hits++;
        memcpy(out->own, last->refs, sizeof last->refs);
        out->len = last->ref_count;
    } else {
        out->len = 0;
        interest_look_up(interest, literal, out);
    }
}
static inline void matched_done(Matched *matched) {
    if (matched->at != matched->own)
        mem_free(matched->at);
}

/* The interest in exactly this subject or pattern; 0 when there is none. */
Ref interest_exact(Interest *interest, Slice subject);
/* Those to exactly this subject and queue; false: there are none. */
bool interest_receivers(Interest *interest, Slice subject, Slice queue, Receivers *out);
/* This counts those receivers, both own ones and other workers'. With an empty queue, only plain
 * ones count. */
uint64_t interest_count(Interest *interest, Slice subject, Slice queue);
/* This leaves out those that other servers have at this worker. */
uint64_t interest_count_near(Interest *interest, Slice subject, Slice queue);

void interest_each(Interest *interest, void (*each)(void *cookie, Sub *sub), void *cookie);
/* See account_each_sub_part. */
bool interest_each_part(Interest *interest, uint32_t *at, void (*each)(void *cookie, Sub *sub),
                        void *cookie);
/* This visits each subject and queue in parts, with its interest_count_near. */
bool interest_each_count_part(Interest *interest, uint32_t *at,
                              void (*each)(void *cookie, Slice subject, Slice queue,
                                           uint64_t count),
                              void *cookie);
void ref_each_sub(Ref ref, void (*each)(void *cookie, Sub *sub), void *cookie);
void ref_each_count(Ref ref, void (*each)(void *cookie, Slice subject, Slice queue, uint64_t count),
                    void *cookie);

/* Frees it now, or when depth is back at 0. */
void busy_free(Busy *busy, void *ptr);
/* When depth is back at 0. */
void busy_settle(Busy *busy);
static inline bool busy_has_work(const Busy *busy) {
    return busy->dead.len > 0 || busy->dirty.len > 0;
}
void busy_done(Busy *busy);
