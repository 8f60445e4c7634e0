/* Erasing a message: its bytes leave the store's files soon after its removal
 * (journal/maintenance/erase.h). */
#pragma once

#include "stream/message/messages.h"

/* Before stream_drop of that message. A blob that other messages refer to stays. */
void stream_erase_bytes(Stream *stream, uint64_t seq);
