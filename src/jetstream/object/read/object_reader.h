/* ObjectReader: an object's description and a range of its bytes. It follows links. */
#pragma once

#include "jetstream/object/object_call.h"

typedef enum RangeKind {
    RANGE_NONE,   /* only the description */
    RANGE_BYTES,  /* length bytes from offset, or fewer at the end */
    RANGE_SUFFIX, /* the last length bytes */
    RANGE_PART,   /* of a multipart upload; offset is its number */
} RangeKind;

typedef struct ObjectRange {
    RangeKind kind;
    uint64_t offset, length;
} ObjectRange;

#define OBJECT_WHOLE ((ObjectRange){RANGE_BYTES, 0, UINT64_MAX})

typedef struct ObjectReader ObjectReader;

typedef struct ObjectReaderOps {
    /* First. info lives as long as the reader, and is also set with OBJECT_BAD_RANGE. range: the
     * bytes that will follow. NULL if only chunks are read. */
    void (*on_open)(void *cookie, ObjectResult result, const ObjectInfo *info, ObjectRange range);
    /* In order. False: no more until object_reader_resume. */
    bool (*on_data)(void *cookie, ObjectChunk chunk);
    /* Last, unless on_open had an error. */
    void (*on_end)(void *cookie, ObjectResult result);
} ObjectReaderOps;

ObjectReader *object_reader_open(const ObjectAccess *access, Slice name, ObjectRange range,
                                 const ObjectReaderOps *ops, void *cookie);
/* The size bytes of a nuid that no description names yet, whose last chunk was stored at or before
 * seq. It checks no permission. */
ObjectReader *object_reader_open_chunks(const ObjectAccess *access, Slice nuid, uint64_t size,
                                        uint64_t seq, const ObjectReaderOps *ops, void *cookie);
void object_reader_resume(ObjectReader *reader);
/* NULL-safe. */
void object_reader_free(ObjectReader *reader);
