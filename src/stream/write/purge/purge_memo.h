/* PurgeMemo: what the parts of a split purge share on one replica, so that each part need not
 * filter the stream from its start. It changes no result. A stream keeps one, for a few seconds. */
#pragma once

#include "io/timer.h"
#include "stream/message/page_filter.h"

typedef struct PurgeMemo {
    PageFilter *pages;
    uint64_t from; /* the filter covers no message below it */
    /* Private. */
    Stream *stream;
    Timer timer;
    Slice filter;
    char text[];
} PurgeMemo;

/* The stream's own if that is of this filter, else a new one. The caller owns it. */
PurgeMemo *purge_memo_take(Stream *stream, Slice filter);
/* Takes memo, which replaces its stream's own. */
void purge_memo_keep(PurgeMemo *memo);
/* NULL-safe. Also for a stream's own, as when its sequences may be used again. */
void purge_memo_free(PurgeMemo *memo);
