#include "jetstream/extension/txn_cluster.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog/route/call_route.h"
#include "catalog/route/commit_relay.h"
#include "jetstream/extension/txn_step.h"
#include "journal/raft/replica.h"
#include "proto/json_members.h"
#include "stream/call/advisory.h"
#include "stream/index/packed.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/batch/txn_decide.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/publish_queue.h"
#include "stream/write/purge/delete_marker.h"

/* A stream's clock follows that of the previous step if this is ahead by less. */
#define CLOCK_SKEW_NS_MAX ((int64_t)1 * NS_PER_S)

static void on_stream(ApiCall *call);
static void on_stream_error(ApiCall *call, ApiError error);
static void on_answer(ApiCall *call);
static void on_answer_error(ApiCall *call, ApiError error);

static const ApiEndpoint at_stream = {.scope = API_STREAM,
                                      .type = LIT("hw_transaction_response"),
                                      .run = on_stream,
                                      .on_error = on_stream_error};
static const ApiEndpoint at_client = {.scope = API_ANYWHERE,
                                      .type = LIT("hw_transaction_response"),
                                      .run = on_answer,
                                      .on_error = on_answer_error};

/* ---- calls ---- */

static ApiCall *make_call(JetStream *js, Account *account, Slice reply, const TxnStep *step,
                          Slice bytes) {
    const bool is_answer = step->phase == PHASE_ANSWER;
    return api_call_make(js->api, account, is_answer ? &at_client : &at_stream, TXN_STEP_SUBJECT,
                         is_answer ? (Slice){0} : step->chain.streams[step->chain.at].name, reply,
                         bytes);
}

static void read_step(const ApiCall *call, TxnStep *out_step) {
    const bool is_read = txn_step_read(call->body, out_step);
    ASSERT(is_read);
}

/* NULL: it is this server, or has left the cluster. */
static const RemoteServer *find_server(const JetStream *js, Slice name) {
    uint64_t number;
    void *value;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &value);) {
        const RemoteServer *server = value;
        if (!atomic_count_get(&server->has_left) && slice_equal(remote_server_name(server), name))
            return server;
    }
    return NULL;
}

/* By mail, so that no stream acts inside the entry of another one. */
static void move_to_stream(ApiCall *call) {
    const StreamRef *ref = jetstream_find(call->js, call->account, call->stream);
    api_move(call, ref ? ref->home : call->home->all[0]);
}

static void send_step(JetStream *js, Account *account, Slice reply, const AuthorText *author,
                      const TxnStep *step) {
    Buf bytes = {0};

    txn_step_write(&bytes, step);
    ApiCall *call = make_call(js, account, reply, step, buf_slice(&bytes));
    buf_done(&bytes);
    if (step->phase == PHASE_WRITE)
        call->author = *author;
    if (step->phase != PHASE_ANSWER) {
        move_to_stream(call);
        return;
    }
    const RemoteServer *server = find_server(js, step->client.server);
    if (server)
        api_pass_on(call, server);
    else
        on_answer(call);
}

/* Takes call, into which step may point. */
static void go_on(ApiCall *call, const TxnStep *step) {
    send_step(call->js, call->account, call->reply, &call->author, step);
    api_drop(call);
}

/* Takes call. The outcome goes to the stream before this one, and from the first to the client. */
static void go_back(ApiCall *call, TxnStep *step) {
    if (step->chain.at > 0) {
        step->phase = PHASE_FINISH;
        step->chain.at--;
        go_on(call, step);
    } else if (step->client.op_count == 0) {
        api_drop(call);
    } else if (step->chain.count == 1) { /* this server's commit notice is ahead of its answer */
        txn_step_answer(call, step);
    } else {
        step->phase = PHASE_ANSWER;
        go_on(call, step);
    }
}

void txn_cluster_on_step(JetStream *js, Account *account, const RemoteRequest *request) {
    TxnStep step;

    if (!txn_step_read(request->payload, &step))
        return;
    ApiCall *call = make_call(js, account, request->reply, &step, request->payload);
    call->hops = request->hops;
    author_text_parse(request->author, &call->author);
    api_run(call);
}

/* ---- the client's server ---- */

static uint32_t group_of(const ApiCall *call, Slice name) {
    const StreamRef *ref = jetstream_find(call->js, call->account, name);
    if (ref || !call->js->catalog)
        return ref ? ref->group : 0;
    return catalog_group_of(call->js->catalog, account_name(call->account), name);
}

