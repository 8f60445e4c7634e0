/* HeldMessage: a copy of a publish that its stream takes later. */
#pragma once

#include "stream/message/stream_read.h"

typedef struct HeldMessage {
    Link link;
    Message message;
    char text[]; /* subject, reply, headers, payload, author */
} HeldMessage;

/* These count the messages that share a limit. */
typedef struct HeldTotals {
    size_t count, bytes;
} HeldTotals;

/* Appends a copy to list. Beyond the stream's in-flight limits or SHARE_HELD, it replies 10167 with
 * status 429 instead. */
void held_message_add(Stream *stream, HeldTotals *totals, List *list, const Message *message);
/* This appends the copy without a limit. */
void held_message_keep(HeldTotals *totals, List *list, const Message *message);
/* Takes it out of its list too. */
void held_message_free(HeldTotals *totals, HeldMessage *held);

static inline HeldMessage *held_message_first(const List *list) {
    return CONTAINER_OF(list->next, HeldMessage, link);
}
