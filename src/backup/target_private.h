/* What the two kinds of Target share. */
#pragma once

#include "backup/target.h"

typedef struct TargetOps {
    Status (*put)(Target *target, const char *path, Slice bytes);
    Status (*get)(Target *target, const char *path, size_t bytes_max, Buf *out);
    Status (*remove)(Target *target, const char *path);
    Status (*list)(Target *target, const char *prefix, TargetEach *each, void *cookie);
} TargetOps;

typedef struct S3Client S3Client;

struct Target {
    const TargetOps *ops;
    const AtomicCount *is_stopped;
    Buf name, error;
    bool is_restoring;
    S3Client *s3; /* NULL: a folder */
};

/* Both set ops and name. settings->to has no slash at its end. */
MUST_CHECK Status target_folder_open(Target *target, const TargetSettings *settings);
MUST_CHECK Status target_s3_open(Target *target, const TargetSettings *settings);
S3Client *target_s3_copy(const Target *target);
void target_s3_close(S3Client *s3); /* NULL-safe */
