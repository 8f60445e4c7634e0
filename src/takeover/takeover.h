/* Takeover: makes the streams and consumers that lie in a store directory of nats-server into ones
 * of ours. Its files are read and stay as they are.
 *
 * JetStream itself does it, on workers of its own that serve nobody: each stream is restored as
 * from an archive (archive/restore.h) and exists when it is whole. */
#pragma once

#include "catalog/keys/stored_key.h"
#include "io/atomic_count.h"
#include "jetstream/start/jetstream.h"
#include "journal/progress.h"
#include "stream/archive/restore.h"
#include "takeover/nats_stream.h"

/* A stream that comes from elsewhere than the files of nats-server (standalone.h). */
typedef struct TakeoverArchive {
    LocalArchive archive;
    StreamConfig *config;
    uint64_t first_seq;
} TakeoverArchive;

typedef struct TakeoverStream {
    TakeoverArchive *given; /* NULL: the files in dir are read */
    const NatsStreamDir *dir;
    NatsReport report;
    NatsStream *reader;       /* NULL: not begun, done, or its config cannot be read */
    Buf refusal;              /* why there is no such stream now; empty: there is */
    bool is_there;            /* it was there already */
    int64_t replicas;         /* that it had */
    uint64_t messages, bytes; /* that it has */
    int64_t created_ns;       /* 0: not known */
} TakeoverStream;

typedef struct Takeover {
    NatsStore store;
    VEC(TakeoverStream) streams;     /* as in store */
    const JetStreamOptions *options; /* store_dir: where the streams go */
    JournalProgress *progress;       /* NULL: nobody asks */
    Worker **source_workers;         /* that make the given archives; NULL: none */
    KeyTable s3_keys;                /* that the new store gets too; only with source_workers */
    bool is_partial;                 /* what is damaged is taken without its damaged parts */
    const AtomicCount *is_stopped;   /* not 0: it is given up as soon as possible. May be NULL */
    Status status;                   /* ERR_FULL, ERR_CLOSED... : why it ended early */
} Takeover;

/* Finds the streams in dir. ERR_NOT_FOUND: there are none. ERR_IO. */
MUST_CHECK Status takeover_begin(Takeover *takeover, const char *dir);
void takeover_done(Takeover *takeover);

/* Gives the stream its reader. False: its config cannot be read, and the stream is refused. */
MUST_CHECK bool takeover_open_stream(const Takeover *takeover, TakeoverStream *stream);

/* Reads everything and makes nothing. */
void takeover_look(Takeover *takeover);
/* takeover_look can also show each item to a visitor. It ends early with takeover->status
 * ERR_CLOSED. */
typedef void TakeoverVisit(void *cookie, const TakeoverStream *stream, const ArchiveItem *item);
void takeover_read_all(Takeover *takeover, TakeoverVisit *visit, void *cookie);
/* Corrects what earlier versions of nats-server accepted, as later ones do when they start. */
void takeover_repair_config(StreamConfig *config);
/* Makes all streams that can be had, in the store that options name. An error of jetstream_open,
 * or: ERR_FULL: no space; ERR_CLOSED: is_stopped. What it could not read, streams say. */
MUST_CHECK Status takeover_run(Takeover *takeover);

typedef struct TakeoverCounts {
    uint64_t streams, consumers, messages, bytes;
} TakeoverCounts;
/* This counts the streams that were made, or would be. */
TakeoverCounts takeover_count(const Takeover *takeover);
/* What could not be read or made, a line each: "account=A stream=S: <file>: <why>". */
uint64_t takeover_write_problems(const Takeover *takeover, Buf *out);
/* There is no such problem. */
bool takeover_is_whole(const Takeover *takeover);
