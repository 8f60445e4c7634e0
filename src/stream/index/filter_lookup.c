#include "stream/index/filter_lookup.h"

#include "base/mem.h"
#include "proto/subject.h"
#include "proto/subject_tree.h"
#include "stream/index/subject_table.h"

struct FilterLookup {
    const Slice *filters;
    size_t count, literal_count;
    size_t everything; /* the first filter that is empty or ">"; SIZE_MAX = none */
    SubjectTable literals;
    SubjectTree wildcards;
};

static bool is_everything(Slice filter) {
    return filter.len == 0 || slice_equal(filter, LIT(">"));
}

static bool is_literal(Slice filter) {
    return filter.len > 0 && !subject_has_wildcard(filter);
}

FilterLookup *filter_lookup_new(const Slice *filters, size_t count) {
    if (count <= FILTERS_FEW)
        return NULL;
    FilterLookup *lookup = mem_alloc(sizeof *lookup);
    *lookup = (FilterLookup){.filters = filters, .count = count, .everything = SIZE_MAX};
    for (size_t i = 0; i < count; i++) {
        if (is_literal(filters[i])) {
            if (lookup->literal_count++ == 0)
                subject_table_init(&lookup->literals, filters, count);
            (void)subject_table_add(&lookup->literals, i);
        } else if (!is_everything(filters[i])) {
            if (lookup->wildcards.entries.len == 0)
                subject_tree_reserve(&lookup->wildcards, count - i);
            subject_tree_add(&lookup->wildcards, filters[i], i);
        } else if (i < lookup->everything) {
            lookup->everything = i;
        }
    }
    return lookup;
}

void filter_lookup_free(FilterLookup *lookup) {
    if (lookup == NULL)
        return;
    subject_tree_done(&lookup->wildcards);
    subject_table_done(&lookup->literals);
    mem_free(lookup);
}

bool filter_lookup_covers(const FilterLookup *lookup, size_t count, Slice subject) {
    return lookup->everything < count ||
           (lookup->literal_count && subject_table_find(&lookup->literals, subject) < count) ||
           subject_tree_matches(&lookup->wildcards, count, subject);
}

static bool has_literal_covered(const FilterLookup *lookup, const Slice *others, size_t count) {
    FilterLookup *of_others = filter_lookup_new(others, count);
    bool is_found = false;
    for (size_t i = 0; i < lookup->count && !is_found; i++) {
        const Slice filter = lookup->filters[i];
        if (!is_literal(filter))
            continue;
        is_found = of_others && filter_lookup_covers(of_others, count, filter);
        for (size_t k = 0; !of_others && k < count && !is_found; k++)
            is_found = subject_matches(others[k], filter);
    }
    filter_lookup_free(of_others);
    return is_found;
}

bool filter_lookup_overlaps(const FilterLookup *lookup, const Slice *others, size_t count) {
    bool has_wildcard = false;
    for (size_t i = 0; i < count; i++) {
        const bool is_plain = is_literal(others[i]);
        if (lookup->everything != SIZE_MAX || is_everything(others[i]) ||
            (is_plain ? filter_lookup_covers(lookup, lookup->count, others[i])
                      : subject_tree_overlaps(&lookup->wildcards, others[i])))
            return true;
        has_wildcard |= !is_plain;
    }
    return has_wildcard && lookup->literal_count && has_literal_covered(lookup, others, count);
}
