/* Writes KeyChanges to the bucket, each on the condition that its key has not changed since. */
#pragma once

#include "admin/restore/key_changes.h"

/* Sets the result of each change. False: it has stopped early, and the side's error is set. */
bool key_writes_run(KeyChanges *changes);
