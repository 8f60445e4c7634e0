/* BackupReader: one stream out of a backup. Only the server's program reads stores, so this starts
 * it (command/export_command.h) and reads its output. */
#pragma once

#include <jansson.h>
#include <stdio.h>
#include <sys/types.h>

#include "proto/archive.h"

typedef struct BackupReader {
    pid_t child;
    FILE *input;
    json_t *head; /* the first line of that output */
    Buf bytes;    /* of the last entry */
} BackupReader;

/* This is one entry of a stream's archive. The name is empty at its end; seq is 0 unless it is a
 * message. */
typedef struct BackupEntry {
    Slice name, headers, payload;
    int64_t time_ns;
    uint64_t seq;
} BackupEntry;

/* words: the whole command line, up to NULL. Returns when the head is read, which takes as long as
 * the backups take to fetch. backup_reader_close is due in any case. */
bool backup_reader_open(BackupReader *reader, const char *const *words);
/* The entry is borrowed until the next call. False: the archive is cut short. */
bool backup_reader_next(BackupReader *reader, BackupEntry *out_entry);
/* Waits until the program has removed its files. Only the head stays. */
void backup_reader_await_end(BackupReader *reader);
/* Waits likewise. The reader can then be opened again. */
void backup_reader_close(BackupReader *reader);