/* Zero: the stream is so new that only the catalog knows it. */
static StreamReplication replication_of(const ApiCall *call, Slice name) {
    const StreamRef *ref = jetstream_find(call->js, call->account, name);
    return ref ? ref->replication : (StreamReplication){0};
}

/* A stream waits only for those of a higher rank, so the loss of a single replica holds no stream
 * that has three. Older releases go by the group alone. */
static uint64_t rank_of(const ApiCall *call, const TxnStream *stream) {
    const uint64_t replicas = jetstream_has_level(call->js, RECOVERY_LEVEL)
                                  ? replication_of(call, stream->name).replicas
                                  : 0;
    return replicas << 32 | stream->group;
}

/* All transactions take streams in the same order, so none waits for another in a circle. While a
 * stream is scaled, two may disagree; the questions of their held streams then abort them. False:
 * the chain is full. */
static bool add_stream(const ApiCall *call, TxnChain *chain, Slice name, uint32_t group) {
    for (size_t i = 0; i < chain->count; i++)
        if (chain->streams[i].group == group)
            return true;
    if (chain->count == TXN_STREAMS_MAX)
        return false;
    const TxnStream added = {
        .name = name, .group = group, .rescue_epoch = replication_of(call, name).rescue_epoch};
    size_t at = chain->count++;
    for (; at > 0 && rank_of(call, &chain->streams[at - 1]) > rank_of(call, &added); at--)
        chain->streams[at] = chain->streams[at - 1];
    chain->streams[at] = added;
    return true;
}

/* Once for each stream with one replica, on each worker. */
static void warn_of_mixed_replicas(const ApiCall *call, const TxnChain *chain) {
    Slice replicated = {0};

    for (size_t i = 0; i < chain->count; i++)
        if (replication_of(call, chain->streams[i].name).replicas > 1)
            replicated = chain->streams[i].name;
    for (size_t i = 0; i < chain->count && replicated.len; i++) {
        StreamRef *ref = jetstream_find(call->js, call->account, chain->streams[i].name);
        if (!ref || ref->replication.replicas != 1 || ref->has_warned_of_mix)
            continue;
        ref->has_warned_of_mix = true;
        LOG_WARNING("transaction mixes a stream with one replica and a replicated one",
                    "account=%.*s stream=%.*s replicated_stream=%.*s: nothing is lost, but losing "
                    "one server can leave such transactions stored in part%s. Give both streams "
                    "the same number of replicas",
                    SLICE_ARG(account_name(call->account)), SLICE_ARG(stream_ref_name(ref)),
                    SLICE_ARG(replicated),
                    jetstream_has_level(call->js, RECOVERY_LEVEL) ? ""
                                                                  : ", and stop writes to both");
    }
}

static void refuse_for_level(ApiCall *call) {
    ApiError error = api_error(JSClusterUnSupportFeatureErr);
    Buf text = {0};

    buf_append_lit(&text, "transactions need ");
    jetstream_write_missing_level(call->js, REGIONS_LEVEL, &text);
    error.text = buf_slice(&text);
    api_reply_error(call, error);
    buf_done(&text);
}

bool txn_cluster_begin(ApiCall *call, const TxnRequest *request, size_t *out_unknown) {
    const bool needs_body = call->client.len || request->ignored.len;
    TxnStep step = {.phase = PHASE_WRITE,
                    .client = {.op_count = request->count,
                               .server = call->js->options->server_name,
                               .identity = call->client,
                               .request = needs_body ? call->body : (Slice){0}},
                    .chain.id = rand_u64(&call->home->rand) | 1};
    Buf operations = {0};

    if (!jetstream_has_level(call->js, REGIONS_LEVEL)) {
        refuse_for_level(call);
        return true;
    }
    for (size_t i = 0; i < request->count; i++) {
        if (i > 0 && slice_equal(request->streams[i], request->streams[i - 1]))
            continue;
        const uint32_t group = group_of(call, request->streams[i]);
        if (!group) {
            *out_unknown = i;
            return false;
        }
        if (!add_stream(call, &step.chain, request->streams[i], group)) {
            txn_refuse_invalid(call, i, "too many streams");
            return true;
        }
    }
    if (step.chain.count > 1)
        warn_of_mixed_replicas(call, &step.chain);
    for (size_t i = 0; i < step.chain.count; i++)
        txn_step_write_operations(&operations, request, step.chain.streams[i].name);
    step.operations = buf_slice(&operations);
    go_on(call, &step);
    buf_done(&operations);
    return true;
}

/* The commit notices of the streams' leaders come by other links than the answer. So the replicas
 * here hear of the commits now, and the client's next get does not miss its own write. */
