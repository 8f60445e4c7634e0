/* The remote name, the local name and a subject on lines of their own. An importer never reaches a
 * subject outside of what it imports. */
#include <stdint.h>

#include "base/assert.h"
#include "proto/renaming.h"
#include "proto/subject.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    Slice subject = slice_from(data, size), remote, local;
    Renaming *renaming;
    Buf room = {0};
    if (!slice_cut(&subject, '\n', &remote) || !slice_cut(&subject, '\n', &local) ||
        !subject_is_valid(remote) || local.len == 0 ||
        renaming_new(remote, local, NULL, &renaming) != OK)
        return 0;
    Slice pattern = renaming_local_pattern(renaming);
    if (subject_is_valid(pattern) && subject_is_literal(subject) &&
        subject_matches(pattern, subject))
        ASSERT(subject_is_subset(renaming_to_remote(renaming, subject, &room), remote));
    renaming_free(renaming);
    buf_done(&room);
    return 0;
}
