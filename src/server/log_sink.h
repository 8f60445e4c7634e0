/* LogSink: writes log lines to standard error or a file, which is rotated by size, in nats-server's
 * format, "[pid] 2026/11/23 01:09:19.678992 [INF] text", or to a syslog. One per process. */
#pragma once

#include "base/buf.h"
#include "config/options.h"

/* Before threads start. ERR_IO: text in out_error. */
MUST_CHECK Status log_sink_open(const Options *options, Buf *out_error);

/* Main thread, also while others log: levels, format, file. ERR_IO: the old file stays, text in
 * out_error. */
MUST_CHECK Status log_sink_apply(const Options *options, Buf *out_error);

/* Any thread: whether trace_verbose asks for what the server itself publishes, and how many bytes
 * of a payload are shown; 0 = all. */
bool log_sink_shows_system(size_t *out_bytes_max);

/* After somebody has moved the file away. ERR_UNSUPPORTED: there is no file. */
MUST_CHECK Status log_sink_reopen(void);

/* After all other threads ended. */
void log_sink_close(void);
