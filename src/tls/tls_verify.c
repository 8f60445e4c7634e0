#include "tls/tls_verify.h"

#include <ctype.h>

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/mem.h"
#include "tls/tls_codec.h"
#include "tls/tls_context_private.h"

static bool is_host_name(Slice name) {
    size_t label_len = 0;
    for (size_t i = 0; i < name.len; i++) {
        const unsigned char c = (unsigned char)name.ptr[i];
        if (!isalnum(c) && c != '_' && (label_len == 0 || (c != '.' && c != '-')))
            return false;
        label_len = c == '.' ? 0 : label_len + 1;
    }
    return label_len > 0;
}

static bool name_matches(Slice pattern, Slice host) {
    if (host.len > 0 && slice_equal_ignoring_case(pattern, host))
        return true;
    host.len -= slice_ends_with(host, LIT("."));
    if (!is_host_name(host))
        return false;
    if (!slice_starts_with(pattern, LIT("*.")))
        return slice_equal_ignoring_case(pattern, host);
    return slice_equal_ignoring_case(slice_from_at(pattern, 1),
                                     slice_from_at(host, slice_find(host, '.')));
}

bool tls_cert_has_host(X509 *cert, Slice host) {
    bool has = false;
    if (slice_starts_with(host, LIT("[")) && slice_ends_with(host, LIT("]")))
        host = slice_from(host.ptr + 1, host.len - 2);
    if (tls_host_is_address(host)) {
        char *address = slice_to_text(host);
        has = X509_check_ip_asc(cert, address, 0) == 1;
        mem_free(address);
        return has;
    }
    GENERAL_NAMES *all = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(all) && !has; i++) {
        const GENERAL_NAME *one = sk_GENERAL_NAME_value(all, i);
        has = one->type == GEN_DNS &&
              name_matches(slice_from(ASN1_STRING_get0_data(one->d.dNSName),
                                      (size_t)ASN1_STRING_length(one->d.dNSName)),
                           host);
    }
    GENERAL_NAMES_free(all);
    return has;
}

bool tls_context_has_host(const TlsContext *context, Slice host) {
    for (size_t i = 0; i < context->identity_count; i++)
        if (tls_cert_has_host(context->identities[i].cert, host))
            return true;
    return false;
}

Slice tls_context_first_host(const TlsContext *context, Arena *arena) {
    Slice host = {0};

    for (size_t i = 0; i < context->identity_count; i++) {
        GENERAL_NAMES *all =
            X509_get_ext_d2i(context->identities[i].cert, NID_subject_alt_name, NULL, NULL);
        for (int n = 0; n < sk_GENERAL_NAME_num(all); n++) {
            const GENERAL_NAME *one = sk_GENERAL_NAME_value(all, n);
            if (one->type != GEN_DNS || (host.len && !slice_equal(host, LIT("localhost"))))
                continue;
            const Slice name = slice_from(ASN1_STRING_get0_data(one->d.dNSName),
                                          (size_t)ASN1_STRING_length(one->d.dNSName));
            if (is_host_name(name))
                host = arena_copy(arena, name);
        }
        GENERAL_NAMES_free(all);
    }
    return host;
}

static bool is_of_client(X509_STORE_CTX *chain) {
    return SSL_is_server(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
}

/* Only the extended key usage says what a certificate is for. An issuer that may not sign
 * certificates gets another error. */
static int check_purpose(int is_good, X509_STORE_CTX *chain) {
    if (is_good || X509_STORE_CTX_get_error(chain) != X509_V_ERR_INVALID_PURPOSE)
        return is_good;
    const uint32_t wanted = XKU_ANYEKU | (is_of_client(chain) ? XKU_SSL_CLIENT : XKU_SSL_SERVER);
    if (!(X509_get_extended_key_usage(X509_STORE_CTX_get_current_cert(chain)) & wanted))
        return 0;
    X509_STORE_CTX_set_error(chain, X509_V_OK);
    return 1;
}

bool tls_verify_peer(X509_STORE_CTX *chain, Slice hosts) {
    X509_STORE_CTX_set_verify_cb(chain, check_purpose);
    if (X509_verify_cert(chain) != 1)
        return false;
    if (is_of_client(chain))
        return true;
    for (Slice rest = hosts, host; slice_cut(&rest, '\0', &host);)
        if (tls_cert_has_host(X509_STORE_CTX_get0_cert(chain), host))
            return true;
    const bool is_address = tls_host_is_address(slice_first(hosts, slice_find(hosts, '\0')));
    X509_STORE_CTX_set_error(chain, is_address ? X509_V_ERR_IP_ADDRESS_MISMATCH
                                               : X509_V_ERR_HOSTNAME_MISMATCH);
    return false;
}
