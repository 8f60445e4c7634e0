/* Child: runs a function in a copy of this process, which survives if the function crashes. */
#pragma once

#include "base/status.h"

/* Waits for run, and returns its result or `crashed`. Call it before any thread starts. The child
 * ends without cleaning up. ERR_MEMORY: there was no child, or it was killed. */
MUST_CHECK Status child_run(Status (*run)(void *cookie), void *cookie, Status crashed);
