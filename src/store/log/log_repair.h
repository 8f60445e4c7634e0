/* Mending on demand: a record that does not fit its checksum is read again with its whole block,
 * which says whether flipped bits explain it. Private to store/. */
#pragma once

#include "io/disk.h"
#include "store/log/log_private.h"

/* bytes of a segment, as they were read from `from` on, decrypted. */
typedef struct ReadBytes {
    LogPosition from;
    size_t len;
    char *at;
} ReadBytes;

/* For the record at place, of which some bytes were read. True: its block is right now, in read as
 * well, and on the disk soon. head: of an encrypted segment, else NULL; file may be a direct one.
 * Blocks: offload.
 *
 * *hopeless_to is where the damage of the last call was followed to, or 0: no block that can be
 * repaired lies across it. If the disk gives everything and the record stays damaged, it becomes
 * the position up to which the next records cannot be repaired either. */
bool log_repair(Log *log, DiskFile *file, uint64_t file_bytes, const CipherHead *head,
                LogPosition place, const ReadBytes *read, LogPosition *hopeless_to);
