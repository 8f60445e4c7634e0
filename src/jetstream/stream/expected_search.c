#include "jetstream/stream/expected_search.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/message/stream_search.h"
#include "jetstream/stream/stream_parts.h"
#include "proto/subject.h"

typedef struct ExpectedSearch {
    uint64_t index; /* of the entry */
    Search *search;
    Slice pattern;
    char text[];
} ExpectedSearch;

bool expected_search_is_needed(Stream *stream, const PubHeaders *ask) {
    return ask->expected_subject.len && stream_is_large(stream) &&
           subject_is_valid(ask->expected_subject) &&
           !stream_last_nearby(stream, &(Filters){&ask->expected_subject, 1}, &(uint64_t){0});
}

bool expected_search_prepare(Stream *stream, uint64_t index, const PubHeaders *ask) {
    ExpectedSearch *expected = stream->parts->expected;
    if (expected && expected->index == index)
        return search_is_done(expected->search);
    expected_search_free(stream);
    if (!expected_search_is_needed(stream, ask))
        return true;
    const Slice pattern = ask->expected_subject;
    expected = stream->parts->expected = mem_alloc(sizeof *expected + pattern.len);
    memcpy(expected->text, pattern.ptr, pattern.len);
    expected->index = index;
    expected->pattern = slice_from(expected->text, pattern.len);
    expected->search =
        search_begin(stream, &(SearchWanted){SEARCH_LAST, {&expected->pattern, 1}}, NULL, NULL);
    return search_is_done(expected->search);
}

void expected_search_free(Stream *stream) {
    ExpectedSearch *expected = stream->parts->expected;
    if (!expected)
        return;
    search_free(expected->search);
    mem_free(expected);
    stream->parts->expected = NULL;
}
