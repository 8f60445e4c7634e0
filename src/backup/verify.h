/* Reads all manifests of a repository, and each chunk that they need once. */
#pragma once

#include "backup/repository.h"
#include "store/format/cipher.h"

typedef enum Verdict {
    VERDICT_CORRUPT,
    VERDICT_LOCKED, /* intact, but the keys do not open it */
    VERDICT_INTACT,
} Verdict;

typedef struct Verified {
    CipherOptions keys;    /* given by the caller; may be empty */
    bool has_untried_key;  /* they are, and a backup is encrypted */
    VEC(Verdict) verdicts; /* for each of the repository's backups */
    uint64_t bytes;
    Buf damages; /* a line for each missing or corrupt file */
} Verified;

/* Adds to *verified. What retention removes meanwhile is no damage. */
MUST_CHECK Status verify_repository(Repository *repository, Verified *verified);
/* The part of it that reads no backup: adds a line for each that has vanished. */
MUST_CHECK Status verify_index(Repository *repository, Buf *damages);
