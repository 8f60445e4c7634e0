/* Opens encrypted backups after a change of key. The data key stays the same, and each backup has
 * it wrapped with the operator's key of its time, so a later backup opens the earlier ones. */
#pragma once

#include "backup/repository.h"
#include "store/format/cipher.h"

/* All zeros: the backup is not encrypted. */
MUST_CHECK Status backup_key_read(Repository *repository, const Manifest *manifest,
                                  WrappedKey *out_wrapped);
/* Replaces *wrapped by the same data key under keys->key. Tries both keys on it, and then on the
 * last backup of each series. ERR_DENIED: none opens. */
MUST_CHECK Status backup_key_rewrap(Repository *repository, const CipherOptions *keys,
                                    WrappedKey *wrapped);
