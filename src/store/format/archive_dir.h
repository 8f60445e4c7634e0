/* ArchiveDir: a stream in a folder of the store's bad/, as the nats tool writes its backups:
 * stream.arc.s2 (proto/archive.h), and backup.json, which is written last.
 *
 * In an encrypted store both names end with ".enc", and each file is a series of
 *   CipherHead, with its offset in the file as owner | u64 length | encrypted bytes
 *
 * All functions block. One that has failed may be called again with the same bytes. */
#pragma once

#include "store/format/cipher.h"

typedef struct ArchiveDir {
    const char *path;
    const Cipher *cipher; /* NULL: the store is not encrypted */
    uint64_t size;        /* of stream.arc.s2 so far */
} ArchiveDir;

bool archive_dir_is_complete(const ArchiveDir *dir);
/* Both durably. */
MUST_CHECK Status archive_dir_append(ArchiveDir *dir, Slice bytes);
MUST_CHECK Status archive_dir_finish(const ArchiveDir *dir, Slice backup_json);
/* Writes the plain files into the folder `to`. ERR_EXISTS: it has an archive already. */
MUST_CHECK Status archive_dir_decrypt(const ArchiveDir *dir, const char *to);
