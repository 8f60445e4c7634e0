/* Keeps clients from storing in a bucket what the server could not read back. */
#pragma once

#include "stream/write/stream_write.h"

/* Only the leader checks, before it proposes the message. Replicas and recovery must store what an
 * earlier release has accepted. May wait for the disk if the message has the header HW-Tree. */
ApiError put_guard_check(const Stream *stream, const Message *message);
