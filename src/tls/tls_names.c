#include "tls/tls_names.h"

#include <string.h>

#include <openssl/x509v3.h>

#include "base/bytes.h"
#include "tls/tls_codec.h"
#include "tls/tls_verify.h"

/* ---- the subject as text, as Go writes it ---- */

/* In the order in which Go keeps them; the text has them backwards. */
static const struct {
    int nid;
    const char *name;
} KINDS[] = {
    {NID_countryName, "C"},
    {NID_stateOrProvinceName, "ST"},
    {NID_localityName, "L"},
    {NID_streetAddress, "STREET"},
    {NID_postalCode, "POSTALCODE"},
    {NID_organizationName, "O"},
    {NID_organizationalUnitName, "OU"},
    {NID_commonName, "CN"},
    {NID_serialNumber, "SERIALNUMBER"},
};
enum { KIND_COUNT = sizeof KINDS / sizeof KINDS[0] };

static int nid_of(const X509_NAME_ENTRY *entry) {
    return OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry));
}

static bool is_kept(int nid) {
    for (size_t i = 0; i < KIND_COUNT; i++)
        if (KINDS[i].nid == nid)
            return true;
    return false;
}

static void append_value(Buf *out, const X509_NAME_ENTRY *entry) {
    unsigned char *text = NULL;
    int len = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(entry));
    for (int i = 0; i < len; i++) {
        char c = (char)text[i];
        bool is_edge = (c == ' ' && (i == 0 || i == len - 1)) || (c == '#' && i == 0);
        if (is_edge || (c && strchr(",+\"\\<>;", c)))
            buf_append_char(out, '\\');
        buf_append_char(out, c);
    }
    OPENSSL_free(text);
}

/* All of one kind, "OU=a+OU=b"; of names and serial numbers only the last one counts. */
static void append_kind(Buf *out, X509_NAME *name, size_t kind, size_t begin) {
    bool is_single = KINDS[kind].nid == NID_commonName || KINDS[kind].nid == NID_serialNumber;
    bool is_first = true;
    int count = X509_NAME_entry_count(name), last = -1;
    for (int i = 0; i < count; i++)
        if (nid_of(X509_NAME_get_entry(name, i)) == KINDS[kind].nid)
            last = i;
    for (int i = is_single ? last : 0; i >= 0 && i <= last; i++) {
        const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, i);
        if (nid_of(entry) != KINDS[kind].nid)
            continue;
        if (!is_first || out->len > begin)
            buf_append_char(out, is_first ? ',' : '+');
        is_first = false;
        buf_printf(out, "%s=", KINDS[kind].name);
        append_value(out, entry);
    }
}

/* Parts of kinds that Go does not keep apart. */
static void append_others(Buf *out, X509_NAME *name, size_t begin) {
    for (int i = X509_NAME_entry_count(name); i-- > 0;) {
        const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, i);
        char oid[80];
        if (is_kept(nid_of(entry)))
            continue;
        (void)OBJ_obj2txt(oid, sizeof oid, X509_NAME_ENTRY_get_object(entry), 1);
        buf_printf(out, "%s%s=", out->len > begin ? "," : "", oid);
        append_value(out, entry);
    }
}

static void append_kept(Buf *out, X509_NAME *name) {
    size_t begin = out->len;
    for (size_t kind = KIND_COUNT; kind-- > 0;)
        append_kind(out, name, kind, begin);
}

void tls_write_issuer(X509 *cert, Buf *out) {
    append_kept(out, X509_get_issuer_name(cert));
}

void tls_write_subject(X509 *cert, Buf *out) {
    X509_NAME *name = X509_get_subject_name(cert);
    size_t begin = out->len;
    append_kept(out, name);
    append_others(out, name, begin);
}

/* ---- hashes ---- */

static void hash(unsigned char *der, int len, char out[65]) {
    unsigned char sum[32] = {0};
    (void)EVP_Digest(der, len > 0 ? (size_t)len : 0, sum, NULL, EVP_sha256(), NULL);
    for (int i = 0; i < 32; i++)
        (void)snprintf(out + 2 * i, 3, "%02x", sum[i]);
    OPENSSL_free(der);
}

void tls_hash_key(X509 *cert, char out[65]) {
    unsigned char *der = NULL;
    int len = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(cert), &der);
    hash(der, len, out);
}

