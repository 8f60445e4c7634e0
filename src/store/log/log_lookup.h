/* LogLookup: reads records by their positions before log_recover, for the rebuild of an index.
 *
 * No index can confirm such a record, so it must lie in a block that belongs there. The first use
 * of a segment therefore reads all of it, and corrects flipped bits as recovery does. Blocking. */
#pragma once

#include "store/log/log.h"

typedef struct LogLookup LogLookup;

LogLookup *log_lookup_new(Log *log);
/* NULL-safe. */
void log_lookup_free(LogLookup *lookup);

/* The record is borrowed until the next call. ERR_CORRUPT: it is damaged or gone. Any other error
 * says nothing about the record. */
MUST_CHECK Status log_lookup_read(LogLookup *lookup, LogPosition place, Record *out_record);
