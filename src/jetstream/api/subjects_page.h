/* SubjectsPage: subjects of a stream with their counts, LIMIT_API_SUBJECTS_PER_PAGE at a time, as
 * stream info shows them. Few are gathered at once, or by a search if the filter passes many
 * others. Of many, one page costs what is on it, if the one before was asked for lately, and is
 * made over many turns (stream_keys.h). */
#pragma once

#include "stream/call/call.h"
#include "stream/message/stream_read.h"

typedef struct SubjectsPage {
    uint64_t total; /* that the filter covers */
    Buf list;       /* members of a JSON object */
} SubjectsPage;

/* Calls ready, now or later, with a page that is its own until it returns; unless the stream goes:
 * then the call is answered. Or the call waits behind other pages, and is run again (listings.h).
 * On the stream's home. */
void subjects_page_make(ApiCall *call, Stream *stream, Slice filter, uint64_t offset,
                        void (*ready)(ApiCall *call, Stream *stream, const SubjectsPage *page));
