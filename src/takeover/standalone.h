/* Standalone: copies the streams and S3 keys of a member's store into a new store of a single
 * server. Two JetStreams run for that: one makes a snapshot of each replica, and the other restores
 * it. */
#pragma once

#include "proto/archive.h"
#include "takeover/stream_contents.h"
#include "takeover/takeover.h"

/* The store in from is changed, and of no use afterwards. takeover is zeroed but for its options,
 * which name the new store. It then lists the streams that had a replica in from; takeover_done is
 * due in any case. Fails as takeover_run does. */
MUST_CHECK Status standalone_copy(Takeover *takeover, const char *from);

/* All is borrowed for a call of the visitor. */
typedef struct VisitedStream {
    Slice account, name;
    const struct StreamConfig *config; /* NULL: the store has no complete replica of it */
    uint64_t corrupt_messages;         /* this and the next: at its end */
    Slice problems;                    /* lines about what else it may lack */
} VisitedStream;

typedef struct StreamVisitor {
    bool (*item)(void *cookie, const VisitedStream *stream,
                 const ArchiveItem *item); /* false: stop */
    void (*end)(void *cookie, const VisitedStream *stream);
    void *cookie;
} StreamVisitor;

/* Reads all that standalone_copy would copy of the store that options name, which is of no use
 * afterwards. ERR_CLOSED: the visitor has stopped it. */
MUST_CHECK Status standalone_read(const JetStreamOptions *options, const StreamVisitor *visitor);

/* StoredStream: one stream of a restored store, read in the same way. */
typedef struct StoredStream StoredStream;

typedef struct StoredStreamFacts {
    int64_t created_ns, last_time_ns;
    uint64_t last_seq, index; /* index: of the last entry in its log */
    uint64_t corrupt_messages, consumers;
    StreamContents contents;
    Buf config;   /* JSON */
    Buf problems; /* lines about what else it may lack */
} StoredStreamFacts;

/* Opens the store that options name, which is of no use afterwards, and reads all messages of the
 * stream. Keeps the texts of options. ERR_NOT_FOUND: the store has no complete replica of it. */
MUST_CHECK Status stored_stream_open(const JetStreamOptions *options, Slice account, Slice name,
                                     StoredStreamFacts *facts, StoredStream **out_stream);
/* Gives sink the plain bytes of the stream's archive (proto/archive.h), without the corrupt
 * messages. False: sink has returned false, or a further message is corrupt; the archive has no
 * end. */
typedef bool StoredStreamSink(void *cookie, Slice bytes);
bool stored_stream_read(StoredStream *stored, StoredStreamSink *sink, void *cookie);
void stored_stream_close(StoredStream *stored); /* NULL-safe */
