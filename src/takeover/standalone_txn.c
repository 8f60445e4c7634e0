#include "takeover/standalone_txn.h"

#include "store/tool/store_check.h"
#include "stream/write/batch/txn_state.h"

static void report(StandaloneStream *one, Slice other, const char *why) {
    if (one->report->problem_count++)
        return;
    buf_printf(&one->report->problems,
               "it may lack its part of a transaction with stream %.*s, as %s. Restore another "
               "member's backup, another time, or the whole cluster\n",
               SLICE_ARG(other), why);
}

static void report_behind(StandaloneStream *one, const Stream *ahead) {
    report(one, stream_name(ahead), "this member's replica was behind");
}

/* A commit shows in the held stream's fence at a later stream, and in an earlier stream's own. */
static TxnOutcome find_outcome(const Map64 *streams, const TxnChain *chain) {
    for (size_t i = 0; i < chain->count; i++) {
        const StandaloneStream *other = map64_get(streams, chain->streams[i].group);
        const uint64_t group = chain->streams[i < chain->at ? i : chain->at].group;
        if (other && txn_state_fence(other->stream, group).committed_id == chain->id)
            return TXN_COMMITTED;
    }
    return map64_get(streams, chain->streams[chain->count - 1].group) ? TXN_ABORTED : TXN_UNKNOWN;
}

/* The entry is in no log, so the stream keeps its messages in memory until they are copied. */
static void end_hold(const Map64 *streams, StandaloneStream *one) {
    TxnChain chain;
    Buf headers = {0};

    if (!txn_state_held_chain(one->stream, &chain))
        return;
    const TxnOutcome outcome = find_outcome(streams, &chain);
    txn_chain_write(&headers, &chain);
    const Record record = {.type = RECORD_TXN_OUTCOME,
                           .flags = (uint8_t)outcome,
                           .headers = buf_slice(&headers),
                           .payload = txn_state_held_messages(one->stream)};
    if (outcome == TXN_UNKNOWN && record.payload.len)
        report(one, chain.streams[chain.count - 1].name,
               "that stream has the outcome and is not in this backup");
    txn_state_apply(one->stream, &(Entry){.record = &record});
    buf_done(&headers);
}

/* Its fences tell which parts the streams before it in a chain must have ended. */
static void check_earlier_streams(const Map64 *streams, const Stream *later) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(streams, &at, &group, &value);) {
        StandaloneStream *earlier = value;
        if (txn_state_fence(later, group).serial > txn_state_fence(earlier->stream, group).serial)
            report_behind(earlier, later);
    }
}

/* Only the entry of a commit tells which streams came later in its chain. */
static void check_later_streams(void *cookie, const Record *record) {
    const Map64 *streams = cookie;
    Slice headers = record->headers;
    TxnChain chain;

    if (record->type != RECORD_TXN_OUTCOME || record->flags != TXN_COMMITTED ||
        !txn_chain_read(&headers, &chain))
        return;
    const TxnStream *part = &chain.streams[chain.at];
    const StandaloneStream *earlier = map64_get(streams, part->group);
    for (size_t i = chain.at + 1; earlier && i < chain.count; i++) {
        StandaloneStream *later = map64_get(streams, chain.streams[i].group);
        if (later && txn_state_fence(later->stream, part->group).serial < part->serial)
            report_behind(later, earlier->stream);
    }
}

Status standalone_end_transactions(const Map64 *streams, const char *dir, Slice key) {
    const StoreVisitor visit = {.cookie = (void *)(uintptr_t)streams,
                                .record = check_later_streams};
    bool has_any = false;
    StoreCheck check;
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(streams, &at, &group, &value);)
        end_hold(streams, value);
    for (size_t at = 0; map64_next(streams, &at, &group, &value);) {
        const Stream *stream = ((const StandaloneStream *)value)->stream;
        if (stream->txns)
            check_earlier_streams(streams, stream);
        has_any |= stream->txns != NULL;
    }
    if (!has_any)
        return OK;
    Status status = store_check(dir, key, &visit, &check);
    if (status == OK)
        store_check_done(&check);
    return status;
}
