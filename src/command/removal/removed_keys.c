#include "command/removal/removed_keys.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "proto/base64.h"
#include "proto/json_members.h"
#include "proto/json_subject.h"
#include "proto/subject.h"

void removed_keys_add(RemovedKeys *keys, const Effect *effect) {
    /* A message that is deleted by its sequence may be that of any subject. */
    const Slice subject = effect->subject.len ? effect->subject : LIT(">");

    if (effect->kind == EFFECT_WRITE)
        return;
    if (subject_is_literal(subject)) {
        map64_put(&keys->hashes, hash_checksum(subject.ptr, subject.len), keys);
    } else if (!map_get(&keys->filters, subject)) {
        char *text = slice_to_text(subject);
        map_put(&keys->filters, slice_from(text, subject.len), text);
    }
}

void removed_keys_write(Buf *out, const RemovedKeys *keys) {
    Buf hashes = {0};
    uint64_t hash;
    Slice filter;
    void *value;

    json_add_name(out, "filters");
    buf_append_char(out, '[');
    for (size_t at = 0, count = 0; map_next(&keys->filters, &at, &filter, &value); count++) {
        buf_append(out, count ? LIT(",") : LIT(""));
        json_write_subject(out, filter);
    }
    buf_append_lit(out, "],\"hashes\":\"");
    for (size_t at = 0; map64_next(&keys->hashes, &at, &hash, &value);)
        bytes_append_u64(&hashes, hash);
    base64_write(out, buf_slice(&hashes));
    buf_append_char(out, '"');
    buf_done(&hashes);
}

void removed_keys_done(RemovedKeys *keys) {
    map64_done(&keys->hashes);
    map_done_with_values(&keys->filters);
}
