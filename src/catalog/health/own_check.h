/* OwnCheck: the findings that only the server itself can make, such as a disk that fills. It begins
 * on the main worker and visits each of the others. That takes time in proportion to the streams
 * of this server, and to its consumers that have work. */
#pragma once

#include "catalog/health/findings.h"
#include "stream/call/jetstream_root.h"

/* In bytes. A size of 0 is not known. */
typedef struct ResourceUse {
    uint64_t disk_used, disk_size; /* of the volume; publishes are refused when they are equal */
    uint64_t memory_used, memory_size;
} ResourceUse;

typedef enum LoginPart { LOGIN_USERS, LOGIN_S3, LOGIN_MONITOR, LOGIN_ROUTE, LOGIN_PARTS } LoginPart;

/* Checksums of the configured logins. */
typedef struct LoginSums {
    struct {
        uint32_t value;
        bool is_set;
    } of[LOGIN_PARTS];
} LoginSums;

/* The values are on the wire. */
typedef enum RestoreStage {
    RESTORE_NONE,  /* the server did not start from a backup, or that was long ago */
    RESTORE_ENDED, /* its replicas have caught up */
    RESTORE_UNDER_WAY,
} RestoreStage;

/* What other servers need beside the findings. */
typedef struct OwnFacts {
    ResourceUse use;
    LoginSums logins;
    RestoreStage restore;
} OwnFacts;

#define MISSING_LINK_REMEDY "Repair that link. The logs of both servers have its errors."

/* Zero it. */
typedef struct OwnCheck {
    Slice server;
    Findings findings;
    OwnFacts facts;
    uint64_t volume_free; /* the source sets it, with facts.use.disk_size */
    size_t consumers;     /* that it has looked at */
    uint64_t subjects;    /* of the streams with file storage */
} OwnCheck;

/* What the layers above JetStream know. It runs on the main worker, and sets the server's name. */
typedef void OwnCheckSource(void *cookie, OwnCheck *check);
/* The source serves the whole process. Set it before the workers start. */
void own_check_set_source(OwnCheckSource *source, void *cookie);
bool own_check_has_source(void);

/* On the main worker. */
void own_check_begin(OwnCheck *check);
/* On each of the other workers, in any order. */
void own_check_visit(OwnCheck *check, const JetStream *js);
/* After the last visit, on any worker. */
void own_check_end(OwnCheck *check);

static inline void own_check_add(OwnCheck *check, FindingKind kind, Slice text, Slice next) {
    findings_add(&check->findings, kind, check->server, text, next);
}
#define OWN_TEXT(check, ...) findings_format(&(check)->findings, __VA_ARGS__)

/* own_limits.c: how near the limits are, of the whole server and of one stream. */
void own_check_limits(OwnCheck *check, const JetStream *js);
void own_check_stream_limits(OwnCheck *check, const Stream *stream);
void own_check_index(OwnCheck *check);
/* own_keys.c: the access keys that were used on that worker. */
void own_check_keys(OwnCheck *check, const JetStream *js);
