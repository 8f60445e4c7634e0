/* Any bytes as a user's name, and as the subject of a certificate: that maps to "CN=admin,O=Here"
 * only when it has a value "admin" of its own, whatever commas and escapes its values hold. */
#include <assert.h>

#include <openssl/err.h>
#include <openssl/x509.h>

#include "auth/auth.h"

enum { PARTS_MAX = 16 };

/* A line is a part: a byte for its kind, then its value. */
static bool fill_subject(X509_NAME *subject, Slice input) {
    static const int kinds[] = {
        NID_commonName,      NID_organizationName,   NID_organizationalUnitName,
        NID_domainComponent, NID_pkcs9_emailAddress, NID_countryName};
    bool has_admin = false;
    Slice line;
    for (int i = 0; i < PARTS_MAX && slice_cut(&input, '\n', &line) && line.len > 0; i++) {
        const uint8_t *bytes = (const uint8_t *)line.ptr;
        (void)X509_NAME_add_entry_by_NID(subject, kinds[bytes[0] % 6], V_ASN1_UTF8STRING, bytes + 1,
                                         (int)line.len - 1, -1, bytes[0] & 0x80 ? -1 : 0);
        has_admin = has_admin || slice_equal(slice_from_at(line, 1), LIT("admin"));
    }
    return has_admin;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const UserOptions admin = {.name = LIT("CN=admin,O=Here")};
    const AuthOptions options = {.users = &admin, .user_count = 1};
    Credentials *credentials = NULL;
    Arena *arena = arena_new_small();
    X509 *cert = X509_new();
    TlsDistinguishedName name;
    TlsNames names;
    if (tls_parse_name(slice_from(data, size), arena, &name))
        assert(tls_name_equal(&name, &name, false) && tls_name_equal(&name, &name, true));
    bool has_admin = fill_subject(X509_get_subject_name(cert), slice_from(data, size));
    tls_cert_names(cert, arena, &names);
    if (credentials_new(&options, NULL, &credentials) == OK)
        assert(!auth_find_certified(credentials, &names, AUTH_STANDARD, arena) || has_admin);
    credentials_free(credentials);
    X509_free(cert);
    arena_free(arena);
    ERR_clear_error();
    return 0;
}
