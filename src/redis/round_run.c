/* Runs the waiting calls of a round, on its fiber, and makes their answers and receipts. */
#include "base/arith.h"
#include "io/clock.h"
#include "object/answer_ahead.h"
#include "redis/database_private.h"
#include "stream/write/object/slot_receipts.h"

/* A round that has reached one of its limits begins no further unit. */
#define ROUND_NS_MAX ((uint64_t)50 * NS_PER_MS)
enum {
    ROUND_WRITES_MAX = 1000,
    ROUND_BYTES_MAX = 1024 * 1024, /* of its writes, and of its answers */
};

/* A slot's receipt takes any short answer, and one of at most a 64th of the room that the bucket's
 * receipts have left: 64 KiB at first. For a sender in another region that share is 1 MiB. */
constexpr size_t SHORT_ANSWER_BYTES = 64;
constexpr size_t ROOM_SHARE = 64;
constexpr size_t FAR_ROOM_SHARE = 4;
/* Below SECOND_REDIS_LEVEL a larger answer is not kept, and a repeat closes the connection. */
constexpr size_t UNSLOTTED_ANSWER_BYTES_MAX = 64 * 1024;

/* Stands for an answer that is not kept, and is too short to be one. */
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

/* ---- receipts ---- */

/* An answer that goes ahead of the round's entry (object/answer_ahead.h). */
typedef struct Ahead {
    ObjectCall sent;
    struct Aheads *all;
    size_t index; /* in Round.calls */
    uint64_t stand_in;
} Ahead;

typedef struct Aheads {
    Round *round;
    VEC(Ahead) list;
    size_t unconfirmed;
    const ApiCall *unheard; /* a call whose sender has not confirmed in time, or NULL */
} Aheads;

/* Shorter than any answer. */
static Slice stand_in_of(const Ahead *ahead) {
    return slice_from(&ahead->stand_in, sizeof ahead->stand_in);
}

/* An answer gets a share of the room that is left, so large ones never use it up. */
static bool fits_slot(const Round *round, const Stream *stream, const ApiCall *call, size_t bytes) {
    if (bytes <= SHORT_ANSWER_BYTES)
        return true;
    if (!round->may_grow) /* The store is full. */
        return false;
    const size_t room = minus_or_zero(WRITE_REPLIES_BYTES_MAX,
                                      slot_receipts_reply_bytes(stream) + round->receipts.len);
    return bytes <= room / ROOM_SHARE ||
           (bytes <= room / FAR_ROOM_SHARE && answer_ahead_is_slow(call));
}

/* The answer up to the call's last write, so a repeated call runs its later units anew. */
static Slice written_answer(Round *round) {
    Unit *unit = &round->unit;
    CallAnswer answer = unit->written;

    answer.watched.ptr = unit->watched.ptr;
    answer.published.ptr = unit->published.ptr;
    buf_clear(&unit->headers);
    buf_append_bytes(&unit->headers, round->answers.ptr + unit->replies_at, answer.replies.len);
    call_answer_write_end(&unit->headers, &answer);
    return buf_slice(&unit->headers);
}

/* The call becomes the next of Round.calls. A server on its own repeats no call. */
static void add_receipt(Round *round, Aheads *aheads, const ApiCall *call) {
    const Stream *stream = unit_stream(&round->unit);
    const CallAnswer *answer = &round->unit.written;
    const size_t bytes = answer->replies.len + answer->watched.len + answer->published.len;
    const WriteHistory *history = object_call_history(call);
    WriteReceipt receipt = {history->id, history->slot_attempt ? RECEIPT_OF_SLOT : 0};

    if (!jetstream_is_clustered(stream->js))
        return;
    if (!history->slot_attempt) {
        receipt.reply = bytes <= UNSLOTTED_ANSWER_BYTES_MAX ? written_answer(round) : NO_ANSWER;
    } else if (fits_slot(round, stream, call, bytes)) {
        receipt.reply = written_answer(round);
    } else {
        vec_push(&aheads->list, ((Ahead){.all = aheads,
                                         .index = round->calls.len,
                                         .stand_in = rand_u64(&stream->group.home->rand)}));
        receipt.reply = stand_in_of(&aheads->list.at[aheads->list.len - 1]);
    }
    write_receipt_write(&round->receipts, &receipt);
}

/* NO_ANSWER if the outcome of an earlier attempt is unknown, and empty if it has had no effect. */
static Slice find_earlier_answer(const Stream *stream, const WriteHistory *history) {
    if (!jetstream_is_clustered(stream->js))
        return NO_ANSWER;
    if (history->slot_attempt) {
        const SlotReceipt *last = slot_receipts_find(stream, history->id.high);
        if (last && last->id.low >= history->id.low)
            return last->id.low == history->id.low ? last->reply : NO_ANSWER;
        return history->receipts_end < slot_receipts_first(stream) ? NO_ANSWER : (Slice){0};
    }
    const WriteReceipt *receipt = write_receipts_search(stream, history->id, history->receipts_end);
    if (receipt)
        return receipt->reply;
    return history->receipts_end < write_receipts_first(stream) ? NO_ANSWER : (Slice){0};
}

