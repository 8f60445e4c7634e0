/* The course of a copy. A pass scans Redis, and then lists the bucket for keys that Redis no longer
 * has. With --follow, keys that Redis reports as changed are copied meanwhile and afterwards.
 * Whenever the data of Redis may have been replaced, nothing is written until a listing has shown
 * that it is still there. */
#pragma once

#include "admin/redis/copy_keys.h"
#include "io/atomic_count.h"

enum { EXIT_EQUAL = 0, EXIT_DIFFERENT = 1, EXIT_NOT_DONE = 2 };

/* Connects, and returns the exit code. Following ends once stops is above 0, with what is pending
 * then. */
int copy_run(Copy *copy, const AtomicCount *stops);
