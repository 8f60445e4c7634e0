#include "store/index_file/index_try.h"

#include <setjmp.h>

#include "store/index_file/index_file_private.h"

typedef struct Try {
    sigjmp_buf start;
    struct Try *outer;
    IndexCleanup *cleanups;
    IndexBlock *missing; /* NULL: it may wait */
} Try;

static thread_local Try *innermost;
static thread_local Status why_abandoned;

static Status run(IndexLookups *lookups, void *cookie, IndexBlock *missing) {
    Try self; /* clearing start would cost as much as the rest */

    self.outer = innermost;
    self.cleanups = NULL;
    self.missing = missing;
    if (sigsetjmp(self.start, 0))
        return why_abandoned;
    innermost = &self;
    lookups(cookie);
    innermost = self.outer;
    return OK;
}

bool index_try(IndexLookups *lookups, void *cookie, IndexBlock *out_missing) {
    return run(lookups, cookie, out_missing) == OK;
}

Status index_try_blocking(IndexLookups *lookups, void *cookie) {
    return run(lookups, cookie, NULL);
}

bool index_try_may_wait(void) {
    return !innermost || !innermost->missing;
}

void index_try_abandon(IndexBlock block, Status why) {
    Try *self = innermost;

    if (!self)
        return;
    for (const IndexCleanup *cleanup = self->cleanups; cleanup; cleanup = cleanup->outer)
        buf_done(cleanup->buf);
    if (self->missing)
        *self->missing = block;
    why_abandoned = why;
    innermost = self->outer;
    siglongjmp(self->start, 1);
}

void index_cleanup_push(IndexCleanup *cleanup, Buf *buf) {
    *cleanup = (IndexCleanup){innermost ? innermost->cleanups : NULL, buf};
    if (innermost)
        innermost->cleanups = cleanup;
}

void index_cleanup_pop(const IndexCleanup *cleanup) {
    if (innermost)
        innermost->cleanups = cleanup->outer;
}
