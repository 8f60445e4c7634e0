/* ObjectChange: deletes an object, or changes its description without rewriting its chunks.
 *
 * Each function copies its arguments. It returns false if the user may not write that object, and
 * then done is not called. Names are valid UTF-8. */
#pragma once

#include "object/object_call.h"

/* Embedded in its owner, who sets done. Zeroed, it is idle. */
typedef struct ObjectChange ObjectChange;
struct ObjectChange {
    /* time_ns: of the new description, with OBJECT_OK. */
    void (*done)(ObjectChange *change, ObjectResult result, int64_t time_ns);
    ObjectReport report; /* borrowed for done; also set with OBJECT_NOT_FOUND */
    ObjectCall call;     /* private */
};

/* Without a condition, it succeeds for an absent object too. It works in a full bucket, unless it
 * has to add a version. */
bool object_delete(ObjectChange *change, const ObjectAccess *access, Slice name,
                   ObjectCondition condition);
/* The object keeps its time. OBJECT_INVALID: it is a link. */
bool object_set_tags(ObjectChange *change, const ObjectAccess *access, ObjectRight right,
                     Slice name, ObjectPairs tags);
/* Has the effect of a copy onto itself. OBJECT_CHANGED: the caller has to copy the bytes, as the
 * object does not have that nuid, or as the bucket would expire its chunks too early. */
bool object_set_attributes(ObjectChange *change, const ObjectAccess *access, Slice name, Slice nuid,
                           const ObjectAttributes *attributes);
/* Changes nothing. For a user who may write the object, and perhaps not read it. */
bool object_check_exists(ObjectChange *change, const ObjectAccess *access, Slice name);
/* done is not called. The change may still take effect. */
void object_change_cancel(ObjectChange *change);