/* All earlier entries are applied, so an earlier attempt has left its receipt or has had no
 * effect. True means that this has answered the call. */
static bool answer_repeated(const Stream *stream, ApiCall *call) {
    const WriteHistory *history = object_call_history(call);
    const Slice answer =
        history->may_have_stored ? find_earlier_answer(stream, history) : (Slice){0};

    if (!answer.len)
        return false;
    if (slice_equal(answer, NO_ANSWER))
        object_answer(call, (ObjectResult){.status = OBJECT_OUTCOME_UNKNOWN}, NULL);
    else
        object_answer(call, (ObjectResult){0}, &(ObjectMessage){.body = answer});
    return true;
}

static void on_ahead_done(ObjectCall *sent, ObjectResult result, const ObjectMessage *message) {
    const Ahead *ahead = CONTAINER_OF(sent, Ahead, sent);
    Aheads *all = ahead->all;

    if (result.status != OBJECT_OK)
        all->unheard = all->round->calls.at[ahead->index].call;
    if (--all->unconfirmed == 0 || all->unheard)
        all->round->wait.done(&all->round->wait, WAIT_READY);
}

/* A write whose fence has expired makes the round run again, without that call. */
static void give_up_sender(Round *round, const ApiCall *unheard) {
    for (size_t i = 0; i < round->calls.len; i++)
        answer_ahead_give_up(round->calls.at[i].call, unheard);
    LIST_FOR_EACH(link, &round->waiting) {
        answer_ahead_give_up(CONTAINER_OF(link, ApiCall, wait.link), unheard);
    }
}

/* Waits until the senders have those answers, and leaves the stand-ins in their places. */
static void send_ahead(Round *round, Aheads *all) {
    for (Ahead *ahead = all->list.at; ahead < all->list.at + all->list.len; ahead++) {
        RoundCall *one = &round->calls.at[ahead->index];
        char *answer = round->answers.ptr + one->answer_at;
        ahead->sent.done = on_ahead_done;
        all->unconfirmed += !answer_ahead_send(&ahead->sent, one->call, stand_in_of(ahead),
                                               slice_from(answer, one->answer_len));
        one->answer_len = sizeof ahead->stand_in;
        memcpy(answer, &ahead->stand_in, one->answer_len);
    }
    if (all->unconfirmed && unit_await(&round->unit) && all->unheard)
        give_up_sender(round, all->unheard);
    for (size_t i = 0; i < all->list.len; i++)
        object_call_cancel(&all->list.at[i].sent);
}

/* ---- calls ---- */

/* False means that the call waits for the next round. */
static bool run_call(Round *round, Aheads *aheads, ApiCall *call, const Request *request,
                     uint64_t began_ns) {
    Unit *unit = &round->unit;
    Stream *stream = unit_stream(unit);

    unit_begin_call(unit, call, request, &round->answers);
    while (unit_run_next(unit, stream_clock(stream)) && is_open(round, stream, began_ns))
        continue;
    if (unit_has_answer(unit)) {
        if (unit->database->waiters)
            waiters_on_answer(unit);
        if (unit->written.units)
            add_receipt(round, aheads, call);
        unit_end_call(unit);
        add_call(round, call, unit->replies_at, unit->written.units > 0);
    } else if (unit->state == UNIT_UNSERVED) {
        object_abandon(call);
    } else if (unit->state == UNIT_LACKS_MEMORY) {
        round_add_when_memory_is_back(round, call);
    } else if (unit->state != UNIT_HELD) {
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
    Aheads aheads = {round};
    Request request;

    unit->work_us = 0;
    for (Link *link;
         is_open(round, stream, began_ns) && (link = list_pop_front(&round->waiting));) {
        ApiCall *call = CONTAINER_OF(link, ApiCall, wait.link);
        if (object_call_has_expired(call, stream)) {
            object_expire(call, stream);
        } else if (!request_parse(object_call_request(call)->body, &request)) {
            object_answer(call, (ObjectResult){OBJECT_INVALID, LIT("the call is malformed")}, NULL);
        } else if (!answer_repeated(stream, call) &&
                   !run_call(round, &aheads, call, &request, began_ns)) {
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
    if (aheads.list.len && !round->is_stopped)
        send_ahead(round, &aheads);
    vec_done(&aheads.list);
    if (unit->database->waiters)
        waiters_look(unit->database->waiters);
    collections_forget(unit);
}
