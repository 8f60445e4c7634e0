/* What stream_build.c and stream_build_write.c share. */
#pragma once

#include "stream/index/msg_base.h"
#include "stream/index/subject_base.h"
#include "stream/write/stream_build.h"
#include "stream/write/stream_parts.h"

/* PHASE_SAVING: the consumers. */
typedef enum Phase { PHASE_SAVING, PHASE_WRITING, PHASE_CATCHING_UP, PHASE_TAKING_BACK } Phase;

struct StreamBuild {
    OffloadJob job; /* first */
    Stream *stream; /* NULL: it was deleted or stopped */
    GroupFreeze *freeze;
    const StateSaver *saver;
    unsigned refs; /* the stream's or the writer's, and those of remains */
    Phase phase;
    Status status;
    Task task;
    IndexFolder folder;
    uint64_t generation, merge_from, full_count, memory_bytes; /* as in IndexInput */
    bool is_merge_due;                                         /* likewise */
    bool was_wanted; /* JournalGroup.wants_index_file, which a file that waits for room restores */
    struct DiskShare *share; /* NULL: it is not written on an offload thread */
    const struct AtomicCount *is_hurried;
    const Cipher *cipher;
    IndexRoom room;
    bool is_void; /* the stream lost all messages meanwhile: only the checkpoint uses the index file
                   */
    bool has_index_file; /* false: only the consumers need more than a turn */
    Buf tail;            /* of the state */

    /* The snapshot. */
    uint64_t cut; /* the file holds the messages below this sequence */
    MsgAside *aside;
    SubjectIndex *subjects;
    const IndexStack *base;
    IndexStack *base_owned; /* the stream has let go of it */
    IndexPatch changes;     /* of base; sorted and given the moves while it is written */
    IndexFileSegment *base_segments;
    size_t base_segment_count;
    Map64 moved; /* messages of base that the cleaner moved: the base's frozen map */
    bool owns_moved;
    VEC(IndexFileDue) dues;

    /* While it is written. */
    bool is_ordered;         /* the stream keeps its subjects sorted, for listing */
    VEC(uint64_t) heap_seqs; /* messages that are no records */
    VEC(uint32_t) names;     /* ids of subjects, by name */

    /* The new base, and how many of the changes since the snapshot it has. */
    MsgBase *next;
    SubjectBase *next_subjects;
    size_t heap_at, moved_at, edited_at, taken_at;
    size_t uncarried; /* after the last slice */
    Buf text;

    /* Progress of PHASE_TAKING_BACK. */
    size_t back_at;
    uint64_t back_page;
    bool are_subjects_back;

    uint64_t slice_ended_ns;

    /* The base that was replaced. */
    MsgBase *old;
    SubjectBase *old_subjects;
};

/* stream_build_write.c: writes the snapshot to the index file and opens that as the next base. It
 * runs on an offload thread, and leaves its result in status. */
void stream_build_write(OffloadJob *job);
