/* IndexFileMerge: the state of merging a stream's newest index files and its new messages into one
 * file. Private to index_file/. */
#pragma once

#include "store/index_file/index_stack_write.h"
#include "store/index_file/index_writer.h"

typedef struct IndexMergePlan {
    size_t kept; /* the first files of the base, which stay */
    /* Not 0: memory is short. The merge goes through the subjects twice, so that their hash is not
     * in memory beside the rest. It has claimed so many bytes (memory_use.h) until it has them. */
    uint64_t claimed;
} IndexMergePlan;

typedef struct IndexFileMerge {
    const IndexInput *in;
    IndexFileWriter *out;
    const IndexStack *base; /* empty if there is none */
    size_t kept;            /* its first files, which stay */
    uint64_t start;         /* the first sequence above those */
    uint64_t claimed;       /* of the plan, and not given up yet */
    IndexLookup lookup;

    /* The ordinals in the new file: of the merged files' entries, and of the source's names. */
    uint32_t *of_merged, *of_name;
    size_t of_merged_bytes;
    uint32_t subject_count;
} IndexFileMerge;

/* index_file_write.c: as index_stack_write, without opening the file. */
MUST_CHECK Status index_file_write(const char *path, const IndexInput *input, IndexMergePlan plan);

/* index_file_subjects.c: writes all sections about subjects, and makes the ordinals. */
void index_file_merge_subjects(IndexFileMerge *merge);

/* index_name_sort.c: the source's names in the order of their texts. Owned. */
uint32_t *index_sort_names(const IndexInput *input);

/* A message's next in files that end before the sequence `end`. */
static inline uint32_t index_file_next_below(uint64_t seq, uint32_t next, uint64_t end) {
    return next == INDEX_FILE_NEXT_FAR || seq + next < end ? next : 0;
}
