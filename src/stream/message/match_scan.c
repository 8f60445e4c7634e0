#include "stream/message/match_scan.h"

#include "base/mem.h"
#include "stream/message/page_filter.h"

enum {
    STEP_WORK = 32 * 1024,
    /* A step gets this much more for each message that was stored since the last one, which is
     * more than scanning it takes. So publishers cannot outrun the scan. */
    NEW_MESSAGE_WORK = 8,
    NEW_MESSAGES_MAX = 64 * 1024, /* a mirror may skip any number of sequences */
};

struct MatchScan {
    const Stream *stream;
    Filters filters;
    PageFilter *pages;
    bool is_counting;
    uint64_t from, at;
    uint64_t count;    /* of the live matches in [from, at) */
    uint64_t first;    /* none of those is below it */
    uint64_t last_seq; /* of the stream at the previous step */
};

void match_scan_begin(Stream *stream, const Filters *filters, uint64_t from, bool is_counting) {
    ASSERT(!stream->scan);
    stream->scan = mem_alloc(sizeof *stream->scan);
    *stream->scan = (MatchScan){.stream = stream,
                                .filters = *filters,
                                .pages = page_filter_new(stream, filters),
                                .is_counting = is_counting,
                                .from = from,
                                .at = from,
                                .last_seq = stream->state.last_seq};
}

void match_scan_end(Stream *stream) {
    if (!stream->scan)
        return;
    page_filter_free(stream->scan->pages);
    mem_free(stream->scan);
    stream->scan = NULL;
}

static bool count_on(MatchScan *scan, PageWork *budget) {
    MsgBits bits;
    while ((scan->is_counting || scan->count == 0) &&
           msg_index_bits_from(scan->stream->index, scan->at, &bits)) {
        if (*budget <= 0)
            return false;
        const uint64_t end = msg_bits_last(&bits) + 1;
        page_filter_apply(scan->pages, &bits, budget); /* may abandon the step (index_try.h) */
        scan->at = end;
        if (scan->count == 0)
            scan->first = msg_bits_first(&bits);
        scan->count += msg_bits_count(&bits);
    }
    return true;
}

/* The match that was counted first may have been removed since. */
static bool find_first(MatchScan *scan, PageWork *budget) {
    MsgBits bits;
    while (scan->count && msg_index_bits_from(scan->stream->index, scan->first, &bits)) {
        const uint64_t end = msg_bits_last(&bits) + 1;
        page_filter_apply(scan->pages, &bits, budget);
        scan->first = end;
        if (msg_bits_count(&bits)) {
            scan->first = msg_bits_first(&bits);
            return true;
        }
        if (*budget <= 0)
            return false;
    }
    scan->first = 0;
    return true;
}

bool match_scan_step(MatchScan *scan, uint64_t *out_first, uint64_t *out_count) {
    const uint64_t stored = scan->stream->state.last_seq - scan->last_seq;
    PageWork budget = STEP_WORK + NEW_MESSAGE_WORK * (stored < NEW_MESSAGES_MAX ? (PageWork)stored
                                                                                : NEW_MESSAGES_MAX);
    scan->last_seq += stored;
    if (!count_on(scan, &budget) || !find_first(scan, &budget))
        return false;
    *out_first = scan->first;
    *out_count = scan->count;
    return true;
}

void match_scan_on_removed(MatchScan *scan, uint64_t seq, Slice subject, uint64_t count) {
    if (seq >= scan->from && seq < scan->at && subject.len &&
        filters_match(&scan->filters, subject))
        scan->count -= count;
}

uint64_t match_scan_alike_until(const MatchScan *scan, uint64_t seq) {
    return seq < scan->from ? scan->from : seq < scan->at ? scan->at : UINT64_MAX;
}
