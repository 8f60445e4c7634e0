/* A watch for a caller that has read the key through NATS. */
#pragma once

#include <stdint.h>

#include "base/buf.h"

/* Appends what WATCH gives for a key that exists at that revision, as redis_call_add_multi takes
 * it. The revision is the key's HW-Revision, or else its sequence. */
void watch_write_existing(Buf *out, Slice key, uint64_t revision);
