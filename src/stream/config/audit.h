/* The setting with which a stream stores the author of each message (bus/author.h). */
#pragma once

#include "stream/config/stream_config.h"

#define AUDIT_KEY "holdwater.audit"

bool audit_is_on(const StreamConfig *config);
/* Records in config when the setting was turned on. old: the stream's current config, or NULL. */
void audit_note_start(StreamConfig *config, const StreamConfig *old, int64_t now_ns);
/* When an update turned it on: clients may have written the header before. 0: at the creation. */
int64_t audit_since_ns(const StreamConfig *config);
