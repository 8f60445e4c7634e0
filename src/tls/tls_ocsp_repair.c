#include "tls/tls_ocsp_repair.h"

#include <openssl/ocsp.h>

/* Cuts the next DER value off rest. */
static bool cut_value(Slice *rest, Slice *out_whole, Slice *out_content) {
    const unsigned char *at = (const unsigned char *)rest->ptr;
    long len = 0;
    int tag = 0, class = 0;
    if (rest->len == 0 ||
        (ASN1_get_object(&at, &len, &tag, &class, (long)rest->len) & ~V_ASN1_CONSTRUCTED) != 0)
        return false;
    *out_content = slice_from(at, (size_t)len);
    *out_whole = slice_first(*rest, (size_t)(out_content->ptr - rest->ptr + len));
    *rest = slice_from_at(*rest, out_whole->len);
    return true;
}

static void write_value(Buf *out, unsigned char tag, Slice content) {
    unsigned char head[8], *end = head;
    ASN1_put_object(&end, (tag & V_ASN1_CONSTRUCTED) != 0, (int)content.len,
                    tag & V_ASN1_PRIMITIVE_TAG, tag & V_ASN1_PRIVATE);
    buf_append_bytes(out, head, (size_t)(end - head));
    buf_append(out, content);
}

/* Copies a SingleResponse that lacks a status, as revoked at the time of its update. */
static bool write_revoked(Slice single, Buf *out) {
    enum { REVOKED = V_ASN1_CONTEXT_SPECIFIC | V_ASN1_CONSTRUCTED | V_OCSP_CERTSTATUS_REVOKED };
    Slice id, time, content;
    if (!cut_value(&single, &id, &content) || !cut_value(&single, &time, &content) ||
        time.ptr[0] != V_ASN1_GENERALIZEDTIME)
        return false;
    buf_append(out, id);
    write_value(out, REVOKED, time);
    buf_append(out, time);
    buf_append(out, single);
    return true;
}

/* Copies values, and on each level descends into the first one that has the tag of that level. */
static bool write_repaired(Slice values, size_t level, Buf *out, Slice *out_signed) {
    enum { SEQ = V_ASN1_CONSTRUCTED | V_ASN1_SEQUENCE, SIGNED_LEVEL = 5 };
    /* The way from an OCSPResponse to its first SingleResponse (RFC 6960, 4.2.1). */
    static const unsigned char tags[] = {
        SEQ, V_ASN1_CONTEXT_SPECIFIC | V_ASN1_CONSTRUCTED, SEQ, V_ASN1_OCTET_STRING, SEQ, SEQ, SEQ,
        SEQ};
    Slice whole, content;
    if (level == sizeof tags)
        return write_revoked(values, out);
    for (; cut_value(&values, &whole, &content); buf_append(out, whole)) {
        if ((unsigned char)whole.ptr[0] != tags[level])
            continue;
        Buf inner = {0};
        const bool is_repaired = write_repaired(content, level + 1, &inner, out_signed);
        write_value(out, tags[level], buf_slice(&inner));
        buf_append(out, values);
        buf_done(&inner);
        if (is_repaired && level == SIGNED_LEVEL)
            *out_signed = whole;
        return is_repaired;
    }
    return false;
}

bool tls_ocsp_repair(Slice der, Buf *out, Slice *out_signed) {
    return write_repaired(der, 0, out, out_signed);
}
