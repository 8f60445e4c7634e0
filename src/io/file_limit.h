/* Shares out the process's file descriptors, so that connections cannot take those of the store.
 *
 * The kernel gives out the lowest free descriptor. So listeners need no count: they refuse a
 * connection whose descriptor is among the highest. Any thread may call these functions. */
#pragma once

#include <stdint.h>

/* The hard limit, to which a server raises the soft one. */
uint64_t file_limit(void);
/* How many descriptors clients do not get. Other servers and monitoring may take half of them. */
uint64_t file_limit_kept(void);

typedef enum FileShortage { SHORTAGE_OF_CONNECTION, SHORTAGE_OF_FILE } FileShortage;

/* Logs each kind once a minute at most. Keeps errno. */
void file_limit_report(FileShortage shortage);
