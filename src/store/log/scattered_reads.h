/* For a reader of many small records that lie all over the log. By chance some lie near each other,
 * and the LogReader would take that for a sequential read. */
#pragma once

#include "store/log/log.h"

/* While it is set, nothing is read ahead. The caller clears it before it returns to its worker. */
void log_reader_set_scattered(LogReader *reader, bool is_scattered);
