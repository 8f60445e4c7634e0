#include "stream/write/batch/txn_state.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/lock_wait.h"
#include "proto/json_members.h"
#include "store/format/delete_flag.h"
#include "store/log/log_traces.h"
#include "stream/call/call.h"
#include "stream/index/packed.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/txn_decide.h"
#include "stream/write/expiry/overdue_write.h"
#include "stream/write/object/write_receipts.h"

/* A held stream asks for the outcome this often. */
#define ASK_NS ((uint64_t)1 * NS_PER_S)
/* A new leader asks sooner, as the outcome may have gone to the previous one. */
#define FIRST_ASK_NS ((uint64_t)100 * NS_PER_MS)
/* A part waits so long for its turn to hold the stream. Each hold takes round trips, so a longer
 * queue would keep the stream from all writes, for clients that have given up. */
#define QUEUE_NS ((uint64_t)3 * NS_PER_S)
enum { ASKS_BEFORE_WARNING = 5 };

typedef struct TxnState {
    Stream *stream;
    Map64 fences; /* group -> Fence. The stream's own is of its last part that has ended */
    /* While the stream is held. */
    uint64_t id;
    Buf chain, messages;
    /* On the leader. */
    Map64 coming; /* id -> ApiCall: transactions whose operations are proposed */
    Timer timer, queue_timer;
    unsigned asks;
} TxnState;

static void on_timer(Timer *timer);
static void on_queue_timer(Timer *timer);

static TxnState *state_of(Stream *stream) {
    if (!stream->txns) {
        stream->txns = mem_zalloc(sizeof *stream->txns);
        stream->txns->stream = stream;
        timer_init(&stream->txns->timer, on_timer);
        timer_init(&stream->txns->queue_timer, on_queue_timer);
    }
    return stream->txns;
}

/* ---- fences ---- */

static Fence fence_of(const Stream *stream, uint64_t group) {
    const Fence *fence = stream->txns ? map64_get(&stream->txns->fences, group) : NULL;
    return fence ? *fence : (Fence){0};
}

static Fence *need_fence(Stream *stream, uint64_t group) {
    Map64 *fences = &state_of(stream)->fences;
    Fence *fence = map64_get(fences, group);
    if (!fence)
        map64_put(fences, group, fence = mem_zalloc(sizeof *fence));
    return fence;
}

static void raise_fence(Stream *stream, uint64_t group, Fence to) {
    Fence *fence = need_fence(stream, group);
    if (to.serial > fence->serial)
        *fence = to;
}

/* The abort takes each fence back to its stream, whose next part then passes it: a rescue or a
 * restore may have set that stream's serials back. */
static bool is_fenced(const Stream *stream, TxnChain *chain) {
    bool is_any = false;
    for (TxnStream *one = chain->streams; one < chain->streams + chain->at; one++) {
        const uint64_t fence = fence_of(stream, one->group).serial;
        if (one->serial <= fence) {
            one->serial = fence;
            is_any = true;
        }
    }
    return is_any;
}

/* Shared commits are kept among the fences, under the partner's group with one of these. */
#define SHARED_LAST            ((uint64_t)1 << 32)
#define SHARED_BEFORE_FAILOVER ((uint64_t)2 << 32)

static void note_shared_commit(Stream *stream, const TxnChain *chain) {
    const Fence commit = {chain->streams[0].serial, chain->id};
    const int64_t own_ns = jetstream_failover_ns(stream->js, stream->account, stream_name(stream));

    for (const TxnStream *one = chain->streams; one < chain->streams + chain->count; one++) {
        if (one == chain->streams + chain->at)
            continue;
        const int64_t its_ns = jetstream_failover_ns(stream->js, stream->account, one->name);
        const uint64_t failover_ns = (uint64_t)(own_ns > its_ns ? own_ns : its_ns);
        Fence *last = need_fence(stream, SHARED_LAST | one->group);
        if (last->serial && last->serial < failover_ns)
            *need_fence(stream, SHARED_BEFORE_FAILOVER | one->group) = *last;
        *last = commit;
    }
}

