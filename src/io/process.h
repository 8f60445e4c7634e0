/* Process: small facts of the OS about this process and its machine. Any thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/status.h"

int process_pid(void);

bool process_is_root(void);

/* Resident memory; 0 when the OS does not tell. */
uint64_t process_rss_bytes(void);

/* The part of it that no file backs, which the kernel cannot reclaim. */
uint64_t process_anonymous_bytes(void);

/* User and system time of all threads, ended ones included. */
uint64_t process_cpu_ns(void);

/* What the sockets of its control group hold, if that counts against the group's limit. */
uint64_t process_socket_bytes(void);

/* For a limit that the system does not show; 0 = none. */
void process_set_memory_limit(uint64_t bytes);
/* Memory this process may use: the least of that, the machine's and what its control groups grant.
 */
uint64_t process_ram_bytes(void);
/* The least of its limits on address space, data and resident size (ulimit -v, -d, -m). Linux does
 * not enforce the last. */
uint64_t process_ulimit_bytes(void);
/* The lesser of those two. */
uint64_t process_heap_bytes_max(void);

/* Gives the system what was freed. Takes milliseconds when that is much. Any thread. */
void process_trim_memory(void);

/* Raises the limit of open files as far as it goes; returns what it is now. */
uint64_t process_raise_file_limit(void);

/* Zero-terminated, cut to size; "localhost" when the OS does not tell. */
void process_hostname(char *out, size_t size);

/* Not predictable: for secrets and seeds. */
void process_random(void *out, size_t len);

/* Sends signal number to another process. ERR_NOT_FOUND: no such process; ERR_DENIED; ERR_IO.
 * number 0 only asks. */
MUST_CHECK Status process_signal(int pid, int number);

/* Runs the program again in this process, from the path by which it was started. Blocked signals
 * stay pending. Returns only if that fails: see errno. */
void process_restart(char **argv);

/* Broken-down local time, for log lines. */
typedef struct LocalTime {
    int year, month, day; /* month and day from 1 */
    int hour, minute, second;
    int utc_offset_s;
} LocalTime;
void process_local_time(int64_t unix_seconds, bool is_utc, LocalTime *out);