void tls_hash_cert(X509 *cert, char out[65]) {
    unsigned char *der = NULL;
    int len = i2d_X509(cert, &der);
    hash(der, len, out);
}

/* ---- distinguished names by their parts ---- */

static Slice keep_utf8(Arena *arena, const ASN1_STRING *string) {
    unsigned char *text = NULL;
    int len = ASN1_STRING_to_UTF8(&text, string);
    Slice kept = arena_copy(arena, slice_from(text, len > 0 ? (size_t)len : 0));
    OPENSSL_free(text);
    return kept;
}

static Slice type_of(int nid) {
    for (size_t i = 0; i < KIND_COUNT; i++)
        if (KINDS[i].nid == nid)
            return slice_of_text(KINDS[i].name);
    return nid == NID_domainComponent ? LIT("DC") : (Slice){0};
}

/* Last part first. False: a part is of a kind that no name in text has. */
static bool read_subject(X509_NAME *name, Arena *arena, TlsDistinguishedName *out) {
    int count = X509_NAME_entry_count(name), set = -1;
    *out = (TlsDistinguishedName){
        .parts = arena_zalloc(arena, ((size_t)count + 1) * sizeof *out->parts)};
    for (int i = count; i-- > 0;) {
        const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, i);
        Slice type = type_of(nid_of(entry));
        if (type.len == 0)
            return false;
        if (X509_NAME_ENTRY_set(entry) != set)
            out->rdn_count++;
        set = X509_NAME_ENTRY_set(entry);
        out->parts[out->count++] = (TlsNamePart){out->rdn_count - 1, type,
                                                 keep_utf8(arena, X509_NAME_ENTRY_get_data(entry))};
    }
    return true;
}

/* Up to one of ends, without blanks around and with escapes resolved. False: an escape is none. */
static bool read_token(Slice *rest, const char *ends, Arena *arena, Slice *out) {
    char *to = arena_alloc(arena, rest->len + 1);
    size_t len = 0, kept = 0, at = 0;
    for (; at < rest->len && !strchr(ends, rest->ptr[at]); at++) {
        char c = rest->ptr[at];
        if (c == ' ' && len == 0)
            continue;
        if (c == '\\') {
            if (++at == rest->len)
                return false;
            c = rest->ptr[at];
            if (!strchr(" \"#+,;<=>\\", c)) {
                int high = hex_digit_value(c),
                    low = at + 1 < rest->len ? hex_digit_value(rest->ptr[at + 1]) : -1;
                if (high < 0 || low < 0)
                    return false;
                c = (char)(high * 16 + low);
                at++;
            }
            kept = len + 1;
        }
        to[len++] = c;
        if (c != ' ')
            kept = len;
    }
    *rest = slice_from_at(*rest, at);
    *out = slice_from(to, kept);
    return true;
}

bool tls_parse_name(Slice text, Arena *arena, TlsDistinguishedName *out) {
    size_t max = 1;
    if (slice_find(text, '\0') < text.len) /* strchr would take it for a separator */
        return false;
    for (size_t i = 0; i < text.len; i++)
        max += text.ptr[i] == ',' || text.ptr[i] == '+';
    *out = (TlsDistinguishedName){.parts = arena_zalloc(arena, max * sizeof *out->parts)};
    while (text.len) {
        TlsNamePart part = {.rdn = out->rdn_count};
        if (!read_token(&text, "=,+", arena, &part.type) || part.type.len == 0 || text.len == 0 ||
            text.ptr[0] != '=')
            return false;
        text = slice_from_at(text, 1);
        if ((text.len && text.ptr[0] == '#') || !read_token(&text, ",+", arena, &part.value))
            return false;
        out->parts[out->count++] = part;
        if (text.len == 0 || text.ptr[0] == ',')
            out->rdn_count++;
        text = slice_from_at(text, 1);
    }
    return out->count > 0 && out->parts[out->count - 1].rdn < out->rdn_count; /* no last "+" */
}

static unsigned parts_in(const TlsDistinguishedName *name, unsigned rdn) {
    unsigned count = 0;
    for (size_t i = 0; i < name->count; i++)
        count += name->parts[i].rdn == rdn;
    return count;
}

