/* Clients of one bucket, which use object as the S3 port does. Each function begins a
 * request on server `via`, which is running, and returns at once. Wrong bytes and impossible errors
 * end the seed; all other answers go into the history of their key. */
#pragma once

#include "cluster_ledger.h"
#include "object/bucket/bucket_ops.h"

#define OBJECTS_STREAM "OBJ_b"

enum { OBJECT_KEYS = 3 };

typedef enum Precondition {
    ALWAYS,
    IF_ABSENT,
    IF_UNCHANGED, /* since any client last saw an object there; ALWAYS if none has */
    PRECONDITIONS
} Precondition;

typedef struct ObjectRequest ObjectRequest;

/* The object is less than 1 KiB larger than kib. */
ObjectRequest *objects_put(unsigned via, unsigned key, Precondition precondition, unsigned kib);
/* Up to three parts at once, each repeated after an error, and their completion. */
ObjectRequest *objects_upload(unsigned via, unsigned key, Precondition precondition, unsigned kib);
ObjectRequest *objects_delete(unsigned via, unsigned key, Precondition precondition);
/* All of it, or its end. */
ObjectRequest *objects_get(unsigned via, unsigned key);

/* A deletion leaves the histories alone, as it must not remove any object. */
ObjectRequest *objects_delete_bucket(unsigned via);
ObjectRequest *objects_create_bucket(unsigned via);
ObjectRequest *objects_tag_bucket(unsigned via, const char *tags);
ObjectRequest *objects_configure_bucket(unsigned via, BucketSetting setting, const char *value);
ObjectRequest *objects_read_bucket(unsigned via);
/* The request is one of those five. */
const BucketOp *objects_bucket_op(const ObjectRequest *request);

/* Runs the world until the answer comes; fails if none does. */
ObjectStatus objects_wait(const ObjectRequest *request);
void objects_expect(const ObjectRequest *request, ObjectStatus status);
/* Few enough requests are open, and the key's history has room for more and for the audit. */
bool objects_have_room(unsigned key);
/* When a client last asked to complete an upload. Uploads go on after the last fault. */
uint64_t objects_last_completion_ms(void);
/* Its open requests get no answer. */
void objects_on_server_end(unsigned n);
/* After the last fault: each request ends, each server serves each key, and the histories are
 * linearizable. */
void objects_audit(void);

/* ---- in regions, and with losses ---- */

/* The bucket's stream in the ledger. */
void objects_set_book(const Book *book);
/* The read replica on server n reaches no voter, so the open reads of its region may be stale. */
void objects_on_cut_off(unsigned n);
/* That stream continues from last_seq. If it is the bucket's, open requests get no answer, and
 * those that were answered after a later message may have had no effect. All others still count. */
void objects_go_back_to(const Book *book, uint64_t last_seq);

/* ---- with versioning enabled ---- */

/* A lifecycle rule may remove all but the newest OBJECT_VERSIONS_KEPT versions of PRUNED_KEY.
 * Clients bring back old versions of UNDONE_KEY, so only its versions are judged, not its history.
 */
enum { PRUNED_KEY = 1, UNDONE_KEY = 2, OBJECT_VERSIONS_KEPT = 3 };

/* Reads, deletes or copies a version that some client was told of. A copy shares its chunks. */
void objects_use_version(unsigned via, unsigned key);
/* Each write has made one version at most. Each acknowledged one is listed and whole, unless it
 * may have been removed. Returns how many are listed. */
size_t objects_audit_versions(void);
/* This counts the chunks of the versions of that audit. */
uint64_t objects_needed_chunks(void);
/* From now on lifecycle rules may remove any version, and add delete markers. */
void objects_allow_expiry(void);
