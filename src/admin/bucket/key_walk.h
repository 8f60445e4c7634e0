/* KeyWalk: reads the last message of each subject of a stream by HW.KEYS, in the order of the
 * subjects. It holds one page, and goes on behind the last subject after a change of leader. So it
 * visits each subject that exists throughout once. */
#pragma once

#include "admin/bucket/key_page.h"
#include "admin/side.h"

typedef struct KeyWalk {
    Side *side;
    const char *stream;
    Slice filter, prefix, from; /* of whole subjects; empty: no bound */
    bool wants_values, wants_markers;
    unsigned limit; /* of a page; 0: the largest */
    /* False stops the walk, with the side's error set. */
    bool (*visit)(void *cookie, const KeyEntry *entry);
    void *cookie;

    bool has_more; /* after a page */
    Buf after;
    KeyPage page;
} KeyWalk;

/* Visits the next page. False: the side's error is set. */
bool key_walk_page(KeyWalk *walk);
void key_walk_done(KeyWalk *walk);
/* Visits all pages, and calls key_walk_done. */
bool key_walk_all(KeyWalk *walk);
/* The order of a walk: token by token, and bytewise within a token. */
int key_walk_compare(Slice a, Slice b);
