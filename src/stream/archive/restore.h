/* Restore: a stream made from an archive (proto/archive.h) whose pieces a client publishes.
 *
 * The stream is hidden: it has a group, entries and a home, but no name. Pieces arrive at
 * "$JS.SNAPSHOT.RESTORE.<stream>.<nuid>" and are decoded as they come; each is answered when all of
 * it was taken, which is the flow control. The empty message ends it: when everything is durable,
 * one entry of the catalog gives the stream its name. Until then a crash or a failure leaves
 * nothing. */
#pragma once

#include <stdint.h>

#include "proto/archive.h"
#include "stream/call/call.h"
#include "stream/message/stream_read.h"

typedef struct Restore Restore;

/* An archive on this machine. Owned by whoever gave it, and called on the stream's home. */
typedef struct LocalArchive {
    /* May wait for the disk. ERR_CLOSED: it is given up. */
    Status (*next)(struct LocalArchive *archive, ArchiveItem *out_item);
    /* Optional: the restore is over. failure is empty unless the archive could not be stored. */
    void (*end)(struct LocalArchive *archive, Slice failure);
} LocalArchive;

/* JetStreamOptions.archives: restores read archives that lie on this machine, and no client
 * publishes pieces. Streams stay at rest, also when they have their name: nothing is delivered,
 * expires or is copied. */
typedef struct LocalArchives {
    /* On the stream's home; NULL: there is none. */
    LocalArchive *(*open)(const struct LocalArchives *archives, Slice account, Slice stream);
} LocalArchives;

/* What the home tells the catalog: body of a call that catalog_on_restored runs. */
typedef struct RestoreVerdict {
    int64_t created_ns; /* 0: now */
    uint32_t group;
    uint32_t is_whole; /* else the hidden stream goes */
} RestoreVerdict;
void catalog_on_restored(ApiCall *call);

/* The hidden stream was made: subscribes, answers call with the subject. Takes call. With local
 * it reads that instead, and call may be NULL. */
void restore_begin(Stream *stream, ApiCall *call, LocalArchive *local);
/* It has its name and is started: frees the restore. */
void restore_end(Stream *stream);
/* It is going to be deleted. code: why the catalog refused it, 0 = nobody need be told. */
void restore_drop(Stream *stream, unsigned code, ApiCall *call);
/* An entry of a restored stream was applied; was refused. */
void restore_completed(Stream *stream);
void restore_refused(Stream *stream, Status why);
/* Without effects; NULL-safe. */
void restore_free(Restore *restore);
