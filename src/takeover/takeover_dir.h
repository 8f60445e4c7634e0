/* TakeoverDir: how the store that a takeover makes comes into its directory, whole or not at all.
 *
 *   <dir>/takeover/       where it is built; what a crash left of it is removed
 *   <dir>/takeover.whole/ the same once it is whole: its files move to <dir>, also after a crash
 *   <dir>/TAKEOVER        last of them: what was taken over, and when
 *   <dir>/TAKEOVER.begun  a member takes over with its cluster, into the store that is there
 *   <dir>/imported/       the files of a member, which `holdwater import` has copied for the start
 *
 * Besides, <dir> may hold the files of nats-server, which nobody touches. */
#pragma once

#include "io/disk.h"
#include "takeover/takeover.h"

#define TAKEOVER_IMPORTED "imported"

typedef struct TakeoverFindings {
    bool has_store;
    bool has_import;        /* the folder TAKEOVER_IMPORTED */
    bool is_import_partial; /* it was made with --partial */
    bool is_begun, was_taken;
    bool was_cluster; /* it was taken over with its cluster */
} TakeoverFindings;

/* The directory of the store that dir names, and what it has; moves into place what a takeover had
 * made whole. nats-server takes each folder among its files for an account, so a new store goes
 * beside them (store_path_beside), unless that is another volume. *out_dir is set on failure too;
 * owned: mem_free. ERR_BUSY: another process is at work there. */
MUST_CHECK Status takeover_dir_find(const char *dir, char **out_dir,
                                    TakeoverFindings *out_findings);

/* takeover_run into dir. Without a store there: all or nothing; ERR_CORRUPT when something cannot
 * be read or made, unless takeover->is_partial. With one, streams are added to it, each whole.
 * ERR_BUSY: a server has dir; ERR_FULL: no space, *out_needed bytes may be wanted; ERR_AGAIN:
 * nats-server has written meanwhile; ERR_EXISTS: a folder of it is called as one of ours. */
MUST_CHECK Status takeover_dir_run(Takeover *takeover, const char *dir, uint64_t *out_needed);

/* For a member's store, which has been read. Errors as above. */
/* Copies its files to TAKEOVER_IMPORTED, all or nothing. */
MUST_CHECK Status takeover_dir_import(const Takeover *takeover, const char *dir,
                                      uint64_t *out_needed);
/* That folder has streams of the same names and sizes. */
bool takeover_dir_has_copy(const Takeover *takeover, const char *dir);
/* Before the store in dir is opened. */
MUST_CHECK Status takeover_dir_begin_cluster(const Takeover *takeover, const char *dir,
                                             uint64_t *out_needed);
/* Marks it as taken over, and removes TAKEOVER_IMPORTED unless keeps_import. */
MUST_CHECK Status takeover_dir_end_cluster(const Takeover *takeover, const char *dir,
                                           bool keeps_import);

/* Replaces a member's store, just restored into the directory that takeover->options name, by its
 * standalone_copy. After a failure or a crash it is an unfinished restore (restore_mark.h). */
MUST_CHECK Status takeover_dir_make_standalone(Takeover *takeover);
