/* KeyPage: an answer of HW.KEYS, which is read in place and one entry at a time. Codec only. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

/* Its texts last until the next entry is read. */
typedef struct KeyEntry {
    Slice subject, headers, value;
    uint64_t revision;
    int64_t expires_ns; /* by the bucket's TTL, its own, or a touch; 0: never */
    bool is_marker, is_damaged;
    bool is_garbled; /* the subject is not UTF-8, and a server before 0.7.0 has replaced bytes */
} KeyEntry;

/* A zeroed one is ready, and can parse one answer after another. */
typedef struct KeyPage {
    bool has_more;
    Slice keys, last; /* as JSON */
    size_t at;
    Buf headers, value;
    Arena *arena;
} KeyPage;

/* The page borrows text. False: that is no page, but perhaps an error. */
bool key_page_parse(KeyPage *page, Slice text);
/* ERR_NOT_FOUND after the last entry, and ERR_CORRUPT for one that is not understood. */
MUST_CHECK Status key_page_next(KeyPage *page, KeyEntry *out_entry);
/* If it has more, the next page begins behind this entry, which has only a subject. */
KeyEntry key_page_last(KeyPage *page);
void key_page_done(KeyPage *page);
