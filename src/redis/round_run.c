/* Runs the waiting calls of a round, on its fiber, and makes their answers and receipts. */
#include "io/clock.h"
#include "redis/database_private.h"

/* A round that has reached one of its limits begins no further unit. */
#define ROUND_NS_MAX ((uint64_t)50 * NS_PER_MS)
enum {
    ROUND_WRITES_MAX = 1000,
    ROUND_BYTES_MAX = 1024 * 1024, /* of its writes, and of its answers */
    /* A receipt keeps no larger answer. If such a call is repeated, its connection closes. */
    RECEIPT_ANSWER_BYTES_MAX = 64 * 1024,
};

/* It stands for an answer that is too large, and is too short to be one. */
#define NO_ANSWER LIT("?")

static bool is_open(const Round *round, const Stream *stream, uint64_t began_ns) {
    return !round->is_stopped && round->writes.all.len < ROUND_WRITES_MAX &&
           round->writes.bytes < ROUND_BYTES_MAX && round->answers.len < ROUND_BYTES_MAX &&
           stream->group.home->now_ns - began_ns < ROUND_NS_MAX;
}

static void add_call(Round *round, ApiCall *call, size_t answer_at, bool has_written) {
    vec_push(&round->calls,
             ((RoundCall){call, answer_at, round->answers.len - answer_at, has_written}));
}

/* The receipt ends at the call's last write, so a repeated call runs its later units anew. A
 * server on its own repeats no call. */
static void add_receipt(Round *round, const Stream *stream, const ApiCall *call) {
    Unit *unit = &round->unit;
    CallAnswer answer = unit->written;
    WriteReceipt receipt = {.id = object_call_history(call)->id, .reply = NO_ANSWER};

    if (!jetstream_is_clustered(stream->js))
        return;
    if (answer.replies.len + answer.watched.len + answer.published.len <=
        RECEIPT_ANSWER_BYTES_MAX) {
        answer.watched.ptr = unit->watched.ptr;
        answer.published.ptr = unit->published.ptr;
        buf_clear(&unit->headers);
        buf_append_bytes(&unit->headers, round->answers.ptr + unit->replies_at, answer.replies.len);
        call_answer_write_end(&unit->headers, &answer);
        receipt.reply = buf_slice(&unit->headers);
    }
    write_receipt_write(&round->receipts, &receipt);
}

/* All earlier entries are applied, so an earlier attempt has left its receipt or has had no
 * effect. True means that this has answered the call. */
static bool answer_repeated(Stream *stream, ApiCall *call) {
    const WriteHistory *history = object_call_history(call);

    if (!history->may_have_stored)
        return false;
    const WriteReceipt *receipt = write_receipts_search(stream, history->id, history->receipts_end);
    if (receipt && !slice_equal(receipt->reply, NO_ANSWER))
        object_answer(call, (ObjectResult){0}, &(ObjectMessage){.body = receipt->reply});
    else if (receipt || history->receipts_end < write_receipts_first(stream) ||
             !jetstream_is_clustered(stream->js))
        object_answer(call, (ObjectResult){.status = OBJECT_OUTCOME_UNKNOWN}, NULL);
    else
        return false;
    return true;
}

/* False means that the call waits for the next round. */
static bool run_call(Round *round, ApiCall *call, const Request *request, uint64_t began_ns) {
    Unit *unit = &round->unit;
    Stream *stream = unit_stream(unit);

    unit_begin_call(unit, call, request, &round->answers);
    while (unit_run_next(unit, stream_clock(stream)) && is_open(round, stream, began_ns))
        continue;
    if (unit_has_answer(unit)) {
        if (request->waiter && unit->database->waiters)
            waiters_on_return(unit->database->waiters, request->waiter);
        if (unit->written.units)
            add_receipt(round, stream, call);
        unit_end_call(unit);
        add_call(round, call, unit->replies_at, unit->written.units > 0);
    } else if (unit->state == UNIT_UNSERVED) {
        object_abandon(call);
    } else {
        return false;
    }
    return true;
}

static void add_flush(Round *round, ApiCall *call, size_t request_bytes) {
    resp_write_ok((RespOut){&round->answers});
    call_answer_write_end(&round->answers,
                          &(CallAnswer){.units = 1, .request_bytes = (uint32_t)request_bytes});
    add_call(round, call, 0, true);
    round->is_flush = true;
}

void round_refuse_flush(Round *round, ObjectResult result) {
    CallAnswer answer;
    const bool is_read = call_answer_parse(buf_slice(&round->answers), &answer);

    ASSERT(is_read);
    buf_clear(&round->answers);
    resp_write_errorf((RespOut){&round->answers}, "%s %.*s",
                      result.status == OBJECT_FULL ? "OOM" : "ERR", SLICE_ARG(result.reason));
    call_answer_write_end(&round->answers, &answer);
    round->calls.at[0].answer_len = round->answers.len;
}

void round_begin_own_unit(Round *round) {
    unit_begin_call(&round->unit, NULL, &(Request){.value_bytes_max = UINT32_MAX}, &round->answers);
    unit_begin(&round->unit, stream_clock(unit_stream(&round->unit)));
}

void round_run(void *cookie) {
    Round *round = cookie;
    Unit *unit = &round->unit;
    Stream *stream = unit_stream(unit);
    const uint64_t began_ns = stream->group.home->now_ns;
    Request request;

    unit->work_us = 0;
    for (Link *link;
         is_open(round, stream, began_ns) && (link = list_pop_front(&round->waiting));) {
        ApiCall *call = CONTAINER_OF(link, ApiCall, wait.link);
        if (object_call_has_expired(call, stream)) {
            object_expire(call, stream);
        } else if (!request_parse(object_call_request(call)->body, &request)) {
            object_answer(call, (ObjectResult){OBJECT_INVALID, LIT("the call is malformed")}, NULL);
        } else if (!answer_repeated(stream, call) && !run_call(round, call, &request, began_ns)) {
            const size_t flush_bytes =
                round->calls.len ? 0 : request_flush_bytes(&request, unit->arena);
            if (flush_bytes)
                add_flush(round, call, flush_bytes);
            else
                list_push_front(&round->waiting, link);
            break;
        }
    }
    if (!round->is_flush && round->expired.len)
        expired_keys_delete(round);
    if (!round->is_flush && unit->database->refreshes.len)
        refresh_write(round);
    if (!round->is_flush && !round->is_stopped && sweep_has_work(&unit->database->sweep))
        sweep_run(unit->database);
    if (unit->database->waiters)
        waiters_look(unit->database->waiters);
    collections_forget(unit);
}