void txn_state_each_shared(const Stream *stream,
                           void (*each)(void *cookie, uint32_t partner, Fence commit),
                           void *cookie) {
    uint64_t key;
    void *fence;

    for (size_t at = 0; stream->txns && map64_next(&stream->txns->fences, &at, &key, &fence);)
        if (key >= SHARED_LAST)
            each(cookie, (uint32_t)key, *(const Fence *)fence);
}

static void note_commit(Stream *stream, const TxnChain *chain) {
    if (jetstream_is_super_cluster(stream->js) && jetstream_has_level(stream->js, FAILOVER_LEVEL))
        note_shared_commit(stream, chain);
    for (const TxnStream *one = chain->streams; one < chain->streams + chain->at; one++)
        raise_fence(stream, one->group, (Fence){one->serial, chain->id});
}

/* ---- the hold ---- */

static void read_held_chain(const TxnState *state, TxnChain *out_chain) {
    Slice bytes = buf_slice(&state->chain);
    const bool is_read = txn_chain_read(&bytes, out_chain);
    ASSERT(is_read);
}

static void hold(Stream *stream, const TxnChain *chain, Slice messages) {
    TxnState *state = state_of(stream);
    stream->hold = HOLD_PREPARED;
    state->id = chain->id;
    state->asks = 0;
    txn_chain_write(&state->chain, chain);
    buf_append(&state->messages, messages);
    if (stream->is_started)
        timer_set(stream->group.home, &state->timer, clock_mono_ns() + ASK_NS);
}

static void stop_asking(Stream *stream) {
    timer_cancel(stream->group.home, &stream->txns->timer);
    if (stream->hold == HOLD_OVERDUE)
        (void)map64_remove(&stream->js->overdue_holds, stream->group.id);
}

static void release(Stream *stream) {
    TxnState *state = stream->txns;
    if (state->asks >= ASKS_BEFORE_WARNING)
        LOG_INFO("stream takes writes again: its transaction has ended", "account=%.*s stream=%.*s",
                 SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)));
    stop_asking(stream);
    buf_done(&state->chain);
    buf_done(&state->messages);
    stream_end_hold(stream);
    journal_unlock(stream->js->journal, &stream->group, state->id);
}

static void on_timer(Timer *timer) {
    TxnState *state = CONTAINER_OF(timer, TxnState, timer);
    Stream *stream = state->stream;
    TxnChain chain;

    read_held_chain(state, &chain);
    if (++state->asks == ASKS_BEFORE_WARNING)
        LOG_WARNING("stream takes no writes: its transaction waits for other streams",
                    "account=%.*s stream=%.*s next_stream=%.*s deciding_stream=%.*s",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                    SLICE_ARG(chain.streams[chain.at + 1].name),
                    SLICE_ARG(chain.streams[chain.count - 1].name));
    timer_set(stream->group.home, timer, clock_mono_ns() + ASK_NS);
    txn_on_overdue(stream, &chain);
    stream->hold = HOLD_OVERDUE;
    if (state->asks >= ASKS_BEFORE_WARNING)
        (void)map64_put(&stream->js->overdue_holds, stream->group.id, stream);
    stream_wake(stream);
}

void txn_state_start(Stream *stream) {
    if (stream->hold == HOLD_NONE)
        return;
    journal_lock_first(stream->js->journal, &stream->group, stream->txns->id);
    timer_set(stream->group.home, &stream->txns->timer, clock_mono_ns() + FIRST_ASK_NS);
}

void txn_state_stop(Stream *stream) {
    if (!stream->txns)
        return;
    stop_asking(stream);
    timer_cancel(stream->group.home, &stream->txns->queue_timer);
    if (stream->hold == HOLD_OVERDUE)
        stream->hold = HOLD_PREPARED;
    journal_drop_locks(stream->js->journal, &stream->group);
}

