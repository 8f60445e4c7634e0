/* IndexWatch: once a second, while index files are open, it inspects some of them and fits the
 * block cache to the memory that is left. When a file has begun to fail, it requests the two
 * checkpoints that replace it. On all[0]. It covers all files of the process. */
#pragma once

#include "journal/journal.h"

typedef struct IndexWatch IndexWatch;

/* Before recovery, for a store with offload threads. */
IndexWatch *index_watch_new(JournalStore *store);
/* Both are NULL-safe. Call consider in each turn. */
void index_watch_consider(IndexWatch *watch);
void index_watch_free(IndexWatch *watch);
