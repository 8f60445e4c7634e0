/* Gives a borrowed message an owner, for the receivers that keep it. */
#include <string.h>

#include "bus/bus.h"

const Message *message_with_owner(const Message *message, Message *room) {
    MessageCopy *copy = message->copy;
    if (message->owner || copy == NULL)
        return message->owner ? message : NULL;
    const Slice payload = message->payload;
    if (copy->owner == NULL) {
        copy->owner = shared_try_new(payload.len);
        if (copy->owner == NULL)
            return NULL;
        copy->payload = payload.ptr;
        memcpy(shared_bytes(copy->owner), payload.ptr, payload.len);
    } else if (copy->payload != payload.ptr || shared_len(copy->owner) != payload.len) {
        return NULL; /* the payload was changed since the copy was made */
    }
    *room = *message;
    room->payload.ptr = shared_bytes(copy->owner);
    room->owner = copy->owner;
    return room;
}
