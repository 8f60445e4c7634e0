/* Gives a borrowed message an owner, for the receivers that keep it. */
#include <string.h>

#include "bus/bus.h"

const Message *message_with_owner(const Message *message, Message *room) {
    MessageCopy *copy = message->copy;
    if (message->owner || copy == NULL)
        return message->owner ? message : NULL;
    Slice headers = message->headers, payload = message->payload;
    if (copy->owner == NULL) {
        copy->owner = shared_try_new(headers.len + payload.len);
        if (copy->owner == NULL)
            return NULL;
        copy->headers = headers.ptr;
        copy->payload = payload.ptr;
        if (headers.len)
            memcpy(shared_bytes(copy->owner), headers.ptr, headers.len);
        memcpy(shared_bytes(copy->owner) + headers.len, payload.ptr, payload.len);
    } else if (copy->headers != headers.ptr || copy->payload != payload.ptr ||
               shared_len(copy->owner) != headers.len + payload.len) {
        return NULL; /* the message was changed since the copy was made */
    }
    const char *bytes = shared_bytes(copy->owner);
    *room = *message;
    room->headers = slice_from(bytes, headers.len);
    room->payload = slice_from(bytes + headers.len, payload.len);
    room->owner = copy->owner;
    return room;
}
