/* Search: works out in steps what a function of stream_read.h would take long to find. While a
 * finished search exists and the stream has the same messages, that function answers from it at
 * once. So a search changes no result, and replicas need not agree on whether they make one.
 *
 * The searches of a stream take their steps one after the other. The stream's entries wait for the
 * search that is under way, and get a turn before the next. A long SEARCH_NEXT or SEARCH_COUNT
 * leaves that queue after a few steps and becomes a scan (match_scan.h), for which nothing waits.
 */
#pragma once

#include "stream/message/stream_read.h"

typedef enum SearchFor {
    SEARCH_NEXT,          /* stream_next */
    SEARCH_COUNT,         /* stream_next and stream_count */
    SEARCH_LAST,          /* stream_last, and stream_count from there */
    SEARCH_LASTS,         /* stream_last_per_subject, once, and stream_first_of_lasts */
    SEARCH_FIRST_OF_LASTS /* stream_first_of_lasts */
} SearchFor;

typedef struct SearchWanted {
    SearchFor what;
    Filters filters; /* they outlive the search */
    uint64_t from;
    uint64_t upto; /* of SEARCH_LASTS; 0 = any */
    size_t max;    /* likewise, as stream_few_last_per_subject has it; 0 = all */
} SearchWanted;

typedef struct Search Search;

/* False: the stream is so small that no search is made in it. */
bool stream_is_large(const Stream *stream);

/* NULL: the function is quick without a search, or too many wait. Else the first step is taken. If
 * that was not the last, done (may be NULL) is called after the last one; it may free the search.
 */
Search *search_begin(Stream *stream, const SearchWanted *wanted, void (*done)(void *cookie),
                     void *cookie);
/* The search, which is not done, goes right behind the one that is under way. */
void search_hurry(Search *search);
/* True for NULL too. */
bool search_is_done(const Search *search);
/* NULL-safe. Before the stream is freed. */
void search_free(Search *search);
