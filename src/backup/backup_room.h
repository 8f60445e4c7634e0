/* BackupRoom: how much of its volume a folder of backups may take. Where room is lacking, the
 * server's oldest backups go (retention_make_room).
 *
 * On the store's volume, no backup takes the free space that the SpaceBudget needs. Backups before
 * the newest get a quarter of what the store and its backups can have, and give that back as the
 * store grows. That includes a mount that shares the store's free space. On another volume, backups
 * leave room for the next ones of all servers there.
 *
 * An S3 target always has room. All functions but the first block. */
#pragma once

#include "backup/retention.h"
#include "store/tool/shared_space.h"

/* With less free space on the store's volume, old backups go. state_bytes: of the store's
 * checkpoints and index files. */
uint64_t backup_room_wanted(uint64_t log_bytes, uint64_t state_bytes, uint64_t free_bytes);
/* The free space on the store's volume that no backup may take. */
uint64_t backup_room_needed(const char *store_dir);

typedef struct BackupRoom {
    RetentionRequest retention; /* without own_chunks */
    const char *store_dir;
    SharedSpace space;    /* before the present attempt; zero for an S3 target */
    bool has_met_store;   /* that attempt was stopped to leave the store its room */
    uint64_t log_bytes;   /* of the store's files */
    uint64_t state_bytes; /* as shared_space_state_bytes */
    uint64_t retry_bytes; /* that were freed for the last retry */
    uint64_t removed;     /* backups */
} BackupRoom;

void backup_room_init(BackupRoom *room, const RetentionRequest *retention, const char *store_dir);
bool backup_room_is_the_stores(const BackupRoom *room);

/* ERR_FULL, with the reason in target_error: an attempt that has written so many bytes must not
 * write so many more. */
MUST_CHECK Status backup_room_check(BackupRoom *room, uint64_t written, uint64_t bytes);
/* After a backup has got ERR_FULL. OK: old ones are removed, and the repository is listed anew.
 * ERR_FULL: none may go; then the backup leaves nothing on the store's volume. */
MUST_CHECK Status backup_room_make(BackupRoom *room, uint64_t bytes_written);

typedef struct BackupSizes {
    uint64_t all;     /* of the chunks in the server's series */
    uint64_t newest;  /* of those that its newest backup has */
    uint64_t written; /* by that backup */
} BackupSizes;
/* After a backup and its retention: removes what exceeds the share of the backups. */
MUST_CHECK Status backup_room_keep_share(BackupRoom *room, BackupSizes sizes);

/* The bytes by which the store's volume is below backup_room_wanted; 0 on another volume. */
uint64_t backup_room_lacked_by_store(const BackupRoom *room);
/* Between two backups, if the store lacks room: removes what interrupted backups have left, and
 * old ones, unless that would hardly help it. */
MUST_CHECK Status backup_room_give_to_store(BackupRoom *room);
