/* File leases (F_SETLEASE): the kernel makes a process that opens a leased file for writing, or
 * truncates it, wait until the lease is closed, for fs.lease-break-time at most (45 s). Readers,
 * renames and removals do not wait. Any thread. */
#pragma once

#include <stdbool.h>

/* Returns a descriptor that reads the file. -1: the file system has no leases, another user owns
 * the file, somebody has it open for writing, or half of the process's descriptors are in use.
 * A thread of this module calls on_break when a writer waits for any lease; every caller passes the
 * same function. */
int file_lease_open(const char *path, void (*on_break)(void));
/* A writer waits, or has waited in vain and went on. */
bool file_lease_is_broken(int lease);
/* Does nothing for -1. */
void file_lease_close(int lease);
