#include "redis/commands/values.h"

#include "base/arith.h"
#include "redis/commands/arguments.h"

Found value_get(Unit *unit, Slice key, Slice type, Value *out_value) {
    if (!unit_get(unit, key, out_value)) {
        *out_value = (Value){.type = type};
        return FOUND_NOTHING;
    }
    if (slice_equal(out_value->type, type))
        return FOUND_VALUE;
    reply_error(unit, "WRONGTYPE Operation against a key holding the wrong kind of value");
    return FOUND_WRONG_TYPE;
}

bool string_copy_padded(Unit *unit, Slice string, uint64_t len, Buf *out) {
    len = most(len, string.len);
    if (len > unit_value_bytes_max(unit)) {
        reply_error(unit, "ERR string exceeds maximum allowed size (proto-max-bulk-len)");
        return false;
    }
    memset(buf_reserve(out, len) + string.len, 0, len - string.len);
    buf_append(out, string);
    out->len = len;
    return true;
}

void string_replace(Unit *unit, Slice key, const Value *old, Slice bytes) {
    unit_set(unit, key, &(Value){.bytes = bytes, .expires_ms = old->expires_ms});
}
