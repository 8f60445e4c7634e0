/* TryLock: whoever holds it may touch what it guards. For the rare thing that several threads write
 * in turns; a thread that cannot get it at once hands the work over by mail instead of waiting. */
#pragma once

typedef struct TryLock TryLock;

TryLock *try_lock_new(void);
/* NULL-safe; nobody holds it. */
void try_lock_free(TryLock *try_lock);

/* Waits. Not for workers. */
void try_lock_take(TryLock *try_lock);
/* False when somebody else holds it. */
bool try_lock_try(TryLock *try_lock);
void try_lock_release(TryLock *try_lock);
