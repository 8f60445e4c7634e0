/* NatsStream: reads one stream of nats-server's store, in the way an archive is read: its config,
 * state, consumers and messages.
 *
 * What msgs/index.db says is live counts, as long as nats-server ended in order; else the blocks
 * tell (nats_live.h). Damage costs what it hit: it is noted, and what is behind it is read. */
#pragma once

#include "proto/archive.h"
#include "store/format/cipher.h"
#include "stream/config/stream_config.h"
#include "takeover/nats_store.h"

/* What was read so far. */
typedef struct NatsReport {
    uint64_t messages, bytes; /* as stream info counts them */
    uint64_t consumers;
    uint64_t file_bytes; /* of blocks */
    uint64_t torn_bytes; /* of a last write that nats-server did not finish */
    uint64_t problem_count;
    Buf problems; /* "<file>: <why>\n", of at most NATS_PROBLEMS_MAX */
} NatsReport;
enum { NATS_PROBLEMS_MAX = 100 };
void nats_report_done(NatsReport *report);

typedef struct NatsStream NatsStream;
/* stream and options are borrowed until the end, report too: it is filled. ERR_CORRUPT: its config
 * cannot be read, as report says. */
MUST_CHECK Status nats_stream_open(const NatsStreamDir *stream, const CipherOptions *options,
                                   NatsReport *report, NatsStream **out_stream);
/* NULL-safe. */
void nats_stream_close(NatsStream *stream);
StreamConfig *nats_stream_config(const NatsStream *stream);
/* 0: not known. */
int64_t nats_stream_created_ns(const NatsStream *stream);
/* Borrowed until the next call. Reads a block at a time from the disk, and waits for it. Ends with
 * ARCHIVE_END, again and again. */
void nats_stream_next(NatsStream *stream, ArchiveItem *out_item);
/* No message has a lower sequence. 0 when the files do not say. */
uint64_t nats_stream_first_seq(const NatsStream *stream);
uint64_t nats_stream_last_seq(const NatsStream *stream);
