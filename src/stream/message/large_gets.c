#include "stream/message/large_gets.h"

#include "base/arith.h"
#include "io/clock.h"
#include "io/conn.h"
#include "io/memory_share.h"
#include "journal/store_memory.h"
#include "stream/message/messages_private.h"
#include "stream/message/stream_index.h"

enum {
    LARGE_BYTES = 16 * 1024,
    /* An answer may still be on its way to its connection's worker for so long. */
    POLL_MS = 5,
    UNSENT_SHARE_MAX = 8, /* of the limit */
    /* Less output is below half of any share, and spares the usual get a look at the clock. */
    LITTLE_BYTES = 1024 * 1024,
    /* While a worker stays behind, answers of that share of the limit leave in so much time. */
    BEHIND_SHARE_MS = 32 * 1000,
};

/* Answers that are not written yet may take so much. Beyond half of it, only clients that keep up
 * get more. Clients are closed at a quarter of the limit, or when their output is more than the
 * free memory (conn_set_pending_total_max), so this stays well below both. */
static uint64_t unsent_max(uint64_t limit, uint64_t unsent) {
    const uint64_t of_limit = limit / UNSENT_SHARE_MAX;
    const uint64_t of_free = unsent < LITTLE_BYTES ? UINT64_MAX : memory_share();

    return least(of_free, of_limit);
}

static uint64_t recent_bytes(const JetStream *js) {
    return js->home->now_ns < js->large_answers.until_ns ? js->large_answers.bytes : 0;
}

/* Answers in the mail to a worker that is behind are in no count. But a flood of other messages can
 * keep a worker behind for good, so they hold the next one back only for a time that grows with
 * their size. After that time no get looks at the workers. */
static bool may_answers_be_in_mail(JetStream *js, uint64_t limit) {
    if (js->large_answers.bytes == 0)
        return false;
    const uint64_t wait_ms =
        js->large_answers.bytes * BEHIND_SHARE_MS / most(limit / UNSENT_SHARE_MAX, 1);
    if (js->home->now_ns < js->large_answers.until_ns + wait_ms * NS_PER_MS)
        return bus_has_worker_behind(js->home->bus);
    js->large_answers.bytes = 0;
    return false;
}

bool large_get_must_wait(Stream *stream, uint64_t seq, Slice reply) {
    const MemoryRoom room = journal_memory_room(stream->js->journal);
    const uint64_t recent = recent_bytes(stream->js), unsent = conn_pending_of_process() + recent;
    const uint64_t max = unsent_max(room.limit, unsent);
    const bool is_behind = may_answers_be_in_mail(stream->js, room.limit);

    if ((!is_behind && unsent < max / 2 && recent <= room.for_reads) ||
        !stream_index_has_message(stream, seq))
        return false;
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (!slot || (slot->size & MSG_LEN_MASK) < LARGE_BYTES)
        return false;
    return is_behind || unsent >= max || recent > room.for_reads ||
           bus_is_congested(stream->account, reply);
}

static void on_poll(Timer *timer) {
    waits_end(&CONTAINER_OF(timer, Messages, large_get_timer)->waits[FOR_MEMORY], WAIT_READY);
}

void large_get_wait(Stream *stream, Wait *wait) {
    Messages *messages = stream->messages;
    Worker *home = stream->group.home;

    wait_add(&messages->waits[FOR_MEMORY], wait);
    if (timer_is_set(&messages->large_get_timer))
        return;
    timer_init(&messages->large_get_timer, on_poll);
    timer_set(home, &messages->large_get_timer, home->now_ns + (uint64_t)POLL_MS * NS_PER_MS);
}

void large_get_count(Stream *stream, const StoredMsg *msg) {
    JetStream *js = stream->js;
    const uint64_t bytes = msg->headers.len + msg->payload.len;

    if (bytes < LARGE_BYTES)
        return;
    if (js->home->now_ns >= js->large_answers.until_ns) {
        js->large_answers.until_ns = js->home->now_ns + (uint64_t)POLL_MS * NS_PER_MS;
        js->large_answers.bytes = 0;
    }
    js->large_answers.bytes += bytes;
    journal_note_memory_taken(js->journal);
}