static bool has_part(const TlsDistinguishedName *name, unsigned rdn, const TlsNamePart *part) {
    for (size_t i = 0; i < name->count; i++)
        if (name->parts[i].rdn == rdn &&
            slice_equal_ignoring_case(name->parts[i].type, part->type) &&
            slice_equal(name->parts[i].value, part->value))
            return true;
    return false;
}

static bool is_rdn_equal(const TlsDistinguishedName *a, unsigned x, const TlsDistinguishedName *b,
                         unsigned y) {
    if (parts_in(a, x) != parts_in(b, y))
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (a->parts[i].rdn == x && !has_part(b, y, &a->parts[i]))
            return false;
    for (size_t i = 0; i < b->count; i++)
        if (b->parts[i].rdn == y && !has_part(a, x, &b->parts[i]))
            return false;
    return true;
}

/* Each relative name of a has as many equals in b as in a. */
bool tls_name_equal(const TlsDistinguishedName *a, const TlsDistinguishedName *b,
                    bool in_any_order) {
    if (a->rdn_count != b->rdn_count)
        return false;
    for (unsigned i = 0; i < a->rdn_count; i++) {
        unsigned in_a = 0, in_b = 0;
        if (!in_any_order && !is_rdn_equal(a, i, b, i))
            return false;
        for (unsigned k = 0; in_any_order && k < a->rdn_count; k++) {
            in_a += is_rdn_equal(a, i, a, k);
            in_b += is_rdn_equal(a, i, b, k);
        }
        if (in_a != in_b)
            return false;
    }
    return true;
}

/* ---- who the other side is ---- */

static void add_names(const GENERAL_NAMES *all, int type, Arena *arena, TlsNames *out) {
    for (int i = 0; i < sk_GENERAL_NAME_num(all); i++) {
        const GENERAL_NAME *one = sk_GENERAL_NAME_value(all, i);
        if (one->type == type)
            out->names[out->name_count++] = arena_copy(
                arena, slice_from(ASN1_STRING_get0_data(one->d.ia5), /* all three kinds are one */
                                  (size_t)ASN1_STRING_length(one->d.ia5)));
    }
}

/* "DC=example,DC=com" behind the text of the subject: older configurations have it so. */
static void append_domain(Buf *out, X509_NAME *name) {
    for (int i = 0; i < X509_NAME_entry_count(name); i++) {
        const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, i);
        const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
        if (nid_of(entry) != NID_domainComponent)
            continue;
        buf_append_lit(out, ",DC=");
        buf_append_bytes(out, ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value));
    }
}

void tls_peer_key(const ConnCodec *codec, char out[65]) {
    X509 *cert = tls_peer(codec);
    out[0] = 0;
    if (cert)
        tls_hash_key(cert, out);
}

bool tls_peer_is_pinned(const ConnCodec *codec, const TlsContext *context) {
    char key[65];
    if (!tls_context_has_pins(context))
        return true;
    tls_peer_key(codec, key);
    return tls_context_accepts_hash(context, key);
}

bool tls_peer_has_host(const ConnCodec *codec, Slice host) {
    X509 *cert = tls_peer(codec);
    return cert && !tls_host_is_address(host) && tls_cert_has_host(cert, host);
}

bool tls_peer_names(const ConnCodec *codec, Arena *arena, TlsNames *out) {
    X509 *cert = tls_peer(codec);
    if (cert)
        tls_cert_names(cert, arena, out);
    return cert != NULL;
}

void tls_cert_names(X509 *cert, Arena *arena, TlsNames *out) {
    *out = (TlsNames){0};
    GENERAL_NAMES *all = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    if (all) {
        out->names = arena_alloc(arena, (size_t)sk_GENERAL_NAME_num(all) * sizeof(Slice) + 1);
        add_names(all, GEN_EMAIL, arena, out);
        add_names(all, GEN_DNS, arena, out);
        add_names(all, GEN_URI, arena, out);
        GENERAL_NAMES_free(all);
    }
    X509_NAME *subject = X509_get_subject_name(cert);
    Buf text = {0};
    out->has_subject = read_subject(subject, arena, &out->subject);
    append_kept(&text, subject);
    size_t short_len = text.len;
    append_domain(&text, subject);
    if (text.len > short_len)
        out->subject_texts[out->subject_text_count++] = arena_copy(arena, buf_slice(&text));
    out->subject_texts[out->subject_text_count++] =
        arena_copy(arena, slice_from(text.ptr, short_len));
    buf_done(&text);
}
