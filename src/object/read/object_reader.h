/* ObjectReader: an object's description and a range of its bytes. It follows links.
 *
 * One call to the leader brings the description and the first MiB. The rest comes from a replica
 * on this server if there is one, at most 2 MiB ahead of the owner (object_memory.h). An overwrite
 * or delete through S3 and a change of leader do not end a read, unless the bucket has given no
 * bytes for a minute (object_pins.h). If the chunks go anyway it ends with OBJECT_CHANGED, after a
 * correct prefix. */
#pragma once

#include "object/object_call.h"

typedef enum RangeKind {
    RANGE_NONE,   /* only the description */
    RANGE_BYTES,  /* length bytes from offset, or fewer at the end */
    RANGE_SUFFIX, /* the last length bytes */
    RANGE_PART, /* of a multipart upload; offset counts the parts from 1. Other objects have one */
} RangeKind;

typedef struct ObjectRange {
    RangeKind kind;
    uint64_t offset, length;
} ObjectRange;

#define OBJECT_WHOLE ((ObjectRange){RANGE_BYTES, 0, UINT64_MAX})

/* As RANGE_BYTES within the object. False: it begins behind the last byte or part; offset 0 never
 * does. RANGE_NONE stays, with length 0. */
bool object_range_resolve(const ObjectInfo *info, ObjectRange range, ObjectRange *out_range);

static inline bool object_is_link(const ObjectInfo *info) {
    return info->link_bucket.len || info->link_name.len;
}

typedef struct ObjectReader ObjectReader;

typedef struct ObjectReaderOps {
    /* First. info is that of a link's target, and lives as long as the reader. After an error it is
     * NULL, except with OBJECT_BAD_RANGE. range: the bytes that will follow. */
    void (*on_open)(void *cookie, ObjectResult result, const ObjectInfo *info, ObjectRange range);
    /* In order. False: no more until object_reader_resume. */
    bool (*on_data)(void *cookie, ObjectChunk chunk);
    /* Last, unless on_open had an error. */
    void (*on_end)(void *cookie, ObjectResult result);
} ObjectReaderOps;

/* It checks right, also for each object that a link leads to. A missing object is OBJECT_DENIED for
 * a user who may not list it. */
ObjectReader *object_reader_open(const ObjectAccess *access, ObjectRight right, Slice name,
                                 ObjectRange range, const ObjectReaderOps *ops, void *cookie);
/* After on_open: whether the user may also see the tags of the object that was found. */
bool object_reader_may_get_tags(const ObjectReader *reader);
/* From on_open on, also after OBJECT_NOT_FOUND. It is of the key itself, even if that is a link. */
const ObjectReport *object_reader_report(const ObjectReader *reader);
void object_reader_resume(ObjectReader *reader);
/* NULL-safe. */
void object_reader_free(ObjectReader *reader);
