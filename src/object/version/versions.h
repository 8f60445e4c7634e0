/* The versions of a key (docs/internals/decisions/035-s3-versions.md).
 *
 * The current one is the key's description. Each other one is a description on
 * "$HW.V.<name in base64>.<number in hex>". Numbers rise within a key, and an object from before
 * versioning has the number 0. A version's id is its number, or VERSION_NULL. */
#pragma once

#include "object/object.h"

enum { VERSION_TEXT_LEN = 16 };

/* An ordinary deleted description is no version. */
static inline bool object_is_delete_marker(const ObjectInfo *info) {
    return info->is_deleted && info->version;
}

static inline uint64_t object_version_id(const ObjectInfo *info) {
    return info->version == info->null_version ? VERSION_NULL : info->version;
}

/* The number that id stands for, by the key's current description. */
static inline uint64_t version_number_of(uint64_t id, const ObjectInfo *current) {
    return id == VERSION_NULL ? current->null_version : id;
}

void version_number_write(Buf *out, uint64_t number);
bool version_number_parse(Slice text, uint64_t *out_number);
/* "null", or as a number. The text lies in arena. */
Slice version_id_text(Arena *arena, uint64_t id);
bool version_id_parse(Slice text, uint64_t *out_id);

Slice version_subject(Arena *arena, Slice name, uint64_t number);
/* out_name: in base64. */
bool version_subject_parse(Slice subject, Slice *out_name, uint64_t *out_number);
