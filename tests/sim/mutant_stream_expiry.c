#include "jetstream/stream/stream_parts.h"
#include "mutants.h"

/* Only stream_expires_by_entry reads the field. */
#pragma GCC diagnostic ignored "-Wparentheses"
#define is_replicated is_replicated && !is_mutant(EXPIRE_BY_TIME)
#include "jetstream/stream/stream_expiry.c"
