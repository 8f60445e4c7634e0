/* Makes a stream's index again at a start, from the positions of its messages. It reads each
 * record, and writes index files as it goes, so it needs no more memory than the running stream. */
#pragma once

#include "store/log/log_lookup.h"
#include "stream/message/frame_entry.h"
#include "stream/message/stream_read.h"

typedef struct IndexRebuild {
    Stream *stream;
    LogLookup *log;
    Status status;
    uint64_t last_seq, in_heap; /* the last message; how many are in no file yet */
    int64_t last_time_ns;
    uint64_t lost, first_lost;
    LogPosition frame_at; /* of the last one that was needed */
    Frame frame;          /* empty if that is damaged */
} IndexRebuild;

/* The stream has no messages yet. If the volume has no room beside its old index files, this
 * removes those whose positions files are whole, unless the stream has derived markers. */
IndexRebuild index_rebuild_begin(Stream *stream, const IndexFileList *old);
/* In the order of sequences. A message without a readable record is added as damaged. */
void index_rebuild_add(IndexRebuild *rebuild, uint64_t seq, LogPosition place);
/* In the same order: the derived marker seq, as an intact one of the old files has it. False: the
 * file lacks it. */
bool index_rebuild_add_marker(IndexRebuild *rebuild, const IndexFile *file, uint64_t seq);
/* Fails if the log could not be read for a reason other than damage. */
MUST_CHECK Status index_rebuild_end(IndexRebuild *rebuild);

/* GroupOps.write_index: a replay of many entries moves them to index files in the same way. */
void index_rebuild_relieve_heap(JournalGroup *group);
