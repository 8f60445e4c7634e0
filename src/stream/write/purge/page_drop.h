/* PageDrop: removes the messages of a purge a page at a time, with the same result as stream_drop
 * for each. It sums them up by subject and by log segment, so that subjects, consumers and the log
 * are updated once for many messages. The stream stores nothing while it exists. */
#pragma once

#include "stream/index/msg_bits.h"

typedef struct Stream Stream;
typedef struct PageDrop PageDrop;

enum { STREAM_DROP_WORK = 64 }; /* of one stream_drop */

PageDrop *page_drop_new(Stream *stream);
/* NULL-safe. */
void page_drop_free(PageDrop *drop);

/* Removes these messages, and subtracts its work from *budget. They are above those of earlier
 * calls, and their subjects have no older ones. Until page_drop_flush, the caller may only read
 * later pages. False, only with may_fail: a try has failed (stream_index.h), and it has removed
 * none. */
bool page_drop_add(PageDrop *drop, const MsgBits *bits, bool may_fail, PageWork *budget);
/* Makes the stream consistent again. */
void page_drop_flush(PageDrop *drop);