static void on_answer(ApiCall *call) {
    TxnStep step;

    read_step(call, &step);
    for (size_t i = 0; step.outcome == TXN_COMMITTED && i < step.chain.count; i++) {
        const TxnStream *one = &step.chain.streams[i];
        commit_relay_pass(call->js, call->account,
                          (RelayedCommit){.group = (uint32_t)one->group,
                                          .server = replication_of(call, one->name).read_server,
                                          .index = one->index});
    }
    txn_step_answer(call, &step);
}

static void on_answer_error(ApiCall *call, ApiError error) {
    on_answer(call);
}

/* ---- a step that cannot be taken ---- */

/* Takes call. Only the step itself could have reached the deciding stream, so nothing commits. */
static void abort_step(ApiCall *call, TxnStep *step, ApiError error, size_t failed_op) {
    step->outcome = TXN_ABORTED;
    step->client.error_code = error.code;
    step->client.error_http = error.http;
    step->client.error_text = error.text;
    step->client.failed_op = failed_op;
    go_back(call, step);
}

/* The number of the first operation on the stream whose turn it is. */
static size_t first_op_of(const TxnStep *step) {
    Slice rest = step->operations, ops;
    TxnOp op;
    return packed_read_slice(&rest, &ops) && packed_read_u64(&ops, &(uint64_t){0}) &&
                   txn_op_read(&ops, &op)
               ? op.number
               : 0;
}

/* Takes call. */
static void answer_asker(ApiCall *call, TxnStep *step, TxnOutcome outcome) {
    step->outcome = outcome;
    step->chain.at = step->chain.asker + 1;
    go_back(call, step);
}

/* Takes call. A commit never passes a stream that is still held: if the streams behind that one
 * were deleted, it would abort. Held streams ask again, so any step may be dropped. */
static void give_up(ApiCall *call, TxnStep *step, ApiError error) {
    const bool is_deleted = error.code == JSStreamNotFoundErr;

    if (step->phase == PHASE_WRITE) {
        abort_step(call, step, error, first_op_of(step));
    } else if (step->phase == PHASE_ASK && is_deleted && txn_chain_is_at_end(&step->chain)) {
        answer_asker(call, step, TXN_UNKNOWN);
    } else if (step->phase == PHASE_ASK && is_deleted) {
        step->chain.at++;
        go_on(call, step);
    } else if (step->client.op_count && (is_deleted || step->outcome == TXN_ABORTED)) {
        go_back(call, step);
    } else {
        api_drop(call);
    }
}

static void on_stream_error(ApiCall *call, ApiError error) {
    TxnStep step;

    if (!call->js->api) { /* the server stops */
        api_drop(call);
        return;
    }
    read_step(call, &step);
    give_up(call, &step, error);
}

void txn_on_refused(Stream *stream, ApiCall *call, const Record *record, Status why) {
    const bool has_left = why == ERR_LEAD_LOST || why == ERR_CLOSED;
    const bool may_count =
        record->index && (stream->is_replicated || has_left || why == ERR_UNSURE);
    TxnStep step;

    read_step(call, &step);
    if (!call->js->api ||
        (may_count && step.phase == PHASE_WRITE && txn_chain_is_at_end(&step.chain)))
        api_drop(call);
    else if (has_left && !may_count)
        api_retry(call);
    else if (why == ERR_BUSY)
        give_up(call, &step, api_error(HWTransactionAbortedErr));
    else
        give_up(call, &step,
                has_left ? api_error(JSClusterNotAvailErr)
                         : api_error_of_status(api_arena(call), why));
}

/* ---- a step at its stream ---- */

/* Each step is stamped later than the one before, so that stores which are restored to one point in
 * time have no step without its predecessors. */
static int64_t time_of_step(Stream *stream, const TxnStep *step) {
    const int64_t now_ns = stream_clock(stream);

    if (step->time_ns >= now_ns && step->time_ns - now_ns < CLOCK_SKEW_NS_MAX)
        stream->clock_ns = step->time_ns + 1;
    return stream->clock_ns;
}

/* Appends the operations of this stream to the entry's headers, and their messages. */
static ApiError write_operations(Stream *stream, const TxnStep *step, const AuthorText *author,
                                 int64_t time_ns, Buf *headers, Buf *messages,
                                 size_t *out_failed_op) {
    Slice rest = step->operations, ops;
    uint64_t count;
    Record member;
    TxnOp op;

    if (!packed_read_slice(&rest, &ops) || !packed_read_u64(&ops, &count))
        return api_error(JSBadRequestErr);
    packed_write_u64(headers, count);
    for (; count; count--) {
        if (!txn_step_read_op(&ops, &op))
            return api_error(JSBadRequestErr);
        if (op.is_write) {
            const ApiError error = txn_draft_member(stream, &op, author, time_ns, &member);
            if (api_failed(error)) {
                *out_failed_op = op.number;
                return error;
            }
            record_append(messages, &member);
            if (slice_equal(member.subject, op.subject))
                op.subject = (Slice){0};
        }
        txn_op_write(headers, &op);
    }
    return API_OK;
}

