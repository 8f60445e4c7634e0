/* IndexFileWriter: writes the sections of an index file one behind the other, with the checksums of
 * all bytes, then its head, and gives it its name when it is whole and on disk. Private to store/.
 * Errors are kept until index_writer_finish. */
#pragma once

#include "base/hash.h"
#include "base/status.h"
#include "base/vec.h"
#include "io/disk.h"
#include "store/index_file/index_file_format.h"

typedef struct IndexFileWriter {
    DiskFile *file;
    char *piece;
    size_t len;       /* of piece */
    uint64_t written; /* before piece */
    uint64_t synced;
    VEC(uint64_t) sums;
    HashSum *sum; /* of what was written behind the last of them */
    Status status;
    const struct AtomicCount *is_hurried; /* NULL, or not 0: it is given up (ERR_CLOSED) */
    IndexFileHead head;
    CipherStream *stream; /* of the body; NULL: not encrypted */
    CipherHead cipher_head;
    char *temporary; /* its path until it is whole */
} IndexFileWriter;

/* Blocking, as all of it. Then sections are written behind the place of the head. cipher: NULL, or
 * the part that is checked by checksums is encrypted. */
MUST_CHECK Status index_writer_open(const char *path, const Cipher *cipher, IndexFileWriter *out);
void index_writer_put(IndexFileWriter *out, const void *bytes, size_t len);
uint64_t index_writer_position(const IndexFileWriter *out);
void index_writer_begin_section(IndexFileWriter *out, IndexFileSectionKind kind);
void index_writer_end_section(IndexFileWriter *out, IndexFileSectionKind kind);
void index_writer_put_section(IndexFileWriter *out, IndexFileSectionKind kind, const void *bytes,
                              size_t len);
/* Ends the part that is checked by them. */
void index_writer_put_sums(IndexFileWriter *out);
/* Writes the head, syncs, renames to path in dir; or removes what there is. */
MUST_CHECK Status index_writer_finish(IndexFileWriter *out, const char *dir, const char *path);
