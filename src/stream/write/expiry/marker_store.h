/* Stores the markers of expired messages, and decides which of them are derived
 * (message/derived_markers.h). That choice is each replica's own, and no reader sees it. */
#pragma once

#include "stream/message/derived_markers.h"

/* The subject's last message has expired. Consumers are told if is_live. */
void marker_store(Stream *stream, Slice subject, int64_t now_ns, bool is_live);
/* For a message that a checkpoint holds with its bytes, in the order of sequences. Returns the
 * place of its slot. */
uint64_t marker_place_loaded(Stream *stream, const StoredMsg *msg);
