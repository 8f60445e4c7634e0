/* Manifest: the files of one backup and the chunks that hold them, and the names that manifests and
 * chunks have in a repository (docs/internals/format.md). Codec only. */
#pragma once

#include "base/buf.h"
#include "base/vec.h"
#include "store/format/history_file.h"
#include "store/tool/left_out.h"

enum {
    CHUNK_BYTES_MAX = 4 * 1024 * 1024,
    MANIFEST_BYTES_MAX = 256 * 1024 * 1024, /* a longer one counts as corrupt */
    MANIFEST_PATH_BYTES = 56,
};

/* The backups of one store on one disk. They share chunks. */
typedef struct Series {
    uint64_t store, copy;
} Series;

/* From the least valuable to the most. */
typedef enum BackupState {
    BACKUP_EMPTY,     /* there were no streams */
    BACKUP_RESTORING, /* of a restored member that waits for its cluster */
    BACKUP_DAMAGED,   /* the store was */
    BACKUP_UNCHECKED, /* it is not known whether the store had all its files */
    BACKUP_OK,
    BACKUP_STATES,
} BackupState;

/* The name of a manifest's file, so that a listing is enough to choose a backup. */
typedef struct BackupName {
    Series series;
    uint64_t
        number; /* rises with each backup of the server in one history, whatever its clock does */
    int64_t time_ns;
    uint64_t origin; /* the cluster's id, or that of a single server's store */
    uint64_t bytes;
    BackupState state;

    /* Not in the name: repository_list adds these. */
    History history; /* of the store at that time */
    uint64_t root; /* the origin; for a single server that has joined a cluster since, that one's */
    uint64_t owner; /* the history key of the last backup of its series, as they share chunks */

    /* In the manifest: a hash of the host's name and the store's path. 0: not recorded, or not read
     * (see repositories_list). */
    uint64_t location;
} BackupName;

/* An empty file beside the manifests: from that backup on, the series is in that history. */
typedef struct HistoryMark {
    Series series;
    uint64_t number;
    History history;
} HistoryMark;

/* An empty file beside the indexes: from that backup on, the series has that schedule. It is no
 * part of a manifest, which releases 0.3 and 0.4 could then not read. */
typedef struct ScheduleMark {
    Series series;
    uint64_t number;
    int64_t every_ns; /* 0: it is off */
} ScheduleMark;

typedef struct Chunk {
    uint64_t since; /* no backup with a lower number has it */
    uint64_t offset, bytes, checksum;
    uint64_t packed_bytes; /* of its file, an LZ4 block; 0: that has the plain bytes */
} Chunk;

static inline uint64_t chunk_stored_bytes(const Chunk *chunk) {
    return chunk->packed_bytes ? chunk->packed_bytes : chunk->bytes;
}

typedef struct ManifestFile {
    char path[MANIFEST_PATH_BYTES]; /* in the store */
    uint64_t bytes;
    uint64_t fingerprint; /* of a part that has checksums of the rest */
    uint64_t damages;
    uint64_t first_block, last_block; /* of a segment */
    VEC(Chunk) chunks;                /* in order, without gaps */
} ManifestFile;

typedef struct Manifest {
    BackupName name;
    uint64_t parent; /* the backup whose log this one continues; 0: none */
    int64_t end_ns;  /* it has nothing that was written later */
    uint64_t last_block;
    Buf members;             /* that share the target (membership.h); may be empty */
    LeftOuts left_out;       /* streams whose backups are off */
    VEC(ManifestFile) files; /* sorted by manifest_sort */
} Manifest;

static inline bool series_equal(Series a, Series b) {
    return a.store == b.store && a.copy == b.copy;
}
void series_write(Buf *out, Series series);
bool series_parse(Slice text, Series *out_series);

const char *backup_state_name(BackupState state);
void backup_name_write(Buf *out, const BackupName *name);
bool backup_name_parse(Slice text, BackupName *out_name);

static inline bool backup_has_data(const BackupName *name) {
    return name->state > BACKUP_RESTORING;
}

/* A key tells the histories in a target apart, also the first ones of two clusters. */
static inline uint64_t backup_history_key(const BackupName *name) {
    return name->history.id ? name->history.id : name->root;
}
static inline uint64_t backup_parent_key(const BackupName *name) {
    return name->history.parent ? name->history.parent : name->root;
}
bool history_key_parse(Slice text, uint64_t *out_key);
void history_mark_write(Buf *out, const HistoryMark *mark);
bool history_mark_parse(Slice text, HistoryMark *out_mark);
void schedule_mark_write(Buf *out, const ScheduleMark *mark);
bool schedule_mark_parse(Slice text, ScheduleMark *out_mark);

void chunk_name_write(Buf *out, const char *path, const Chunk *chunk);
/* A name does not have the chunk's size. */
bool chunk_name_parse(Slice text, char out_path[MANIFEST_PATH_BYTES], Chunk *out_chunk);

/* The files that a backup has besides segments, checkpoints and index files. Ends with NULL. */
extern const char *const MANIFEST_SMALL_FILES[];

/* Not of the store. A backup has this file if log is missing between it and the one before. So a
 * listing of the chunks shows the gaps, and they expire with their backups. */
#define MANIFEST_GAP_FILE "GAP"

/* Segments end up in the order of the log. */
void manifest_sort(Manifest *manifest);
/* NULL: it has no such file. */
const ManifestFile *manifest_find(const Manifest *manifest, const char *path);
bool manifest_has_chunk(const Manifest *manifest, const char *path, const Chunk *chunk);
/* Any of its chunks is. */
bool manifest_is_packed(const Manifest *manifest);
/* The number of a segment; 0 for other files. */
uint64_t manifest_file_segment(const ManifestFile *file);
/* 0: it has none. */
uint64_t manifest_last_segment(const Manifest *manifest);

/* out must be empty. */
void manifest_write(Buf *out, const Manifest *manifest);
/* ERR_CORRUPT, ERR_VERSION. No path of the result leads out of a store. */
MUST_CHECK Status manifest_parse(Slice text, Manifest *out_manifest);
void manifest_done(Manifest *manifest);

/* A last line with the checksum of all before it. False: it is not there, or does not fit. */
void checksum_line_append(Buf *text);
bool checksum_line_cut(Slice *text);
