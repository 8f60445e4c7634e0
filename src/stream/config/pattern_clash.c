/* A hash join, token by token: the patterns with wildcards are joined with all patterns. Each step
 * splits a join by the next token into smaller ones, until one side is short. */
#include "stream/config/pattern_clash.h"

#include "base/mem.h"
#include "base/slice_list.h"
#include "base/vec.h"
#include "proto/subject.h"
#include "stream/index/subject_table.h"

enum {
    COMPARED_MAX = 2, /* so few are compared with each pattern of the other side */
    /* A lookup may visit every pattern of an index, so more are joined with these instead. */
    WILDCARDS_LOOKED_UP_MAX = 64,
    PATTERNS_MANY = 2048, /* looking up each costs more than a pass over most indexes */
};

typedef struct Item {
    uint32_t position;
    uint32_t rest_at; /* where the tokens begin that are not looked at yet; beyond the end: none */
} Item;
typedef VEC(Item) Items; /* ascending by position */

/* So far the tokens of each wide pattern agree with those of each other pattern. */
typedef struct Join {
    Items wide, other;
} Join;

typedef struct Joiner {
    const Slice *patterns;
    bool may_cross;
    VEC(Join) due;
    PatternClash found;
} Joiner;

static void note_clash(PatternClash *found, size_t a, size_t b) {
    size_t earlier = a < b ? a : b, later = a < b ? b : a;
    if (earlier < found->with_later)
        found->with_later = earlier;
    if (later < found->with_earlier)
        found->with_earlier = later;
}

/* a is the position of the wide pattern. */
static void compare(Joiner *joiner, size_t a, size_t b) {
    Slice wide = joiner->patterns[a], other = joiner->patterns[b];
    if (a != b &&
        (joiner->may_cross ? subject_is_subset(other, wide) : subject_overlaps(wide, other)))
        note_clash(&joiner->found, a, b);
}

static void compare_each(Joiner *joiner, const Join *join) {
    for (size_t i = 0; i < join->wide.len; i++)
        for (size_t k = 0; k < join->other.len; k++)
            compare(joiner, join->wide.at[i].position, join->other.at[k].position);
}

/* For a join in which all pairs clash: only the first patterns of each side matter. */
static void add_if_early(Items *items, Item item) {
    if (items->len < COMPARED_MAX)
        vec_push(items, item);
}

/* The wide patterns that have the same literal token. Most have it alone, and need no join. */
typedef struct Group {
    Item first;
    uint32_t place; /* of their join in Joiner.due, plus one; 0 = first is alone */
} Group;

/* The joins that one becomes, beside those of its groups. */
typedef struct Split {
    Join ended;       /* neither has the token */
    Join below_tail;  /* the wide pattern has ">" */
    Join below_star;  /* it has "*" */
    Join across_star; /* it has a literal, the other has "*" */
    Group *groups;
    Slice *tokens; /* by group */
    size_t group_count;
    SubjectTable by_token;
} Split;

typedef enum TokenKind { TOKEN_NONE, TOKEN_TAIL, TOKEN_STAR, TOKEN_LITERAL } TokenKind;

static TokenKind cut_token(const Joiner *joiner, Item *item, Slice *out_token) {
    const Slice pattern = joiner->patterns[item->position];
    if (item->rest_at > pattern.len)
        return TOKEN_NONE;
    const Slice rest = slice_from_at(pattern, item->rest_at);
    *out_token = slice_first(rest, slice_find(rest, '.'));
    item->rest_at += (uint32_t)out_token->len + 1;
    if (slice_equal(rest, LIT(">")))
        return TOKEN_TAIL;
    return slice_equal(*out_token, LIT("*")) ? TOKEN_STAR : TOKEN_LITERAL;
}

static void add_to_group(Joiner *joiner, Split *split, Slice token, Item item) {
    split->tokens[split->group_count] = token;
    const size_t at = subject_table_add(&split->by_token, split->group_count);
    Group *group = &split->groups[at];
    if (at == split->group_count) {
        *group = (Group){item};
        split->group_count++;
        return;
    }
    if (!group->place) {
        vec_push(&joiner->due, (Join){0});
        group->place = (uint32_t)joiner->due.len;
        vec_push(&joiner->due.at[group->place - 1].wide, group->first);
    }
    vec_push(&joiner->due.at[group->place - 1].wide, item);
}

static void split_wide(Joiner *joiner, Split *split, Item item) {
    Slice token;
    const TokenKind kind = cut_token(joiner, &item, &token);
    if (kind == TOKEN_NONE) {
        add_if_early(&split->ended.wide, item);
    } else if (kind == TOKEN_TAIL) {
        add_if_early(&split->below_tail.wide, item);
    } else if (kind == TOKEN_STAR) {
        vec_push(&split->below_star.wide, item);
    } else {
        add_to_group(joiner, split, token, item);
        if (!joiner->may_cross)
            vec_push(&split->across_star.wide, item);
    }
}

/* A pattern with ">" here meets the others where it is the wide one. */
static void split_other(Joiner *joiner, Split *split, Item item) {
    Slice token;
    const TokenKind kind = cut_token(joiner, &item, &token);
    if (kind == TOKEN_NONE) {
        add_if_early(&split->ended.other, item);
        return;
    }
    add_if_early(&split->below_tail.other, item);
    if (kind == TOKEN_TAIL)
        return;
    if (split->below_star.wide.len)
        vec_push(&split->below_star.other, item);
    const size_t at = subject_table_find(&split->by_token, token);
    const Group *group = at < split->group_count ? &split->groups[at] : NULL;
    if (group && group->place)
        vec_push(&joiner->due.at[group->place - 1].other, item);
    else if (group)
        compare(joiner, group->first.position, item.position);
    else if (kind == TOKEN_STAR)
        vec_push(&split->across_star.other, item);
}

