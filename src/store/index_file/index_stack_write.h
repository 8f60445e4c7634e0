/* Makes the next IndexStack of a stream. It writes one file, with the new messages and those of the
 * files that are due for a merge. The older files stay, and their changes go into the patch. */
#pragma once

#include "store/index_file/index_stack.h"

/* About the most that a message or a subject takes in a file, beside the text. */
enum { INDEX_ENTRY_BYTES = 24 };

/* The messages of a page. subject is a name of the source (or INDEX_FILE_NO_SUBJECT), and next may
 * lead beyond the file. */
typedef struct IndexFileFill {
    uint64_t number, has[INDEX_FILE_PAGE_WORDS];
    size_t count;
    IndexFileMessage messages[INDEX_FILE_PAGE_SLOTS]; /* [0, count), ascending */
    uint64_t bytes[INDEX_FILE_PAGE_SLOTS];            /* of their records */
} IndexFileFill;

/* Bytes, from the heads of the files alone. */
typedef struct IndexEstimate {
    uint64_t merge_bytes;   /* of one file with the remaining messages */
    uint64_t stale_bytes;   /* that it takes less than the files and their next one would */
    uint64_t subject_bytes; /* that a subject's text takes on average */
} IndexEstimate;
/* removed: messages that have gone since the stack was made. O(files). */
IndexEstimate index_stack_estimate(const IndexStack *stack, uint64_t removed);

/* A merge that does not fit is put off. */
typedef struct IndexRoom {
    uint64_t bytes;               /* that a file may take, without the reserve */
    uint64_t free_min;            /* that it must leave on the volume */
    struct AtomicCount *claimed;  /* gets its size before it begins, so that nobody takes that */
    struct AtomicCount *replaced; /* gets the size of the files that it merges */
} IndexRoom;

typedef struct IndexInput {
    IndexFolder folder;
    uint64_t generation; /* of the new file */
    uint64_t end;        /* it has the messages below this sequence */

    const IndexStack *base; /* NULL: none */
    /* Since base. A message whose subject got another next message has an edit. */
    IndexPatch changes;
    const IndexFileSegment *base_segments; /* bytes of the records that are still live */
    size_t base_segment_count;
    uint64_t merge_from; /* files of this generation and later ones are merged in any case */
    uint64_t full_count; /* growth alone does not merge a file of so many messages; 0 = no limit */
    bool is_merge_due;   /* for the room that a merge of all files frees */
    const IndexRoom *room; /* NULL: every file fits */
    uint64_t memory_bytes; /* that it may take; 0 = any. A merge that needs more is put off */

    /* The source of all that is new; called on the writing thread. It has a name, counted from 0,
     * for each subject that has got or lost messages since base and still has some. */
    void *cookie;
    uint32_t name_count;
    Slice (*text)(void *cookie, uint32_t name);     /* not empty; good until the end */
    uint64_t (*first)(void *cookie, uint32_t name); /* its first message */
    size_t page_count; /* ascending, none of them empty; each is asked for more than once */
    void (*page)(void *cookie, size_t page, IndexFileFill *out_fill);

    const IndexFileDue *dues; /* of the new messages; merged files bring their own */
    size_t due_count;
    const Cipher *cipher;                 /* NULL: not encrypted */
    const struct AtomicCount *is_hurried; /* NULL, or once it is not 0: given up, ERR_CLOSED */
} IndexInput;

/* Writes the file (by way of a temporary name), syncs it and its directory, and opens it.
 * ERR_CORRUPT: a file that is to be merged is damaged; nothing is written, so that damage never
 * gets a good checksum. ERR_MEMORY: a merge that cannot be put off needs more than memory_bytes.
 * ERR_AGAIN: the file does not fit into the room, and its changes take less in a checkpoint.
 * Blocking, offload. */
MUST_CHECK Status index_stack_write(const IndexInput *input, IndexStack **out_stack);
