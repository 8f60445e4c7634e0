/* ObjectCheck: compares the objects and versions of one bucket with their sizes and digests. It
 * gets the stream's messages in their order, and keeps about 150 bytes for each object. */
#pragma once

#include "base/map.h"
#include "proto/archive.h"

/* Zeroed but for the first field. */
typedef struct ObjectCheck {
    int64_t limited_until_ns; /* of s3_metadata_limited_until_ns */
    Map contents;             /* by nuid */
    uint64_t objects, corrupt;
    Buf first_corrupt; /* its name, as JSON */
} ObjectCheck;

void object_check_add(ObjectCheck *check, const ArchiveItem *message);
void object_check_done(ObjectCheck *check);
