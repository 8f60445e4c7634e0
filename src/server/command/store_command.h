/* StoreCommand: what is done with a store without a server:
 *   backup DIR TARGET [--json]
 *   backup --list | --verify TARGET [--json]
 *   restore TARGET DIR [--at TIME | --seq BLOCK] [--key-file FILE] [--json]
 *   check-store DIR [--key-file FILE] [--json]
 * The key of an encrypted store is the text in FILE, without a line's end behind it, or that of the
 * environment variable HOLDWATER_KEY.
 * Exit codes: 0 done, and whole; 1 done, and something is damaged; 2 not done. */
#pragma once

#include <stdbool.h>

#include "base/buf.h"
#include "base/status.h"
#include "io/atomic_count.h"

bool store_command_is(const char *word);
int store_command_run(int argc, char **argv);
/* The key as above; owned, NULL when there is none. file may be NULL. */
MUST_CHECK Status store_command_read_key(const char *file, char **out_key);
/* "backup --json" without a key, on any thread. Appends the report, and returns the exit code. */
int store_command_back_up(const char *dir, const char *target, const AtomicCount *is_stopped,
                          Buf *out, bool *out_is_of_other_store);
