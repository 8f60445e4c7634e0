#include "mutants.h"
#include "stream/write/stream_parts.h"

/* Only stream_expires_by_entry reads the field. */
#pragma GCC diagnostic ignored "-Wparentheses"
#define is_replicated is_replicated && !is_mutant(EXPIRE_BY_TIME)
#include "stream/write/stream_expiry.c"
