/* Reads all manifests of a repository, and each chunk that they need once. */
#pragma once

#include "server/backup/repository.h"

typedef struct Verified {
    VEC(bool) is_intact; /* for each of the repository's backups */
    uint64_t bytes;
    Buf damages; /* a line for each missing or corrupt file */
} Verified;

/* Adds to *verified. What retention removes meanwhile is no damage. */
MUST_CHECK Status verify_repository(Repository *repository, Verified *verified);
