/* PartWriter: stores one part of a multipart upload.
 *
 * NATS clients need an object's chunks in order on one subject. So a part that follows those that
 * are *in place* on that subject claims it, and is written there. A later part waits for its turn
 * in memory. If the turn does not come within seconds, or the part was sent before, it is *staged*
 * on a subject of its own, and the leader copies it when it can (upload_line.h). */
#pragma once

#include "object/object_call.h"
#include "object/upload/multipart.h"

typedef struct PartWriter PartWriter;

typedef struct PartWriterOps {
    /* The upload exists, and the writer has room. Comes again after part_writer_add has said
     * false, but not after part_writer_finish. */
    void (*on_ready)(void *cookie);
    /* After part_writer_finish. False: the part is not stored, and no callback follows. May be
     * NULL. It must not free the writer. */
    bool (*verify)(void *cookie, const Digests *digests);
    /* Last, at any time. part is NULL after an error. */
    void (*on_end)(void *cookie, ObjectResult result, const UploadPart *part);
} PartWriterOps;

typedef struct PartTarget {
    UploadName name;
    uint32_t number;
    DigestKind checksum_kind; /* that the client sends; DIGEST_NONE: that of the upload, if any */
    DigestSet digests;        /* that verify needs */
} PartTarget;

/* Copies target. NULL: the user may not write the key. */
PartWriter *part_writer_new(const ObjectAccess *access, const PartTarget *target,
                            const PartWriterOps *ops, void *cookie);
/* UPLOAD_PART_BYTES_MAX in all at most. Always takes the bytes. False: the caller should wait for
 * on_ready. */
bool part_writer_add(PartWriter *writer, ObjectChunk bytes);
void part_writer_finish(PartWriter *writer);
/* NULL-safe. An earlier part of that number stays, unless this one was being recorded. */
void part_writer_free(PartWriter *writer);
