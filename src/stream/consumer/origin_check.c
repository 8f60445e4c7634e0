#include "stream/consumer/origin_check.h"

#include "proto/headers.h"
#include "proto/json_members.h"
#include "stream/message/copy_entry.h"

typedef enum History {
    HISTORY_SAME,
    HISTORY_BEHIND,
    HISTORY_DIVERGED,
    HISTORY_UNRELATED, /* times do not tell which messages were copied */
} History;

typedef struct Stamp {
    uint64_t seq; /* 0: no message */
    int64_t time_ns;
} Stamp;

static bool parse_last_copied(Slice headers, Stamp *out_copied, bool *out_is_exact) {
    Slice rest, seq, word;
    if (!headers.len || !header_get(headers, LIT(HEADER_LAST_COPIED), &rest) ||
        !slice_cut(&rest, ' ', &seq) || !slice_cut(&rest, ' ', &word))
        return false;
    *out_is_exact = slice_equal(word, LIT("at"));
    return slice_parse_u64(seq, &out_copied->seq) == OK && out_copied->seq > 0 &&
           slice_parse_i64(rest, &out_copied->time_ns) == OK;
}

/* The time of a corrupt message is a guess, and is left out. */
static Stamp stamp_of(const Stream *stream, uint64_t seq) {
    const MsgSlot *slot = seq ? msg_index_get(stream->index, seq) : NULL;
    return (Stamp){seq, slot && !(slot->size & MSG_DAMAGED) ? slot->time_ns : 0};
}

static Stamp newest_up_to(const Stream *stream, uint64_t seq) {
    const uint64_t last = stream->state.last_seq;
    return stamp_of(stream, msg_index_prev(stream->index, seq < last ? seq : last));
}

/* The clock was set back after that message, so a later one may have an earlier time. */
static bool precedes_clock_step(const Stream *stream, Stamp message) {
    const Stamp next = stamp_of(stream, msg_index_next(stream->index, message.seq + 1));
    return message.time_ns > (next.time_ns ? next.time_ns : stream->state.last_time_ns);
}

/* Only a restore gives a stream that is no mirror messages from before its creation. */
static bool has_restored_messages(const Stream *stream) {
    return !stream->config->has_mirror && stream->state.messages &&
           stream->state.first_time_ns < stream->created_ns;
}

/* A mirror keeps sequences and times, so one under the origin's name may bring the history back. */
static bool is_mirror_before(const Stream *stream, Stamp copied) {
    return stream->config->has_mirror && stream->state.last_seq < copied.seq &&
           (stream->state.messages == 0 || stream->state.last_time_ns <= copied.time_ns);
}

static History compare(const Stream *stream, Stamp copied, bool is_exact, bool is_recreated) {
    const Stamp own = newest_up_to(stream, copied.seq);
    const bool has_it = is_exact && own.seq == copied.seq && own.time_ns;

    if (has_it && own.time_ns == copied.time_ns)
        return HISTORY_SAME;
    if (is_recreated && is_exact && is_mirror_before(stream, copied))
        return HISTORY_BEHIND;
    if (is_recreated && !has_restored_messages(stream))
        return HISTORY_UNRELATED;
    if (jumps_is_lost(&stream->jumps, copied.seq))
        return HISTORY_DIVERGED;
    if (has_it)
        return own.time_ns > copied.time_ns ? HISTORY_DIVERGED : HISTORY_UNRELATED;
    /* A time that is not exact comes from another clock: alone it proves nothing. */
    if ((is_exact || is_recreated) && own.time_ns > copied.time_ns &&
        !precedes_clock_step(stream, own))
        return HISTORY_DIVERGED;
    if (copied.seq <= stream->state.last_seq)
        return HISTORY_SAME;
    /* A leader may not know yet that it has a successor, and a mirror may be catching up. */
    const bool may_lag = stream->is_replicated || stream->config->has_mirror;
    return may_lag && is_exact && !is_recreated ? HISTORY_BEHIND : HISTORY_DIVERGED;
}

static Stamp last_in_common(Stream *stream, Stamp copied) {
    const uint64_t by_time = copied.time_ns == INT64_MAX
                                 ? copied.seq
                                 : stream_seq_at_time(stream, copied.time_ns + 1) - 1;
    return newest_up_to(stream, by_time < copied.seq ? by_time : copied.seq - 1);
}

static void refuse(ApiCall *call, History history, Stamp common) {
    Buf out = {0};
    api_begin(call, &out);
    json_add_text(&out, "hw_history", history == HISTORY_BEHIND ? LIT("behind") : LIT("diverged"));
    buf_printf(&out, ",\"hw_seq\":%llu,\"hw_time\":%lld", (unsigned long long)common.seq,
               (long long)common.time_ns);
    api_finish(call, &out);
}

static ApiError check_identity(const Stream *stream, const ApiCall *call) {
    Slice asked;
    char own[SOURCE_IDENTITY_LEN];
    if (!call->headers.len || !header_get(call->headers, LIT("Nats-Stream-Identity"), &asked))
        return API_OK;
    copy_identity_write_for(stream, asked, own);
    const Slice identity = slice_from(own, sizeof own);
    if (slice_equal(asked, identity))
        return API_OK;
    return api_error_with(stream->group.home->turn, JSConsumerStreamIdentityMismatchF, identity);
}

bool origin_check_admits(Stream *stream, ApiCall *call) {
    const ApiError mismatch = check_identity(stream, call);
    const bool is_recreated = api_failed(mismatch);
    History history = is_recreated ? HISTORY_UNRELATED : HISTORY_SAME;
    Stamp copied = {0};
    bool is_exact;

    if (parse_last_copied(call->headers, &copied, &is_exact)) {
        if (is_recreated && !is_exact && copied.time_ns >= stream->created_ns)
            copied.time_ns = stream->created_ns - 1;
        history = compare(stream, copied, is_exact, is_recreated);
    }
    if (history == HISTORY_SAME)
        return true;
    const Stamp common = history == HISTORY_UNRELATED ? (Stamp){0} : last_in_common(stream, copied);
    if (is_recreated && common.seq == 0 && history != HISTORY_BEHIND)
        api_reply_error(call, mismatch);
    else
        refuse(call, history, common);
    return false;
}

void origin_check_confirm(const ApiCall *call, Buf *out) {
    if (parse_last_copied(call->headers, &(Stamp){0}, &(bool){false}))
        json_add_text(out, "hw_history", LIT("same"));
}
