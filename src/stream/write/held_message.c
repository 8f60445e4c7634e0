#include "stream/write/held_message.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "bus/trace.h"
#include "io/memory_share.h"
#include "stream/write/puback.h"
#include "stream/write/stream_parts.h"

static size_t message_bytes(const Message *message) {
    return message->subject.len + message->reply.len + message->headers.len + message->payload.len;
}

void held_message_add(Stream *stream, HeldTotals *totals, List *list, const Message *message) {
    const Intake *intake = &stream->parts->intake;
    if (totals->count >= intake->max || totals->bytes >= intake->bytes_max ||
        memory_share_is_spent(SHARE_HELD))
        puback_too_many(stream, message->reply);
    else
        held_message_keep(totals, list, message);
}

void held_message_keep(HeldTotals *totals, List *list, const Message *message) {
    const Author author = message_author(message);
    HeldMessage *held = mem_alloc(sizeof *held + message_bytes(message) + author.name_len);
    char *to = held->text;
    held->message = (Message){.subject = bytes_keep(&to, message->subject),
                              .reply = bytes_keep(&to, message->reply),
                              .headers = bytes_keep(&to, message->headers),
                              .payload = bytes_keep(&to, message->payload),
                              .trace = message->trace,
                              .via = message->via,
                              .sent_after_ns = message->sent_after_ns,
                              .generation = message->generation};
    held->message.author = author_of(author.kind, bytes_keep(&to, author_name(author)));
    if (message->trace)
        trace_hold(message->trace);
    list_push_back(list, &held->link);
    totals->count++;
    totals->bytes += message_bytes(message);
    memory_share_take(SHARE_HELD, sizeof *held + message_bytes(message));
}

void held_message_free(HeldTotals *totals, HeldMessage *held) {
    totals->count--;
    totals->bytes -= message_bytes(&held->message);
    memory_share_give(SHARE_HELD, sizeof *held + message_bytes(&held->message));
    list_remove(&held->link);
    if (held->message.trace)
        trace_release(held->message.trace);
    mem_free(held);
}
