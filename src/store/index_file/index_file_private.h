/* What index_file_open.c and index_file.c share. */
#pragma once

#include "io/atomic_count.h"
#include "io/page_guard.h"
#include "store/index_file/index_cipher.h"

/* What a look-up has to do before it reads the mapping. */
enum { INDEX_FILE_MUST_CHECK = 1, INDEX_FILE_MUST_DECRYPT = 2 };

struct IndexFile {
    const char *bytes;  /* mapped */
    AtomicCount duties; /* index_check_finish ends INDEX_FILE_MUST_CHECK */
    /* In the mapping; but the lists of an encrypted file are decrypted copies. */
    const char *sections[INDEX_FILE_SECTIONS];
    IndexFileHead head;
    IndexCipher *cipher;    /* NULL: not encrypted */
    char *lists;            /* those copies */
    PageGuard *guard;       /* of what is mapped */
    struct LateCheck *late; /* NULL: it was checked when it was opened */
    AtomicCount refs;
};

/* A list is checked and decrypted when the file is opened. Together they take two bits a message,
 * three a subject, and 16 bytes for a message with a TTL. */
static inline bool index_file_is_list(IndexFileSectionKind kind) {
    return kind == INDEX_FILE_PAGES || kind == INDEX_FILE_SEGMENTS || kind == INDEX_FILE_DUES ||
           kind == INDEX_FILE_TEXT_INDEX || kind == INDEX_FILE_STATE_INDEX;
}

static inline bool index_file_has_duties(const IndexFile *file) {
    return __builtin_expect(atomic_count_get(&file->duties) != 0, 0);
}

/* Returns only if these bytes, as far as they are of the body, are what was written. Any thread;
 * reads from the disk if they are not checked yet. */
void index_file_check_range(const IndexFile *file, uint64_t at, uint64_t len);

/* The IndexFileSlotsHead and the columns of one of its pages, checked and decrypted. Good until
 * this thread reads another page, of any file. */
const char *index_file_slots(const IndexFile *file, const IndexFilePage *page);
