/* The ordered view of a stream's subjects. The first listing of keys builds it, over many turns;
 * the stream drops it when nobody has listed for a while. */
#pragma once

#include "stream/message/stream_read.h"

/* True: stream->subjects.order is complete now. Else it is being built, a slice in each turn: the
 * caller asks again when the wait ends. */
bool stream_keys_are_ordered(Stream *stream, Wait *wait);

/* Where a page of the subjects that filter covers has ended, for the request of the next page. */
typedef struct KeyMark {
    Slice filter, after;
    uint64_t offset, total;
} KeyMark;
/* Copies; a few are kept, as long as the order is. */
void stream_keys_mark(Stream *stream, const KeyMark *mark);
/* NULL: none is known. */
const KeyMark *stream_keys_find_mark(const Stream *stream, Slice filter, uint64_t offset);

void stream_keys_init(Stream *stream);
void stream_keys_done(Stream *stream);
