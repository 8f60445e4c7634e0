#include "admin/restore/lost_keys.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "proto/base64.h"
#include "proto/json_subject.h"
#include "proto/subject.h"

typedef struct Removed {
    Arena *arena;
    VEC(Slice) filters;
    Map64 hashes;
} Removed;

/* False: the result is not understood. */
static bool read_removed(Removed *removed, const json_t *found) {
    const json_t *filters = json_object_get(found, "filters");
    Buf hashes = {0};
    const bool is_read = base64_read(&hashes, slice_of_text(text_of(found, "hashes"))) == OK;

    for (size_t i = 0; i < json_array_size(filters); i++) {
        const Slice text = slice_of_text(json_string_value(json_array_get(filters, i)));
        vec_push(&removed->filters, json_subject_of(text, removed->arena));
    }
    for (size_t at = 0; at + sizeof(uint64_t) <= hashes.len; at += sizeof(uint64_t))
        map64_put(&removed->hashes, bytes_get_u64(hashes.ptr + at), removed);
    buf_done(&hashes);
    return is_read && filters;
}

static bool was_removed(const Removed *removed, const KeyChange *change) {
    const Slice subject = slice_of_text(change->subject);

    if (map64_get(&removed->hashes, hash_checksum(subject.ptr, subject.len)))
        return true;
    for (size_t i = 0; i < removed->filters.len; i++)
        if (subject_matches(removed->filters.at[i], subject))
            return true;
    return false;
}

/* An absent key that no known removal has taken points to one after the last backup. */
static bool explains_absent_keys(const Removed *removed, const KeyChanges *changes) {
    for (size_t i = 0; i < changes->differing.len; i++)
        if (changes->differing.at[i]->action == KEY_PUT &&
            !was_removed(removed, changes->differing.at[i]))
            return false;
    return true;
}

void lost_keys_find(KeyChanges *changes, const json_t *found) {
    Removed removed = {arena_new_small()};
    const bool knows_all = read_removed(&removed, found) && !json_object_get(found, "unsure") &&
                           explains_absent_keys(&removed, changes);

    for (size_t i = 0; i < changes->rewritten.len; i++) {
        KeyChange *change = changes->rewritten.at[i];
        const bool is_certain = was_removed(&removed, change);
        if (!is_certain && knows_all) {
            changes->same++;
            continue;
        }
        change->result = KEY_REFUSED;
        buf_append(&change->reason,
                   is_certain ? LIT("it was removed, and has another value now")
                              : LIT("it has another value now, and may have been removed"));
        vec_push(&changes->differing, change);
    }
    vec_clear(&changes->rewritten);
    key_changes_sort(changes);
    vec_done(&removed.filters);
    map64_done(&removed.hashes);
    arena_free(removed.arena);
}
