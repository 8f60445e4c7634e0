/* ArchiveWatch: the archived replicas in this server's store (lifecycle/stream_discard.h), for a
 * warning that lasts until an operator removes them. It lists the folder at the start, after a new
 * archive, and each second while there are any. On the catalog's worker. */
#pragma once

#include "stream/call/jetstream_root.h"

typedef struct ArchiveWatch ArchiveWatch;

/* In set-up. */
ArchiveWatch *archive_watch_new(JetStream *js);
/* After offload was stopped. */
void archive_watch_free(ArchiveWatch *watch);
void archive_watch_tick(ArchiveWatch *watch);
/* Names them. False: there are none, or there is no cluster. */
bool archive_watch_write_archives(const Catalog *catalog, Buf *out);
#define ARCHIVES_REMEDY "Recover what you need, then move or delete them"
/* Appends both to the warnings of /healthz. */
void archive_watch_write_warning(const Catalog *catalog, Buf *out);
