/* RemovedKeys: the subjects that deletes and purges may have taken from a stream. Eight bytes for
 * each deleted subject go into the result. No I/O. */
#pragma once

#include "base/map.h"
#include "command/removal/entry_effects.h"

/* Zeroed, it has none. */
typedef struct RemovedKeys {
    Map64 hashes; /* hash_checksum of single subjects */
    Map filters;  /* owns its values, which are the keys' texts */
} RemovedKeys;

void removed_keys_add(RemovedKeys *keys, const Effect *effect);
/* Appends two members to an open object: "filters", a list of subjects with wildcards
 * (proto/json_subject.h), and "hashes", little-endian numbers of 8 bytes in base64. */
void removed_keys_write(Buf *out, const RemovedKeys *keys);
void removed_keys_done(RemovedKeys *keys);
