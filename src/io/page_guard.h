/* PageGuard: lets a mapped file outlive pages that the disk no longer gives, which would end the
 * process (SIGBUS). It keeps the sum (XOR) of every 64 pages, from which a lost one is made again:
 * exactly, in memory of the process, while whoever touched it waits. Pages that share a sum lie far
 * apart, so that a failing region costs each sum one page; when a sum has lost two, the process
 * ends as it would without a guard.
 *
 * It also holds a lease on the file (file_lease.h), if it can get one. Before another process can
 * write to the file or truncate it, the guard replaces the mapping with a copy in memory. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct PageGuard PageGuard;

/* Takes the lease, so the caller reads the file afterwards. The file keeps path while it is mapped.
 */
PageGuard *page_guard_new(const char *path, uint64_t bytes);
/* What stands in the file: each byte once, in any order. */
void page_guard_add(PageGuard *guard, const void *bytes, size_t len, uint64_t at);
/* All was added; it is mapped there until page_guard_free. */
void page_guard_watch(PageGuard *guard, const void *mapped);
/* Pages were lost or the file was copied: it should be written anew. Any thread. */
bool page_guard_has_repaired(const PageGuard *guard);
/* disk_map_forget, unless that would drop pages which only memory has, or it does not watch yet.
 * Any thread. */
void page_guard_forget(PageGuard *guard);
/* NULL-safe. Before it is unmapped. */
void page_guard_free(PageGuard *guard);

/* The process has one listener. Any thread calls it after a guard has copied its file. NULL removes
 * it, and waits for a call that is under way. */
void page_guard_on_copied(void (*told)(void *cookie), void *cookie);