/* What does not follow from the stream's entries is refused before one is proposed. */
static ApiError check_entry(Stream *stream, const Record *draft) {
    Arena *turn = stream->group.home->turn;

    if (draft->type == RECORD_TXN_PART && stream->group.is_memory)
        return api_error_with(turn, HWTransactionInvalidErrF,
                              LIT("a memory stream with one replica must be its only stream"));
    if (record_bytes(draft) > RECORD_BYTES_MAX)
        return api_error_with(turn, HWTransactionInvalidErrF, LIT("too many bytes"));
    if (txn_state_is_crowded(stream))
        return api_error(JSStreamTooManyRequests);
    return draft->payload.len ? stream_check_server(stream, draft) : API_OK;
}

static void propose_operations(Stream *stream, ApiCall *call, TxnStep *step) {
    Record draft = {.type = step->chain.count > 1 ? RECORD_TXN_PART : RECORD_TXN,
                    .time_ns = time_of_step(stream, step)};
    size_t failed_op = first_op_of(step);
    Buf headers = {0}, messages = {0};

    if (draft.type == RECORD_TXN_PART)
        txn_chain_write(&headers, &step->chain);
    ApiError error = write_operations(stream, step, &call->author, draft.time_ns, &headers,
                                      &messages, &failed_op);
    draft.headers = buf_slice(&headers);
    draft.payload = buf_slice(&messages);
    draft.flags = delete_marker_flag_of_batch(stream, &draft);
    if (!api_failed(error))
        error = check_entry(stream, &draft);
    if (api_failed(error))
        abort_step(call, step, error, failed_op);
    else
        txn_state_propose(stream, &draft, &step->chain, call);
    buf_done(&headers);
    buf_done(&messages);
}

static void on_stream_stopped(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);
    (call->js->api ? api_retry : api_drop)(call);
}

static void propose_with_room(Stream *stream, ApiCall *call, TxnStep *step) {
    call->wait.done = on_stream_stopped;
    const Status status = publish_queue_admit_call(stream, call);
    if (status == OK)
        propose_operations(stream, call, step);
    else if (status == ERR_FULL)
        give_up(call, step, api_error(JSStreamTooManyRequests));
}

/* A question is proposed in this way too, with the outcome TXN_OPEN. */
static void propose_outcome(Stream *stream, ApiCall *call, const TxnStep *step) {
    Buf chain = {0};

    txn_chain_write(&chain, &step->chain);
    const Record draft = {
        .type = RECORD_TXN_OUTCOME,
        .flags = (uint8_t)step->outcome,
        .time_ns = time_of_step(stream, step),
        .headers = buf_slice(&chain),
        .payload = step->outcome == TXN_COMMITTED ? txn_state_held_messages(stream) : (Slice){0}};
    txn_state_propose(stream, &draft, &step->chain, call);
    buf_done(&chain);
}

/* Takes call: the stream has learnt the outcome in another way. The answer to an old question may
 * be outdated, so only the client's own step goes on. */
static void pass_finished(const Stream *stream, ApiCall *call, TxnStep *step) {
    step->chain.streams[step->chain.at].index = stream->group.index_applied;
    if (step->client.op_count &&
        (step->outcome == TXN_ABORTED || txn_state_was_committed(stream, step->chain.id)))
        go_back(call, step);
    else
        api_drop(call);
}

/* The client's server knows of a rescue or failover that this replica has missed. A step gets here
 * from an earlier stream of a region that returns. */
static bool is_outdated(const Stream *stream, const TxnStep *step) {
    return step->phase == PHASE_WRITE && stream->is_replicated && stream->assigned &&
           stream->assigned->assignment.rescue_epoch <
               step->chain.streams[step->chain.at].rescue_epoch;
}

