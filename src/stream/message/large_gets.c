#include "stream/message/large_gets.h"

#include "io/clock.h"
#include "io/conn.h"
#include "journal/store_memory.h"
#include "stream/message/messages_private.h"
#include "stream/message/stream_index.h"

enum {
    LARGE_BYTES = 16 * 1024,
    /* An answer may still be on its way to its connection's worker for so long. */
    POLL_MS = 5,
    /* Answers that are not written yet may take these shares of the limit. Beyond the first share,
     * only clients that keep up get more. Clients are closed at a quarter
     * (conn_set_pending_total_max). */
    FREE_SHARE = 16,
    UNSENT_SHARE_MAX = 8,
};

static uint64_t recent_bytes(const JetStream *js) {
    return js->home->now_ns < js->large_answers.until_ns ? js->large_answers.bytes : 0;
}

bool large_get_must_wait(Stream *stream, uint64_t seq, Slice reply) {
    const MemoryRoom room = journal_memory_room(stream->js->journal);
    const uint64_t recent = recent_bytes(stream->js), unsent = conn_pending_of_process() + recent;

    if ((unsent < room.limit / FREE_SHARE && recent <= room.for_reads) ||
        !stream_index_has_message(stream, seq))
        return false;
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (!slot || (slot->size & MSG_LEN_MASK) < LARGE_BYTES)
        return false;
    return unsent >= room.limit / UNSENT_SHARE_MAX || recent > room.for_reads ||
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