void txn_state_info_write(Buf *out, const Stream *stream) {
    TxnChain chain;

    if (stream->hold != HOLD_OVERDUE)
        return;
    read_held_chain(stream->txns, &chain);
    buf_append_lit(out, ",\"hw_held\":{");
    json_add_text(out, "awaited_stream", chain.streams[chain.at + 1].name);
    json_add_text(out, "deciding_stream", chain.streams[chain.count - 1].name);
    json_add_text(
        out, "remedy",
        LIT("A transaction holds this stream. Writes resume when the awaited stream "
            "answers, or is rescued or deleted. /clusterz names the servers and commands."));
    buf_append_char(out, '}');
}

/* ---- proposals ---- */

static bool prepares(const Record *record, const TxnChain *chain) {
    return record->type == RECORD_TXN_PART && !txn_chain_is_at_end(chain);
}

static void on_queue_timer(Timer *timer) {
    Stream *stream = CONTAINER_OF(timer, TxnState, queue_timer)->stream;
    const uint64_t next_ns =
        journal_refuse_late_locks(stream->js->journal, &stream->group, QUEUE_NS);

    if (next_ns)
        timer_set(stream->group.home, timer, next_ns);
}

static void lock(Stream *stream, uint64_t id) {
    Worker *home = stream->group.home;

    if (stream->group.pause && !timer_is_set(&stream->txns->queue_timer))
        timer_set(home, &stream->txns->queue_timer, home->now_ns + QUEUE_NS);
    journal_lock(stream->js->journal, &stream->group, id);
}

static void append_operations(Stream *stream, const Record *draft, ApiCall *call, uint64_t id,
                              bool frees_room) {
    const ProposalContext context = {.kind = PROPOSED_TXN, .pointer = call};

    overdue_expire_for_batch(stream, draft);
    call->wait.mark = id;
    stream_note_flight(stream, draft);
    journal_append(stream->js->journal, &stream->group, draft, &context,
                   frees_room || record_is_delete(draft) || draft->payload.len == 0);
}

void txn_state_propose_alone(Stream *stream, const Record *draft, ApiCall *call, bool frees_room) {
    append_operations(stream, draft, call, 0, frees_room);
}

/* Outcomes and questions pass the lock, and a full disk: they are what ends a hold. */
void txn_state_propose(Stream *stream, const Record *draft, const TxnChain *chain, ApiCall *call) {
    if (draft->type == RECORD_TXN_OUTCOME) {
        journal_append_past_pause(stream->js->journal, &stream->group, draft,
                                  &(ProposalContext){.kind = PROPOSED_TXN, .pointer = call}, true);
        return;
    }
    map64_put(&state_of(stream)->coming, chain->id, call);
    append_operations(stream, draft, call, chain->id, false);
    if (prepares(draft, chain))
        lock(stream, chain->id);
}

/* The operations of call are applied or refused. Its wait.mark is the transaction's id, or 0. */
static void complete(Stream *stream, const Record *record, const ApiCall *call) {
    if (stream->txns && call->wait.mark)
        map64_remove(&stream->txns->coming, call->wait.mark);
    stream_note_completed(stream, record);
}

void txn_state_refused(Stream *stream, const Record *record, ApiCall *call, Status why) {
    if (record->type != RECORD_TXN_OUTCOME)
        complete(stream, record, call);
    if (record->type == RECORD_TXN_PART && why != ERR_CLOSED)
        journal_unlock(stream->js->journal, &stream->group, call->wait.mark);
    if (call->endpoint->on_refused)
        call->endpoint->on_refused(call, stream, record, why);
    else
        txn_on_refused(stream, call, record, why);
}

bool txn_state_is_crowded(const Stream *stream) {
    return (stream->txns && stream->txns->coming.len >= TXN_WAITING_MAX) ||
           stream_is_crowded(stream);
}

bool txn_state_is_held_by(const Stream *stream, uint64_t id) {
    return stream->hold != HOLD_NONE && stream->txns->id == id;
}

bool txn_state_is_coming(const Stream *stream, uint64_t id) {
    return stream->txns && stream->hold != HOLD_OVERDUE && map64_get(&stream->txns->coming, id);
}

