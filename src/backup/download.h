/* Download: restores a store from a repository. It fetches the files into a folder of the new
 * store, in the form of a plain backup, from which backup_restore moves them into place. */
#pragma once

#include "backup/fetch.h"
#include "backup/restore_choice.h"
#include "store/tool/backup.h"

typedef struct Download {
    Repository *repository;
    RestoreChoice choice;
    const char *dir; /* absent, empty, or download_can_resume */
    Slice key;       /* these two as in RestorePoint */
    bool needs_key;
    Slice key_before;        /* may be empty */
    Map64 *out_next_indexes; /* as in RestorePoint */
    LeftOuts *out_emptied;   /* may be NULL; gets the streams that are restored empty */
    /* The results. The caller frees both texts, which have a sentence in each line. */
    RestoreReport report;
    Buf warnings, damages;
    int64_t reached_ns; /* the store is as of then */
    bool is_in_gap;   /* no backup has the log of the chosen time, so the one before it was taken */
    Fetch fetch;      /* download_run sets it */
    LeftOuts lacking; /* private: of the backups that were fetched */
} Download;

/* A missing or corrupt chunk is a damage, and the rest is restored. After a failure report.why has
 * the reason, until the target is used again. */
MUST_CHECK Status download_run(Download *download);
/* Fetches only the files of `part` into download->fetch, which the caller has set, as a plain
 * backup that the key opens. */
MUST_CHECK Status download_fetch(Download *download, const Manifest *part);
/* The directory has only what an interrupted download has left. */
bool download_can_resume(const char *dir);
