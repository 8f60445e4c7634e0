/* JUMP: when the store was restored, as one line of JSON. Each older stream without replicas logs
 * a sequence jump for that time, once. The file stays, as a stream may be started much later. All
 * functions block. */
#pragma once

#include <stdint.h>

#include "base/status.h"

/* ERR_NOT_FOUND: the store was not restored. ERR_CORRUPT, ERR_IO. */
MUST_CHECK Status jump_file_read(const char *dir, int64_t *out_time_ns);
MUST_CHECK Status jump_file_write(const char *dir, int64_t time_ns);
MUST_CHECK Status jump_file_remove(const char *dir);