static void on_stream(ApiCall *call) {
    Stream *stream = api_call_stream(call);
    TxnStep step;

    read_step(call, &step);
    const uint64_t group = step.chain.streams[step.chain.at].group, id = step.chain.id;
    /* A higher group shows that the name has a new stream; a lower one that this server is late. */
    if (stream ? stream->group.id > group && step.phase != PHASE_WRITE : call->is_absence_confirmed)
        give_up(call, &step, api_error(JSStreamNotFoundErr));
    else if (!stream || stream->group.id != group || is_outdated(stream, &step))
        give_up(call, &step, api_error(JSClusterNotAvailErr));
    else if (step.phase == PHASE_WRITE)
        propose_with_room(stream, call, &step);
    else if (step.phase == PHASE_FINISH && !txn_state_is_held_by(stream, id))
        pass_finished(stream, call, &step);
    else if (step.phase == PHASE_ASK &&
             (txn_state_is_held_by(stream, id) || txn_state_is_coming(stream, id)))
        api_drop(call);
    else
        propose_outcome(stream, call, &step);
}

/* ---- a step that is applied ---- */

static void report_unknown_outcome(Stream *stream, const TxnChain *chain) {
    Slice names[TXN_STREAMS_MAX];
    Buf subject = {0}, fields = {0};

    LOG_ERR("transaction aborted without knowing its outcome: other streams may have stored theirs",
            "account=%.*s stream=%.*s deciding_stream=%.*s "
            "next=\"this stream's part is lost; write it again if the others have theirs\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            SLICE_ARG(chain->streams[chain->count - 1].name));
    for (size_t i = 0; i < chain->count; i++)
        names[i] = chain->streams[i].name;
    buf_printf(&subject, "ADVISORY.STREAM.TRANSACTION_IN_DOUBT.%.*s",
               SLICE_ARG(stream_name(stream)));
    json_add_text(&fields, "stream", stream_name(stream));
    json_add_list(&fields, "streams", names, chain->count);
    api_advisory(stream->js, stream->account, buf_slice(&subject), LIT("hw_transaction_in_doubt"),
                 buf_slice(&fields));
    buf_done(&subject);
    buf_done(&fields);
}

static void after_operations(ApiCall *call, TxnStep *step, const TxnResult *result) {
    Buf results = {0};

    for (size_t i = 0; result->chain && i < step->chain.count; i++)
        step->chain.streams[i].serial = result->chain->streams[i].serial;
    if (api_failed(result->error)) {
        step->client.has_current_seq = result->current_seq != NULL;
        step->client.current_seq = result->current_seq ? *result->current_seq : 0;
        abort_step(call, step, result->error,
                   result->current_seq ? result->failed_op : first_op_of(step));
        return;
    }
    buf_append(&results, step->client.results);
    packed_write_slice(&results, result->seqs);
    step->client.results = buf_slice(&results);
    step->outcome = result->outcome;
    if (result->outcome == TXN_COMMITTED) {
        go_back(call, step);
    } else {
        step->chain.at++;
        (void)packed_read_slice(&step->operations, &(Slice){0});
        go_on(call, step);
    }
    buf_done(&results);
}

/* The stream that is asked has lost entries since the transaction began, perhaps its commit: it was
 * rescued or began empty, or its only store was restored. A serial is the time of its part. */
static bool may_have_forgotten(const Stream *stream, const TxnChain *chain) {
    if (!stream->is_replicated)
        return chain->streams[chain->asker].serial < (uint64_t)stream->js->restored_ns;
    return stream->assigned &&
           stream->assigned->assignment.rescue_epoch != chain->streams[chain->at].rescue_epoch;
}

void txn_on_applied(Stream *stream, ApiCall *call, const Record *record, const TxnResult *result) {
    TxnStep step;

    read_step(call, &step);
    const bool is_in_doubt = step.phase == PHASE_ASK && result->outcome == TXN_ABORTED &&
                             may_have_forgotten(stream, &step.chain);
    step.time_ns = record->time_ns;
    step.chain.streams[step.chain.at].index = record->index;
    if (!call->js->api || (step.phase == PHASE_ASK && result->outcome == TXN_OPEN)) {
        api_drop(call);
    } else if (step.phase == PHASE_WRITE) {
        after_operations(call, &step, result);
    } else if (step.phase == PHASE_ASK) {
        answer_asker(call, &step, is_in_doubt ? TXN_UNKNOWN : result->outcome);
    } else if (result->is_repeat) {
        pass_finished(stream, call, &step);
    } else {
        if (step.outcome == TXN_UNKNOWN)
            report_unknown_outcome(stream, &step.chain);
        go_back(call, &step);
    }
}

void txn_on_overdue(Stream *stream, const TxnChain *chain) {
    TxnStep step = {.phase = PHASE_ASK, .chain = *chain};

    step.chain.asker = step.chain.at++;
    send_step(stream->js, stream->account, (Slice){0}, &(AuthorText){0}, &step);
}
