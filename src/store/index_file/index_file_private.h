/* What index_file_open.c and index_file.c share. */
#pragma once

#include "io/atomic_count.h"
#include "io/page_guard.h"
#include "store/index_file/index_file_format.h"

struct IndexFile {
    const char *bytes;        /* mapped, or in memory up to the end of the body */
    AtomicCount is_unchecked; /* 1 until index_check_finish has read it */
    IndexFileHead head;
    bool is_in_memory;
    PageGuard *guard;       /* of what is mapped */
    struct LateCheck *late; /* NULL: it was checked when it was opened */
    AtomicCount refs;
};

static inline bool index_file_is_unchecked(const IndexFile *file) {
    return __builtin_expect(atomic_count_get(&file->is_unchecked) != 0, 0);
}

/* Of a file that was opened unchecked. Returns only if these bytes, as far as they are of the body,
 * are what was written. Any thread; reads from the disk the first time. */
void index_file_check_range(const IndexFile *file, uint64_t at, uint64_t len);
