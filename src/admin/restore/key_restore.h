/* "holdwater restore --stream --keys": shows how keys of a live bucket differ from a backup, asks,
 * and writes their old values as new revisions. */
#pragma once

#include "admin/restore/key_changes.h"

typedef struct KeyRestore {
    Side *to;
    BackupReader *reader;
    const Arguments *arguments;
    const char *stream, *keys;
    bool is_forced, is_json, is_dry_run;
    bool only_absent; /* as in KeyChanges */

    /* Private */
    Buf filter;
    json_t *info; /* of the bucket, before the preview */
    KeyChanges changes;
    bool is_confirmed;
} KeyRestore;

/* These three come in turn. The second reads an open reader, and may be repeated with another copy.
 * False: the side's error is set. */
bool key_restore_prepare(KeyRestore *restore);
bool key_restore_compare(KeyRestore *restore);
bool key_restore_run(KeyRestore *restore);
/* The copy that was compared last has a key to write, or to name as not restored. */
bool key_restore_is_useful(const KeyRestore *restore);
/* Prints the result, frees all, and returns the exit code. error: NULL after a success. */
int key_restore_finish(KeyRestore *restore, const char *error);
