/* PageFilter: finds the messages of a page that match some filters. In an index file it reads only
 * the column of subjects, and compares each subject once; for that it keeps two bits for each
 * subject of one file. The stream may change between calls. */
#pragma once

#include "stream/index/msg_bits.h"
#include "stream/message/stream_read.h"

typedef struct PageFilter PageFilter;

/* There is at least one pattern, and the patterns outlive the result. */
PageFilter *page_filter_new(const Stream *stream, const Filters *filters);
/* NULL-safe. */
void page_filter_free(PageFilter *filter);

/* Clears the bits of the messages that do not match, and subtracts its work from *budget. bits is
 * as msg_index_bits_from gives it. */
void page_filter_apply(PageFilter *filter, MsgBits *bits, PageWork *budget);
