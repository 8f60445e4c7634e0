/* Handoff: room for one small message in memory that two processes share. It costs a fraction of a
 * socket, but works only while the receiver waits for it. So the two also have a socket, and each
 * message takes exactly one of both ways.
 *
 * They take turns: each opens its own handoff before it sends, and then takes the answer. Neither
 * has to trust the other, as each byte is read once. Zeroed, a handoff is closed. */
#pragma once

#include <stdint.h>

#include "base/slice.h"

enum { HANDOFF_BYTES_MAX = 16 * 1024 - 2 * sizeof(uint32_t) };

typedef struct Handoff {
    uint32_t state;
    int32_t sender_cpu; /* The last message came from that core. */
    char bytes[HANDOFF_BYTES_MAX];
} Handoff;

void handoff_open(Handoff *handoff);
/* The message is head and then body. False means that the caller must send it on the socket. */
bool handoff_put(Handoff *handoff, Slice head, Slice body);
/* This blocks for at most wait_ns, which is below a second, or without a limit if that is 0. It
 * copies the message and returns its length. 0 means that the message comes on the socket. */
size_t handoff_take(Handoff *handoff, uint32_t wait_ns, char *to, size_t room);
