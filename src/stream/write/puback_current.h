/* The refusal of a publish whose expected sequence is wrong, for whoever asked what is there
 * instead (HW-Want-Current, docs/reference/extensions.md). */
#pragma once

#include "stream/write/puback.h"

/* want is the header's value: "value" adds the message with sequence current (0 = there is none),
 * which may have to come from the disk first; whatever else adds its sequence only. */
void puback_refuse_current(Stream *stream, Slice reply, ApiError error, uint64_t current,
                           Slice want);
