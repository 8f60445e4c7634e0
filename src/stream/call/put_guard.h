/* Keeps clients from storing in a bucket what the server could not read back. */
#pragma once

#include "bus/bus.h"
#include "stream/call/api_error.h"

/* stream is the name. Only its leader checks, before it proposes the message. Replicas and recovery
 * must store what an earlier release has accepted. */
ApiError put_guard_check(Slice stream, const Message *message, Arena *error_arena);
