/* How the commands for a bucket's data connect, find their bucket, and outlast its leader. */
#pragma once

#include "admin/side.h"

enum { EXIT_DONE = 0, EXIT_PARTLY_DONE = 1, EXIT_NOT_DONE = 2 };

/* Returns the exit code. With EXIT_NOT_DONE, the side's error is set. */
typedef int BucketWork(Side *side, const Arguments *arguments);

/* Connects with an application's login, does the work, and prints its error. */
int bucket_run(const Arguments *arguments, const char *program, BucketWork *work);

/* Whether name is that of the stream or of its bucket. */
bool bucket_is_named(Slice stream, Slice name);
/* False: --prefix is refused, as by arguments_refuse. */
bool bucket_check_prefix(const Arguments *arguments);
/* The stream whose bucket the subjects name: a mirror's origin, unless it transforms them. */
Slice bucket_subject_stream(const json_t *config);
/* Appends what the subjects of a key-value bucket's keys begin with. */
void bucket_write_key_start(Buf *out, const json_t *config);
/* A message takes so much of its stream's size. */
uint64_t bucket_message_bytes(const json_t *config, Slice subject, Slice headers, Slice value);

typedef struct KvBucket {
    Side *side;
    const char *name;
    Buf stream, key_start;
    json_t *info;
    const json_t *config; /* in info */
} KvBucket;

/* bucket is zeroed; kv_bucket_done is due in any case. */
bool kv_bucket_open(KvBucket *bucket, Side *side, const char *name);
void kv_bucket_done(KvBucket *bucket);

/* Call it after a failed request. True: a server or a leader may be away, and it has paused. False:
 * the failure is final, or has lasted for too long since since_ns, and the side's error says so. */
bool bucket_may_repeat(Side *side, uint64_t since_ns);
/* Whether the server's error code, or 0 for no answer, can pass by itself. */
bool bucket_error_passes(json_int_t code);