bool txn_state_was_committed(const Stream *stream, uint64_t id) {
    return fence_of(stream, stream->group.id).committed_id == id;
}

Slice txn_state_held_messages(const Stream *stream) {
    return buf_slice(&stream->txns->messages);
}

bool txn_state_held_chain(const Stream *stream, TxnChain *out_chain) {
    if (stream->hold != HOLD_NONE)
        read_held_chain(stream->txns, out_chain);
    return stream->hold != HOLD_NONE;
}

Fence txn_state_fence(const Stream *stream, uint64_t group) {
    return fence_of(stream, group);
}

/* ---- entries ---- */

static void store_messages(Stream *stream, const Entry *entry) {
    Record member;
    LogPosition place;
    for (size_t at = 0; batch_next_member(entry->record, entry->place, &at, &member, &place);)
        stream_store_member(stream, &member, place, entry->owner, entry->context != NULL);
}

/* ops: as in the entry's headers. */
static void clear_subjects(Stream *stream, Slice ops) {
    uint64_t count = 0, seq;
    TxnOp op;
    for ((void)packed_read_u64(&ops, &count); count && txn_op_read(&ops, &op); count--)
        while (op.clears && (seq = stream_last_of(stream, op.subject)))
            stream_drop(stream, seq, false);
}

static ApiError not_understood(const Stream *stream, const Record *record) {
    LOG_ERR("invalid transaction entry is skipped",
            "account=%.*s stream=%.*s index=%llu "
            "next=\"this stream does not store its part; run holdwater check-store, and compare "
            "the releases of the servers\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            (unsigned long long)record->index);
    return api_error(JSBadRequestErr);
}

/* ops: as in the entry's headers; it is moved on. *out_op is the last one that was looked at.
 * out_seqs is NULL on followers and in recovery. */
static ApiError decide(Stream *stream, const Record *record, Slice *ops, TxnOp *out_op,
                       Buf *out_seqs) {
    Arena *texts = out_seqs ? stream->group.home->turn : NULL;
    ApiError error = API_OK;
    Record member = {0};
    BatchView view;
    uint64_t count;
    size_t at = 0;

    if (!packed_read_u64(ops, &count) || count > TXN_OPS_MAX)
        return not_understood(stream, record);
    batch_view_init(&view, count);
    for (; count && !api_failed(error); count--) {
        if (!txn_op_read(ops, out_op) ||
            (out_op->is_write && !batch_next_member(record, 0, &at, &member, &(LogPosition){0}))) {
            error = not_understood(stream, record);
            break;
        }
        if (!out_op->subject.len)
            out_op->subject = member.subject;
        out_op->has_any_subject = record->type == RECORD_TXN_PRIVATE;
        member.flags |= record->flags & RECORD_DELETES;
        error = txn_decide_op(stream, out_op, &member, &view, texts);
        if (!out_seqs)
            continue;
        packed_write_u64(out_seqs, out_op->number);
        packed_write_u64(out_seqs, out_op->seq);
    }
    batch_view_done(&view);
    return error;
}

/* Serials follow the time, so they keep rising when a rescue or a restore takes the stream back. */
static void prepare(Stream *stream, const Entry *entry, TxnChain *chain) {
    const int64_t time_ns = entry->record->time_ns;
    uint64_t serial = fence_of(stream, stream->group.id).serial + 1;

    if (time_ns > 0 && (uint64_t)time_ns > serial)
        serial = (uint64_t)time_ns;
    chain->streams[chain->at].serial = serial;
    hold(stream, chain, entry->record->payload);
    if (entry->place && entry->record->payload.len) /* an erasure must find this copy too */
        log_note_copy(journal_log(stream->js->journal), entry->place, log_trace_of(time_ns));
}

bool txn_state_would_accept(Stream *stream, const Record *record, uint64_t *out_sequences) {
    Slice ops = record->headers;
    TxnChain chain;

    if (stream->hold != HOLD_NONE || (record->type == RECORD_TXN_PART &&
                                      (!txn_chain_read(&ops, &chain) || is_fenced(stream, &chain))))
        return false;
    *out_sequences = prepares(record, &chain) ? 0 : batch_count_members(record);
    return !api_failed(decide(stream, record, &ops, &(TxnOp){0}, NULL));
}

/* What follows the operations. */
static Slice receipt_of(Slice ops) {
    uint64_t count = 0;
    TxnOp op;
    for ((void)packed_read_u64(&ops, &count); count && txn_op_read(&ops, &op);)
        count--;
    return ops;
}

static void apply_operations(Stream *stream, const Entry *entry, ApiCall *call) {
    const Record *record = entry->record;
    const bool is_part = record->type == RECORD_TXN_PART;
    TxnResult result = {.outcome = TXN_ABORTED};
    Slice ops = record->headers;
    TxnChain chain;
    TxnOp op = {0};
    Buf seqs = {0};

    const bool is_understood = !is_part || txn_chain_read(&ops, &chain);
    if (!is_understood) {
        result.error = not_understood(stream, record);
    } else if (stream->hold != HOLD_NONE || (is_part && is_fenced(stream, &chain))) {
        result.error = api_error(HWTransactionAbortedErr);
        result.chain = is_part ? &chain : NULL;
    } else {
        result.error = decide(stream, record, &ops, &op, call ? &seqs : NULL);
        result.failed_op = op.number;
        result.current_seq = &op.seq;
    }
    const bool is_accepted =
        is_understood && stream_outcome_settle(stream, record, !api_failed(result.error));
    if (is_accepted && stream->hold != HOLD_NONE) /* the disk has lost the outcome */
        release(stream);
    if (is_accepted && is_part && !txn_chain_is_at_end(&chain)) {
        result.outcome = TXN_OPEN;
        result.chain = &chain;
        prepare(stream, entry, &chain);
    } else if (is_accepted) {
        result.outcome = TXN_COMMITTED;
        if (record->type == RECORD_TXN_PRIVATE)
            clear_subjects(stream, record->headers);
        store_messages(stream, entry);
        if (is_part)
            note_commit(stream, &chain);
        else
            write_receipts_apply(stream, receipt_of(record->headers), record->time_ns);
    }
    if (call) {
        complete(stream, record, call);
        if (is_part && result.outcome == TXN_ABORTED)
            journal_unlock(stream->js->journal, &stream->group, call->wait.mark);
        result.seqs = buf_slice(&seqs);
        if (call->endpoint->on_applied)
            call->endpoint->on_applied(call, stream, record, result.error);
        else
            txn_on_applied(stream, call, record, &result);
    }
    buf_done(&seqs);
}

static TxnOutcome answer_question(Stream *stream, const TxnChain *chain) {
    const TxnStream *asker = &chain->streams[chain->asker];
    const Fence fence = fence_of(stream, asker->group);

    if (txn_state_is_held_by(stream, chain->id))
        return TXN_OPEN;
    if (fence.committed_id == chain->id)
        return TXN_COMMITTED;
    raise_fence(stream, asker->group, (Fence){.serial = asker->serial});
    return fence.serial > asker->serial ? TXN_UNKNOWN : TXN_ABORTED;
}

/* An outcome counts once. It needs no hold if the disk has lost the entry of its part. */
static bool awaits_outcome(const Stream *stream, const TxnChain *chain) {
    if (stream->hold != HOLD_NONE)
        return txn_state_is_held_by(stream, chain->id);
    return chain->streams[chain->at].serial > fence_of(stream, stream->group.id).serial;
}

static void finish(Stream *stream, const Entry *entry, const TxnChain *chain) {
    const bool is_committed = entry->record->flags == TXN_COMMITTED;

    if (is_committed) {
        store_messages(stream, entry);
        note_commit(stream, chain);
    }
    raise_fence(stream, stream->group.id,
                (Fence){chain->streams[chain->at].serial, is_committed ? chain->id : 0});
    if (stream->hold != HOLD_NONE)
        release(stream);
}

static void apply_outcome(Stream *stream, const Entry *entry, ApiCall *call) {
    const Record *record = entry->record;
    TxnResult result = {.outcome = (TxnOutcome)record->flags};
    Slice headers = record->headers;
    TxnChain chain;

    if (!txn_chain_read(&headers, &chain) || record->flags >= TXN_OUTCOMES)
        result = (TxnResult){.is_repeat = true, .error = not_understood(stream, record)};
    else if (result.outcome == TXN_OPEN)
        result.outcome = answer_question(stream, &chain);
    else if (awaits_outcome(stream, &chain))
        finish(stream, entry, &chain);
    else
        result.is_repeat = true;
    if (call)
        txn_on_applied(stream, call, record, &result);
}

void txn_state_apply(Stream *stream, const Entry *entry) {
    ApiCall *call = entry->context ? entry->context->pointer : NULL;
    if (entry->record->type == RECORD_TXN_OUTCOME)
        apply_outcome(stream, entry, call);
    else
        apply_operations(stream, entry, call);
}

/* The entries behind a lost outcome must not find the stream held. */
bool txn_state_lost(Stream *stream, const Record *record) {
    const bool is_outcome = record->type == RECORD_TXN_OUTCOME && record->flags != TXN_OPEN;
    Slice headers = record->headers;
    TxnChain chain;

    if (stream->hold != HOLD_NONE && (is_outcome || record->type == 0)) {
        release(stream);
        return is_outcome;
    }
    if (record->type != RECORD_TXN_PART)
        return record->type == RECORD_TXN || record->type == RECORD_TXN_PRIVATE;
    if (!txn_chain_read(&headers, &chain) || !txn_chain_is_at_end(&chain))
        return false;
    note_commit(stream, &chain);
    return true;
}

/* ---- checkpoints ---- */

void txn_state_save(Stream *stream, Buf *out) {
    const TxnState *state = stream->txns;
    uint64_t group;
    void *value;

    if (!state || (!state->fences.len && stream->hold == HOLD_NONE))
        return;
    packed_write_u64(out, state->fences.len);
    for (size_t at = 0; map64_next(&state->fences, &at, &group, &value);) {
        const Fence *fence = value;
        packed_write_u64(out, group);
        packed_write_u64(out, fence->serial);
        packed_write_u64(out, fence->committed_id);
    }
    if (stream->hold == HOLD_NONE)
        return;
    packed_write_slice(out, buf_slice(&state->chain));
    packed_write_slice(out, buf_slice(&state->messages));
}

Status txn_state_load(Stream *stream, Slice bytes) {
    uint64_t count, group;
    Slice saved_chain, messages;
    TxnChain chain;
    Fence fence;

    txn_state_free(stream);
    if (!packed_read_u64(&bytes, &count))
        return ERR_CORRUPT;
    for (; count; count--) {
        if (!packed_read_u64(&bytes, &group) || !packed_read_u64(&bytes, &fence.serial) ||
            !packed_read_u64(&bytes, &fence.committed_id))
            return ERR_CORRUPT;
        raise_fence(stream, group, fence);
    }
    if (!bytes.len)
        return OK;
    if (!packed_read_slice(&bytes, &saved_chain) || !packed_read_slice(&bytes, &messages) ||
        !txn_chain_read(&saved_chain, &chain) || txn_chain_is_at_end(&chain))
        return ERR_CORRUPT;
    hold(stream, &chain, messages);
    return OK;
}

void txn_state_free(Stream *stream) {
    TxnState *state = stream->txns;
    if (!state)
        return;
    stop_asking(stream);
    timer_cancel(stream->group.home, &state->queue_timer);
    map64_done_with_values(&state->fences);
    map64_done(&state->coming);
    buf_done(&state->chain);
    buf_done(&state->messages);
    mem_free(state);
    stream->txns = NULL;
    stream->hold = HOLD_NONE;
}
