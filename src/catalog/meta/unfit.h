/* A server whose disk is full or has failed is unfit to lead: it would refuse writes that the other
 * replicas can take. It says so to the other servers, and steps down in favour of fit ones. One
 * whose disk is slow or hangs (disk_watch.h) says so too, and steps down in favour of faster ones.
 *
 * A server on which an account has streams and no JetStream steps down from those, and from the
 * catalog. A server over max_file_store or max_memory_store steps down from the streams of that
 * storage. One that is cut off from the hub of an account steps down from that account's streams.
 * One that is evacuated, or reaches some members' cluster only by way of a hub, steps down from the
 * catalog. These are only reluctant to lead: they keep a lead for which no willing replica exists.
 *
 * A server with a broken link (link_watch.h) steps down in favour of servers that reach more. */
#pragma once

#include "catalog/meta/disk_watch.h"
#include "catalog/meta/members.h"
#include "stream/call/jetstream_root.h"

typedef struct OwnDisk {
    DiskWatch watch;
    uint64_t commits, busy_ms; /* of the log, at the last tick */
} OwnDisk;

MemberDisk unfit_disk_report(const OwnDisk *disk);
/* It writes nothing: its writes fail, or one hangs. A full disk has not failed. */
bool unfit_has_failed_disk(const Catalog *catalog, const OwnDisk *disk);

/* On a worker whose JetStream.cut_off has changed. O(streams). */
void unfit_note_reluctance(JetStream *js);

/* A probe has proven it (link_probe.h). On the catalog's worker. */
void unfit_note_broken_link(const Catalog *catalog, uint32_t one, uint32_t other);

/* Each second, on the catalog's worker. */
void unfit_tick(Catalog *catalog, OwnDisk *disk);
