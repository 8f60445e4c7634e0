/* TrialStart: opens a store with the server's own code, in a process that can change no file. Valid
 * checksums do not prove that this release understands what they cover. */
#pragma once

#include "base/slice.h"
#include "base/status.h"

/* Takes the time and memory of a start, and then reads every stream's index. Errors that the start
 * logs go to stderr. ERR_BUSY: a server has the store, and nothing was tried. ERR_CORRUPT: the
 * start fails, crashes or needs a repair. Other errors are those of jetstream_open. */
MUST_CHECK Status trial_start(const char *dir, Slice key);
