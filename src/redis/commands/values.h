/* What the commands share to get a value of their type, and to build a string. */
#pragma once

#include "redis/unit.h"

typedef enum Found { FOUND_NOTHING, FOUND_VALUE, FOUND_WRONG_TYPE } Found;

/* This is unit_get for a key of that type. An absent key gives an empty value without an expiry.
 * For another type, this writes WRONGTYPE as the reply. */
Found value_get(Unit *unit, Slice key, Slice type, Value *out_value);

static inline Found string_get(Unit *unit, Slice key, Value *out_value) {
    return value_get(unit, key, (Slice){0}, out_value);
}

/* This is the name that TYPE gives. Any client may have written it. */
static inline Slice value_type_name(const Value *value) {
    return value->type.len ? value->type : LIT("string");
}

/* This copies a string into an empty buffer, and pads it with zeros to at least len bytes. If a
 * value may not be so large, it writes the error as the reply and returns false. */
bool string_copy_padded(Unit *unit, Slice string, uint64_t len, Buf *out);

/* The key gets these bytes and keeps the expiry of old. */
void string_replace(Unit *unit, Slice key, const Value *old, Slice bytes);
