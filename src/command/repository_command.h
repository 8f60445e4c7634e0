/* The commands on a repository of backups (backup/repository.h). Each returns the exit code
 * (check_command.h). out gets the report, or with STORE_NOT_DONE the reason. */
#pragma once

#include "backup/backup_job.h"
#include "base/arena.h"
#include "store/tool/backup.h"

typedef struct RepositoryCommand {
    BackupJob job;           /* but for a backup, only target, server and key count */
    const char *config_file; /* that they are from; may be NULL */
    Slice own_server;        /* whose file that is */
    uint64_t history;        /* the key of the one to restore or remove; 0: none is named */
    Slice key_before;        /* its prev_key */
    bool is_own_store;       /* the directory is that server's */
    bool is_of_operator;     /* the operator's folder has led to that file */
    bool is_json, is_forced;
} RepositoryCommand;

#define HISTORY_KEY_EXPECTED                                                                       \
    "a history has 16 hexadecimal digits, as `holdwater backup --list` shows"

/* It is in S3, or is a folder with repositories and no plain backup. */
bool repository_command_is_for(const char *target);
/* "<to>/<server>" stands for that server in <to>: rewrites job so. */
MUST_CHECK Status repository_command_resolve(BackupJob *job, Arena *arena, Buf *out_error);

int repository_command_back_up(const RepositoryCommand *command, Buf *out);
int repository_command_list(const RepositoryCommand *command, bool is_verify, Buf *out);
int repository_command_remove_history(const RepositoryCommand *command, Buf *out);
int repository_command_accept_loss(const RepositoryCommand *command, Buf *out);
/* work_dir: as for work_dir_make. */
int repository_command_drill(const RepositoryCommand *given, const char *work_dir, Buf *out);
int repository_command_plan(const RepositoryCommand *command, Buf *out);
/* out gets only what *out_report lacks, as lines or as JSON members that each begin with a comma.
 * With point->needs_key the other servers do not matter. */
int repository_command_restore(const RepositoryCommand *command, const char *dir,
                               const RestorePoint *point, RestoreReport *out_report, Buf *out);
