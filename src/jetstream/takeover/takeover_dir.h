/* TakeoverDir: how the store that a takeover makes comes into its directory, whole or not at all.
 *
 *   <dir>/takeover/       where it is built; what a crash left of it is removed
 *   <dir>/takeover.whole/ the same once it is whole: its files move to <dir>, also after a crash
 *   <dir>/TAKEOVER        last of them: what was taken over, and when
 *
 * Besides, <dir> may hold the files of nats-server, which nobody touches. */
#pragma once

#include "io/disk.h"
#include "jetstream/takeover/takeover.h"

/* There is a store of ours, or what a takeover had made whole; that is moved into place. Then
 * *out_was_taken says whether one was ever taken over to here. */
MUST_CHECK Status takeover_dir_look(const char *dir, bool *out_is_there, bool *out_was_taken);

/* takeover_run into dir. Without a store there: all or nothing; ERR_CORRUPT when something cannot
 * be read or made, unless takeover->is_partial. With one, streams are added to it, each whole.
 * ERR_BUSY: a server has dir; ERR_FULL: no space, *out_needed bytes may be wanted; ERR_AGAIN:
 * nats-server has written meanwhile; ERR_EXISTS: a folder of it is called as one of ours. */
MUST_CHECK Status takeover_dir_run(Takeover *takeover, const char *dir, uint64_t *out_needed);
