#include "proto/sparkplug.h"

#include "proto/subject.h"

enum { WIRE_VARINT = 0, WIRE_64 = 1, WIRE_BYTES = 2, WIRE_32 = 5 };
enum { TIMESTAMP_TAG = 1 << 3 | WIRE_VARINT };

/* spBv1.0/<group>/<type>/<node>[/<device>] */
SparkplugKind sparkplug_kind(Slice subject) {
    const bool is_certificate = slice_starts_with(subject, LIT(SPARKPLUG_CERTIFICATES));
    if (is_certificate)
        subject = slice_from_at(subject, LIT(SPARKPLUG_CERTIFICATES).len);
    if (!slice_starts_with(subject, LIT("spBv1//0.")))
        return SPARKPLUG_OTHER;
    const size_t count = subject_token_count(subject);
    const Slice type = count == 4 || count == 5 ? subject_token(subject, 2) : LIT("");
    if (slice_equal(type, LIT("NBIRTH")) || slice_equal(type, LIT("DBIRTH")))
        return is_certificate ? SPARKPLUG_CERTIFICATE : SPARKPLUG_BIRTH;
    if (slice_equal(type, LIT("NDEATH")) || slice_equal(type, LIT("DDEATH")))
        return is_certificate ? SPARKPLUG_OTHER : SPARKPLUG_DEATH;
    return SPARKPLUG_OTHER;
}

static bool cut_varint(Slice *rest, uint64_t *out_value) {
    uint64_t value = 0;
    for (size_t i = 0; i < rest->len && 7 * i < 64; i++) {
        value |= (uint64_t)(rest->ptr[i] & 0x7f) << 7 * i;
        if (!(rest->ptr[i] & 0x80)) {
            *rest = slice_from_at(*rest, i + 1);
            *out_value = value;
            return true;
        }
    }
    return false;
}

static bool cut_field(Slice *rest, uint64_t *out_tag) {
    uint64_t size;
    if (!cut_varint(rest, out_tag) || *out_tag >> 3 == 0)
        return false;
    const unsigned wire = *out_tag & 7;
    if (wire == WIRE_VARINT)
        return cut_varint(rest, &size);
    if (wire == WIRE_64 || wire == WIRE_32)
        size = wire == WIRE_64 ? 8 : 4;
    else if (wire != WIRE_BYTES || !cut_varint(rest, &size))
        return false;
    if (size > rest->len)
        return false;
    *rest = slice_from_at(*rest, size);
    return true;
}

void sparkplug_stamp(Slice payload, uint64_t time_ms, Buf *out) {
    Slice rest = payload;
    size_t before = 0;

    for (uint64_t tag; rest.len > 0; before = payload.len - rest.len) {
        if (!cut_field(&rest, &tag)) {
            buf_append(out, payload);
            return;
        }
        if (tag == TIMESTAMP_TAG)
            break;
    }
    buf_append(out, slice_first(payload, before));
    buf_append_char(out, TIMESTAMP_TAG);
    for (; time_ms >= 0x80; time_ms >>= 7)
        buf_append_char(out, (char)(time_ms | 0x80));
    buf_append_char(out, (char)time_ms);
    buf_append(out, rest);
}
