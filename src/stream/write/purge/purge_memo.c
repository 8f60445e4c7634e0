#include "stream/write/purge/purge_memo.h"

#include <string.h>

#include "base/mem.h"
#include "io/clock.h"
#include "stream/write/stream_parts.h"

/* It holds an index file, which a merge may have replaced. */
#define KEPT_NS ((uint64_t)5 * NS_PER_S)

static void on_timer(Timer *timer) {
    purge_memo_free(CONTAINER_OF(timer, PurgeMemo, timer));
}

static void detach(PurgeMemo *memo) {
    timer_cancel(memo->stream->group.home, &memo->timer);
    if (memo->stream->parts->purge_memo == memo)
        memo->stream->parts->purge_memo = NULL;
}

PurgeMemo *purge_memo_take(Stream *stream, Slice filter) {
    PurgeMemo *memo = stream->parts->purge_memo;

    if (memo && slice_equal(memo->filter, filter)) {
        detach(memo);
        return memo;
    }
    memo = mem_zalloc(sizeof *memo + filter.len);
    memo->stream = stream;
    memo->filter = slice_from(memcpy(memo->text, filter.ptr, filter.len), filter.len);
    memo->pages = page_filter_new(stream, &(Filters){&memo->filter, 1});
    timer_init(&memo->timer, on_timer);
    return memo;
}

void purge_memo_keep(PurgeMemo *memo) {
    Stream *stream = memo->stream;

    purge_memo_free(stream->parts->purge_memo);
    stream->parts->purge_memo = memo;
    timer_set(stream->group.home, &memo->timer, clock_mono_ns() + KEPT_NS);
}

void purge_memo_free(PurgeMemo *memo) {
    if (!memo)
        return;
    detach(memo);
    page_filter_free(memo->pages);
    mem_free(memo);
}
