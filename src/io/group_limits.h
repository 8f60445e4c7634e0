/* The limits that cgroups set for this process. Private to io/.
 *
 * Version 2 and version 1 are read, and the tightest limit on the way up to the root counts: that
 * of a systemd service, of its slice, of a container. The files are parameters for tests:
 * "/proc/self/cgroup" and "/sys/fs/cgroup". */
#pragma once

#include <stdint.h>

/* CPUs rounded up, or 0 when nothing limits them. */
unsigned group_cpus(const char *cgroup_file, const char *mount);

/* Bytes of memory, or 0 when nothing limits them. What the kernel takes back by force above it
 * (memory.high) is a limit too. */
uint64_t group_memory_bytes(const char *cgroup_file, const char *mount);

/* What the sockets of the process's own group hold. Only version 2 counts that against the limit.
 */
uint64_t group_socket_bytes(const char *cgroup_file, const char *mount);

/* MemTotal of "/proc/meminfo", where lxcfs shows the limit of a container; 0 when it is not told.
 */
uint64_t group_shown_memory_bytes(const char *meminfo_file);
