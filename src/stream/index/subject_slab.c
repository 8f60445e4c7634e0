/* The memory of a subject index: pieces of a few sizes in pages; a piece's number says where it
 * is, so that there is no table of pointers. */
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "stream/index/subject_index_private.h"

enum {
    FIRST_PAGE_UNITS = 64,
    PAGES_MAX = 1 << (31 - SLAB_PAGE_BITS), /* in use at a time */
    EXACT_UNITS =
        64, /* sizes with a free list of their own; larger ones are rounded to powers of two */
};

static uint32_t slab_units(size_t bytes, unsigned *out_list) {
    uint32_t units = (uint32_t)((bytes + SLAB_UNIT - 1) / SLAB_UNIT);
    if (units <= EXACT_UNITS) {
        *out_list = units - 1;
        return units;
    }
    uint32_t rounded = 2 * EXACT_UNITS;
    unsigned list = EXACT_UNITS;
    while (rounded < units) {
        rounded *= 2;
        list++;
    }
    *out_list = list;
    return rounded;
}

bool slab_is_below(const SubjectIndex *index, uint32_t page) {
    const SubjectIndex *below = index->below;
    return below && page < below->page_count && below->pages[page];
}

/* A number for a new page; those of what was set aside are taken too, as ids must differ. */
static uint32_t free_page(SubjectIndex *index) {
    uint32_t page = 0;
    while ((page < index->page_count && index->pages[page]) || slab_is_below(index, page))
        page++;
    ASSERT(page < PAGES_MAX); /* 16 GiB of subjects */
    if (page >= index->page_cap) {
        index->page_cap = page + page / 2 + 1;
        index->pages = mem_realloc(index->pages, index->page_cap * sizeof *index->pages);
    }
    for (; index->page_count <= page; index->page_count++)
        index->pages[index->page_count] = NULL;
    return page;
}

/* Room for `units` at the end of the last page, or a new page. The first one begins small and may
 * move. */
static void slab_grow(SubjectIndex *index, uint32_t units) {
    bool is_first = index->page_count <= 1 && !index->below;
    uint32_t want = index->units_cap ? index->units_cap : FIRST_PAGE_UNITS;

    if (is_first && index->units_used + units <= SLAB_PAGE_UNITS) {
        if (!index->pages) {
            index->pages = mem_alloc(sizeof *index->pages);
            index->pages[0] = NULL;
            index->page_cap = index->page_count = 1;
            index->units_used = 1; /* id 0 is none */
        }
        while (want < index->units_used + units)
            want *= 2;
        index->pages[0] = mem_realloc(index->pages[0], (size_t)want * SLAB_UNIT);
        index->units_cap = want;
        return;
    }
    index->page_at = free_page(index);
    index->pages[index->page_at] = mem_alloc((size_t)SLAB_PAGE_UNITS * SLAB_UNIT);
    index->units_used = index->page_at == 0; /* id 0 is none */
    index->units_cap = SLAB_PAGE_UNITS;
}

uint32_t slab_alloc(SubjectIndex *index, size_t bytes) {
    unsigned list;
    uint32_t units = slab_units(bytes, &list);
    uint32_t id = index->free_lists[list];
    if (id) {
        memcpy(&index->free_lists[list], slab_at(index, id), sizeof id);
        return id;
    }
    if (index->page_count == 0 || index->units_used + units > index->units_cap)
        slab_grow(index, units);
    id = index->page_at << SLAB_PAGE_BITS | index->units_used;
    index->units_used += units;
    return id;
}

void slab_free(SubjectIndex *index, uint32_t id, size_t bytes) {
    unsigned list;
    slab_units(bytes, &list);
    memcpy(slab_at(index, id), &index->free_lists[list], sizeof id);
    index->free_lists[list] = id;
}