static void split_join(Joiner *joiner, const Join *join) {
    Split split = {.groups = mem_alloc(join->wide.len * sizeof *split.groups),
                   .tokens = mem_alloc(join->wide.len * sizeof *split.tokens)};
    subject_table_init(&split.by_token, split.tokens, join->wide.len);
    for (size_t i = 0; i < join->wide.len; i++)
        split_wide(joiner, &split, join->wide.at[i]);
    for (size_t i = 0; i < join->other.len; i++)
        split_other(joiner, &split, join->other.at[i]);
    subject_table_done(&split.by_token);
    mem_free(split.tokens);
    mem_free(split.groups);
    vec_push(&joiner->due, split.ended);
    vec_push(&joiner->due, split.below_tail);
    vec_push(&joiner->due, split.below_star);
    vec_push(&joiner->due, split.across_star);
}

/* Works off the joins that are due. */
static PatternClash finish(Joiner *joiner) {
    while (joiner->due.len) {
        Join join = vec_pop(&joiner->due);
        if (join.wide.len <= COMPARED_MAX || join.other.len <= COMPARED_MAX)
            compare_each(joiner, &join);
        else
            split_join(joiner, &join);
        vec_done(&join.wide);
        vec_done(&join.other);
    }
    vec_done(&joiner->due);
    return joiner->found;
}

/* The literal tokens that all patterns begin with, and the dot behind them. These need no split. */
static Slice shared_tokens(const Slice *patterns, size_t count) {
    return subject_literal_begin(slice_list_common_start(patterns, count));
}

/* Finds the literals that come twice, and returns the join of everything else. */
static Join begin(Joiner *joiner, size_t count) {
    const Slice *patterns = joiner->patterns;
    SubjectTable literals;
    Join all = {0};
    const uint32_t rest_at = (uint32_t)shared_tokens(patterns, count).len;
    subject_table_init(&literals, patterns, count);
    for (uint32_t i = 0; i < count; i++) {
        if (patterns[i].len == 0)
            continue;
        if (subject_has_wildcard(patterns[i])) {
            vec_push(&all.wide, ((Item){i, rest_at}));
            continue;
        }
        size_t first = subject_table_add(&literals, i);
        if (first != i)
            note_clash(&joiner->found, first, i);
    }
    subject_table_done(&literals);
    for (uint32_t i = 0; all.wide.len && i < count; i++)
        if (patterns[i].len)
            vec_push(&all.other, ((Item){i, rest_at}));
    return all;
}

PatternClash patterns_find_clash(const Slice *patterns, size_t count, bool may_cross) {
    Joiner joiner = {.patterns = patterns, .may_cross = may_cross, .found = {SIZE_MAX, SIZE_MAX}};
    if (count < 2)
        return joiner.found;
    vec_push(&joiner.due, begin(&joiner, count));
    return finish(&joiner);
}

/* A pattern that ends with ">" meets the others only where it is the wide one, so those of the rest
 * have a second join. */
bool patterns_overlap_the_rest(const Slice *patterns, size_t own_count, size_t count) {
    Joiner joiner = {.patterns = patterns, .found = {SIZE_MAX, SIZE_MAX}};
    Join of_own = {0}, of_tails = {0};
    if (own_count == 0 || own_count == count)
        return false;
    const Slice own = shared_tokens(patterns, own_count),
                rest = shared_tokens(patterns + own_count, count - own_count);
    const uint32_t rest_at = (uint32_t)(own.len < rest.len ? own.len : rest.len);
    if (!slice_equal(slice_first(own, rest_at), slice_first(rest, rest_at)))
        return false;
    for (uint32_t i = 0; i < count; i++) {
        Item item = {i, rest_at};
        if (i < own_count) {
            vec_push(&of_own.wide, item);
            vec_push(&of_tails.other, item);
            continue;
        }
        vec_push(&of_own.other, item);
        if (slice_ends_with(patterns[i], LIT(">")))
            vec_push(&of_tails.wide, item);
    }
    vec_push(&joiner.due, of_own);
    vec_push(&joiner.due, of_tails);
    return finish(&joiner).with_later != SIZE_MAX;
}

/* True: the index has nothing below the tokens that all patterns begin with. */
static bool are_apart(const Slice *patterns, size_t count, const FilterIndex *index,
                      FilterVisit *counts, void *cookie) {
    Buf text = {0};
    buf_append(&text, shared_tokens(patterns, count));
    buf_append_char(&text, '>');
    const Slice all = buf_slice(&text);
    const bool overlaps = filter_index_overlaps(index, &all, 1, counts, cookie);
    buf_done(&text);
    return !overlaps;
}

bool patterns_overlap_index(const Slice *patterns, size_t count, FilterIndex *index,
                            FilterVisit *counts, void *cookie) {
    if (count >= PATTERNS_MANY && are_apart(patterns, count, index, counts, cookie))
        return false;
    size_t wildcards = 0;
    for (size_t i = 0; i < count; i++)
        wildcards += subject_has_wildcard(patterns[i]);
    if (wildcards <= WILDCARDS_LOOKED_UP_MAX)
        return filter_index_overlaps(index, patterns, count, counts, cookie);

    FilterTexts all = {0};
    filter_index_gather(index, counts, cookie, &all);
    const size_t gathered = all.len;
    for (size_t i = 0; gathered && i < count; i++)
        vec_push(&all, patterns[i].len ? patterns[i] : LIT(">"));
    bool overlaps = gathered && patterns_overlap_the_rest(all.at, gathered, all.len);
    vec_done(&all);
    return overlaps;
}
