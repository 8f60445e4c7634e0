/* Session tickets: a client resumes its session with one, so sessions take no memory here. */
#include <string.h>

#include <openssl/core_names.h>
#include <openssl/rand.h>

#include "io/clock.h"
#include "io/process.h"
#include "tls/tls_context_private.h"

/* A client with a longer chain makes a full handshake each time. */
enum { CHAIN_BYTES_MAX = 12 * 1024 };

/* OpenSSL 3.0 makes a ticket of TLS 1.3 even for a client that says that it resumes no session. */
static int spare_ticket(SSL *ssl, int *alert, void *cookie) {
    if (!SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_psk_kex_modes, NULL, NULL))
        (void)SSL_set_num_tickets(ssl, 0);
    return SSL_CLIENT_HELLO_SUCCESS;
}

/* OpenSSL neither checks nor keeps the client's chain when it resumes a session. So a ticket has
 * the time when the first certificate of the chain ends, and then the issuers in DER. The tickets
 * of a resumed session inherit both. */
static int fill_ticket(SSL *ssl, void *cookie) {
    STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    int64_t ends_s = INT64_MAX;
    Buf data = {0};
    if (SSL_session_reused(ssl))
        return 1;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        int64_t own_s = tls_unix_time(X509_get0_notAfter(sk_X509_value(chain, i)));
        ends_s = own_s < ends_s ? own_s : ends_s;
    }
    buf_append_bytes(&data, &ends_s, sizeof ends_s);
    for (int i = 1; i < sk_X509_num(chain); i++) {
        unsigned char *der = NULL;
        const int len = i2d_X509(sk_X509_value(chain, i), &der);
        buf_append(&data, slice_from(der, len > 0 ? (size_t)len : 0));
        OPENSSL_free(der);
    }
    const int result = SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), data.ptr,
                                                       data.len > CHAIN_BYTES_MAX ? 0 : data.len);
    buf_done(&data);
    return result;
}

/* After that time the client makes a full handshake, which checks its certificates. */
static SSL_TICKET_RETURN check_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *key_name,
                                      size_t key_name_len, SSL_TICKET_STATUS status, void *cookie) {
    void *data = NULL;
    size_t len = 0;
    int64_t ends_s = 0;
    if (status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW)
        (void)SSL_SESSION_get0_ticket_appdata(session, &data, &len);
    if (len >= sizeof ends_s)
        memcpy(&ends_s, data, sizeof ends_s);
    if (ends_s == 0 || clock_wall_ns() / NS_PER_S >= ends_s)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

STACK_OF(X509) * tls_ticket_chain(const SSL *ssl) {
    if (!SSL_session_reused(ssl))
        return X509_chain_up_ref(SSL_get0_verified_chain(ssl));
    STACK_OF(X509) *chain = sk_X509_new_null();
    void *data = NULL;
    size_t len = 0;
    (void)sk_X509_push(chain, SSL_get1_peer_certificate(ssl));
    (void)SSL_SESSION_get0_ticket_appdata(SSL_get_session(ssl), &data, &len);
    const unsigned char *begin = data, *at = begin + sizeof(int64_t), *end = begin + len;
    for (X509 *issuer; at < end && (issuer = d2i_X509(NULL, &at, end - at));)
        (void)sk_X509_push(chain, issuer);
    return chain;
}

/* ---- keys ---- */

/* With the lock. A key makes tickets for one period, and opens them for one more. */
static void rotate_keys(TlsTicketKeys *keys) {
    const int64_t now_s = (int64_t)(clock_mono_ns() / NS_PER_S), age_s = now_s - keys->made_s;
    if (age_s < TLS_TICKET_KEY_PERIOD_S)
        return;
    if (age_s < 2 * (int64_t)TLS_TICKET_KEY_PERIOD_S)
        keys->previous = keys->current;
    else
        process_random(&keys->previous, sizeof keys->previous);
    process_random(&keys->current, sizeof keys->current);
    keys->made_s = now_s - age_s % TLS_TICKET_KEY_PERIOD_S;
}

static bool use_key(TlsTicketKey *key, const unsigned char *iv, EVP_CIPHER_CTX *cipher,
                    EVP_MAC_CTX *mac, int is_new) {
    char digest[] = "SHA256";
    const OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                                 OSSL_PARAM_END};
    return EVP_MAC_init(mac, key->mac, sizeof key->mac, params) == 1 &&
           EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), NULL, key->cipher, iv, is_new) == 1;
}

static int choose_key(SSL *ssl, unsigned char *name, unsigned char *iv, EVP_CIPHER_CTX *cipher,
                      EVP_MAC_CTX *mac, int is_new) {
    enum { NO_KEY, USE, USE_AND_RENEW };
    TlsTicketKeys *keys = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    if (is_new && RAND_bytes(iv, EVP_MAX_IV_LENGTH) != 1)
        return NO_KEY;
    lock_take(&keys->lock);
    rotate_keys(keys);
    const bool is_current =
        is_new || memcmp(name, keys->current.name, sizeof keys->current.name) == 0;
    TlsTicketKey key = is_current ? keys->current : keys->previous;
    lock_give(&keys->lock);
    if (is_new)
        memcpy(name, key.name, sizeof key.name);
    const bool is_set =
        memcmp(name, key.name, sizeof key.name) == 0 && use_key(&key, iv, cipher, mac, is_new);
    OPENSSL_cleanse(&key, sizeof key);
    if (!is_set)
        return NO_KEY;
    /* A client of TLS 1.3 uses each ticket once. */
    return is_new || (is_current && SSL_version(ssl) < TLS1_3_VERSION) ? USE : USE_AND_RENEW;
}

void tls_tickets_init(TlsTicketKeys *keys, SSL_CTX *ssl) {
    lock_init(&keys->lock);
    process_random(&keys->current, sizeof keys->current);
    process_random(&keys->previous, sizeof keys->previous);
    keys->made_s = (int64_t)(clock_mono_ns() / NS_PER_S);
    (void)SSL_CTX_set_app_data(ssl, keys);
    (void)SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_session_id_context(ssl, (const unsigned char *)"holdwater", 9);
    (void)SSL_CTX_set_num_tickets(ssl, 1);
    SSL_CTX_set_client_hello_cb(ssl, spare_ticket, NULL);
    (void)SSL_CTX_set_session_ticket_cb(ssl, fill_ticket, check_ticket, NULL);
    (void)SSL_CTX_set_tlsext_ticket_key_evp_cb(ssl, choose_key);
}

void tls_tickets_done(TlsTicketKeys *keys) {
    lock_done(&keys->lock);
    OPENSSL_cleanse(keys, sizeof *keys);
}
