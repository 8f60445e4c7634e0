/* Reads values from Redis. Redis counts replies that it has not sent yet against maxmemory, and
 * evicts keys to make room for them. So each value is measured first, and only a bounded number of
 * bytes is asked for at a time. */
#pragma once

#include "admin/redis/redis_source.h"

/* Sets Item.source of each, but where that is KEY_SKIPPED already. Larger values are skipped.
 * False: the link has failed. */
bool reading_run(Source *source, Batch *batch, size_t value_bytes_max);
