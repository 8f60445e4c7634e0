/* Repository: the backups of one server in a Target.
 *
 *   <server>/chunks/<series>/<chunk>   parts of the store's files; immutable
 *   <server>/manifests/<name>          one for each backup, written after its chunks; immutable
 *   <server>/manifests/history_...     HistoryMark
 *   <server>/schedule1_...             ScheduleMark
 *   <server>/<series>.INDEX            repository_index.h
 *
 * A backup reuses only the chunks of the one before it in its series. So the backups that have a
 * chunk follow each other, from the first whose number is at least Chunk.since.
 *
 * All functions block. After a failure target_error has the reason. */
#pragma once

#include "backup/manifest.h"
#include "backup/target.h"
#include "base/map.h"

#define REPOSITORY_HAS_ARCHIVED                                                                    \
    "the bucket moves files to an archive storage class, from which no backup can be restored: "   \
    "remove that lifecycle rule"

typedef VEC(BackupName) BackupNames;
typedef VEC(Series) SeriesList;

void backup_names_sort(BackupNames *names);
bool backup_names_have(const BackupNames *sorted, const BackupName *name);
/* Unless it has it. */
void series_list_add(SeriesList *list, Series series);
bool series_list_has(const SeriesList *list, Series series);

typedef struct Repository {
    Target *target;      /* borrowed */
    char *folder;        /* the server's name, escaped */
    BackupNames backups; /* by number */
    VEC(HistoryMark) marks;
    VEC(ScheduleMark) schedules; /* of repository_list_schedules */
    bool has_archived;           /* a listing has shown such a file */
    SeriesList unknown;          /* these have manifests whose names this release cannot read */
    Buf path;                    /* of the file that was used last */
} Repository;
typedef VEC(Repository) Repositories;

/* Any name becomes one folder, and no two the same. */
void repository_write_folder(Buf *out, Slice server);
void repository_init(Repository *repository, Target *target, Slice folder);
void repository_done(Repository *repository);
/* Fills backups anew. */
MUST_CHECK Status repository_list(Repository *repository);
/* Lists only the backups of that series with that number, and adds those that are new. */
MUST_CHECK Status repository_list_more(Repository *repository, Series series, uint64_t number);
/* NULL: the series has no backup. */
const BackupName *repository_newest(const Repository *repository, Series series);
/* NULL: that history owns none. */
const BackupName *repository_newest_owned(const Repository *repository, uint64_t owner);
/* The last part of repository_list: sets history, root and owner of the backups by the marks. */
void repository_assign_histories(Repository *repository);
/* By the marks. */
History repository_history_at(const Repository *repository, Series series, uint64_t number);
/* Fills schedules anew. */
MUST_CHECK Status repository_list_schedules(Repository *repository);
/* By the schedules. 0: none is recorded, or it is off. */
int64_t repository_interval_at(const Repository *repository, Series series, uint64_t number);

/* Adds those of all servers, listed with their schedules and by name. Where a server has several
 * histories, it reads the location of the newest backup of each. Also after a failure
 * repositories_done is due. */
MUST_CHECK Status repositories_list(Target *target, Repositories *out);
void repositories_done(Repositories *all);
/* Whether that folder of the target, as in target_list, is one server's repository. */
MUST_CHECK Status repository_is_at(Target *target, const char *folder, bool *out_is);

/* Paths in the target, borrowed until the next call with the repository. */
const char *repository_path(Repository *repository, const char *name);
const char *repository_mark_path(Repository *repository, const HistoryMark *mark);
const char *repository_schedule_path(Repository *repository, const ScheduleMark *mark);
const char *repository_manifest_path(Repository *repository, const BackupName *name);
const char *repository_chunk_path(Repository *repository, Series series, Slice chunk_name);

/* The target works, and the file is missing, corrupt or archived. */
static inline bool repository_is_damage(Status status) {
    return status == ERR_NOT_FOUND || status == ERR_CORRUPT || status == TARGET_ARCHIVED;
}
/* Both read a file again before they call it corrupt. */
MUST_CHECK Status repository_read_manifest(Repository *repository, const BackupName *name,
                                           Manifest *out_manifest);
/* With ERR_CORRUPT out has what was read, and at most chunk->bytes. */
MUST_CHECK Status repository_read_chunk(Repository *repository, Series series, const char *path,
                                        const Chunk *chunk, Buf *out);

/* Names of files, with their sizes. Free it with map_done_with_values. */
typedef Map ChunkSet;
void chunk_set_add(ChunkSet *set, Slice name, uint64_t bytes);
bool chunk_set_has(const ChunkSet *set, const char *path, const Chunk *chunk);
uint64_t chunk_set_bytes(const ChunkSet *set);
/* The set must have that name. */
uint64_t chunk_set_bytes_of(const ChunkSet *set, Slice name);
/* An archived chunk has the size 0, so that it counts as absent and can still be removed. */
MUST_CHECK Status repository_list_chunks(Repository *repository, Series series, ChunkSet *set);
/* Adds those that have chunks. */
MUST_CHECK Status repository_list_series(Repository *repository, SeriesList *out);
/* Removes the temporary files that a killed backup has left in a folder. */
MUST_CHECK Status repository_remove_unfinished(Repository *repository, Series series);
