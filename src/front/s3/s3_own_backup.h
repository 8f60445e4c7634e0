/* A cluster that backs up to its own S3 port would grow with each backup, and lose its backups with
 * its data. So a server says in each PUT of a backup whose backup it is, and the port refuses its
 * own. That also works through proxies and other addresses. */
#pragma once

#include "stream/call/jetstream_root.h"

#define S3_BACKUP_SOURCE_HEADER "holdwater-backup-source"

/* Equal on the servers of one cluster; each region has its own. The header has it in decimal. On
 * any worker. */
uint64_t s3_backup_source(const JetStream *js);
bool s3_is_own_backup(const JetStream *js, Slice header_value);
