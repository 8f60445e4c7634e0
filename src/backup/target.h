/* Target: a folder or a prefix in an S3 bucket, as a set of whole files with names like "a/b/c".
 * All functions block, and one thread uses a Target at a time. No message has a secret. */
#pragma once

#include "base/buf.h"
#include "io/atomic_count.h"

/* All but `to` may be empty. Then the AWS variables and files count, but no metadata service. */
typedef struct TargetSettings {
    Slice to; /* "s3://bucket/prefix", or a folder */
    Slice endpoint, region, ca_file;
    Slice access_key, secret_key;
    Slice credentials_file; /* in the format of ~/.aws/credentials */
    uint64_t source;        /* s3_backup_source; 0: no server makes the requests */
    bool is_of_block;       /* they are from a server's configuration */
} TargetSettings;

typedef struct Target Target;

/* The file is in a storage class that cannot be read at once. */
#define TARGET_ARCHIVED ERR_UNSUPPORTED

bool target_is_s3(Slice to);
/* Reads the credentials and sends nothing, so it also serves to check the settings. Copies them.
 * While *is_stopped (may be NULL) is not 0, requests end with ERR_CLOSED within a second. */
MUST_CHECK Status target_open(const TargetSettings *settings, const AtomicCount *is_stopped,
                              Buf *out_error, Target **out_target);
/* For another thread. Close it before the original. */
Target *target_copy(const Target *target);
void target_close(Target *target); /* NULL-safe */

/* The URL or the absolute path, without a slash at its end. */
const char *target_name(const Target *target);
/* Why the last call failed. */
const char *target_error(Target *target);
/* Sets that text, and returns status. */
Status target_fail(Target *target, Status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* From now on a request is repeated for minutes, and target_tell prints its line to stderr. */
void target_begin_restore(Target *target);
void target_tell(const Target *target, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* ERR_CLOSED: it has been stopped. */
MUST_CHECK Status target_check_stop(Target *target);

/* Atomic and durable. Of a folder, only ERR_FULL says that it has no space. ERR_DENIED: the bucket
 * forbids it, as one with a lock does for a file that exists. */
MUST_CHECK Status target_put(Target *target, const char *path, Slice bytes);
/* Replaces the content of out. Only ERR_NOT_FOUND says that the file is absent. ERR_CORRUPT: it is
 * longer than bytes_max. */
MUST_CHECK Status target_get(Target *target, const char *path, size_t bytes_max, Buf *out);
/* Durable. A file that is absent counts as removed. */
MUST_CHECK Status target_remove(Target *target, const char *path);

typedef struct TargetEntry {
    Slice name; /* without its folder */
    uint64_t bytes;
    bool is_folder, is_archived;
} TargetEntry;
typedef void TargetEach(void *cookie, const TargetEntry *entry);
/* One level, in no order. Up to its last slash, prefix is the folder; one that is absent is empty.
 * The names begin with the rest. */
MUST_CHECK Status target_list(Target *target, const char *prefix, TargetEach *each, void *cookie);
