#include "stream/write/expected_search.h"

#include <string.h>

#include "base/mem.h"
#include "proto/subject.h"
#include "stream/message/stream_search.h"
#include "stream/write/batch/stream_batch.h"

typedef struct PatternSearch {
    Search *search;
    Slice pattern;
    char text[];
} PatternSearch;

typedef struct ExpectedSearch {
    uint64_t index;                /* of the entry */
    size_t at;                     /* in a batch: the members before it have their searches */
    VEC(PatternSearch *) patterns; /* only the last search may be under way */
} ExpectedSearch;

bool expected_search_is_needed(Stream *stream, const PubHeaders *ask) {
    return ask->expected_subject.len && stream_is_large(stream) &&
           subject_is_valid(ask->expected_subject) &&
           !stream_last_nearby(stream, &(Filters){&ask->expected_subject, 1}, &(uint64_t){0});
}

/* NULL: no search was made for that entry. */
static ExpectedSearch *searches_of(Stream *stream, uint64_t index) {
    if (stream->parts->expected && stream->parts->expected->index != index)
        expected_search_free(stream);
    return stream->parts->expected;
}

static bool is_done(const ExpectedSearch *expected) {
    return search_is_done(expected->patterns.at[expected->patterns.len - 1]->search);
}

static ExpectedSearch *begin(Stream *stream, uint64_t index, Slice pattern) {
    if (!stream->parts->expected)
        stream->parts->expected = mem_zalloc(sizeof(ExpectedSearch));
    ExpectedSearch *expected = stream->parts->expected;
    PatternSearch *one = mem_alloc(sizeof *one + pattern.len);
    memcpy(one->text, pattern.ptr, pattern.len);
    one->pattern = slice_from(one->text, pattern.len);
    one->search =
        search_begin(stream, &(SearchWanted){SEARCH_LAST, {&one->pattern, 1}}, NULL, NULL);
    expected->index = index;
    vec_push(&expected->patterns, one);
    return expected;
}

bool expected_search_prepare(Stream *stream, uint64_t index, const PubHeaders *ask) {
    const ExpectedSearch *expected = searches_of(stream, index);
    if (!expected && expected_search_is_needed(stream, ask))
        expected = begin(stream, index, ask->expected_subject);
    return !expected || is_done(expected);
}

static bool has_pattern(const ExpectedSearch *expected, Slice pattern) {
    for (size_t i = 0; expected && i < expected->patterns.len; i++)
        if (slice_equal(expected->patterns.at[i]->pattern, pattern))
            return true;
    return false;
}

/* This returns the pattern of the next member from *at on that needs a search which expected lacks.
 * It is empty if there is none. */
static Slice next_pattern(Stream *stream, const Record *batch, const ExpectedSearch *expected,
                          size_t *at) {
    Record member;
    LogPosition place;
    PubHeaders ask;
    while (stream_is_large(stream) && batch_next_member(batch, 0, at, &member, &place)) {
        /* Few members have the header, and this is quicker than parsing. */
        if (slice_find_slice(member.headers, LIT("-Subject")) >= member.headers.len)
            continue;
        pub_headers_parse(member.headers, &ask);
        if (!has_pattern(expected, ask.expected_subject) && expected_search_is_needed(stream, &ask))
            return ask.expected_subject;
    }
    return (Slice){0};
}

bool expected_search_is_needed_by_batch(Stream *stream, const Record *batch) {
    return next_pattern(stream, batch, NULL, &(size_t){0}).len > 0;
}

bool expected_search_prepare_batch(Stream *stream, const Record *batch) {
    const ExpectedSearch *expected = searches_of(stream, batch->index);
    if (expected && !is_done(expected))
        return false;
    size_t at = expected ? expected->at : 0;
    Slice pattern = next_pattern(stream, batch, expected, &at);
    if (pattern.len)
        begin(stream, batch->index, pattern)->at = at;
    return pattern.len == 0;
}

void expected_search_free(Stream *stream) {
    ExpectedSearch *expected = stream->parts->expected;
    if (!expected)
        return;
    for (size_t i = 0; i < expected->patterns.len; i++) {
        search_free(expected->patterns.at[i]->search);
        mem_free(expected->patterns.at[i]);
    }
    vec_done(&expected->patterns);
    mem_free(expected);
    stream->parts->expected = NULL;
}
