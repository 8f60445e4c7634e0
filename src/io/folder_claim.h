/* A lock on a folder for one purpose, among threads and processes. It writes nothing, and ends with
 * its process. */
#pragma once

#include <stdint.h>

#include "base/status.h"

/* ERR_BUSY: another has it, or asks at the same moment. ERR_IO. */
MUST_CHECK Status folder_claim(const char *path, uint64_t purpose, int *out_claim);
void folder_release(int claim);
